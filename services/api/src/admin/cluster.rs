//! This handler gathers the reports of all regions over the replication links.
//!
//! Each region checks the caller's grant, as for the same calls on its own listener. The reports stay untyped
//! here, so those of a later release keep all their fields.

use std::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use futures_util::future::{join, join_all, try_join4};
use serde::Serialize;
use serde_json::Value;
use tombolo_bodies::cluster::UnreachableRegionBody;
use tombolo_causality::RegionId;
use tombolo_console::{AdminCall, Backend};

use crate::request::context::ApiContext;

/// The time for a peer's reports.
const PEER_TIMEOUT: Duration = Duration::from_secs(5);

/// The reports of all regions that hold data.
#[derive(Default, Serialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = Cluster))]
pub(crate) struct RelayedCluster {
    /// The regions that answered, this one first.
    regions: Vec<RelayedReports>,
    unreachable: Vec<UnreachableRegionBody>,
}

/// One region's answers, in the form of its own release.
#[derive(Serialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = RegionReports))]
struct RelayedReports {
    /// Its answer to `GET /v1/region`.
    region: Value,
    /// Its answer to `GET /v1/links`.
    links: Value,
    /// Its answer to `GET /v1/members`.
    members: Value,
    /// Its answer to `GET /v1/settings`.
    settings: Value,
    /// Its answer to `GET /v1/capacity`, or null if it gave none, as before release 0.4.0.
    capacity: Value,
}

/// Answers `GET /v1/cluster`.
pub(crate) async fn get(cx: &ApiContext, backend: impl Backend) -> HttpResponse {
    let peers = cx.region.cluster().links().into_iter().map(|link| link.peer);
    let regions = [cx.region.name()].into_iter().chain(peers);
    let mut body = RelayedCluster::default();
    for gathered in join_all(regions.map(|region| gather(&backend, region))).await {
        match gathered {
            Ok(reports) => body.regions.push(reports),
            Err(unreachable) => body.unreachable.push(unreachable),
        }
    }
    cx.responses.serialize(StatusCode::OK, &body)
}

async fn gather(
    backend: &dyn Backend,
    name: RegionId,
) -> Result<RelayedReports, UnreachableRegionBody> {
    let ask = async |path: &str| {
        let reply =
            backend.call(AdminCall::get(path).at(name.as_str()).timeout(PEER_TIMEOUT)).await?;
        let body: Value = serde_json::from_slice(&reply.body).map_err(|error| error.to_string())?;
        if reply.status == StatusCode::OK {
            Ok(body)
        } else {
            Err(body["detail"].as_str().unwrap_or("the region refused the call").to_owned())
        }
    };
    let required =
        try_join4(ask("/v1/region"), ask("/v1/links"), ask("/v1/members"), ask("/v1/settings"));
    match join(required, ask("/v1/capacity")).await {
        (Ok((region, links, members, settings)), capacity) => Ok(RelayedReports {
            region,
            links,
            members,
            settings,
            capacity: capacity.unwrap_or_default(),
        }),
        (Err(reason), _) => Err(UnreachableRegionBody { region: name.to_string(), reason }),
    }
}
