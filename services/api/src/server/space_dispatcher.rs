//! The process opens a dispatcher for each local space, and serves one region after another through it.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use tombolo_region::{ForwardHandler, Region};

use super::api::{Api, SharedParts};
use super::dispatcher::{Dispatcher, Startup};
use super::shutdown::drain;
use crate::mount::{Mount, SocketService};

/// The dispatcher of one local space. Dropping it closes the dispatcher.
#[derive(Debug)]
pub struct SpaceDispatcher {
    pub(super) dispatcher: Arc<Dispatcher>,
    pub(super) shared: SharedParts,
}

/// A region that gets the requests of its space until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct ServedRegion {
    api: Arc<Api>,
    dispatcher: Arc<Dispatcher>,
    /// Forwarded requests are answered while this lives.
    _forward_handler: Arc<dyn ForwardHandler>,
}

impl SpaceDispatcher {
    /// Serves `region` through REST, `mounts` and `redis`. It may be a follower. No other region may be served.
    ///
    /// It keeps `redis` even without its listener.
    pub fn serve(
        &self,
        region: Region,
        mounts: Vec<Box<dyn Mount>>,
        redis: Option<Arc<dyn SocketService>>,
    ) -> ServedRegion {
        self.shared.access.change_role(&region);
        let nodes = self.dispatcher.nodes().cloned();
        let api = Arc::new(Api::new(region, nodes, self.shared.clone(), mounts, redis));
        let forward_handler: Arc<dyn ForwardHandler> = Arc::new(Api::clone(&api));
        api.cx().region.peers().set_forward_handler(&forward_handler);
        self.dispatcher.api.store(Some(Arc::clone(&api)));
        *self.dispatcher.startup() = Startup::default();
        ServedRegion {
            api,
            dispatcher: Arc::clone(&self.dispatcher),
            _forward_handler: forward_handler,
        }
    }

    /// Tells the dispatcher whether this node has taken the lease and is starting the region.
    pub fn set_starting(&self, is_starting: bool) {
        self.dispatcher.startup().has_lease = is_starting;
    }

    /// Answers `space_unavailable` with `cause` until a region is served, unless another node holds the lease.
    pub fn set_failed(&self, cause: String) {
        *self.dispatcher.startup() = Startup { has_lease: false, failure: Some(cause) };
    }
}

impl Drop for SpaceDispatcher {
    fn drop(&mut self) {
        if let Some(dispatchers) = self.shared.dispatchers.upgrade() {
            dispatchers.close(&self.dispatcher);
        }
    }
}

impl ServedRegion {
    /// Samples the series and records events, until the future is dropped.
    pub fn gather_statistics(&self) -> BoxFuture<'static, ()> {
        Box::pin(Api::clone(&self.api).gather_statistics())
    }

    /// Takes no more requests, waits briefly for running ones, and stops the region.
    pub async fn stop(self) {
        let api = Arc::clone(&self.api);
        drop(self);
        drain(|| Arc::strong_count(&api) > 1).await;
        api.cx().region.stop().await;
    }
}

impl Drop for ServedRegion {
    fn drop(&mut self) {
        self.dispatcher.api.store(None);
        if let Some(nodes) = self.dispatcher.nodes() {
            nodes.set_serves_reads(false);
        }
        self.api.end_streams();
    }
}
