//! These handlers report the region's identity, progress and health.

mod feed;
mod nodes;
mod resources;

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use tombolo_actors::{Deficit, Deficits, Impairment};
use tombolo_causality::VersionVector;
use tombolo_replication::access::Grant;
use tombolo_settings::{AdminUrl, Listener};
use tombolo_storage::View;
use tombolo_tls::CertificateExpiry;

use self::feed::FeedBody;
use self::nodes::NodeBody;
use self::resources::Resources;
use crate::admin::resolvers::{self, ResolverFailureBody};
use crate::http::reply::ResponseHeaders;
use crate::http::rfc3339;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;
use crate::telemetry::series::Load;

/// A region and its progress.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Region))]
#[expect(clippy::struct_excessive_bools, reason = "they are independent members of a report")]
pub(crate) struct RegionBody<'a> {
    region: &'a str,
    /// False if the region was removed. It then accepts no writes.
    is_member: bool,
    /// The members in their order, as far as this region knows.
    members: Vec<String>,
    /// The number of membership changes since the cluster began.
    membership_epoch: u64,
    /// The random id of its data directory. It changes if the directory may have lost writes.
    incarnation: String,
    /// The name of the node that was called.
    node: String,
    /// The id of that node's process.
    pid: u32,
    /// True if that node holds the lease, as it always does without a database. The rest is the holder's report.
    holds_lease: bool,
    /// The live nodes. The first one holds the lease, unless that has lapsed.
    nodes: Vec<NodeBody>,
    /// The highest visible sequence of each replica.
    version_vector: BTreeMap<String, u64>,
    /// The quarantined (set aside) changes.
    #[cfg_attr(test, schema(max_items = 1000))]
    exceptions: Vec<ExceptionBody>,
    deficits: DeficitsBody,
    /// The time of its hybrid clock.
    #[cfg_attr(test, schema(format = DateTime))]
    clock: String,
    #[cfg_attr(test, schema(format = DateTime))]
    started_at: String,
    /// The release that it runs.
    version: &'static str,
    /// Degrees north: from `admin.coordinates`, or of the place that the region is named after.
    #[cfg_attr(test, schema(required))]
    latitude: Option<f64>,
    /// Degrees east.
    #[cfg_attr(test, schema(required))]
    longitude: Option<f64>,
    /// True if it refuses writes because its disk is full.
    storage_full: bool,
    /// True while it copies a peer's state. It serves no items meanwhile.
    catching_up: bool,
    /// Why it cannot be a home region: `disk_full`, `disk_stalled`, `out_of_descriptors` or `stopping`.
    #[cfg_attr(test, schema(required))]
    impairment: Option<&'static str>,
    security: Security,
    /// The URL of its console, below `admin.url`. It is null if other machines cannot reach the admin listener.
    #[cfg_attr(test, schema(required))]
    console_url: Option<String>,
    /// The time of its latest successful backup.
    #[cfg_attr(test, schema(required, format = DateTime))]
    last_backup_at: Option<String>,
    resources: Resources,
    feed: FeedBody,
    /// The items that were read and have no merged value, because their function fails. The list is confined to
    /// the token's tables and keys.
    #[cfg_attr(test, schema(max_items = 100))]
    resolver_failures: Vec<ResolverFailureBody>,
}

/// The bounded counters that are below their floors, because a share was spent twice.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Deficits))]
struct DeficitsBody {
    /// Their number, in all tables.
    count: usize,
    /// The first of them, as far as the token may read them.
    items: Vec<DeficitBody>,
}

/// A bounded counter that is below its floor.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Deficit))]
struct DeficitBody {
    table: String,
    key: String,
    /// The increment that would bring it back to its floor.
    amount: u64,
}

impl DeficitsBody {
    fn new(Deficits { count, listed }: &Deficits, grant: &Grant) -> Self {
        let readable =
            listed.iter().filter(|it| grant.may_read(it.table.as_str(), it.key.as_str()));
        let items = readable.map(|Deficit { table, key, amount }| DeficitBody {
            table: table.to_string(),
            key: key.as_str().to_owned(),
            amount: *amount,
        });
        Self { count: *count, items: items.collect() }
    }
}

/// The protection of a region's listeners.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Security {
    /// True if requests need a token.
    tokens: bool,
    /// The listeners beyond loopback that accept plain text, or clients without a token.
    unprotected: Vec<&'static str>,
    /// The days until the first certificate in use expires. They are negative afterwards.
    #[cfg_attr(test, schema(required))]
    certificate_days_left: Option<f64>,
    /// The certificates in use.
    #[cfg_attr(test, schema(max_items = 3))]
    certificates: Vec<Certificate>,
    /// The open connections with other regions that use no TLS.
    plain_peer_connections: usize,
}

/// The end of a certificate in use.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Certificate {
    /// `region`, `authority` or `https`.
    name: &'static str,
    /// The days until it expires. They are negative afterwards.
    days_left: f64,
    /// The warnings begin when fewer days are left: 60, or less for a short-lived certificate.
    notice_days: f64,
}

