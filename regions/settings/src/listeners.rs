//! `[listen]` and `[http]` set this region's addresses and its limits for clients.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use super::SettingsError;
use super::listener_url::ListenerUrl;
use super::reference::Allowed;
use super::section::{range, section};
use super::web::{ORIGINS, WebOrigin};

const ADDRESS: Allowed =
    Allowed::Form("ip:port, with an IPv6 address in brackets; port 0 picks a free port");
const OPTIONAL_ADDRESS: Allowed = Allowed::Form("ip:port, or an empty string for none");

const fn loopback(port: u16) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port)
}

section! {
    /// The addresses on which this region listens. Protect each one that other machines can reach: see
    /// security.required.
    "listen" Listen {
        /// The address of the REST API for applications.
        "api" api: SocketAddr [None] = loopback(7_401), ADDRESS;
        /// The address of the admin API, the console and the metrics.
        "admin" admin: SocketAddr [None] = loopback(7_402), ADDRESS;
        /// The address on which other regions connect for replication.
        "replication" replication: SocketAddr [None] = loopback(7_403), ADDRESS;
        /// The address for Redis clients. It follows tls.api and shares the connection limit of the API.
        "redis" redis: Option<SocketAddr> [None] = None, OPTIONAL_ADDRESS;
        /// The address for Redis clients that demand a real sentinel, such as StackExchange.Redis. It serves only
        /// Sentinel's commands. It needs listen.redis, and has the same TLS, tokens and connection limit.
        "sentinel" sentinel: Option<SocketAddr> [None] = None, OPTIONAL_ADDRESS;
    }
}

section! {
    /// The limits of the application API.
    "http" Http {
        /// The number of threads that answer requests. 0 means one per core.
        "workers" workers: usize [Count] = 0, range(0, Http::WORKERS_MAX as u64);
        /// The largest request body, and so the largest value that one write sends. A larger one gets 413.
        /// The defaults of Redis strings, the journal and replication grow with it. Raise it in
        /// every region before you write a larger value, and do not lower it while one is stored.
        "value_bytes_max" value_bytes_max: usize [Bytes] = 1 << 20, range(1 << 10, 16 << 20);
        /// The timeout for receiving a request's body.
        "body_timeout_ms" body_timeout: Duration [Milliseconds] = Duration::from_secs(10),
            range(100, 600_000);
        /// The maximum number of open client connections. Further ones wait to be accepted.
        "connections_max" connections_max: usize [Count] = 10_000, range(1, 1_000_000);
        /// How long an idle connection stays open between requests.
        "keep_alive_s" keep_alive: Duration [Seconds] = Duration::from_secs(75), range(1, 3_600);
        /// How long a client may stop reading a response before its connection is closed.
        "stall_timeout_ms" stall_timeout: Duration [Milliseconds] = Duration::from_mins(1),
            range(100, 3_600_000);
        /// The memory for large responses that clients have not yet read. When it is full, reads with large
        /// responses get 503.
        "unsent_bytes_max" unsent_bytes_max: usize [Bytes] = 256 << 20, range(1 << 20, 2 << 30);
        /// The upper limit on a request's `wait_ms`: how long it waits for this region to catch up with its
        /// session.
        "wait_ms_max" wait_max: Duration [Milliseconds] = Duration::from_secs(10),
            range(0, 600_000);
        /// The upper limit on a write's `timeout_ms`: how long it waits for other regions to acknowledge it.
        "timeout_ms_max" timeout_max: Duration [Milliseconds] = Duration::from_mins(1),
            range(0, 600_000);
        /// The maximum number of requests that wait for other regions at once. Further ones get 503 with
        /// Retry-After.
        "waiting_requests_max" waiting_requests_max: usize [Count] = 1_024, range(1, 1_048_576);
        /// The origins whose pages may call this region from a browser (CORS). This applies only to the
        /// application listener, never to the admin listener.
        "cors_allow_origins" cors_allow_origins: Vec<WebOrigin> [None] = Vec::new(), ORIGINS;
        /// The URL at which applications reach the API listener. Regions outside a space send clients there.
        /// If empty, it follows from the member's host, listen.api and tls.api.
        "url" url: ListenerUrl [None] = ListenerUrl::default(),
            Allowed::Form("an http or https URL without a path, or an empty string");
    }
}

