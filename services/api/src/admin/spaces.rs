//! These handlers list, create, change and drop spaces.

mod backups;
mod peers;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde_json::{Map, Value};
use tombolo_bodies::spaces::{CopyBody, SpaceBody, SpaceHereBody, SpacesBody};
use tombolo_causality::RegionId;
use tombolo_console::Backend;
use tombolo_region::{KnownSpaces, Region};
use tombolo_replication::Membership;
use tombolo_replication::access::Scope;
use tombolo_replication::request::ErrorCode;
use tombolo_replication::space::{
    CopyState, CopyStatus, Outside, Space, SpaceGoal, SpaceName, WitnessGoal,
};

use crate::admin::agreement::names;
use crate::http::reply::with_etag;
use crate::problem::{Problem, excerpt};
use crate::request::context::ApiContext;
use crate::request::{ApiRequest, Source, conditions};
use crate::telemetry::capacity::{FILES_PER_SPACE, open_files};

/// Returns the whole list. `region` may be that of any space.
pub(crate) fn body(region: &Region) -> SpacesBody {
    let known = region.process().spaces.get();
    let listed = known.list.iter().flat_map(|list| &list.all).filter(|space| !space.has_ended());
    let mut spaces = vec![default_body(region, &known)];
    spaces.extend(listed.map(|space| space_body(region, space)));
    SpacesBody { spaces }
}

/// Answers `GET /v1/spaces`.
pub(crate) async fn list(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
    backend: &dyn Backend,
) -> HttpResponse {
    let mut spaces = visible(cx, request);
    peers::complete_list(&cx.region, request, backend, &mut spaces).await;
    cx.responses.serialize(StatusCode::OK, &SpacesBody { spaces })
}

/// Answers `GET /v1/spaces/{name}`. A live space comes before a dropped one of its name.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
    backend: &dyn Backend,
) -> Result<HttpResponse, Problem> {
    let name = request.name()?;
    let named = visible(cx, request).into_iter().filter(|space| space.name == name);
    let space = named.min_by_key(|space| space.regions.is_empty());
    let mut space = space.ok_or_else(|| unknown(&name))?;
    if name.parse().is_ok_and(|name| may_monitor(request, name)) {
        backups::add_own(&cx.region, &mut space).await;
    }
    peers::complete(&cx.region, request, backend, &mut space).await;
    Ok(reply(cx, StatusCode::OK, &space))
}

/// Answers `PUT /v1/spaces/{name}`.
pub(crate) async fn put(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let condition = conditions::for_space(request.headers)?;
    let name = request.name()?.parse::<SpaceName>().map_err(|error| bad(&error.to_string()))?;
    let goal = parse_goal(request.json(cx).await?.as_str())?;
    if let Some(regions) = &goal.regions {
        request.note("regions", &names(regions).join(","));
    }
    match goal.witness {
        WitnessGoal::Keep => {}
        WitnessGoal::Remove => request.note("witness", ""),
        WitnessGoal::Set(region) => request.note("witness", region.as_str()),
    }
    if let Some(outside) = goal.outside {
        request.note("outside", outside.name());
    }
    refuse_outdated_node(cx)?;
    refuse_without_files(&cx.region, name, &goal)?;
    let (space, is_new) = cx.region.cluster().put_space(name, goal, condition).await?;
    let status = if is_new { StatusCode::CREATED } else { StatusCode::OK };
    Ok(reply(cx, status, &space_body(&cx.region, &space)))
}

/// Answers `DELETE /v1/spaces/{name}`.
pub(crate) async fn delete(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let condition = conditions::for_space(request.headers)?;
    let text = request.name()?;
    let name = text.parse().map_err(|_| unknown(&text))?;
    Ok(match cx.region.cluster().drop_space(name, condition).await? {
        Some(space) => {
            cx.responses.serialize(StatusCode::ACCEPTED, &space_body(&cx.region, &space))
        }
        None => cx.responses.no_content(),
    })
}

/// A node of a release without spaces could neither follow nor take over afterwards.
fn refuse_outdated_node(cx: &ApiContext) -> Result<(), Problem> {
    let mut nodes = cx.nodes.iter().flat_map(|nodes| nodes.others());
    let Some(node) = nodes.find(|node| node.spaces.is_none()) else { return Ok(()) };
    let detail =
        format!("Node {} runs {}, which has no spaces; upgrade it first", node.name, node.version);
    Err(Problem::coded(ErrorCode::UpgradeNeeded, detail))
}

