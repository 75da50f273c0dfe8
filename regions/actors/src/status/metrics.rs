//! These metrics count the work of a region's actors and of its `Client`.
//!
//! Services declare their own with the items of [`tombolo_metrics`], which this module passes on.

use std::time::Instant;

pub use tombolo_metrics::{
    CountHistogram, Family, Histogram, Instrument, IntCounter, IntGauge, MetricType, Page, Section,
    UintGauge, metrics,
};
use tombolo_replication::request::ErrorCode;

metrics! {
    /// The instruments of one region.
    pub struct RegionMetrics {
        /// Lookups of a repeated request that found its record in the state.
        repeated_from_state: IntCounter,
        /// Memory of the largest item that was written since the last collection.
        largest_item_bytes: UintGauge,
        /// 1 if such an item has tombstones that are too large to wait for the regular collection.
        needs_collection: UintGauge,
        /// Size of the items with tentative writes, in the table that has the most.
        tentative_bytes: UintGauge,
    }

    section "Requests and traces" {
        /// Time of an acknowledged write, by step: parse, mailbox (waiting for the leader), decide, journal (grouping
        /// and fdatasync) or reply.
        Histogram "tombolo_write_step_duration_seconds" =>
            parse { step = "parse" },
            mailbox { step = "mailbox" },
            decide { step = "decide" },
            journal { step = "journal" },
            reply { step = "reply" };
        /// Requests that repeated an Idempotency-Key and got the earlier answer without a new write.
        IntCounter "tombolo_requests_repeated_total" => repeated;
        /// Writes answered 412 because their precondition failed.
        IntCounter "tombolo_conditions_unmet_total" => conditions_unmet;
        /// Writes of users that were refused, by the limit: rule (a condition of jwt.rules), quota (jwt.quotas) or disk
        /// (jwt.disk_reserve_bytes).
        IntCounter "tombolo_user_writes_refused_total" =>
            refused_by_rule { limit = "rule" },
            refused_by_quota { limit = "quota" },
            refused_by_reserve { limit = "disk" };
        /// Tokens that had seen a lost write, by kind: version (refused), session (told) or position (of the feed or of
        /// /couch). A snapshot that is put back in all regions shows only here. A client can also invent a version.
        IntCounter "tombolo_lost_tokens_total" =>
            lost_versions { kind = "version" },
            lost_sessions { kind = "session" },
            lost_positions { kind = "position" };
        /// Writes answered 504 because fewer than w regions acknowledged them in time.
        IntCounter "tombolo_write_concerns_unmet_total" => concerns_unmet;
        /// Time that requests waited for this region to catch up with their session.
        Histogram "tombolo_session_wait_duration_seconds" => freshness_wait;
        /// Requests forwarded to a peer, by outcome: answered, unanswered or not_sent.
        IntCounter "tombolo_forwards_total" =>
            forwards_answered { outcome = "answered" },
            forwards_unanswered { outcome = "unanswered" },
            forwards_not_sent { outcome = "not_sent" };
        /// Requests that this region has sent through a third one, because its own link was cut.
        IntCounter "tombolo_detours_total" => detours;
        /// Requests answered 503 overloaded, by the limit reached (label full): bodies (memory for requests), mailbox
        /// (queued writes), overlay (changes not yet in the state file) or waiting (requests that wait for other
        /// regions).
        IntCounter "tombolo_requests_refused_total" =>
            refused_mailbox { full = "mailbox" },
            refused_overlay { full = "overlay" },
            refused_waiting { full = "waiting" },
            refused_bodies { full = "bodies" };
        /// Rows that scans and index queries have examined in this region, whether or not they were listed.
        IntCounter "tombolo_scan_examined_rows_total" => examined_rows;
        /// Requests refused because too few regions answered a read.
        IntCounter "tombolo_read_quorums_unmet_total" => quorums_unmet;
        /// Writes that a failover discarded, counting those that reached this region.
        IntCounter "tombolo_void_writes_total" => void_writes;
        /// Requests refused because their table's home region was unavailable.
        IntCounter "tombolo_home_unavailable_total" => homes_unavailable;
        /// Takeovers (new epochs) of leader_follower tables that this region has seen.
        IntCounter "tombolo_takeovers_total" => takeovers;
    }

    section "Storage and changes" {
        /// Changes committed together by one fdatasync.
        CountHistogram "tombolo_group_changes" => group_changes;
        /// Time for which the leader worked on large writes, while small ones had to wait.
        Histogram "tombolo_leader_turn_duration_seconds" => turn;
        /// Large changes that were prepared outside the leader.
        IntCounter "tombolo_preparations_total" => preparations;
        /// Preparations that were dropped, because their items or the catalog had changed.
        IntCounter "tombolo_preparations_outdated_total" => preparations_outdated;
        /// Time of one journal write and its fdatasync.
        Histogram "tombolo_journal_sync_duration_seconds" => sync;
        /// Bytes of changes written to the journal.
        IntCounter "tombolo_journal_written_bytes_total" => journal_bytes;
        /// Time to move one in-memory layer into the state file.
        Histogram "tombolo_materialize_duration_seconds" => materialize;
        /// Writes that wait for the load of a large item, or for room in its cache or in the layers.
        UintGauge "tombolo_parked_writes" => parked_writes;
        /// Applied changes, by origin: local or remote.
        IntCounter "tombolo_changes_applied_total" =>
            changes_local { origin = "local" },
            changes_remote { origin = "remote" };
        /// Writes that lost to a concurrent write and became open conflicts here.
        IntCounter "tombolo_conflicts_opened_total" => conflicts;
        /// Expired conflicts of idle items that this region has pruned for all regions.
        IntCounter "tombolo_conflicts_pruned_total" => conflicts_pruned;
        /// Rounds in which this region asked its peers for shares of a bounded counter.
        IntCounter "tombolo_borrow_rounds_total" => borrow_rounds;
        /// Transfers of a bounded counter's shares that this region has made.
        IntCounter "tombolo_share_transfers_total" => share_transfers;
        /// Decrements that got 409 allowance_exhausted.
        IntCounter "tombolo_allowances_exhausted_total" => allowances_exhausted;
        /// Deleted and expired items purged from the state file once no region needs them.
        IntCounter "tombolo_items_forgotten_total" => items_collected;
        /// Size of the received changes that wait for their dependencies.
        UintGauge "tombolo_held_back_bytes" => held_back_bytes;
        /// Times that a stream of changes stood still here for a minute while a peer was ahead. The region then asks
        /// that peer again.
        IntCounter "tombolo_stalls_total" => stalls;
        /// State transfers that this region has requested because no journal delivered a stalled stream.
        IntCounter "tombolo_stall_transfers_total" => stall_transfers;
        /// Key ranges compared with a peer at this region's request.
        IntCounter "tombolo_verify_spans_compared_total" => spans_compared;
        /// Items that changed when this region merged a peer's state.
        IntCounter "tombolo_items_repaired_total" => states_joined;
        /// Item states from peers that this region refused as invalid.
        IntCounter "tombolo_states_refused_total" => states_refused;
    }

    section "Redis clients" {
        /// Keys that Redis commands have read in this region, by result: hit or miss.
        IntCounter "tombolo_redis_lookups_total" =>
            redis_hits { result = "hit" },
            redis_misses { result = "miss" };
        /// Redis keys that the evictions of any region have removed here.
        IntCounter "tombolo_redis_evicted_keys_total" => redis_evicted;
        /// Redis keys whose TTL has ended.
        IntCounter "tombolo_redis_expired_keys_total" => redis_expired;
        /// Times that writes to a cache waited for room.
        IntCounter "tombolo_redis_eviction_waits_total" => redis_eviction_waits;
        /// Pipelines that this region has sent to a home again, because an attempt got no answer or was not confirmed.
        IntCounter "tombolo_redis_resends_total" => redis_resends;
    }

    section "The change feed" {
        /// Entries that the change feed has sent, in pages and streams.
        IntCounter "tombolo_feed_entries_total" => feed_entries;
        /// Reads of the change feed whose position had expired.
        IntCounter "tombolo_feed_positions_expired_total" => feed_expired;
        /// Repaired or rolled back items that this region has announced to the change feed.
        IntCounter "tombolo_feed_announced_items_total" => feed_announced;
    }
}

