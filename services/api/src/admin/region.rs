//! These handlers report the region's identity, progress and health.

mod anomalies;
mod spaces;

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_bodies::region::{
    CertificateBody, DeficitBody, DeficitsBody, ExceptionBody, FeedBody, HealthBody, JwksBody,
    NodeBody, RegionBody, ResourcesBody, SecurityBody, TakeoverBody,
};
use tombolo_causality::{CollectFew as _, VersionVector};
use tombolo_region::{Deficit, Deficits, Impairment, Region, SubmitError};
use tombolo_replication::access::Grants;
use tombolo_replication::fork::start_ids;
use tombolo_settings::ListenerUrl;
use tombolo_storage::{NodeEntry, View};
use tombolo_tls::CertificateExpiry;

use crate::admin::{backups, resolvers};
use crate::http::reply::ResponseHeaders;
use crate::http::rfc3339;
use crate::mount::SocketService;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;
use crate::telemetry::capacity::FileSystem;
use crate::telemetry::capacity::resident_bytes;
use crate::telemetry::series::Load;

fn deficits_body(Deficits { count, listed }: &Deficits, grants: &Grants) -> DeficitsBody {
    let readable = listed.iter().filter(|it| grants.may_read(it.table.as_str(), it.key.as_str()));
    let items = readable.map(|Deficit { table, key, amount }| DeficitBody {
        table: table.to_string(),
        key: key.as_str().to_owned(),
        amount: *amount,
    });
    DeficitsBody { count: *count, items: items.collect() }
}

fn certificate_body(expiry: CertificateExpiry) -> CertificateBody {
    CertificateBody {
        name: expiry.certificate.to_owned(),
        days_left: expiry.days_left(),
        notice_days: expiry.notice_days(),
    }
}

/// Lists the quarantined changes: the vector of `view` covers them, but they are not visible.
pub(crate) fn exceptions(view: &View) -> Vec<ExceptionBody> {
    let exceptions = view.exceptions().iter();
    exceptions
        .map(|(dot, reason)| ExceptionBody {
            dot: dot.to_string(),
            reason: reason.name().to_owned(),
        })
        .collect()
}

/// Converts a vector to an object of replica to sequence, without zeros.
pub(crate) fn vector_object(vector: &VersionVector) -> BTreeMap<String, u64> {
    vector.iter().map(|(replica, seq)| (replica.to_string(), seq)).collect_few()
}

fn start_ids_object(view: &View) -> BTreeMap<String, u32> {
    let ids = start_ids(view.catalog().starts());
    ids.iter().map(|(dot, id)| (dot.to_string(), id.0.get())).collect()
}

fn takeover_bodies(region: &Region, view: &View, grants: &Grants) -> Vec<TakeoverBody> {
    let takeovers = region.cluster().homes().takeovers(view.catalog()).into_iter();
    let visible = takeovers.filter(|(table, _)| grants.may_see_definition(table.name.as_str()));
    let bodies = visible.filter_map(|(table, lasted)| {
        Some(TakeoverBody {
            table: table.name.to_string(),
            home: table.shape.strategy.home()?.to_string(),
            former: table.reign.holder.map(|holder| holder.replica.region.to_string()),
            change: table.last_changed_by().to_string(),
            lasted_ms: lasted.as_millis().try_into().unwrap_or(u64::MAX),
        })
    });
    bodies.collect()
}

/// Answers `GET /v1/region`.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
    admin_url: Option<ListenerUrl>,
    load: Option<Load>,
    jwks: Option<JwksBody>,
    redis: Option<&dyn SocketService>,
) -> HttpResponse {
    let anomalies = anomalies::body(cx, request).await;
    let region = &cx.region;
    let grants = request.context.grants();
    let nodes = node_bodies(cx);
    let relayed = request.relayed();
    let backup_ms = region.maintenance().last_backups().succeeded_at_ms;
    let name = region.name();
    let view = region.data().view();
    let members = region.cluster().members();
    let tls = region.access().tls();
    let unprotected = tls.unprotected().into_iter().map(|listener| listener.name().to_owned());
    let (latitude, longitude) = region.settings().coordinates().unzip();
    let body = RegionBody {
        region: name.as_str().to_owned(),
        space: Some(region.settings().space_name().to_string()),
        is_member: region.cluster().is_member(),
        members: members.listed().iter().map(|member| member.region.to_string()).collect(),
        membership_epoch: members.epoch(),
        incarnation: format!("{:016x}", region.replica().incarnation.0),
        node: relayed.map_or(&nodes[0].name, |it| &it.node).clone(),
        pid: relayed.map_or_else(std::process::id, |it| it.pid),
        holds_lease: relayed.is_none() && region.health().holds_lease(),
        nodes,
        version_vector: vector_object(view.vector()),
        start_ids: start_ids_object(&view),
        exceptions: exceptions(&view),
        deficits: deficits_body(&region.escrow().deficits(), grants),
        anomalies,
        clock: rfc3339::text(region.data().hybrid_clock_ms()),
        started_at: rfc3339::text(region.health().started_at_ms()),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        latitude,
        longitude,
        storage_full: region.health().is_storage_full(),
        catching_up: region.health().is_catching_up(),
        recovery_pending: region.health().is_recovery_pending(),
        impairment: region.health().impairment().map(Impairment::name).map(str::to_owned),
        resolver_failures: resolvers::failures(region, grants),
        redis_contests: redis.map(|redis| redis.contests(grants)).unwrap_or_default(),
        takeovers: Some(takeover_bodies(region, &view, grants)),
        console_url: admin_url.map(|url| format!("{url}{}/console", cx.responses.prefix)),
        spaces: spaces::parts(region, request),
        unused_space_sections: spaces::unused_sections(region, request),
        last_backup_at: (backup_ms > 0).then(|| rfc3339::text(backup_ms)),
        backup_placement: Some(backups::placement_body(region)),
        backup_archive: backups::archive_body(region),
        unrelated_backups: backups::unrelated(region, request),
        resources: Some(resources_body(region, load)),
        feed: feed_body(region),
        security: SecurityBody {
            tokens: region.settings().security.tokens,
            unprotected: unprotected.collect(),
            certificate_days_left: tls.expiries().iter().map(|it| it.days_left()).reduce(f64::min),
            certificates: tls.expiries().into_iter().map(certificate_body).collect(),
            plain_peer_connections: tls.plain_peer_connections(),
            jwks,
        },
    };
    cx.responses.serialize(StatusCode::OK, &body)
}

