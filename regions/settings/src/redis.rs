//! `[redis]` sets what the Redis listener does by itself. Its address is `listen.redis`.

use tombolo_causality::RegionId;

use super::KeyspaceEvents;
use super::PeerAddress;
use super::field::Field;
use super::raw::RawSetting;
use super::reference::{Allowed, Unit};
use super::section::{range, section};

section! {
    /// The behaviour of the Redis listener.
    "redis" RedisSettings {
        /// The home of each database that its first write defines. Queues and locks need one. Databases that
        /// exist do not change. Give all regions the same value. A space that lacks this region takes its first member.
        "home" home: Option<RegionId> [None] = None,
            Allowed::Form("a region's name, or an empty string for none");
        /// The longest string, element or argument. A bitmap may be longer. A memory bound below 640 MiB lowers the
        /// default, and a larger `http.value_bytes_max` raises it. While a region runs an earlier release, that
        /// setting applies too.
        "string_bytes_max" string_bytes_max: usize [Bytes] = 5 << 20, range(1 << 10, 16 << 20);
        /// The keys that several regions may pop from or lock without a home, and without an alarm.
        "contests_ignored" contests_ignored: Vec<String> [None] = Vec::new(),
            Allowed::Form("a list of up to 64 patterns as for KEYS, such as cache:*");
        /// The keyspace notifications that this region sends after its start, as in Redis's
        /// `notify-keyspace-events`.
        "notify_keyspace_events" notify_keyspace_events: KeyspaceEvents [None] =
            KeyspaceEvents::default(),
            Allowed::Form("Redis's letters, such as Ex, or an empty string for none");
        /// The address at which Sentinel clients find this region's Redis listener. The default follows from
        /// listen.redis and the region's host. Set it behind NAT, a load balancer or a mapped port.
        "advertise" advertise: Option<PeerAddress> [None] = None,
            Allowed::Form("host:port, or an empty string for the default");
        /// Further names that `SENTINEL MASTERS` lists, beside the regions, `mymaster` and other usual ones.
        /// redis-py looks for its service's name there.
        "master_names" master_names: Vec<String> [None] = Vec::new(),
            Allowed::Form("up to 64 names");
    }
}

/// An address with a known port, which may be left out as an empty string.
impl Field for Option<PeerAddress> {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        let text = raw.text()?;
        if text.is_empty() {
            return Some(None);
        }
        let address: PeerAddress = text.parse().ok()?;
        (address.port() != 0).then_some(Some(address))
    }

    fn value(&self, _: Unit) -> toml::Value {
        self.as_ref().map(ToString::to_string).unwrap_or_default().into()
    }
}
