//! Writes single items so that an interrupted load can be repeated.
//!
//! Most tables replace the value, so a repeated write changes nothing. A counter would count twice, and a
//! `first_write_wins` table refuses a second write, so both skip existing items. A `max` or `min` table would
//! keep every losing value as an open conflict, so the item is read first. A large set or document is written
//! in parts. The creation of a bounded counter is a global claim, which an existing item refuses.

use core::cmp::Ordering;
use std::time::{SystemTime, UNIX_EPOCH};

use tombolo_bodies::items::WrittenBody;
use tombolo_bodies::tables::TableBody;
use tombolo_datatypes::JsonText;
use tombolo_files::{
    FLOOR_MEMBER, FileFault, FileItem, ItemContent, ItemExpiry, LocatedFault, push_quoted,
};

use super::{dry_run, parts, revisions};
use crate::cli::{Put, TimeToLive};
use crate::client::{Address, CliClient, ProblemReply, RestCall, RestTarget};
use crate::commands::item_row::ListedItem;
use crate::failure::CliError;

/// The longest value that the settings of any region allow.
const VALUE_BYTES_MAX: usize = 16 << 20;

/// The size of the parts of a longer set or document. A region with default settings takes no longer request.
pub(super) const PART_BYTES_MAX: usize = 1 << 20;

/// The way to write items, given the table's type and resolver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteMode {
    Replace,
    /// Replace a set, in several requests if it is large.
    ReplaceSet,
    /// Replace a document, in several requests if the region refuses it as one.
    ReplaceDocument,
    /// Replace all values of a table that keeps siblings.
    ReplaceSiblings,
    /// Replace a Redis key with a string.
    ReplaceRedis,
    /// Write only if there is no item.
    CreateOnly,
    /// Increment a counter only if it does not exist.
    CreateCounter,
    /// Create a bounded counter with its floor, only if it does not exist.
    CreateBounded,
    /// Write only a value that compares to the current one in this order.
    Exceed(Ordering),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ItemOutcome {
    Created,
    Replaced,
    /// The existing item was left unchanged.
    Skipped,
    /// The deadline in the file has passed, so nothing was written.
    Expired,
}

/// The deadline of an item has passed.
#[derive(Debug)]
pub(super) struct PastDeadline;

#[derive(Debug)]
pub(super) struct ItemWriter<'a> {
    pub(super) client: &'a CliClient,
    pub(super) url: &'a Address,
    pub(super) arguments: &'a Put,
    pub(super) mode: WriteMode,
    pub(super) has_default_ttl: bool,
}

impl WriteMode {
    pub(super) fn of(table: &TableBody) -> Self {
        match (table.r#type.as_str(), table.resolver.as_str()) {
            ("counter", _) => Self::CreateCounter,
            ("bounded_counter", _) => Self::CreateBounded,
            ("set", _) => Self::ReplaceSet,
            ("document", _) => Self::ReplaceDocument,
            ("redis", _) => Self::ReplaceRedis,
            (_, "first_write_wins") => Self::CreateOnly,
            (_, "siblings" | "custom") => Self::ReplaceSiblings,
            (_, "max") => Self::Exceed(Ordering::Greater),
            (_, "min") => Self::Exceed(Ordering::Less),
            _ => Self::Replace,
        }
    }

    /// The outcome of a write that got `status`, or `None` if it failed.
    pub(super) fn outcome(self, status: u16) -> Option<ItemOutcome> {
        match (status, self.keeps_the_first()) {
            (201, _) | (200..300, true) => Some(ItemOutcome::Created),
            (200..300, false) => Some(ItemOutcome::Replaced),
            (412, true) => Some(ItemOutcome::Skipped),
            _ => None,
        }
    }

    /// Returns true if the `current` value equals or beats that of `item`.
    pub(super) fn prefers(self, current: &ListedItem<'_>, item: &FileItem) -> bool {
        let (Self::Exceed(order), ItemContent::Value(value)) = (self, &item.content) else {
            return false;
        };
        let Some(current) = current.value else { return false };
        let current = JsonText::from_checked(current.get());
        current.is_equivalent(value) || value.cmp_value(&current) != order
    }

    /// Returns true if only the first entry of a key would be written.
    pub(super) fn keeps_the_first(self) -> bool {
        matches!(self, Self::CreateOnly | Self::CreateCounter | Self::CreateBounded)
    }

