//! Counts and times a region's own work.
//!
//! Recording takes a few atomic operations, with no lock and no allocation. Each region owns its
//! instruments, because a simulation runs many regions in one process. The API names and labels
//! them when it is scraped. Nothing is counted by table or key.

mod instruments;
mod write_times;

use prometheus::core::{AtomicU64, GenericGauge};
use prometheus::{Histogram, IntCounter, IntGauge};

pub use self::instruments::{counter, durations};
use self::instruments::{gauge, histogram};
pub use self::write_times::WriteTimes;

/// Bucket bounds for the size of a group, in changes.
const GROUP_BOUNDS: &[f64] =
    &[1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0, 1_024.0, 4_096.0];

/// The instruments of one region. Durations are in seconds.
#[derive(Debug)]
pub struct RegionMetrics {
    /// The time that a command spends in the leader's mailbox.
    pub mailbox: Histogram,
    /// The time to decide and stage a command.
    pub decide: Histogram,
    /// The time from staging until the group is durable and visible.
    pub journal: Histogram,
    /// Repeated requests that got their recorded answer.
    pub repeated: IntCounter,
    /// Lookups of a repeated request that found its record in the state.
    pub repeated_from_state: IntCounter,
    /// Commands refused because their condition failed.
    pub conditions_unmet: IntCounter,
    /// Writes that too few regions were known to hold in time.
    pub concerns_unmet: IntCounter,
    /// Reads that too few regions answered.
    pub quorums_unmet: IntCounter,
    /// Requests that were refused because their table's home did not serve.
    pub homes_unavailable: IntCounter,
    /// Takeovers that this region has seen begin.
    pub takeovers: IntCounter,
    /// Unconfirmed writes that a failover has voided.
    pub void_writes: IntCounter,
    /// Rounds in which this region asked its peers for shares of a bounded counter.
    pub borrow_rounds: IntCounter,
    /// Transfers of shares by this region, counted per counter.
    pub share_transfers: IntCounter,
    /// Decrements that were refused because shares were out of reach.
    pub allowances_exhausted: IntCounter,
    /// The time that requests wait for this region to be fresh enough.
    pub freshness_wait: Histogram,
    /// Requests that a peer has answered in this region's place.
    pub forwards_answered: IntCounter,
    /// Forwarded requests that got no answer.
    pub forwards_unanswered: IntCounter,
    /// Requests that could not be forwarded.
    pub forwards_not_sent: IntCounter,
    /// Requests refused at the limit of waiting requests.
    pub refused_waiting: IntCounter,
    /// Requests refused because the memory for bodies is full.
    pub refused_bodies: IntCounter,
    /// Commands refused because the leader's mailbox was full.
    pub refused_mailbox: IntCounter,
    /// Commands refused because the overlay waited for the materializer.
    pub refused_overlay: IntCounter,
    /// Changes in one write to the journal.
    pub group_changes: Histogram,
    /// The write and fdatasync of a group.
    pub sync: Histogram,
    /// Bytes of groups written to the journal.
    pub journal_bytes: IntCounter,
    /// The time to move a layer into the state file.
    pub materialize: Histogram,
    /// Items collected from the state file because they held only tombstones.
    pub items_collected: IntCounter,
    /// Changes of this region.
    pub changes_local: IntCounter,
    /// Changes of other regions.
    pub changes_remote: IntCounter,
    /// Conflicts opened: live writes that lost.
    pub conflicts: IntCounter,
    /// Bytes of changes that wait for what they depend on.
    pub held_back_bytes: GenericGauge<AtomicU64>,
    /// Memory of the largest item that was written since the last collection.
    pub largest_item_bytes: GenericGauge<AtomicU64>,
    /// Size of the items with tentative writes, in the table that has the most.
    pub tentative_bytes: GenericGauge<AtomicU64>,
    /// Spans compared in verifications that this region began.
    pub spans_compared: IntCounter,
    /// Items changed by joining a peer's state.
    pub states_joined: IntCounter,
    /// Peers' states that were invalid or refused.
    pub states_refused: IntCounter,
    /// Documents that are open for y-websocket.
    pub yjs_rooms: GenericGauge<AtomicU64>,
    /// Editors that are connected with y-websocket.
    pub yjs_sockets: GenericGauge<AtomicU64>,
    /// Memory of rooms and of editors' messages.
    pub yjs_memory_bytes: GenericGauge<AtomicU64>,
    /// Updates that editors have sent.
    pub yjs_updates: IntCounter,
    /// Writes that stored editors' updates.
    pub yjs_writes: IntCounter,
    /// Editors that were cut off because they sent an invalid or oversized message.
    pub yjs_closed_invalid: IntCounter,
    /// Editors that were cut off because they lacked a permission or a table.
    pub yjs_closed_denied: IntCounter,
    /// Editors that were cut off because they fell behind or silent.
    pub yjs_closed_slow: IntCounter,
    /// Editors that were cut off because they met a limit, a failed write or a stop.
    pub yjs_closed_unavailable: IntCounter,
    /// Revisions that CouchDB's clients have fetched by id.
    pub couch_read: IntCounter,
    /// Revisions that CouchDB's clients have written.
    pub couch_written: IntCounter,
    /// Well-formed revisions of CouchDB's clients that were refused.
    pub couch_refused: IntCounter,
    /// Items that the lists and counts of CouchDB's clients have scanned.
    pub couch_scanned: IntCounter,
    /// Idle checkpoints of CouchDB's clients that this region has deleted.
    pub couch_checkpoints_expired: IntCounter,
    /// Open connections of Redis clients.
    pub redis_connections: IntGauge,
    /// Redis clients that wait in a blocking command.
    pub redis_blocked: IntGauge,
    /// Subscriptions of Redis clients to channels and patterns.
    pub redis_subscriptions: IntGauge,
    /// Memory of Redis clients' buffers.
    pub redis_memory_bytes: IntGauge,
    /// Commands that Redis clients have sent.
    pub redis_commands: IntCounter,
    /// Error replies to Redis clients.
    pub redis_errors: IntCounter,
    /// Redis commands and scripts that ran in the background, because they were too long for the leader.
    pub redis_background_runs: IntCounter,
    /// Redis clients that were cut off because they broke the protocol.
    pub redis_closed_invalid: IntCounter,
    /// Redis clients that were cut off because they fell behind.
    pub redis_closed_slow: IntCounter,
    /// Redis clients that were cut off because the memory for buffers was full.
    pub redis_closed_memory: IntCounter,
    /// Published messages that wait for their publishers' writes.
    pub redis_messages_waiting: IntGauge,
    /// Published messages that were dropped because they could not wait for those writes.
    pub redis_messages_dropped: IntCounter,
    /// Conflicts of idle items that this region has pruned.
    pub conflicts_pruned: IntCounter,
    /// Entries that the change feed has sent.
    pub feed_entries: IntCounter,
    /// Reads of the feed whose position had expired.
    pub feed_expired: IntCounter,
    /// Repaired or rolled back items that this region has announced.
    pub feed_announced: IntCounter,
}

