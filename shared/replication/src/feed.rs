//! The change feed lists the items that changes have touched, in a region's journal order.
//!
//! A position is the vector of the changes that a consumer has passed, so it holds in every region. A change
//! only names its items. Their values come from a view that has the change, so they may be later ones.

mod builder;
mod cursor;
mod stranded;

use core::time::Duration;

use tombolo_causality::{StartTags, TaggedVector, VersionVector};
use tombolo_datatypes::{Projection, Selector, WriteId};

pub use self::builder::BatchBuilder;
pub use self::cursor::{FeedCursor, Gap};
pub use self::stranded::{Resumption, take_back};
use crate::access::{Grants, Scope};
use crate::request::Item;
use crate::{ItemKey, TableName};

/// The place at which a consumer begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Since {
    /// The oldest change that the region still has.
    #[default]
    Oldest,
    /// The present.
    Now,
    /// A position from a scan or from the feed.
    After(TaggedVector),
}

/// The things of which each gets one entry in a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OneEntry {
    /// Each change of any item.
    PerChange,
    /// Each text, and each change of any other item.
    #[default]
    PerText,
    /// Each item gets one entry, however many changes it has.
    PerItem,
}

/// A request for one page of the feed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeedQuery {
    /// The table, or `None` for all that the client may read.
    pub table: Option<String>,
    /// The start of every key.
    pub prefix: String,
    /// The start of the page.
    pub since: Since,
    /// The most entries, unless the first change alone has more.
    pub limit: usize,
    /// The time to wait for a first entry.
    pub wait: Duration,
    /// The items that get one entry for several changes.
    pub one_entry: OneEntry,
    /// The condition under which an entry shows its value.
    pub filter: Option<Selector>,
    /// The members that a value keeps, or `None` for all.
    pub fields: Option<Projection>,
}

/// One page of the feed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedPage {
    /// The entries of whole changes, in causal order.
    pub entries: Vec<FeedEntry>,
    /// The position after `entries`, and after the changes that the query leaves out.
    pub next: VersionVector,
    /// The changes that were [taken out](take_back) of the consumer's position. Each position of the page needs these
    /// tags, or else the consumer would not learn of their loss.
    pub stranded: StartTags,
    /// False if the page covers all changes that the region had when the call began.
    pub has_more: bool,
    /// The time by which the region judges deadlines. Only a page of [`OneEntry::PerItem`] that has no more has it.
    /// Such a page shows its items exactly as of `next`.
    pub time_ms: Option<u64>,
}

/// One changed item, or one dropped table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedEntry {
    /// The position to resume from. Only the last entry of a change has passed that change.
    pub position: VersionVector,
    /// The table's name.
    pub table: TableName,
    /// The last change that the entry covers.
    pub written: WriteId,
    /// The item as of the change or later, or `None` if the change dropped the table.
    pub item: Option<Item>,
    /// True if the item exists and fails the query's filter. It then has no value.
    pub is_unmatched: bool,
}

/// The entries that one consumer wants and may read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedFilter {
    /// The table, or `None` for all.
    pub table: Option<String>,
    /// The start of every key.
    pub prefix: String,
    /// The consumer's permissions.
    pub grants: Grants,
    /// The items that get one entry for several changes.
    pub one_entry: OneEntry,
}

/// The subject of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changed {
    /// The table's name.
    pub table: TableName,
    /// The item, or `None` if the table was dropped.
    pub item: Option<ItemKey>,
    /// The last change that the entry covers.
    pub written: WriteId,
    /// True if the item is a text.
    pub changes_by_keystroke: bool,
}

/// A change without its values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedChange {
    /// The change.
    pub written: WriteId,
    /// The feed's position before this change.
    pub before: VersionVector,
    /// The subjects of its entries. There is at least one.
    pub changed: Vec<Changed>,
    /// The position after the following changes, if the entries up to here cover those too.
    covered: Option<VersionVector>,
}

/// The changes between two positions that pass a filter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeedBatch {
    /// The feed's position before `changes`.
    pub start: VersionVector,
    /// The changes, in causal order.
    pub changes: Vec<FeedChange>,
    /// The feed's position after `changes`.
    pub next: VersionVector,
}

impl OneEntry {
    /// True if one entry covers all changes of this item.
    pub fn applies_to(self, changed: &Changed) -> bool {
        match self {
            Self::PerChange => false,
            Self::PerText => changed.changes_by_keystroke,
            Self::PerItem => true,
        }
    }
}

impl FeedFilter {
    /// The filter that leaves nothing out.
    pub const ALL: Self = Self {
        table: None,
        prefix: String::new(),
        grants: Grants::ALL,
        one_entry: OneEntry::PerChange,
    };

    /// Returns true if the consumer gets an entry for `changed`. A drop concerns every key.
    pub fn matches(&self, Changed { table, item, .. }: &Changed) -> bool {
        let Some(item) = item else { return self.covers(table) };
        let key = item.key.as_str();
        self.names(table)
            && key.starts_with(&self.prefix)
            && self.grants.may_read(table.as_str(), key)
    }

    /// Returns true if the consumer may get entries of `table`.
    fn covers(&self, table: &TableName) -> bool {
        self.names(table) && self.grants.allows_some_key(Scope::Read, table.as_str())
    }

    fn names(&self, table: &TableName) -> bool {
        self.table.as_ref().is_none_or(|wanted| wanted == table.as_str())
    }
}

impl FeedChange {
    /// Returns the position after the change, and after those that repeat earlier items.
    pub fn after(&self) -> VersionVector {
        let mut after = self.covered.as_ref().unwrap_or(&self.before).clone();
        after.learn(self.written.dot);
        after
    }

    fn assert_has_entry(&self) {
        assert!(!self.changed.is_empty(), "a batch lists only changes that have entries");
    }
}

impl FeedBatch {
    /// Returns the batch that begins and ends at `position`.
    pub fn empty(position: VersionVector) -> Self {
        Self { start: position.clone(), changes: Vec::new(), next: position }
    }
}