fn resources_body(region: &Region, load: Option<Load>) -> ResourcesBody {
    let settings = region.settings();
    let disk = FileSystem::of(&settings.region.data_dir);
    ResourcesBody {
        disk_free_bytes: disk.map(|disk| disk.free_bytes),
        disk_total_bytes: disk.map(|disk| disk.total_bytes),
        journal_bytes: region.maintenance().journal().retained_bytes(),
        journal_bytes_max: settings.journal.journal_bytes_max,
        memory_bytes: resident_bytes(),
        memory_bytes_max: settings.memory_bytes_max(),
        cpu_cores: load.map(|load| load.cpu_cores),
        requests_per_s: load.map(|load| load.requests_per_s),
        errors_per_s: load.map(|load| load.errors_per_s),
    }
}

fn feed_body(region: &Region) -> FeedBody {
    let extent = region.feed().extent();
    FeedBody {
        reach_s: extent.reach.as_secs(),
        retention_s: region.settings().changes.retention.as_secs(),
        bytes: extent.bytes,
        bytes_max: extent.bytes_max,
        is_cut_short: extent.is_cut_short,
    }
}

/// Answers `GET /livez`.
pub(crate) fn live(responses: &ResponseHeaders) -> HttpResponse {
    let body = HealthBody { status: "live".to_owned(), holds_lease: None };
    responses.serialize(StatusCode::OK, &body)
}

/// Answers `GET /readyz` with 200 if the region accepts writes. Peers affect it only in a region that began empty.
pub(crate) fn ready(cx: &ApiContext, request: &ApiRequest<'_>) -> Result<HttpResponse, Problem> {
    let health = cx.region.health();
    if !health.is_ready() {
        return Err(Problem::NotReady { region: cx.region.name(), cause: health.impairment() });
    }
    if health.awaits_data() {
        return Err(Problem::NodeNotReady { cause: SubmitError::Empty.to_string() });
    }
    let holds_lease = cx.nodes.as_ref().map(|_| request.relayed().is_none());
    let body = HealthBody { status: "ready".to_owned(), holds_lease };
    Ok(cx.responses.serialize(StatusCode::OK, &body))
}

/// Returns the holder, which is this process, and then the other nodes by name.
fn node_bodies(cx: &ApiContext) -> Vec<NodeBody> {
    let (name, address) =
        cx.nodes.as_ref().map(|nodes| nodes.own()).map(|it| (it.name, it.api)).unzip();
    let own = NodeBody {
        name: name.unwrap_or_else(|| cx.region.name().to_string()),
        holds_lease: cx.region.health().holds_lease(),
        serves_reads: true,
        pid: std::process::id(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        address,
    };
    let others = cx.nodes.iter().flat_map(|nodes| nodes.others()).map(|node| {
        let NodeEntry { name, serves_reads, pid, version, api, .. } = NodeEntry::clone(&node);
        NodeBody { name, holds_lease: false, serves_reads, pid, version, address: Some(api) }
    });
    [own].into_iter().chain(others).collect()
}

#[cfg(test)]
mod tests {
    use tombolo_replication::access::{Grant, Scope, Scopes};
    use tombolo_replication::{Key, TableName};

    use super::*;

    #[test]
    fn all_deficits_are_counted_and_only_readable_ones_are_named() {
        let listed =
            [("stock", "eu:tea"), ("stock", "us:tea"), ("seats", "eu:1")].map(|(table, key)| {
                Deficit {
                    table: TableName::new(table).unwrap(),
                    key: Key::new(key).unwrap(),
                    amount: 2,
                }
            });
        let deficits = Deficits { count: 3, listed: listed.into() };
        let shown =
            |grant: Grant| serde_json::to_string(&deficits_body(&deficits, &grant.into())).unwrap();
        let tables = Some(vec!["stock".parse().unwrap()]);
        assert_eq!(
            shown(Grant { tables, key_prefix: "eu:".to_owned(), ..Grant::ALL }),
            r#"{"count":3,"items":[{"table":"stock","key":"eu:tea","amount":2}]}"#
        );
        let monitor = Grant { scopes: Scopes::of(Scope::Monitor), ..Grant::ALL };
        assert_eq!(shown(monitor), r#"{"count":3,"items":[]}"#);
    }
}
