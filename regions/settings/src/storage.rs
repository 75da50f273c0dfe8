//! `[clock]`, `[leader]`, `[items]`, `[requests]`, `[journal]`, `[changes]`, `[overlay]` and `[state]`
//! control the write path and storage.

use std::time::Duration;

use tombolo_datatypes::ItemLimits;

use super::reference::Allowed;
use super::section::{range, section};
use super::{Origin, Settings};

section! {
    /// The region's clock, for tests only. In production, set the machine's clock correctly.
    "clock" Clock {
        /// The offset added to the machine's clock. All regions in one process share it.
        "offset_ms" offset_ms: i64 [Milliseconds] = 0, Allowed::Around { max: 31 * 86_400_000 };
    }
}

section! {
    /// The queueing, batching and timestamps of writes.
    "leader" Leader {
        /// The maximum number of writes that wait in the queue. Further requests get 503 with Retry-After.
        "mailbox_commands_max" mailbox_commands_max: usize [Count] = 1_024, range(1, 1 << 20);
        /// The maximum number of changes in one write to the journal.
        "group_changes_max" group_changes_max: usize [Count] = 512, range(1, 65_536);
        /// The maximum size of one write to the journal.
        "group_bytes_max" group_bytes_max: usize [Bytes] = 4 << 20, range(64 << 10, 64 << 20);
        /// The maximum clock skew. Timestamps follow those of other regions at most this far ahead of the
        /// machine's clock. If two regions' clocks differ by more, one is reported as wrong.
        "clock_skew_ms_max" clock_skew_max: Duration [Milliseconds] = Duration::from_secs(1),
            range(10, 3_600_000);
    }
}

section! {
    /// The limits of one item.
    "items" Items {
        /// The largest set, document or other item that grows in parts. An element of a set counts as its JSON
        /// plus 24 bytes. A write that would leave more gets 413. `http.value_bytes_max` applies instead if it
        /// is larger, and can apply during an upgrade.
        /// `replication.frame_bytes_max` must hold twice this size and a batch; a smaller one lowers the default.
        "item_bytes_max" item_bytes_max: usize [Bytes] = ItemLimits::ITEM_BYTES_DEFAULT,
            range(1 << 10, 64 << 20);
        /// The largest Redis list, hash, set, sorted set or stream. 0 means 256 MiB, or `items.item_bytes_max` if that
        /// differs from its default. The collection must also fit the region's memory.
        "redis_bytes_max" redis_bytes_max: usize [Bytes] = 0, range(0, 256 << 20);
        /// The size up to which the deletion of a Redis collection names each element. A larger deletion names
        /// only the version that it removes, so an export of unshipped writes cannot list its elements.
        "removal_bytes_max" removal_bytes_max: usize [Bytes] = ItemLimits::REMOVAL_BYTES_DEFAULT,
            range(0, 1 << 20);
        /// The maximum number of concurrent values of an item in a `siblings` table. A put that would leave
        /// more gets 409.
        "siblings_max" siblings_max: usize [Count] = 100, range(1, 1_000);
        /// The maximum number of conflicts kept for one item, open or settled. The next write to the item
        /// drops the oldest
        /// beyond this limit, settled ones first.
        "conflicts_max" conflicts_max: usize [Count] = 100, range(1, 1_000);
        /// The maximum total size of the values that lost an item's conflicts, plus one value of any size.
        /// It also limits an
        /// item's values in a `siblings` table: a put that would leave more gets 409. A put with an
        /// `Idempotency-Key` may leave at most `http.value_bytes_max` there.
        "conflict_bytes_max" conflict_bytes_max: usize [Bytes] = 4 << 20,
            range(1 << 10, 64 << 20);
        /// How long a conflict is kept, unless its table sets a time of its own. After that, the next write
        /// to its item drops it, or one region prunes the idle item. A restored conflict stays until its
        /// value is overwritten.
        "conflict_retention_s" conflict_retention: Duration [Seconds] =
            Duration::from_hours(30 * 24), range(1, 10 * 366 * 86_400);
        /// The interval between garbage collections of the tombstones that every region has applied. A
        /// deleted item takes space until then. The cluster's first member starts them for all regions.
        "removals_forgotten_every_ms" removals_forgotten_every: Duration [Milliseconds] =
            Duration::from_mins(10), range(100, 31_622_400_000);
    }
}

section! {
    /// The records of requests with an Idempotency-Key.
    "requests" Requests {
        /// The time for which a retry gets the original answer.
        "idempotency_ttl_s" idempotency_ttl: Duration [Seconds] = Duration::from_hours(24),
            range(1, 366 * 86_400);
        /// The room for the values in recorded answers: those of more than 256 bytes may fill half of it.
        "idempotency_bytes_max" idempotency_bytes_max: usize [Bytes] = 256 << 20,
            range(1 << 10, 16 << 30);
    }
}

