//! These functions read this region's own report, and the cached one of each peer. They wait for no peer.

use std::time::Duration;

use tombolo_bodies::capacity::CapacityBody;
use tombolo_bodies::links::{LinkBody, LinksBody};
use tombolo_bodies::region::RegionBody;
use tombolo_bodies::settings::SettingsBody;
use tombolo_findings::{ClusterStatus, RegionReport};

use crate::context::Context;
use crate::error::Error;
use crate::peer_cache::Cached;

/// An older report of a peer is not shown as the present.
const STALE_AFTER: Duration = Duration::from_secs(5);

/// Reads the regions and their links. The peers are in the order of the membership.
pub(crate) async fn read(cx: &Context) -> Result<ClusterStatus, Error> {
    let own = cx.region().to_owned();
    let region: RegionBody = cx.get("/v1/region").await?;
    let LinksBody { mut links } = cx.get("/v1/links").await?;
    links.sort_by_key(|link| region.members.iter().position(|name| *name == link.peer));
    let mut reports: Vec<_> = links.iter().map(|link| of_peer(cx, link)).collect();
    let admin_url = Some(cx.url().to_owned());
    let name = own.clone();
    reports.insert(
        0,
        RegionReport { name, region: Some(region), links, admin_url, ..RegionReport::default() },
    );
    Ok(ClusterStatus { own, reports })
}

/// Adds the members and the capacity, which the alarms need.
pub(super) async fn add_health(cx: &Context, status: &mut ClusterStatus) -> Result<(), Error> {
    let [own, peers @ ..] = &mut status.reports[..] else { return Ok(()) };
    own.members = Some(cx.get("/v1/members").await?);
    own.capacity = match cx.get("/v1/capacity").await {
        // The holder of this region's lease may run an earlier release than this node.
        Err(error) if error.status() == 404 => None,
        answer => Some(answer?),
    };
    for peer in peers {
        peer.members = fresh(cx.cached(&peer.name, "/v1/members"));
        let capacity = cx.cached::<CapacityBody>(&peer.name, "/v1/capacity");
        let has_failed = capacity.fault.is_some();
        peer.capacity = fresh(capacity);
        if peer.missing.is_none() && peer.capacity.is_none() && !has_failed {
            peer.is_awaited = true;
        }
    }
    Ok(())
}

/// Adds the settings, which only the risks need.
pub(super) async fn add_settings(cx: &Context, status: &mut ClusterStatus) -> Result<(), Error> {
    let [own, peers @ ..] = &mut status.reports[..] else { return Ok(()) };
    own.settings = cx.get::<SettingsBody>("/v1/settings").await?.settings;
    for peer in peers {
        let answer = fresh::<SettingsBody>(cx.cached(&peer.name, "/v1/settings"));
        peer.settings = answer.map(|answer| answer.settings).unwrap_or_default();
    }
    Ok(())
}

fn fresh<T>(cached: Cached<T>) -> Option<T> {
    cached.value.filter(|_| cached.age < STALE_AFTER)
}

fn of_peer(cx: &Context, link: &LinkBody) -> RegionReport {
    let Cached { value, age, fault } = cx.cached::<LinksBody>(&link.peer, "/v1/links");
    let region = cx.cached::<RegionBody>(&link.peer, "/v1/region");
    let mut report = RegionReport {
        name: link.peer.clone(),
        region: region.value,
        admin_url: cx.admin_url(&link.peer),
        age,
        ..RegionReport::default()
    };
    // A report that knows of the cut has come through a third region.
    let knows_cut = |it: &LinkBody| it.peer == cx.region() && !it.is_connected();
    let is_relayed = fault.is_none() && value.iter().flat_map(|it| &it.links).any(knows_cut);
    match (value, fault.or(region.fault)) {
        _ if !link.is_connected() && !is_relayed => {
            report.missing = Some("unreachable from this region".into());
        }
        (_, Some(fault)) => report.missing = Some(fault),
        (Some(LinksBody { links }), None) if age.max(region.age) < STALE_AFTER => {
            report.links = links;
        }
        _ => {
            report.missing = Some("waiting for its response".into());
            report.is_awaited = true;
        }
    }
    report
}