impl RegionMetrics {
    pub(crate) fn new() -> Self {
        Self {
            mailbox: durations(),
            decide: durations(),
            journal: durations(),
            repeated: counter(),
            repeated_from_state: counter(),
            conditions_unmet: counter(),
            concerns_unmet: counter(),
            quorums_unmet: counter(),
            homes_unavailable: counter(),
            takeovers: counter(),
            void_writes: counter(),
            borrow_rounds: counter(),
            share_transfers: counter(),
            allowances_exhausted: counter(),
            freshness_wait: durations(),
            forwards_answered: counter(),
            forwards_unanswered: counter(),
            forwards_not_sent: counter(),
            refused_waiting: counter(),
            refused_bodies: counter(),
            refused_mailbox: counter(),
            refused_overlay: counter(),
            group_changes: histogram(GROUP_BOUNDS),
            sync: durations(),
            journal_bytes: counter(),
            materialize: durations(),
            items_collected: counter(),
            changes_local: counter(),
            changes_remote: counter(),
            conflicts: counter(),
            held_back_bytes: gauge(),
            largest_item_bytes: gauge(),
            tentative_bytes: gauge(),
            spans_compared: counter(),
            states_joined: counter(),
            states_refused: counter(),
            yjs_rooms: gauge(),
            yjs_sockets: gauge(),
            yjs_memory_bytes: gauge(),
            yjs_updates: counter(),
            yjs_writes: counter(),
            yjs_closed_invalid: counter(),
            yjs_closed_denied: counter(),
            yjs_closed_slow: counter(),
            yjs_closed_unavailable: counter(),
            couch_read: counter(),
            couch_written: counter(),
            couch_refused: counter(),
            couch_scanned: counter(),
            couch_checkpoints_expired: counter(),
            redis_connections: gauge(),
            redis_blocked: gauge(),
            redis_subscriptions: gauge(),
            redis_memory_bytes: gauge(),
            redis_commands: counter(),
            redis_errors: counter(),
            redis_background_runs: counter(),
            redis_closed_invalid: counter(),
            redis_closed_slow: counter(),
            redis_closed_memory: counter(),
            redis_messages_waiting: gauge(),
            redis_messages_dropped: counter(),
            conflicts_pruned: counter(),
            feed_entries: counter(),
            feed_expired: counter(),
            feed_announced: counter(),
        }
    }

    /// Records the leader's steps of a write.
    pub(crate) fn observe(&self, times: &WriteTimes) {
        self.mailbox.observe((times.dequeued - times.enqueued).as_secs_f64());
        self.decide.observe((times.staged - times.dequeued).as_secs_f64());
        self.journal.observe((times.durable - times.staged).as_secs_f64());
    }
}