impl Http {
    /// The most worker threads that the server library supports.
    pub const WORKERS_MAX: usize = 512;
}

impl Listen {
    /// Returns the listeners for Redis clients that are on, each with its key.
    pub(super) fn for_redis_clients(
        &self,
    ) -> impl Iterator<Item = (&'static str, SocketAddr)> + use<> {
        let listeners = [("listen.redis", self.redis), ("listen.sentinel", self.sentinel)];
        listeners.into_iter().filter_map(|(key, address)| Some((key, address?)))
    }

    pub(super) fn check(&self) -> Result<(), SettingsError> {
        if self.sentinel.is_some() && self.redis.is_none() {
            return Err(SettingsError::NeededBy { key: "listen.redis", by: "listen.sentinel" });
        }
        let mut listeners = vec![
            ("listen.api", self.api),
            ("listen.admin", self.admin),
            ("listen.replication", self.replication),
        ];
        listeners.extend(self.for_redis_clients());
        for (index, (second, address)) in listeners.iter().enumerate() {
            let before = &listeners[..index];
            if let Some((first, _)) = before.iter().find(|(_, other)| collide(*other, *address)) {
                return Err(SettingsError::ListenersCollide {
                    first,
                    second,
                    port: address.port(),
                });
            }
        }
        Ok(())
    }
}

/// Returns true if two listeners would contend. `0.0.0.0` and `[::]` cover every address.
pub(super) fn collide(one: SocketAddr, other: SocketAddr) -> bool {
    let everywhere = one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() != 0 && one.port() == other.port() && (everywhere || one.ip() == other.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listen(api: &str, admin: &str, replication: &str) -> Listen {
        Listen {
            api: api.parse().unwrap(),
            admin: admin.parse().unwrap(),
            replication: replication.parse().unwrap(),
            ..Listen::default()
        }
    }

    #[test]
    fn listeners_on_ports_of_their_own_or_on_free_ones_are_accepted() {
        for accepted in [
            Listen::default(),
            listen("127.0.0.1:0", "127.0.0.1:0", "0.0.0.0:0"),
            listen("127.0.0.1:1", "127.0.0.2:1", "[::1]:1"),
        ] {
            assert_eq!(accepted.check().ok(), Some(()), "{accepted:?}");
        }
    }

    #[test]
    fn a_sentinel_listener_needs_a_redis_listener_on_another_port() {
        let check = |redis| {
            let listen = Listen { redis, sentinel: Some(loopback(1)), ..Listen::default() };
            listen.check().map_err(|error| error.to_string())
        };
        assert_eq!(check(Some(loopback(2))), Ok(()));
        assert_eq!(
            check(None).unwrap_err(),
            "listen.redis is not set, but listen.sentinel needs it"
        );
        assert!(
            check(Some(loopback(1))).unwrap_err().starts_with("listen.redis and listen.sentinel")
        );
    }

    #[test]
    fn listeners_that_contend_for_a_port_are_named() {
        let same = listen("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:1").check().unwrap_err();
        assert_eq!(
            same.to_string(),
            "listen.api and listen.replication both use port 1 on the same address; change one of them"
        );
        let redis =
            Listen { redis: Some(loopback(7_401)), ..Listen::default() }.check().unwrap_err();
        assert!(matches!(redis, SettingsError::ListenersCollide { second: "listen.redis", .. }));
        let everywhere = listen("127.0.0.1:1", "127.0.0.1:2", "[::]:2").check().unwrap_err();
        assert!(matches!(
            everywhere,
            SettingsError::ListenersCollide { first: "listen.admin", port: 2, .. }
        ));
    }
}
