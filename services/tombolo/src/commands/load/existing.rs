//! A load leaves an existing counter as it is, so that a repeated load counts nothing twice. The same holds for a
//! first write, and for a value that beats the file's under `max` or `min`.
//!
//! Nothing is lost if the item equals the file's. But a counter of 1 does not replace a backup's 500. So the load reads
//! each item that it has skipped, and names those that differ. The region's refusal does not say whether the values
//! agree, so a token that may only write learns nothing about a value.

use serde::Deserialize;
use tombolo_bodies::tables::TableBody;
use tombolo_datatypes::JsonText;
use tombolo_files::FileItem;

use super::progress::LoadProgress;
use super::writer::WriteMode;
use crate::client::{Address, CliClient, ProblemReply, RestCall, RestReply};
use crate::commands::CommandContext;
use crate::commands::item_row::ListedItem;
use crate::commands::retry::with_retries;
use crate::failure::CliError;
use crate::output::brief;

/// An item of the file that was not written, because its key exists.
#[derive(Debug)]
pub(super) struct SkippedItem {
    pub(super) key: String,
    pub(super) value: JsonText,
    pub(super) floor: Option<i64>,
}

/// The items of the table that a load writes.
#[derive(Debug)]
pub(super) struct ExistingItems<'a> {
    client: &'a CliClient,
    url: &'a Address,
    table: &'a str,
    /// The read level.
    parameters: Vec<(&'static str, String)>,
    progress: &'a LoadProgress,
}

/// The body that creates a bounded counter.
#[derive(Deserialize)]
struct BoundedCreation {
    value: i64,
    #[serde(default)]
    floor: i64,
}

impl SkippedItem {
    pub(super) fn new(item: &FileItem, mode: WriteMode) -> Self {
        let key = item.key.clone();
        let value = &item.content.values()[0];
        // A file may hold the floor beside the value, inside it, or not at all.
        if mode == WriteMode::CreateBounded
            && let Ok(BoundedCreation { value, floor }) =
                serde_json::from_str(&mode.creation(value, item.floor).1)
        {
            return Self { key, value: value.into(), floor: Some(floor) };
        }
        Self { key, value: value.clone(), floor: item.floor }
    }

    /// Describes what the table holds instead of this item, unless that is equal.
    fn difference(&self, stored: Option<&ListedItem<'_>>) -> Option<String> {
        let Some((value, floor)) = stored.and_then(|item| Some((item.value?.get(), item.floor)))
        else {
            return Some("this region does not show the item that it conflicts with".to_owned());
        };
        let is_equal =
            JsonText::from_checked(value).is_equivalent(&self.value) && floor == self.floor;
        (!is_equal).then(|| format!("the table keeps {}", describe(value, floor)))
    }
}

impl<'a> ExistingItems<'a> {
    /// `definition` is `None` for a table that the load has created.
    pub(super) fn new(
        cx: &'a CommandContext<'_>,
        table: &'a str,
        definition: Option<&TableBody>,
        progress: &'a LoadProgress,
    ) -> Self {
        // The home has refused the write, and this region may lag behind it.
        let home = definition.and_then(TableBody::home);
        let parameters = Vec::from_iter(home.map(|_| ("consistency", "strong".to_owned())));
        Self { client: &cx.client, url: &cx.options.url, table, parameters, progress }
    }

    /// Names each of `items` that the table does not hold, or that cannot be read.
    pub(super) fn compare(&self, items: &[SkippedItem]) {
        if items.is_empty() {
            return;
        }
        let compared = self.read(items).and_then(|reply| {
            for (item, stored) in items.iter().zip(reply.items(items.len())?) {
                let stored: Option<ListedItem<'_>> = reply.parse(stored.get())?;
                if let Some(difference) = item.difference(stored.as_ref()) {
                    self.leave_out(item, &difference);
                }
            }
            Ok(())
        });
        match compared {
            Ok(()) => {}
            Err(CliError::Refused(ProblemReply { status: 413, .. })) if items.len() > 1 => {
                items.chunks(items.len().div_ceil(2)).for_each(|half| self.compare(half));
            }
            Err(failure) => {
                let cause = format!("the key exists, and cannot be compared: {failure}");
                for item in items {
                    self.leave_out(item, &cause);
                }
            }
        }
    }

    fn read(&self, items: &[SkippedItem]) -> Result<RestReply, CliError> {
        let attempt = || {
            let keys = items.iter().map(|item| item.key.as_str());
            self.client.send(RestCall::read_items(self.url, self.table, keys, &self.parameters))
        };
        with_retries(attempt, |pause| self.progress.continues_after(pause))
    }

    fn leave_out(&self, item: &SkippedItem, cause: &str) {
        let value = describe(item.value.as_str(), item.floor);
        self.progress.leave_out(&format!("{value} for key {:?}; {cause}", item.key));
    }
}

fn describe(value: &str, floor: Option<i64>) -> String {
    match floor {
        Some(floor) => format!("{} with the floor {floor}", brief(value)),
        None => brief(value),
    }
}

#[cfg(test)]
mod tests {
    use tombolo_files::TextPosition;

    use super::*;

    fn difference(mode: WriteMode, line: &str, stored: &str) -> Option<String> {
        let item = FileItem::read(TextPosition::START, &JsonText::from_checked(line)).unwrap();
        let stored: Option<ListedItem<'_>> = serde_json::from_str(stored).unwrap();
        SkippedItem::new(&item, mode).difference(stored.as_ref())
    }

    #[test]
    fn only_an_equal_value_with_an_equal_floor_is_no_difference() {
        let first = |line, stored| difference(WriteMode::CreateOnly, line, stored);
        let null = r#"{"key":"k","value":null}"#;
        assert_eq!(first(null, null), None);
        assert!(first(null, "null").is_some());
        let five = r#"{"key":"k","value":5}"#;
        assert_eq!(first(five, r#"{"key":"k","value":5.0}"#), None);
        assert_eq!(first(five, null).unwrap(), "the table keeps null");

        let bounded = |line, stored| difference(WriteMode::CreateBounded, line, stored);
        let with_floor = r#"{"key":"k","value":5,"floor":2}"#;
        assert_eq!(bounded(five, r#"{"key":"k","value":5,"floor":0}"#), None);
        assert_eq!(bounded(r#"{"key":"k","value":{"floor":2,"value":5}}"#, with_floor), None);
        assert_eq!(bounded(five, with_floor).unwrap(), "the table keeps 5 with the floor 2");
    }
}
