//! The sentences that say why an item has its value.
//!
//! Six types share the resolver `merge`, and some of them do lose writes. So a sentence depends on the type, the
//! resolver and the strategy together. A type of a later release gets none.

use tombolo_bodies::conflicts::HistoryWriteBody;
use tombolo_bodies::tables::StrategyBody;

use super::form::ItemForm;
use crate::data::json::{Json, excerpt};
use crate::data::key;
use crate::data::model::{Item, Table};

/// The result of concurrent writes.
pub(super) fn rule(table: &Table, item: Option<&Item>) -> &'static str {
    let redis_type = item.and_then(|item| item.r#type.as_deref());
    match (table.r#type.as_str(), redis_type) {
        ("counter", _) => {
            "The increments of all regions add up. A deletion removes only those that its region had seen."
        }
        ("bounded_counter", _) => {
            "The value is the floor plus all shares. A region takes from its own share at once, and borrows when that runs out."
        }
        ("document", _) => {
            "Each field merges by itself. Of concurrent writes to an undeclared field the latest wins, and another value becomes a conflict. Deleting an object beats concurrent edits within it."
        }
        ("revisions", _) => {
            "Concurrent edits make branches. Among those that are not deleted the longest wins, and then the higher hash. The others are conflicts. Clocks play no part."
        }
        ("text", _) => {
            "Concurrent edits merge character by character, and are never conflicts. The value leaves out formatting and embedded objects."
        }
        (_, Some("string")) => {
            "Of concurrent SETs the latest wins, and another value becomes a conflict. Increments add up, and SETBIT and PFADD merge."
        }
        (_, Some("hash")) => {
            "Each field merges by itself: the latest value wins, increments add up, and a write beats a concurrent removal."
        }
        (_, Some("zset")) => {
            "Each member merges by itself: the latest score wins, increments add up, and a write beats a concurrent removal."
        }
        (_, Some("set")) => "A member that is added and removed concurrently stays.",
        (_, Some("list")) => {
            "Concurrent pushes all stay, each in its region's order. Concurrent pops can take the same element."
        }
        (_, Some("stream")) => "The entries of all regions merge in the order of their ids.",
        _ => match table.resolver.as_str() {
            "merge" => "",
            "last_write_wins" => "The latest of concurrent writes wins.",
            _ => table.rule(),
        },
    }
}

/// The way in which writes become concurrent.
pub(super) fn strategy(table: &Table) -> String {
    match &table.strategy {
        StrategyBody::MultiLeader => {
            "Every region takes writes. Two are concurrent if neither region had seen the other's."
                .to_owned()
        }
        StrategyBody::LeaderFollower { home, acks, .. } if acks == "async" => format!(
            "The home, {home}, orders the writes. A failover can strand those that it has not replicated."
        ),
        StrategyBody::LeaderFollower { home, .. } => format!(
            "The home, {home}, orders the writes. A failover can discard those that too few followers hold."
        ),
        StrategyBody::Quorum { n, w, .. } => format!(
            "Every region takes writes, and each waits for {w} of {n} regions. This page reads single copies, not a quorum."
        ),
        StrategyBody::Unknown(_) => String::new(),
    }
}

/// The effect of the button that saves an existing item.
pub(super) fn saving(form: &ItemForm<'_>) -> &'static str {
    match (form.table.r#type.as_str(), form.table.resolver.as_str()) {
        _ if form.version.is_empty() || form.is_counter() => "",
        ("document", _) if form.merges() => "Only the fields that you change are written.",
        ("set", _) if form.merges() => "Only the elements that you add or remove are written.",
        ("text", _) if form.merges() => {
            "Only the words that you change are written. The others keep their formatting."
        }
        ("revisions", _) => "Saving adds a revision, and keeps the attachments.",
        (_, "max") => "A smaller value does not replace this one: it becomes a conflict.",
        (_, "min") => "A larger value does not replace this one: it becomes a conflict.",
        (_, "siblings" | "custom") => {
            "Saving replaces the writes that this page lists. One that arrives meanwhile stays beside yours."
        }
        _ => "If another write arrives first, the save is refused.",
    }
}

/// The effect of deleting the shown version.
pub(super) fn deletion(table: &Table) -> &'static str {
    match table.r#type.as_str() {
        "text" => {
            "This deletes the text in every region. A concurrent edit, or an editor that still holds the text, brings it back."
        }
        "revisions" => {
            "This deletes every branch of the document, in every region and on the devices that sync. A concurrent edit brings it back."
        }
        "document" | "bounded_counter" => {
            "This deletes the item in every region. It cannot be undone."
        }
        _ => {
            "This deletes the item in every region. It cannot be undone, but a concurrent write may survive it."
        }
    }
}

/// The effect of a write, in words.
pub(super) fn summary(write: &HistoryWriteBody<Json>, table: &Table) -> String {
    let path = key::shown(&excerpt(&write.path));
    let element =
        excerpt(&write.path.get(1..).unwrap_or_default().replace("~1", "/").replace("~0", "~"));
    let is_part = !write.path.is_empty();
    let is_in_set = is_part && write.r#type.as_ref().unwrap_or(&table.r#type) == "set";
    let value = match (&write.value, &write.encoding) {
        (Some(_), _) if is_in_set => return format!("added {element}"),
        (None, _) if is_in_set => return format!("removed {element}"),
        (Some(value), Some(encoding)) => format!("{} ({encoding})", value.excerpt()),
        (Some(value), None) => value.excerpt(),
        (None, _) if write.deleted => "deleted".to_owned(),
        (None, _) if table.has_floors() => "created the counter".to_owned(),
        (None, _) if table.r#type == "text" => "edited or compacted the text".to_owned(),
        (None, _) => "changed".to_owned(),
    };
    // A document's fields have writes of their own.
    if table.has_fields() && value == "{}" && !is_part {
        "wrote to the document".to_owned()
    } else if is_part && write.r#type.as_deref() != Some("list") {
        format!("{path}: {value}")
    } else {
        value
    }
}
