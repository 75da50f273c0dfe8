//! This module writes items as JSON. It passes values on as they were sent, without parsing them.

use actix_web::http::StatusCode;
use tombolo_replication::request::{Bounds, Item, ItemValue};
use tombolo_resolvers::WriteId;

use super::form::Form;
use crate::http::long_body::JsonBody;
use crate::http::rfc3339;
use crate::problem::Problem;

/// The capacity for everything except the key and the value.
const OVERHEAD_BYTES: usize = 256;

/// Writes `{"key":…,"value":…,"version":…,"written_at":…,"written_in":…}` for a read. `"siblings":[…]` may
/// replace the value, and a bounded counter adds `floor` and `shares`.
pub(crate) fn read(item: &Item, form: Form, version: &str) -> JsonBody {
    let mut out = JsonBody::with_capacity(capacity(item));
    add_read(&mut out, item, form, version);
    out
}

/// Appends what [`read`] returns.
pub(crate) fn add_read(out: &mut JsonBody, item: &Item, form: Form, version: &str) {
    out.push(b'{');
    if let Some(latest) = begin(out, item, form, version) {
        add_written(out, latest);
    }
    end(out, item);
}

/// Writes `{"key":…,"value":…,"version":…}` for a write. The value is there only if the response returns it.
pub(crate) fn written(item: &Item, form: Form, version: &str) -> JsonBody {
    let mut out = JsonBody::with_capacity(capacity(item));
    out.push(b'{');
    finish_written(&mut out, item, form, version);
    out
}

/// Appends the members of [`written`] to an open object, and closes it.
pub(crate) fn finish_written(out: &mut JsonBody, item: &Item, form: Form, version: &str) {
    begin(out, item, form, version);
    end(out, item);
}

/// Appends the result of an entry: what [`written`] returns, with a status in a batch.
pub(crate) fn add_result(
    out: &mut JsonBody,
    item: &Item,
    version: Option<&str>,
    status: Option<StatusCode>,
) {
    out.push(b'{');
    add_key(out, item);
    if let Some(status) = status {
        out.extend_from_slice(b",\"status\":");
        out.extend_from_slice(status.as_str().as_bytes());
    }
    match version {
        Some(version) => drop(add_content(out, item, Form::Plain, version)),
        None => out.extend_from_slice(b",\"version\":null"),
    }
    end(out, item);
}

/// Appends an array, and lets `add` write each element.
pub(crate) fn add_list<T>(
    out: &mut JsonBody,
    elements: impl IntoIterator<Item = T>,
    mut add: impl FnMut(&mut JsonBody, T) -> Result<(), Problem>,
) -> Result<(), Problem> {
    out.push(b'[');
    for (nth, element) in elements.into_iter().enumerate() {
        if nth > 0 {
            out.push(b',');
        }
        add(out, element)?;
    }
    out.push(b']');
    Ok(())
}

/// Returns a capacity that the JSON of `item` usually fits.
pub(crate) fn capacity(item: &Item) -> usize {
    item.id.key.as_str().len() + item.value.as_ref().map_or(0, ItemValue::bytes) + OVERHEAD_BYTES
}

