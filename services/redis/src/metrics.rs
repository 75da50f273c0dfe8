//! These metrics describe Redis clients.

use tombolo_region::metrics::{IntCounter, IntGauge, metrics};

metrics! {
    /// The instruments of the Redis server.
    pub(crate) struct RedisMetrics {}

    section "Redis clients" {
        /// Open connections of Redis clients.
        IntGauge "tombolo_redis_connections" => connections;
        /// Redis clients that wait in a blocking command.
        IntGauge "tombolo_redis_blocked_connections" => blocked;
        /// Subscriptions of Redis clients to channels and patterns.
        IntGauge "tombolo_redis_subscriptions" => subscriptions;
        /// Memory of Redis clients' buffers.
        IntGauge "tombolo_redis_memory_bytes" => memory_bytes;
        /// Redis databases without a home in which this region and another share a queue or a lock.
        IntGauge "tombolo_redis_contested_tables" => contested;
        /// Commands that Redis clients have sent.
        IntCounter "tombolo_redis_commands_total" => commands;
        /// Error replies to Redis clients.
        IntCounter "tombolo_redis_errors_total" => errors;
        /// Redis commands and scripts that ran in the background, because they were too long for the leader.
        IntCounter "tombolo_redis_background_runs_total" => background_runs;
        /// Published messages that wait until this region shows their publishers' writes.
        IntGauge "tombolo_redis_waiting_messages" => messages_waiting;
        /// Published messages that were dropped because too many waited, or their writes came too late.
        IntCounter "tombolo_redis_dropped_messages_total" => messages_dropped;
        /// Writes and batches of expired keys that got no keyspace notifications, because those fell behind or a state transfer ran.
        IntCounter "tombolo_redis_dropped_events_total" => events_dropped;
        /// Invalidations that were sent to Redis clients with `CLIENT TRACKING`.
        IntCounter "tombolo_redis_invalidations_total" => invalidations;
        /// Redis connections that the region closed, by cause: invalid, slow or memory.
        IntCounter "tombolo_redis_closed_total" =>
            closed_invalid { cause = "invalid" },
            closed_slow { cause = "slow" },
            closed_memory { cause = "memory" };
    }
}

/// Adds one to a gauge, until it is dropped.
pub(crate) struct GaugeShare(IntGauge);

impl GaugeShare {
    pub(crate) fn new(gauge: &IntGauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for GaugeShare {
    fn drop(&mut self) {
        self.0.dec();
    }
}