section! {
    /// The log of changes. It makes writes durable and feeds replication.
    "journal" Journal {
        /// The size of one journal file, reserved when the file is created.
        "segment_bytes" segment_bytes: u64 [Bytes] = 16 << 20, range(128 << 10, 1 << 30);
        /// The maximum total size of the journal files. A peer that falls further behind must copy a
        /// snapshot when it returns.
        "journal_bytes_max" journal_bytes_max: u64 [Bytes] = 8 << 30, range(512 << 10, 16 << 40);
    }
}

section! {
    /// The change feed.
    "changes" Changes {
        /// How long the journal keeps changes for the feed.
        "retention_s" retention: Duration [Seconds] = Duration::from_hours(24),
            range(1, 366 * 86_400);
        /// The most journal that is kept for the feed. Half of `journal.journal_bytes_max` applies if it is
        /// smaller. An empty string means that half, but at most a tenth of the data directory's disk. A full
        /// disk lowers it for an hour.
        "bytes_max" bytes_max: Option<u64> [Bytes] = None, range(0, 16 << 40);
        /// The maximum number of open streams and of requests that wait for an entry. Further ones get 503.
        "streams_max" streams_max: usize [Count] = 5_000, range(1, 1_000_000);
        /// How long a device's checkpoint at /couch is kept after its last use. A device that returns later
        /// compares all its documents again. Give all regions the same value.
        "checkpoint_retention_s" checkpoint_retention: Duration [Seconds] =
            Duration::from_hours(30 * 24), range(1, 100 * 366 * 86_400);
    }
}

impl Settings {
    /// Sets `changes.bytes_max` unless it was given. `disk_bytes` is the size of the journal's disk, if known.
    ///
    /// The feed gets at most a tenth of the disk, so that it cannot fill a small machine. The setting's default is an
    /// empty string, so that a file that lists all defaults does not fix the size.
    ///
    /// Sixteen spaces share the disk with `default`, so the default of a space's journal is at most a twentieth of it.
    pub fn fit_disk(&mut self, disk_bytes: Option<u64>) {
        let journal = &mut self.journal;
        if let Some(bytes) = disk_bytes.filter(|_| self.space.is_some())
            && journal.journal_bytes_max == Journal::default().journal_bytes_max
        {
            let share = (bytes / 20).max(4 * journal.segment_bytes);
            journal.journal_bytes_max = journal.journal_bytes_max.min(share);
            self.origins.0.insert("journal.journal_bytes_max", Origin::Derived);
        }
        if self.changes.bytes_max.is_none() {
            let half = self.journal.journal_bytes_max / 2;
            self.changes.bytes_max = Some(disk_bytes.map_or(half, |bytes| half.min(bytes / 10)));
            self.origins.0.insert("changes.bytes_max", Origin::Derived);
        }
    }
}

section! {
    /// The in-memory changes that are durable in the journal but not yet in the state file.
    "overlay" Overlay {
        /// The size at which the in-memory write buffer (a layer) is sealed and flushed to the state file.
        "seal_bytes" seal_bytes: usize [Bytes] = 64 << 20, range(64 << 10, 4 << 30);
        /// The maximum number of sealed write buffers that wait to be flushed. Beyond it, writes get 503
        /// with Retry-After.
        "sealed_layers_max" sealed_layers_max: usize [Count] = 2, range(1, 64);
        /// The number of journal bytes after which the write buffer is sealed. A restart replays this much
        /// for each buffer that was not flushed.
        "replay_bytes" replay_bytes: usize [Bytes] = 64 << 20, range(64 << 10, 4 << 30);
        /// The memory for caching recently written items, so that the next write to one needs no search.
        "recent_bytes_max" recent_bytes_max: usize [Bytes] = 64 << 20, range(0, 1 << 40);
        /// The memory for the large items in use, such as Redis collections, sets and documents. The default
        /// follows `region.memory_bytes_max`: an eighth of 256 MiB, and a quarter from 4 GiB on.
        "collections_bytes_max" collections_bytes_max: usize [Bytes] = 1 << 30, range(0, 1 << 40);
    }
}

section! {
    /// The state file, which holds every item.
    "state" State {
        /// The size of the state file's page cache. Pending writes use another half of this size, which
        /// triples while the disk accepts no writes.
        "cache_bytes" cache_bytes: usize [Bytes] = 64 << 20, range(1 << 20, 1 << 40);
        /// The maximum number of sorted runs, in which a large state file gathers write buffers before it merges them.
        /// More runs make writes cheaper and scans slower. With 0, the next write buffer merges them all.
        "runs_max" runs_max: usize [Count] = 32, range(0, 64);
    }
}