/// The limit of connections falls for a new copy, but open connections stay. So they may have taken its files.
fn refuse_without_files(region: &Region, name: SpaceName, goal: &SpaceGoal) -> Result<(), Problem> {
    let own = region.name();
    let known = region.process().spaces.get();
    let listed = known.list.as_ref().and_then(|list| list.named(name));
    let is_added = goal.regions.as_ref().is_some_and(|regions| regions.contains(&own))
        && listed.is_none_or(|space| space.live_copy(own).is_none());
    let Some(files) = is_added.then(open_files).flatten() else { return Ok(()) };
    // As many files again stay free, for operators and for the other spaces.
    if files.used + 2 * FILES_PER_SPACE <= files.limit {
        return Ok(());
    }
    let detail = format!(
        "Region \"{own}\" uses {} of its {} open files, and has too few for another space; \
         close some connections, or raise the limit",
        files.used, files.limit
    );
    Err(Problem::coded(ErrorCode::TooManySpaces, detail))
}

fn reply(cx: &ApiContext, status: StatusCode, space: &SpaceBody) -> HttpResponse {
    let reply = cx.responses.serialize(status, space);
    match &space.etag {
        Some(tag) => with_etag(reply, tag),
        None => reply,
    }
}

/// Returns true if the caller may monitor all tables of the space `name`, or of `default`.
fn may_monitor(request: &ApiRequest<'_>, name: SpaceName) -> bool {
    let grants = request.context.grants();
    [name, SpaceName::default()].into_iter().any(|name| {
        grants.in_space(name).is_ok_and(|held| {
            held.unwrap_or_else(|| grants.clone()).check_unconfined(Scope::Monitor).is_ok()
        })
    })
}

/// Returns the spaces that the caller may see. The cause of a failure may quote a key, so it needs a wider grant.
fn visible(cx: &ApiContext, request: &ApiRequest<'_>) -> Vec<SpaceBody> {
    let grants = request.context.grants();
    let mut spaces = body(&cx.region).spaces;
    spaces.retain(|space| space.name.parse().is_ok_and(|name| grants.may_see_space(name)));
    let own = cx.region.settings().space_name();
    let shows_cause = |name: SpaceName| {
        !matches!(request.source, Source::Peer)
            && (own.is_default() || own == name)
            && may_monitor(request, name)
    };
    for space in &mut spaces {
        if space.here.error.is_some() && !space.name.parse::<SpaceName>().is_ok_and(shows_cause) {
            space.here.error = None;
        }
    }
    spaces
}

fn default_body(region: &Region, known: &KnownSpaces) -> SpaceBody {
    let members = region.settings().space.is_none().then(|| region.cluster().members());
    let regions: Vec<_> = match &members {
        Some(members) => members.listed().iter().map(|member| member.region).collect(),
        None => known.addresses.keys().copied().collect(),
    };
    let is_joining = |name: &RegionId| members.as_ref().is_some_and(|list| list.is_joining(*name));
    let copy = |name: &RegionId| {
        copy_body(*name, if is_joining(name) { CopyState::Joining } else { CopyState::Member })
    };
    SpaceBody {
        name: SpaceName::DEFAULT.to_owned(),
        id: None,
        etag: None,
        regions: names(&regions),
        witness: None,
        outside: Outside::Relay.name().to_owned(),
        state: if regions.iter().any(is_joining) { "changing" } else { "active" }.to_owned(),
        copies: regions.iter().map(copy).collect(),
        here: SpaceHereBody {
            role: "member".to_owned(),
            status: Some("serving".to_owned()),
            error: None,
            holder: region.process().default_holder(),
        },
    }
}

fn space_body(region: &Region, space: &Space) -> SpaceBody {
    let state = if space.is_dropped {
        "dropping"
    } else if space.is_settled() {
        "active"
    } else if space.copies.iter().any(|copy| copy.state == CopyState::Founding) {
        "creating"
    } else {
        "changing"
    };
    let copies = space.copies.iter().filter(|copy| copy.state != CopyState::Erased);
    let mut body = SpaceBody {
        name: space.name.to_string(),
        id: Some(space.id.to_string()),
        etag: Some(space.etag()),
        regions: space.regions().map(|name| name.to_string()).collect(),
        witness: space.witness.map(|name| name.to_string()),
        outside: space.outside.name().to_owned(),
        state: state.to_owned(),
        copies: copies.map(|copy| copy_body(copy.region, copy.state)).collect(),
        here: here_body(region, space),
    };
    peers::judge(region, &mut body, &[]);
    body
}

