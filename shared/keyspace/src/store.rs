//! The same commands run in the leader, on a view and in tests. So they know a region only as a [`KeyStore`].

use std::sync::Arc;

use tombolo_causality::{RegionId, StartTags, VersionVector};
use tombolo_datatypes::redis::{Draft, Kind, key_text};
use tombolo_datatypes::{ItemHead, ItemState};
use tombolo_replication::Key;
use tombolo_resp::{Bytes, Reply};

use crate::Abort;

/// The number of databases.
pub const DATABASES: usize = 16;

/// Redis has two sets of channels, and a name in one means nothing in the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChannelKind {
    /// The channels of `PUBLISH`.
    Ordinary,
    /// The channels of `SPUBLISH`, which no pattern matches.
    Shard,
}

/// The rows of one database, without the writes of the transaction.
pub trait KeyStore {
    /// Returns the number of the database.
    fn database(&self) -> usize;

    /// Returns a row, which may be deleted or expired.
    fn get(&mut self, key: &Key) -> Result<Option<Arc<ItemState>>, Abort>;

    /// Learns that the transaction no longer holds a row from [`Self::get`].
    fn close(&mut self, _: &Key) {}

    /// Learns that a command has used a key that exists.
    fn touch(&mut self, _: &Key, _now_ms: u64) {}

    /// Returns true if the client may write some of the keys that it may read, but perhaps not all.
    fn has_read_only_keys(&self) -> bool {
        false
    }

    /// Refuses a change of such a key.
    fn check_write(&self, _: &Key) -> Result<(), Abort> {
        Ok(())
    }

    /// Returns the head of a row, for which no large key is loaded.
    fn head(&mut self, key: &Key) -> Result<Option<ItemHead>, Abort>;

    /// Visits the heads of rows in key order, deleted and expired ones too, until `visit` returns false.
    /// Rows cost no steps, so the store must bound them.
    fn scan(
        &mut self,
        prefix: &str,
        after: Option<&Key>,
        visit: &mut dyn FnMut(&Key, &ItemHead) -> bool,
    ) -> Result<(), Abort>;

    /// Returns a cursor for a position. It is never 0.
    fn save_cursor(&mut self, after: Key) -> u64;

    /// Returns the position of a cursor, unless it is forgotten.
    fn load_cursor(&mut self, cursor: u64) -> Option<Key>;

    /// Returns true if an unknown cursor may come from a former home of the database.
    fn has_moved(&self) -> bool {
        false
    }

    /// Takes a message, and returns the reply to `PUBLISH`.
    fn publish(
        &mut self,
        kind: ChannelKind,
        channel: &Bytes,
        message: &Bytes,
    ) -> Result<Reply, Abort>;

    /// Returns the number of messages that it has taken.
    fn published(&self) -> usize;

    /// Drops all but the first `count` of those messages.
    fn keep_published(&mut self, count: usize);

    /// Returns the starts that wrote the changes of `context`.
    fn start_tags(&self, context: &VersionVector) -> StartTags;

    /// Returns the region that runs the commands.
    fn region(&self) -> RegionId;

    /// Returns `None` if one region decides all commands: the database has a home, or the cluster no second region.
    fn rivals(&self) -> Option<Rivals> {
        None
    }
}

/// The regions that each decide the commands of a database without a home.
#[derive(Clone, Copy, Debug)]
pub struct Rivals {
    /// The database's table.
    pub table: &'static str,
    /// This region.
    pub region: RegionId,
    /// Its [tag](tombolo_datatypes::redis::stream::StreamId::tag) in the ids of streams.
    pub tag: u64,
}

impl Rivals {
    /// Returns the command that makes this region the home.
    pub fn home_command(&self) -> String {
        let Self { table, region, .. } = self;
        format!(
            "tombolo tables alter {table} --home {region} --acks semi_sync --consistency strong"
        )
    }
}

/// The names at which scans of large collections go on. It may forget any.
pub trait ElementCursors {
    /// Remembers the name of a cursor.
    fn save(&self, cursor: u64, name: Bytes);

    /// Returns the name of a cursor.
    fn load(&self, cursor: u64) -> Option<Bytes>;
}

/// Returns the error for a key that has no [`item_key`].
pub fn long_key_error() -> String {
    format!("ERR key exceeds {} bytes; binary data counts a third more", Key::REDIS_BYTES_MAX)
}

/// Returns the key of the item that holds a Redis key, unless it is too long.
pub fn item_key(key: &[u8]) -> Option<Key> {
    // Escaping never shortens a key, so a long one is refused without that work.
    if key.len() > Key::REDIS_BYTES_MAX {
        return None;
    }
    Key::stored(&key_text(key)).ok()
}

/// The facts about a key that its head tells.
///
/// `EXISTS`, `TYPE`, `TTL` and the scans need no element of a key, and must not load a million of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExistingKey {
    pub(crate) kind: Kind,
    pub(crate) deadline: Option<u64>,
}

impl ExistingKey {
    pub(crate) fn of_head(head: &ItemHead, now_ms: u64) -> Option<Self> {
        let key = Self { kind: head.redis_kind?, deadline: head.deadline };
        head.exists_at(now_ms).then_some(key)
    }

    pub(crate) fn of_draft(draft: &Draft) -> Option<Self> {
        Some(Self { kind: draft.kind()?, deadline: draft.deadline() })
    }
}
