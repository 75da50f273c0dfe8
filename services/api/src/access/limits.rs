//! Each principal's requests, entries and connections are limited in each region by itself.
//!
//! Regions share no count, because that would cost each request a round trip. A principal without limits costs nothing
//! here. A connection counts for the last principal that used it.

use core::num::{NonZeroU32, NonZeroUsize};
use core::time::Duration;
use std::sync::Arc;

use governor::clock::Clock as _;
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use lru::LruCache;
use parking_lot::Mutex;
use tombolo_replication::access::{Principal, RequestLimits};
use tombolo_replication::request::ENTRIES_MAX;
use tombolo_settings::Security;

use crate::http::connections::{ClientConnection, Connections, OpenConnection};
use crate::problem::{Problem, ReachedLimit};

/// The most principals whose use is remembered. The one that was idle for longest starts anew.
const PRINCIPALS_MAX: NonZeroUsize = NonZeroUsize::new(100_000).unwrap();

#[derive(Debug)]
pub(crate) struct ClientLimiter {
    defaults: RequestLimits,
    usage: Mutex<LruCache<String, Arc<Usage>>>,
}

/// One principal's use of its limits.
#[derive(Debug)]
pub(crate) struct Usage {
    /// The requests of one second may come at once.
    requests: Option<Rate>,
    /// The entries beyond each request's first. A request with the most entries may come at once.
    entries: Option<Rate>,
    connections: Option<Arc<Connections>>,
}

#[derive(Debug)]
struct Rate {
    per_s: NonZeroU32,
    limiter: DefaultDirectRateLimiter,
}

impl Usage {
    /// Makes a connection count for this principal. After a refusal it counts as before.
    pub(crate) fn admit_connection(
        &self,
        counted: &mut Option<OpenConnection>,
    ) -> Result<(), Problem> {
        match &self.connections {
            None => *counted = None,
            Some(own) if counted.as_ref().is_some_and(|it| it.belongs_to(own)) => {}
            Some(own) => {
                let limit = ReachedLimit::Connections(own.limit());
                let retry_after = Duration::ZERO;
                *counted = Some(own.try_open().ok_or(Problem::Limited { limit, retry_after })?);
            }
        }
        Ok(())
    }

    pub(crate) fn admit_request(&self) -> Result<(), Problem> {
        self.requests
            .as_ref()
            .map_or(Ok(()), |rate| rate.take(NonZeroU32::MIN, ReachedLimit::Requests))
    }
}

impl Rate {
    /// Allows `burst` at once, or one second's worth if that is more.
    fn new(per_s: NonZeroU32, burst: usize) -> Self {
        let burst = nonzero(burst).map_or(per_s, |burst| burst.max(per_s));
        Self { per_s, limiter: RateLimiter::direct(Quota::per_second(per_s).allow_burst(burst)) }
    }

    /// Takes all of `count` or none. `limit` names the rate in a refusal.
    fn take(&self, count: NonZeroU32, limit: fn(u32) -> ReachedLimit) -> Result<(), Problem> {
        let retry_after = match self.limiter.check_n(count) {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(until)) => until.wait_time_from(self.limiter.clock().now()),
            Err(_) => Duration::ZERO,
        };
        Err(Problem::Limited { limit: limit(self.per_s.get()), retry_after })
    }
}

fn nonzero(count: usize) -> Option<NonZeroU32> {
    NonZeroU32::new(u32::try_from(count).unwrap_or(u32::MAX))
}

impl ClientLimiter {
    pub(super) fn new(settings: &Security) -> Self {
        let defaults = RequestLimits {
            requests_per_s: NonZeroU32::new(settings.token_requests_per_s_max),
            connections: NonZeroU32::new(settings.token_connections_max),
        };
        Self { defaults, usage: Mutex::new(LruCache::sparse(PRINCIPALS_MAX)) }
    }

    /// Counts one request of `principal` on `connection`, or refuses it.
    pub(super) fn admit(
        &self,
        principal: &Principal,
        connection: &ClientConnection,
    ) -> Result<(), Problem> {
        let Some(usage) = self.usage(principal) else {
            connection.counted.take();
            return Ok(());
        };
        usage.admit_connection(&mut connection.counted.borrow_mut())?;
        usage.admit_request()
    }

    /// Counts the entries of an admitted request, or refuses it. The first has counted as the request.
    pub(super) fn admit_entries(&self, principal: &Principal, count: usize) -> Result<(), Problem> {
        let Some(further) = nonzero(count.saturating_sub(1)) else { return Ok(()) };
        let Some(usage) = self.usage(principal) else { return Ok(()) };
        usage.entries.as_ref().map_or(Ok(()), |rate| rate.take(further, ReachedLimit::Entries))
    }

    /// Returns `None` for a principal without limits.
    pub(crate) fn usage(&self, Principal { id, limits, .. }: &Principal) -> Option<Arc<Usage>> {
        let requests = limits.requests_per_s.or(self.defaults.requests_per_s);
        let connections = limits.connections.or(self.defaults.connections);
        requests.or(connections)?;
        let new = || {
            Arc::new(Usage {
                requests: requests.map(|per_s| Rate::new(per_s, 1)),
                entries: requests.map(|per_s| Rate::new(per_s, ENTRIES_MAX)),
                connections: connections.map(|limit| Connections::new(limit.get() as usize)),
            })
        };
        let mut usage = self.usage.lock();
        Some(Arc::clone(usage.get_or_insert_ref(id, new)))
    }
}