impl From<CertificateExpiry> for Certificate {
    fn from(expiry: CertificateExpiry) -> Self {
        Self {
            name: expiry.certificate,
            days_left: expiry.days_left(),
            notice_days: expiry.notice_days(),
        }
    }
}

/// A passed health check.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Health {
    status: &'static str,
    /// For a ready node of a region in a database: true if it holds the lease.
    #[serde(skip_serializing_if = "Option::is_none")]
    holds_lease: Option<bool>,
}

/// A change that the region has and could not apply.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Exception))]
pub(crate) struct ExceptionBody {
    /// The replica that made the change, and its sequence.
    dot: String,
    /// The reason why it could not be applied.
    #[cfg_attr(test, schema(value_type = String, pattern = "^[a-z_]+$"))]
    reason: &'static str,
}

/// Lists the quarantined changes: the vector of `view` covers them, but they are not visible.
pub(crate) fn exceptions(view: &View) -> Vec<ExceptionBody> {
    let exceptions = view.exceptions().iter();
    exceptions
        .map(|(dot, reason)| ExceptionBody { dot: dot.to_string(), reason: reason.name() })
        .collect()
}

/// Converts a vector to an object of replica to sequence, without zeros.
pub(crate) fn vector_object(vector: &VersionVector) -> BTreeMap<String, u64> {
    vector.iter().map(|(replica, seq)| (replica.to_string(), seq)).collect()
}

/// Answers `GET /v1/region`.
pub(crate) fn get(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
    admin_url: Option<AdminUrl>,
    load: Option<Load>,
) -> HttpResponse {
    let region = &cx.region;
    let grant = request.context.grant();
    let nodes = nodes::list(cx);
    let relayed = request.relayed();
    let backup_ms = region.last_backups().succeeded_at_ms;
    let name = region.name();
    let view = region.view();
    let members = region.members();
    let tls = region.tls();
    let (latitude, longitude) = region.settings().coordinates().unzip();
    let body = RegionBody {
        region: name.as_str(),
        is_member: region.is_member(),
        members: members.listed().iter().map(|member| member.region.to_string()).collect(),
        membership_epoch: members.epoch(),
        incarnation: format!("{:016x}", region.replica().incarnation.0),
        node: relayed.map_or(&nodes[0].name, |it| &it.node).clone(),
        pid: relayed.map_or_else(std::process::id, |it| it.pid),
        holds_lease: relayed.is_none() && region.holds_lease(),
        nodes,
        version_vector: vector_object(view.vector()),
        exceptions: exceptions(&view),
        deficits: DeficitsBody::new(&region.deficits(), grant),
        clock: rfc3339::text(region.hybrid_clock_ms()),
        started_at: rfc3339::text(region.started_at_ms()),
        version: env!("CARGO_PKG_VERSION"),
        latitude,
        longitude,
        storage_full: region.is_storage_full(),
        catching_up: region.is_catching_up(),
        impairment: region.impairment().map(Impairment::name),
        resolver_failures: resolvers::failures(region, grant),
        console_url: admin_url.map(|url| format!("{url}/console")),
        last_backup_at: (backup_ms > 0).then(|| rfc3339::text(backup_ms)),
        resources: Resources::read(region, load),
        feed: FeedBody::read(region),
        security: Security {
            tokens: region.settings().security.tokens,
            unprotected: tls.unprotected().into_iter().map(Listener::name).collect(),
            certificate_days_left: tls.expiries().iter().map(|it| it.days_left()).reduce(f64::min),
            certificates: tls.expiries().into_iter().map(Certificate::from).collect(),
            plain_peer_connections: tls.plain_peer_connections(),
        },
    };
    cx.responses.serialize(StatusCode::OK, &body)
}

/// Answers `GET /livez`.
pub(crate) fn live(responses: &ResponseHeaders) -> HttpResponse {
    responses.serialize(StatusCode::OK, &Health { status: "live", holds_lease: None })
}

/// Answers `GET /readyz` with 200 if the region accepts commands. Peers do not affect it.
pub(crate) fn ready(cx: &ApiContext, request: &ApiRequest<'_>) -> Result<HttpResponse, Problem> {
    if cx.region.is_ready() {
        let holds_lease = cx.nodes.as_ref().map(|_| request.relayed().is_none());
        Ok(cx.responses.serialize(StatusCode::OK, &Health { status: "ready", holds_lease }))
    } else {
        Err(Problem::NotReady { region: cx.region.name(), cause: cx.region.impairment() })
    }
}

#[cfg(test)]
mod tests {
    use tombolo_replication::access::{Scope, Scopes};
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
        let shown = |grant| serde_json::to_string(&DeficitsBody::new(&deficits, &grant)).unwrap();
        let tables = Some(vec!["stock".parse().unwrap()]);
        assert_eq!(
            shown(Grant { tables, key_prefix: "eu:".to_owned(), ..Grant::ALL }),
            r#"{"count":3,"items":[{"table":"stock","key":"eu:tea","amount":2}]}"#
        );
        let monitor = Grant { scopes: Scopes::of(Scope::Monitor), ..Grant::ALL };
        assert_eq!(shown(monitor), r#"{"count":3,"items":[]}"#);
    }
}
