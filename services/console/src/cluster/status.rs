//! The cluster at one moment: this region's own report, and the latest one of each peer.

use std::time::Duration;

use tombolo_topology::places::{PLACES, Place};

use super::model::{Link, Links, Region, State};
use crate::context::Context;
use crate::error::Error;
use crate::format;
use crate::peer_cache::Cached;

/// An older report of a peer is not shown as the present.
const STALE_AFTER: Duration = Duration::from_secs(5);
/// An allowance for the time that a heartbeat and a report on it spend on the way.
const TRANSIT: Duration = Duration::from_millis(500);

pub(super) struct ClusterStatus {
    pub(super) own: String,
    /// This region first, then its peers in the order of the membership.
    pub(super) reports: Vec<Report>,
}

/// A region's account of itself and its links.
pub(super) struct Report {
    pub(super) name: String,
    /// The last known description, however old.
    pub(super) region: Option<Region>,
    /// Empty unless the report is current.
    pub(super) links: Vec<Link>,
    /// The reason why the report is not current.
    pub(super) missing: Option<String>,
    age: Duration,
}

impl ClusterStatus {
    /// Returns true if a region is in a database.
    pub(super) fn has_nodes(&self) -> bool {
        self.reports
            .iter()
            .filter_map(Report::current)
            .flat_map(|it| &it.nodes)
            .any(|node| node.address.is_some())
    }

    /// Reads this region's state and the cached state of its peers. It waits for no peer.
    pub(super) async fn read(cx: &Context) -> Result<Self, Error> {
        let own = cx.region().to_owned();
        let region: Region = cx.get("/v1/region").await?;
        let Links { mut links } = cx.get("/v1/links").await?;
        links.sort_by_key(|link| region.members.iter().position(|name| *name == link.peer));
        let region = Some(region);
        let mut reports: Vec<_> = links.iter().map(|link| Report::of_peer(cx, link)).collect();
        reports.insert(
            0,
            Report { name: own.clone(), region, links, missing: None, age: Duration::ZERO },
        );
        Ok(Self { own, reports })
    }

    /// All current links, each with the region that reports it.
    pub(super) fn links(&self) -> impl Iterator<Item = (&str, &Link)> {
        self.reports.iter().flat_map(|it| it.links.iter().map(|link| (it.name.as_str(), link)))
    }

    pub(super) fn own_links(&self) -> &[Link] {
        self.reports.first().map_or(&[], |report| &report.links)
    }

    /// The link to `to`, as `from` reports it.
    pub(super) fn link(&self, from: &str, to: &str) -> Option<&Link> {
        self.reports.iter().find(|it| it.name == from)?.links.iter().find(|link| link.peer == to)
    }

    /// Returns true if `region` is this one, or directly connected to it.
    pub(super) fn reaches(&self, region: &str) -> bool {
        region == self.own || self.link(&self.own, region).is_some_and(Link::is_connected)
    }

    /// The other regions' links to `peer`. A report from before `peer` fell silent here is no
    /// sign of life, and is left out.
    pub(super) fn other_links_to(&self, peer: &str) -> Vec<(&str, &Link)> {
        let own = self.link(&self.own, peer).filter(|link| link.state == State::Down);
        let silence =
            own.and_then(|link| link.last_heard_ms).map_or(Duration::MAX, Duration::from_millis);
        let links = self.reports.iter().skip(1).filter_map(|report| {
            let link = self.link(&report.name, peer)?;
            let heard =
                report.age + TRANSIT + Duration::from_millis(link.last_heard_ms.unwrap_or(0));
            (!link.is_connected() || heard < silence).then_some((report.name.as_str(), link))
        });
        links.collect()
    }

    /// Returns true if a third region can relay changes to and from `peer`.
    pub(super) fn is_relayed(&self, peer: &str) -> bool {
        self.other_links_to(peer).iter().any(|(_, link)| link.is_connected())
    }
}

impl Report {
    fn of_peer(cx: &Context, link: &Link) -> Self {
        let Cached { value, age, fault } = cx.cached::<Links>(&link.peer, "/v1/links");
        let region = cx.cached::<Region>(&link.peer, "/v1/region");
        // A report that knows of the cut has come through a third region.
        let knows_cut = |it: &Link| it.peer == cx.region() && !it.is_connected();
        let is_relayed = fault.is_none() && value.iter().flat_map(|it| &it.links).any(knows_cut);
        let (links, missing) = match (value, fault.or(region.fault)) {
            _ if !link.is_connected() && !is_relayed => {
                (Vec::new(), Some("unreachable from this region".into()))
            }
            (_, Some(fault)) => (Vec::new(), Some(fault)),
            (Some(Links { links }), None) if age.max(region.age) < STALE_AFTER => (links, None),
            _ => (Vec::new(), Some("waiting for its response".into())),
        };
        Self { name: link.peer.clone(), region: region.value, links, missing, age }
    }

    /// The region's description, if the report is current.
    pub(super) fn current(&self) -> Option<&Region> {
        self.region.as_ref().filter(|_| self.missing.is_none())
    }

    pub(super) fn age(&self) -> String {
        format!("under {} old", format::counted(self.age.as_secs().max(1) + 1, "second"))
    }

    pub(super) fn version(&self) -> &str {
        self.region.as_ref().map_or("–", |region| &region.version)
    }

    /// The latitude and longitude that the region states, or else those of its name.
    pub(super) fn coordinates(&self) -> Option<(f64, f64)> {
        let stated = self.region.as_ref().and_then(|it| it.latitude.zip(it.longitude));
        stated.or_else(|| self.place().map(|place| (place.latitude, place.longitude)))
    }

    /// The city of the region's name, unless the region states that it is elsewhere.
    pub(super) fn city(&self) -> Option<&'static str> {
        let (place, (latitude, longitude)) = self.place().zip(self.coordinates())?;
        ((place.latitude - latitude).hypot(place.longitude - longitude) < 1.0).then_some(place.city)
    }

    fn place(&self) -> Option<&'static Place> {
        PLACES.iter().find(|place| place.name == self.name)
    }
}
