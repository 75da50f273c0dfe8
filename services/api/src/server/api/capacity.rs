//! The servers add their own resources to those of the region: connections, buffers, and those of each protocol.

use actix_web::HttpResponse;

use super::{Api, Shared};
use crate::telemetry::capacity::{CapacityReport, Resource};
use crate::telemetry::metrics;

impl Api {
    /// Returns the body of `GET /v1/capacity`.
    pub(super) fn capacity(&self) -> CapacityReport {
        let Shared { cx, capacity, requests, .. } = &*self.0;
        capacity.report(&cx.region, requests, self.resources())
    }

    /// Answers `GET /metrics`.
    pub(super) fn metrics(&self) -> HttpResponse {
        let Shared { cx, requests, .. } = &*self.0;
        if let Some(nodes) = cx.nodes.as_deref().filter(|_| cx.region.is_follower()) {
            return metrics::get_for_node(nodes, cx.region.tls());
        }
        metrics::get(
            &cx.region,
            cx.nodes.as_deref(),
            requests,
            &cx.connections,
            cx.tracer.tally(),
            &self.capacity(),
            &cx.responses,
        )
    }

    /// Samples the resources until the future is dropped.
    pub(super) async fn sample_capacity(&self) {
        let Shared { cx, capacity, requests, .. } = &*self.0;
        capacity.run(&cx.region, requests, || self.resources()).await;
    }

    fn resources(&self) -> Vec<Resource> {
        let Shared { cx, send_budget, mounts, redis, .. } = &*self.0;
        let [api, admin] = &cx.connections;
        let mut resources = vec![
            Resource::count(
                "api_connections",
                "the connections of applications and Redis clients",
                "Shrink the clients' pools, or raise http.connections_max and the limit on open files.",
            )
            .set_by("http.connections_max")
            .at(api.count(), api.limit),
            Resource::count(
                "admin_connections",
                "the connections to the admin listener",
                "Close unused consoles, or repair the tool that leaks connections.",
            )
            .at(admin.count(), admin.limit),
            send_budget.resource(),
        ];
        resources.extend(cx.body_budget.resources());
        resources.extend(mounts.iter().flat_map(|mount| mount.resources()));
        resources.extend(redis.iter().flat_map(|redis| redis.resources()));
        resources
    }
}
