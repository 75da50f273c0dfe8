//! The servers add their own resources and metrics to those of the region, and so does each protocol.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_region::memory::{MemoryBudget, Purpose};
use tombolo_region::metrics::Page;

use super::{Api, ApiState};
use crate::telemetry::capacity::{CapacityReport, Fills, Resource, ServerResources};
use crate::telemetry::metrics::{self, catalog};

impl Api {
    /// Assesses the resources now.
    pub(super) fn capacity(&self) -> CapacityReport {
        let ApiState { cx, capacity, requests, .. } = &*self.0;
        capacity.report(&cx.region, requests, self.resources())
    }

    /// Answers `GET /metrics`. That of `default` covers all local spaces.
    pub(super) fn metrics(&self) -> HttpResponse {
        let cx = self.cx();
        let mut page = Page::default();
        if let Some(space) = cx.region.settings().space {
            catalog::spaces::add(&mut page, space.name, self.scrape());
        } else if let Some(dispatchers) = self.0.dispatchers.upgrade() {
            page = dispatchers.scrape(self.0.access.jwks());
        }
        cx.responses.reply(StatusCode::OK, metrics::CONTENT_TYPE, page.encode().into_bytes())
    }

    /// Asks every part for its metrics, in the order of the manual.
    pub(crate) fn scrape(&self) -> Page {
        let ApiState { cx, requests, mounts, redis, .. } = &*self.0;
        let region = &cx.region;
        let mut page = Page::default();
        catalog::region::report(region, &mut page);
        catalog::capacity::report(&self.capacity(), requests.of_applications(), &mut page);
        catalog::requests::report(region, requests, &cx.connections, &mut page);
        catalog::data::report_storage(region, &mut page);
        catalog::data::report_feed(region, &mut page);
        catalog::data::report_redis_sizes(region, &mut page);
        region.metrics().report(&mut page);
        for mount in mounts {
            mount.report_metrics(&mut page);
        }
        cx.tracer.tally().metrics.report(&mut page);
        region.peers().pubsub().metrics.report(&mut page);
        if let Some(redis) = redis {
            redis.report_metrics(&mut page);
        }
        catalog::data::report_engines(region, &mut page);
        catalog::links::report(region, &mut page);
        catalog::transfer::report(region, &mut page);
        catalog::security::report_tokens(region, requests, &mut page);
        catalog::security::report_jwks(self.0.access.jwks(), &mut page);
        catalog::nodes::report(cx.nodes.as_deref(), Some(region), &mut page);
        catalog::security::report_process(region.access().tls(), &mut page);
        page
    }

    /// Samples the resources until the future is dropped.
    pub(super) async fn sample_capacity(&self) {
        let ApiState { cx, capacity, requests, .. } = &*self.0;
        capacity.run(&cx.region, requests, || self.resources()).await;
    }

    fn resources(&self) -> ServerResources {
        let ApiState { cx, dispatchers, mounts, redis, .. } = &*self.0;
        let space = cx.region.settings().space;
        let dispatchers = dispatchers.upgrade();
        let reports_process =
            dispatchers.as_ref().is_none_or(|dispatchers| dispatchers.is_first_holder(space));
        let reports_database =
            dispatchers.is_none_or(|dispatchers| dispatchers.is_first_in_database(space));
        let mut resources = if reports_process { self.process_resources() } else { Vec::new() };
        resources.extend(mounts.iter().flat_map(|mount| mount.resources()));
        resources.extend(redis.iter().flat_map(|redis| redis.resources()));
        ServerResources { resources, reports_process, reports_database }
    }

    fn process_resources(&self) -> Vec<Resource> {
        let cx = self.cx();
        let [api, admin] = &cx.connections;
        let mut resources = vec![
            Resource::count(
                "api_connections",
                "the connections of applications and Redis clients",
                "Shrink the clients' pools, or raise http.connections_max and the limit on open files.",
            )
            .set_by("http.connections_max")
            .at(api.count(), api.limit()),
            Resource::count(
                "admin_connections",
                "the connections to the admin listener",
                "Close unused consoles, or repair the tool that leaks connections.",
            )
            .at(admin.count(), admin.limit()),
        ];
        resources.extend(memory_resources(cx.region.memory()));
        resources
    }
}

fn memory_resources(budget: &MemoryBudget) -> [Resource; 3] {
    let unsent = budget.usage(Purpose::Unsent);
    let arriving = budget.usage(Purpose::Arriving);
    let uploading = budget.usage(Purpose::Uploading);
    let total = budget.total();
    let remedy = "Send fewer large requests at once, or give the region more memory.";
    [
        Resource::bytes(
            "unsent_answers",
            "unread responses",
            "Find the slow clients, or raise http.unsent_bytes_max.",
        )
        .set_by("http.unsent_bytes_max")
        .at(unsent.bytes, unsent.bytes_max),
        Resource::bytes("arriving_bodies", "uploads in progress", remedy)
            .set_by("region.memory_bytes_max")
            .at(arriving.bytes + uploading.bytes, arriving.bytes_max),
        Resource::bytes("decoded_requests", "the memory of running requests", remedy)
            .set_by("region.memory_bytes_max")
            .at(total.bytes, total.bytes_max),
    ]
    .map(|resource| resource.fills(Fills::InBursts))
}
