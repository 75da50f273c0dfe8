//! `[redis]` sets what the Redis listener does by itself. Its address is `listen.redis`.

use tombolo_causality::RegionId;

use super::reference::Allowed;
use super::section::section;

section! {
    /// The behaviour of the Redis listener.
    "redis" RedisSettings {
        /// The home of each database that its first write defines. Queues and locks need one. Databases that
        /// exist do not change. Give all regions the same value.
        "home" home: Option<RegionId> [None] = None,
            Allowed::Form("a region's name, or an empty string for none");
        /// The keyspace notifications that this region sends after its start, as in Redis's
        /// `notify-keyspace-events`.
        "notify_keyspace_events" notify_keyspace_events: String [None] = String::new(),
            Allowed::Form("Redis's letters, such as Ex, or an empty string for none");
    }
}