fn copy_body(region: RegionId, state: CopyState) -> CopyBody {
    CopyBody { region: region.to_string(), state: state.name().to_owned(), backups: None }
}

/// Sums up the reports of the region's nodes: it serves if one of them does.
fn here_body(region: &Region, space: &Space) -> SpaceHereBody {
    let role = if space.live_copy(region.name()).is_some() {
        "member"
    } else if space.witness == Some(region.name()) && !space.is_dropped {
        "witness"
    } else {
        return SpaceHereBody { role: "outsider".to_owned(), ..SpaceHereBody::default() };
    };
    let known = region.process().spaces.get();
    let own = known.own.get(&space.id).map(|report| (region.process().node_name(), &report.status));
    let others = known.of_nodes.iter().filter_map(|(node, reports)| {
        let report = reports.iter().find(|report| report.space == space.id)?;
        Some((Some(node.clone()), &report.status))
    });
    let decisive = own.into_iter().chain(others).min_by_key(|(_, status)| match status {
        CopyStatus::Serving => 0,
        CopyStatus::Failed(_) => 1,
        CopyStatus::Starting | CopyStatus::Standby => 2,
        CopyStatus::Stopped => 3,
    });
    let here = |status: &str| SpaceHereBody {
        role: role.to_owned(),
        status: Some(status.to_owned()),
        ..SpaceHereBody::default()
    };
    match decisive {
        Some((holder, CopyStatus::Serving)) => SpaceHereBody { holder, ..here("serving") },
        Some((_, CopyStatus::Failed(cause))) => {
            SpaceHereBody { error: Some(cause.clone()), ..here("failed") }
        }
        Some((_, CopyStatus::Stopped)) => here("stopped"),
        Some((_, CopyStatus::Starting | CopyStatus::Standby)) | None => here("starting"),
    }
}

fn bad(detail: &str) -> Problem {
    Problem::coded(ErrorCode::BadSpace, detail.to_owned())
}

fn unknown(name: &str) -> Problem {
    Problem::coded(ErrorCode::NoSuchSpace, format!("space {:?} not found", excerpt(name)))
}

/// Parses the body of `PUT /v1/spaces/{name}`.
///
/// It refuses unknown fields: a misspelt `outside` would let data pass through outsiders.
fn parse_goal(text: &str) -> Result<SpaceGoal, Problem> {
    let fields: Map<String, Value> =
        serde_json::from_str(text).map_err(|_| bad("expected a JSON object"))?;
    let mut goal = SpaceGoal::default();
    for (name, value) in &fields {
        match (name.as_str(), value) {
            ("regions", _) => goal.regions = Some(parse_regions(value)?),
            ("witness", Value::Null) => goal.witness = WitnessGoal::Remove,
            ("witness", Value::String(name)) => {
                goal.witness = WitnessGoal::Set(parse_region(name)?);
            }
            ("witness", _) => return Err(bad("`witness` must be a region's name or null")),
            ("outside", _) => goal.outside = Some(parse_outside(value)?),
            _ => return Err(Problem::UnknownMember { name: excerpt(name) }),
        }
    }
    Ok(goal)
}

fn parse_regions(value: &Value) -> Result<Vec<RegionId>, Problem> {
    let max = Membership::MEMBERS_MAX;
    let malformed = || bad(&format!("`regions` must be an array of at most {max} region names"));
    let names = value.as_array().filter(|names| names.len() <= max).ok_or_else(malformed)?;
    names.iter().map(|name| parse_region(name.as_str().ok_or_else(malformed)?)).collect()
}

fn parse_region(name: &str) -> Result<RegionId, Problem> {
    RegionId::new(name).map_err(|error| bad(&format!("{:?} is invalid: {error}", excerpt(name))))
}

fn parse_outside(value: &Value) -> Result<Outside, Problem> {
    let found = Outside::ALL.into_iter().find(|outside| value == outside.name());
    found.ok_or_else(|| bad("`outside` must be \"relay\" or \"refuse\""))
}