/// Adds key, value and version. Returns the latest write that the value shows.
fn begin(out: &mut JsonBody, item: &Item, form: Form, version: &str) -> Option<WriteId> {
    add_key(out, item);
    if let Some(key) = form.key_base64(item.id.key.as_str()) {
        add_text(out, br#","key_base64":""#, key.as_bytes());
    }
    add_content(out, item, form, version)
}

fn add_key(out: &mut JsonBody, item: &Item) {
    out.extend_from_slice(b"\"key\":");
    // Writing to memory cannot fail.
    drop(serde_json::to_writer(&mut **out, item.id.key.as_str()));
}

fn add_content(out: &mut JsonBody, item: &Item, form: Form, version: &str) -> Option<WriteId> {
    let latest = item.value.as_ref().and_then(|value| add_value(out, value, form));
    if let (Some(_), Some(bounds)) = (&item.value, &item.bounds) {
        add_bounds(out, bounds);
    }
    add_text(out, br#","version":""#, version.as_bytes());
    latest
}

/// Closes the object, adding `expires_at` and `conflicts` if the item has them.
fn end(out: &mut JsonBody, item: &Item) {
    if let Some(deadline_ms) = item.expires_at_ms {
        add_text(out, br#","expires_at":""#, &rfc3339::format(deadline_ms));
    }
    if item.conflicts > 0 {
        out.extend_from_slice(format!(",\"conflicts\":{}", item.conflicts).as_bytes());
    }
    out.push(b'}');
}

fn add_value(out: &mut JsonBody, value: &ItemValue, form: Form) -> Option<WriteId> {
    match value {
        ItemValue::Json(text, written) if form == Form::Typed => {
            text.as_str().strip_prefix('{')?.strip_suffix('}')?;
            out.push(b',');
            out.add_part(text, 1..text.as_str().len() - 1);
            Some(*written)
        }
        ItemValue::Json(text, written) => {
            out.extend_from_slice(b",\"value\":");
            out.add_value(text);
            Some(*written)
        }
        ItemValue::Clamped(nearest, written) => {
            out.extend_from_slice(format!(",\"value\":{nearest},\"clamped\":true").as_bytes());
            Some(*written)
        }
        ItemValue::Siblings(values) => {
            out.extend_from_slice(b",\"siblings\":[");
            for (at, (text, written)) in values.iter().enumerate() {
                let before: &[u8] = if at > 0 { b",{\"value\":" } else { b"{\"value\":" };
                out.extend_from_slice(before);
                out.add_value(text);
                add_written(out, *written);
                out.push(b'}');
            }
            out.push(b']');
            values.last().map(|(_, written)| *written)
        }
    }
}

fn add_bounds(out: &mut JsonBody, Bounds { floor, shares }: &Bounds) {
    // A region's name needs no escapes.
    let shares = shares.iter().map(|(region, share)| format!("\"{region}\":{share}"));
    let shares = shares.collect::<Vec<_>>().join(",");
    out.extend_from_slice(format!(",\"floor\":{floor},\"shares\":{{{shares}}}").as_bytes());
}

/// Adds the time and the region of a write.
fn add_written(out: &mut JsonBody, written: WriteId) {
    add_text(out, br#","written_at":""#, &rfc3339::format(written.stamp.millis()));
    add_text(out, br#","written_in":""#, written.dot.replica.region.as_str().as_bytes());
}

/// Adds a member whose text needs no escapes. `start` is all that precedes that text.
fn add_text(out: &mut JsonBody, start: &[u8], text: &[u8]) {
    out.extend_from_slice(start);
    out.extend_from_slice(text);
    out.push(b'"');
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::JsonText;
    use tombolo_replication::{ItemKey, Key, TableId};

    use super::*;

    const WRITTEN: &str = r#""written_at":"2026-11-24T16:51:15.042Z","written_in":"us-east"}"#;

    fn write_id() -> WriteId {
        let replica = ReplicaId::new(RegionId::new("us-east").unwrap(), Incarnation(1));
        let stamp = HybridTimestamp::new(1_795_539_075_042, 7);
        WriteId { dot: Dot::new(replica, 1), stamp }
    }

    fn item(key: &str, value: Option<ItemValue>) -> Item {
        let id = ItemKey { table: TableId(write_id().dot), key: Key::new(key).unwrap() };
        Item { value, ..Item::absent(id) }
    }

    fn text(body: JsonBody) -> String {
        String::from_utf8(body.into_vec()).unwrap()
    }

    #[test]
    fn a_value_keeps_its_digits_and_a_key_is_escaped() {
        let value = JsonText::parse(b"{\"n\":123456789012345678901234567890,\"f\":1.0}").unwrap();
        let item = item("a\"b/\n", Some(ItemValue::Json(value, write_id())));
        let expected = r#"{"key":"a\"b/\n","value":{"n":123456789012345678901234567890,"f":1.0},"version":"AQ","#;
        assert_eq!(text(read(&item, Form::Plain, "AQ")), format!("{expected}{WRITTEN}"));
    }

    #[test]
    fn write_responses_match_the_contract() {
        let shown = |item| text(written(&item, Form::Plain, "AQ"));
        assert_eq!(shown(item("hits", None)), r#"{"key":"hits","version":"AQ"}"#);
        let lost = Item { conflicts: 2, ..item("hits", None) };
        assert_eq!(shown(lost), r#"{"key":"hits","version":"AQ","conflicts":2}"#);
        let counter = item("hits", Some(ItemValue::Json(JsonText::from(-3), write_id())));
        assert_eq!(shown(counter), r#"{"key":"hits","value":-3,"version":"AQ"}"#);
        let clamped = item("hits", Some(ItemValue::Clamped(9, write_id())));
        let expected = r#"{"key":"hits","value":9,"clamped":true,"version":"AQ","#;
        assert_eq!(text(read(&clamped, Form::Plain, "AQ")), format!("{expected}{WRITTEN}"));
    }
}