impl RegionMetrics {
    /// Counts a write that the leader has refused with `code`, if a metric has that code.
    pub(crate) fn count_refusal(&self, code: ErrorCode) {
        match code {
            ErrorCode::VersionMismatch => self.conditions_unmet.inc(),
            ErrorCode::RuleViolated => self.refused_by_rule.inc(),
            ErrorCode::QuotaExceeded => self.refused_by_quota.inc(),
            ErrorCode::StorageFull => self.refused_by_reserve.inc(),
            _ => {}
        }
    }

    /// Records the leader's steps of a write.
    pub(crate) fn observe(&self, times: &WriteTimes) {
        self.mailbox.observe((times.dequeued - times.enqueued).as_secs_f64());
        self.decide.observe((times.staged - times.dequeued).as_secs_f64());
        self.journal.observe((times.durable - times.staged).as_secs_f64());
    }

    /// Records the steps of a write before and after the leader's.
    pub fn observe_request(&self, arrived: Instant, times: WriteTimes, answered: Instant) {
        self.parse.observe((times.enqueued - arrived).as_secs_f64());
        self.reply.observe((answered - times.durable).as_secs_f64());
    }
}

/// The times of one write's stages, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteTimes {
    /// The command entered the leader's mailbox.
    pub enqueued: Instant,
    /// The leader took it from the mailbox.
    pub dequeued: Instant,
    /// It was decided and staged.
    pub staged: Instant,
    /// It became durable and visible.
    pub durable: Instant,
}