    /// Returns the method and the body that create an item.
    pub(super) fn creation(self, value: &JsonText, floor: Option<i64>) -> (&'static str, String) {
        match self {
            Self::CreateCounter => ("PATCH", format!("{{\"increment\":{}}}", value.as_str())),
            // A row with the columns `value` and `floor` is a definition already.
            Self::CreateBounded if floor.is_some() || !value.as_str().starts_with('{') => {
                let floor = floor.unwrap_or_default();
                let value = value.as_str();
                ("PUT", format!(r#"{{"floor":{floor},"value":{value}}}"#))
            }
            _ => ("PUT", value.as_str().to_owned()),
        }
    }

    /// Refuses an item that this table cannot hold.
    pub(super) fn check(self, item: &FileItem) -> Result<(), LocatedFault> {
        if matches!(item.content, ItemContent::Siblings(_)) && self != Self::ReplaceSiblings {
            return Err(FileFault::UnsupportedSiblings.at(item.at));
        }
        if item.floor.is_some() && self != Self::CreateBounded {
            return Err(FileFault::UnknownMember { name: FLOOR_MEMBER.to_owned() }.at(item.at));
        }
        if self == Self::ReplaceRedis && !item.is_redis_text() {
            return Err(FileFault::NoRedisText.at(item.at));
        }
        if let Some((name, _)) = item.redis.first().filter(|_| self != Self::ReplaceRedis) {
            return Err(FileFault::UnknownMember { name: name.clone() }.at(item.at));
        }
        let mut lengths = item.content.values().iter().map(|value| value.as_str().len());
        if !matches!(self, Self::ReplaceSet | Self::ReplaceDocument)
            && !revisions::is_revision(item)
            && lengths.any(|bytes| bytes > VALUE_BYTES_MAX)
        {
            return Err(FileFault::TooLong { bytes_max: VALUE_BYTES_MAX }.at(item.at));
        }
        Ok(())
    }
}

impl<'a> ItemWriter<'a> {
    /// The time to live that a write of `item` names now. A deadline in the file precedes `--ttl`.
    pub(super) fn ttl(&self, item: &FileItem) -> Result<Option<TimeToLive>, PastDeadline> {
        let ItemExpiry::At(deadline_ms) = item.expiry else {
            let overrides_default = item.expiry == ItemExpiry::Never && self.has_default_ttl;
            return Ok(self.arguments.ttl.or(overrides_default.then_some(TimeToLive::Unlimited)));
        };
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
        match deadline_ms.saturating_sub(u64::try_from(now_ms).unwrap_or(u64::MAX)) {
            0 => Err(PastDeadline),
            left_ms => Ok(Some(TimeToLive::Millis(left_ms))),
        }
    }

    /// Writes or skips `item`, according to the mode.
    pub(super) fn write(&self, item: &FileItem) -> Result<ItemOutcome, CliError> {
        if self.arguments.loading.dry_run {
            return dry_run::try_item(self, item);
        }
        let Ok(ttl) = self.ttl(item) else { return Ok(ItemOutcome::Expired) };
        let target = RestTarget::item(&self.arguments.table, &item.key)
            .with_all(&self.arguments.writing.parameters())
            .with_all(ttl.map(TimeToLive::parameter).as_slice());
        match &item.content {
            ItemContent::Value(value) if self.mode.keeps_the_first() => {
                self.create(&target, value, item.floor)
            }
            ItemContent::Value(_) if self.is_redundant(item)? => Ok(ItemOutcome::Skipped),
            ItemContent::Value(value) if self.mode == WriteMode::ReplaceSet => {
                self.replace_set(&target, value)
            }
            ItemContent::Value(value) if self.mode == WriteMode::ReplaceDocument => {
                self.replace_document(&target, value)
            }
            ItemContent::Value(value) | ItemContent::Revision(value) => {
                Ok(self.replace(&target, value, None)?.0)
            }
            ItemContent::Siblings(values) => self.replace_siblings(&target, values),
        }
    }

    /// Returns the text of a batch's entry up to its key.
    pub(super) fn entry_head(&self) -> String {
        let mut head = String::from("{\"table\":");
        push_quoted(&mut head, &self.arguments.table);
        if self.mode.keeps_the_first() || self.arguments.writing.if_absent {
            head.push_str(",\"if_none_match\":\"*\"");
        }
        head + ",\"key\":"
    }

    fn call(&self, method: &'static str, target: &RestTarget) -> RestCall<'a> {
        RestCall::new(method, self.url, target.clone())
    }

    /// Returns true if the current value equals or beats that of `item`.
    pub(super) fn is_redundant(&self, item: &FileItem) -> Result<bool, CliError> {
        let WriteMode::Exceed(_) = self.mode else { return Ok(false) };
        match self
            .client
            .send(self.call("GET", &RestTarget::item(&self.arguments.table, &item.key)))
        {
            Ok(reply) => Ok(self.mode.prefers(&reply.read()?, item)),
            Err(CliError::Refused(ProblemReply { status: 404, .. })) => Ok(false),
            Err(failure) => Err(failure),
        }
    }

    fn create(
        &self,
        target: &RestTarget,
        value: &JsonText,
        floor: Option<i64>,
    ) -> Result<ItemOutcome, CliError> {
        let (method, body) = self.mode.creation(value, floor);
        let only_new = vec![("if-none-match", "*".to_owned())];
        match self.client.send(self.call(method, target).headers(only_new).json(body)) {
            Ok(_) => Ok(ItemOutcome::Created),
            Err(CliError::Refused(ProblemReply { status: 412, .. })) => Ok(ItemOutcome::Skipped),
            Err(failure) => Err(failure),
        }
    }

    /// Replaces the item, or one version of it. Returns the outcome and the new version.
    fn replace(
        &self,
        target: &RestTarget,
        value: &JsonText,
        version: Option<&str>,
    ) -> Result<(ItemOutcome, String), CliError> {
        let headers = match version {
            None => self.arguments.writing.headers(),
            Some(version) => vec![("if-match", format!("\"{version}\""))],
        };
        let reply =
            self.client.send(self.call("PUT", target).headers(headers).json(value.as_str()))?;
        let outcome =
            if reply.status == 201 { ItemOutcome::Created } else { ItemOutcome::Replaced };
        let WrittenBody { version, .. } = reply.read()?;
        Ok((outcome, version))
    }

    /// Replaces a set with its first part, and adds the others. Readers may see it before it is complete.
    fn replace_set(&self, target: &RestTarget, value: &JsonText) -> Result<ItemOutcome, CliError> {
        let mut parts = parts::of_set(value, PART_BYTES_MAX).into_iter();
        let (outcome, _) = self.replace(target, parts.next().as_ref().unwrap_or(value), None)?;
        parts.try_for_each(|part| self.patch(target, format!("{{\"add\":{}}}", part.as_str())))?;
        Ok(outcome)
    }

    /// Replaces a document. One that is too long for a request is emptied and then filled, which readers may see.
    fn replace_document(
        &self,
        target: &RestTarget,
        value: &JsonText,
    ) -> Result<ItemOutcome, CliError> {
        match self.replace(target, value, None) {
            Err(refusal @ CliError::Refused(ProblemReply { status: 413, .. }))
                if value.as_str().len() > PART_BYTES_MAX =>
            {
                let patches = parts::of_document(value, PART_BYTES_MAX).ok_or(refusal)?;
                let (outcome, _) = self.replace(target, &JsonText::from_checked("{}"), None)?;
                patches.into_iter().try_for_each(|patch| self.patch(target, patch))?;
                Ok(outcome)
            }
            replaced => Ok(replaced?.0),
        }
    }

    fn patch(&self, target: &RestTarget, operations: String) -> Result<(), CliError> {
        let minimal = vec![("prefer", "return=minimal".to_owned())];
        self.client.send(self.call("PATCH", target).headers(minimal).json(operations)).map(drop)
    }

    /// Replaces the item with siblings. All of them replace one version, so that none replaces another.
    fn replace_siblings(
        &self,
        target: &RestTarget,
        values: &[JsonText],
    ) -> Result<ItemOutcome, CliError> {
        let (outcome, before) = self.replace(target, &values[0], None)?;
        for value in values {
            self.replace(target, value, Some(&before))?;
        }
        Ok(outcome)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tombolo_files::TextPosition;

    fn checked(mode: WriteMode, content: ItemContent) -> Option<String> {
        let item = FileItem {
            at: TextPosition::START,
            key: "a".to_owned(),
            content,
            expiry: ItemExpiry::Unnamed,
            floor: None,
            redis: Vec::new(),
        };
        mode.check(&item).err().map(|error| error.to_string())
    }

    #[test]
    fn a_value_that_no_region_takes_is_refused_before_it_is_sent() {
        let value = |bytes| ItemContent::Value(JsonText::from_checked(&"1".repeat(bytes)));
        assert_eq!(checked(WriteMode::Replace, value(VALUE_BYTES_MAX)), None);
        let refused = checked(WriteMode::Replace, value(VALUE_BYTES_MAX + 1)).unwrap();
        assert!(refused.starts_with("line 1, column 1: the entry exceeds 16777216 bytes"));
    }

    #[test]
    fn siblings_are_for_tables_that_keep_them() {
        let siblings = || ItemContent::Siblings(vec![1.into(), 2.into()]);
        assert_eq!(checked(WriteMode::ReplaceSiblings, siblings()), None);
        for mode in [WriteMode::Replace, WriteMode::CreateOnly, WriteMode::CreateCounter] {
            assert!(checked(mode, siblings()).unwrap().contains("several values"));
        }
    }
}
