//! The context holds the state that all handlers share. It knows no handler.

use std::sync::Arc;

use tokio::sync::Semaphore;
use tombolo_causality::RegionId;
use tombolo_region::host::permits::ReadPermits;
use tombolo_region::{Nodes, Region};
use tombolo_replication::Key;

use crate::http::connections::Connections;
use crate::http::reply::ResponseHeaders;
use crate::http::route::SPACES;
use crate::problem::Problem;
use crate::request::body::BodyLimits;
use crate::request::guarantees::WaitLimits;
use crate::telemetry::traces::{Tracer, Traces};

/// The region, and the limits under which it is served.
#[derive(Debug)]
pub(crate) struct ApiContext {
    pub(crate) region: Region,
    /// The region's nodes, if it is in a database.
    pub(crate) nodes: Option<Arc<Nodes>>,
    pub(crate) responses: ResponseHeaders,
    pub(crate) body_limits: BodyLimits,
    pub(crate) wait_limits: WaitLimits,
    /// The connections of the API listener and of the admin listener.
    pub(crate) connections: [Arc<Connections>; 2],
    pub(crate) tracer: Tracer,
    pub(crate) conflict_page_permits: ReadPermits,
    /// Unlike a page, a search may read all conflicts.
    pub(crate) conflict_search_permits: ReadPermits,
    pub(crate) audit_permits: ReadPermits,
    pub(crate) digest_permits: Arc<Semaphore>,
}

impl ApiContext {
    pub(crate) fn new(
        region: Region,
        nodes: Option<Arc<Nodes>>,
        connections: [Arc<Connections>; 2],
        traces: &Traces,
    ) -> Self {
        let http = &region.settings().http;
        let shares = region.settings().memory_shares();
        let prefix = region.settings().space.map(|space| format!("{SPACES}{}", space.name));
        Self {
            responses: ResponseHeaders::new(region.name()).below(prefix.unwrap_or_default()),
            body_limits: BodyLimits {
                bytes_max: http.value_bytes_max,
                timeout: http.body_timeout,
                is_upload: false,
            },
            wait_limits: WaitLimits { wait_max: http.wait_max, timeout_max: http.timeout_max },
            connections,
            nodes,
            tracer: traces.tracer(&region),
            conflict_page_permits: ReadPermits::for_pages(shares),
            conflict_search_permits: ReadPermits::new(1),
            audit_permits: ReadPermits::new(1),
            digest_permits: Arc::new(Semaphore::new(1)),
            region,
        }
    }

    /// Validates a client's key for `table`. Only a long one depends on the table.
    pub(crate) fn key(&self, table: &str, text: &str) -> Result<Key, Problem> {
        Key::new(text).or_else(|error| {
            let view = self.region.data().view();
            let table = view.catalog().by_name(table).ok_or(error)?;
            Ok(Key::for_type(text, table.shape.data_type)?)
        })
    }

    /// Returns the members that count, in their order.
    pub(crate) fn regions(&self) -> Vec<RegionId> {
        self.region.cluster().members().members().iter().map(|member| member.region).collect()
    }
}
