//! Each principal's requests and connections are limited in each region by itself.
//!
//! A principal without limits costs nothing here. A connection counts for the last principal that used it.

use core::num::{NonZeroU32, NonZeroUsize};
use core::time::Duration;
use std::sync::{Arc, Mutex, PoisonError};

use governor::clock::Clock as _;
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use lru::LruCache;
use tombolo_replication::access::{Principal, RequestLimits};
use tombolo_topology::settings::Security;

use crate::http::connections::{ClientConnection, Connections};
use crate::problem::{Limit, Problem};

/// The most principals whose use is remembered. The one that was idle for longest starts anew.
const PRINCIPALS_MAX: NonZeroUsize = NonZeroUsize::new(100_000).unwrap();

#[derive(Debug)]
pub(super) struct Limits {
    defaults: RequestLimits,
    usage: Mutex<LruCache<String, Arc<Usage>>>,
}

#[derive(Debug)]
struct Usage {
    /// The requests of one second may come at once.
    requests: Option<(NonZeroU32, DefaultDirectRateLimiter)>,
    connections: Option<Arc<Connections>>,
}

impl Limits {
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
        let mut counted = connection.counted.borrow_mut();
        counted.take_if(|it| !usage.connections.as_ref().is_some_and(|own| it.belongs_to(own)));
        if let (None, Some(connections)) = (&*counted, &usage.connections) {
            let (limit, retry_after) = (Limit::Connections(connections.limit), Duration::ZERO);
            *counted = Some(connections.try_open().ok_or(Problem::Limited { limit, retry_after })?);
        }
        let Some((per_s, limiter)) = &usage.requests else { return Ok(()) };
        limiter.check().map_err(|until| Problem::Limited {
            limit: Limit::Requests(per_s.get()),
            retry_after: until.wait_time_from(limiter.clock().now()),
        })
    }

    fn usage(&self, Principal { id, limits, .. }: &Principal) -> Option<Arc<Usage>> {
        let requests = limits.requests_per_s.or(self.defaults.requests_per_s);
        let connections = limits.connections.or(self.defaults.connections);
        requests.or(connections)?;
        let new = || {
            Arc::new(Usage {
                requests: requests
                    .map(|per_s| (per_s, RateLimiter::direct(Quota::per_second(per_s)))),
                connections: connections.map(|limit| Connections::new(limit.get() as usize)),
            })
        };
        let mut usage = self.usage.lock().unwrap_or_else(PoisonError::into_inner);
        Some(Arc::clone(usage.get_or_insert_ref(id, new)))
    }
}
