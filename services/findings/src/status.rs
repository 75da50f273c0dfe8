//! The cluster at one moment, as one region sees it: its own report, and the latest one of each peer.

use std::borrow::Cow;
use std::time::Duration;

use tombolo_bodies::capacity::CapacityBody;
use tombolo_bodies::cluster::{ClusterBody, RegionReportsBody, UnreachableRegionBody};
use tombolo_bodies::links::LinkBody;
use tombolo_bodies::members::{AgreementBody, MembersBody};
use tombolo_bodies::region::RegionBody;
use tombolo_bodies::settings::SettingBody;
use tombolo_bodies::spaces::{DEFAULT_SPACE, SpaceBody, SpaceHereBody};
use tombolo_settings::places::{PLACES, Place};

use crate::capacity::{DISK, of_disk_and_memory};
use crate::command::ShellCommand;
use crate::figures::CapacityFigures;

/// An allowance for the time that a heartbeat and a report on it spend on the way.
const TRANSIT: Duration = Duration::from_millis(500);

/// The reports of all members.
#[derive(Debug)]
pub struct ClusterStatus {
    /// The region that was asked.
    pub own: String,
    /// The reports of that region and then of its peers.
    pub reports: Vec<RegionReport>,
}

/// A region's account of itself and its links. A rule is silent about a part that is absent.
#[derive(Debug, Default)]
pub struct RegionReport {
    /// The region's name.
    pub name: String,
    /// The last known description, however old.
    pub region: Option<RegionBody>,
    /// Empty unless the report is current.
    pub links: Vec<LinkBody>,
    /// The members and the agreement, as it knows them.
    pub members: Option<MembersBody>,
    /// Its effective settings.
    pub settings: Vec<SettingBody>,
    /// Its use of bounded things. It is absent if the call failed, and for a region before 0.4.0.
    pub capacity: Option<CapacityBody>,
    /// The URL of its admin listener, for commands.
    pub admin_url: Option<String>,
    /// The reason why the report is not current.
    pub missing: Option<String>,
    /// True if the report or its capacity is missing only because its call is still under way.
    pub is_awaited: bool,
    /// The time since it arrived.
    pub age: Duration,
}

impl From<RegionReportsBody> for RegionReport {
    fn from(answers: RegionReportsBody) -> Self {
        let console_url = answers.region.console_url.as_deref();
        let admin_url = console_url.and_then(admin_url_of).map(String::from);
        Self {
            name: answers.region.region.clone(),
            region: Some(answers.region),
            links: answers.links.links,
            members: Some(answers.members),
            settings: answers.settings.settings,
            capacity: answers.capacity,
            admin_url,
            ..Self::default()
        }
    }
}

/// Returns the URL of the admin listener that serves the console at `console_url`.
pub fn admin_url_of(console_url: &str) -> Option<&str> {
    let url = console_url.strip_suffix("/console")?;
    let in_space = url.rsplit_once("/spaces/").filter(|(_, name)| !name.contains('/'));
    Some(in_space.map_or(url, |(listener, _)| listener))
}

impl From<ClusterBody> for ClusterStatus {
    fn from(cluster: ClusterBody) -> Self {
        let mut reports: Vec<_> = cluster.regions.into_iter().map(RegionReport::from).collect();
        let own = reports.first().map(|first| first.name.clone()).unwrap_or_default();
        for UnreachableRegionBody { region, reason } in cluster.unreachable {
            reports.push(RegionReport {
                name: region,
                missing: Some(reason),
                ..RegionReport::default()
            });
        }
        Self { own, reports }
    }
}

impl ClusterStatus {
    /// Returns the status as the region at `admin_url` has gathered it.
    pub fn gathered(cluster: ClusterBody, admin_url: String) -> Self {
        let mut status = Self::from(cluster);
        if let Some(first) = status.reports.first_mut() {
            first.admin_url = Some(admin_url);
        }
        status
    }

    /// The space whose members have reported.
    pub fn space(&self) -> &str {
        self.current()
            .next()
            .and_then(|(_, region)| region.space.as_deref())
            .unwrap_or(DEFAULT_SPACE)
    }

    /// Returns true for the reports of `default`, which also cover the machines.
    pub(crate) fn is_default(&self) -> bool {
        self.space() == DEFAULT_SPACE
    }

    /// The word for the whole that these regions form.
    pub(crate) fn noun(&self) -> &'static str {
        if self.is_default() { "cluster" } else { "space" }
    }

    /// The spaces beside `default`, as this region lists them.
    pub fn listed_spaces(&self) -> &[SpaceBody] {
        self.current().next().map_or(&[], |(_, region)| &region.spaces)
    }

    /// The listed spaces that have reports of their own.
    pub fn other_spaces(&self) -> impl Iterator<Item = &SpaceBody> {
        self.listed_spaces()
            .iter()
            .filter(|space| !space.is_dropped() && space.name != self.space())
    }

    /// The part of `region` in `space`, if its report is current.
    pub fn part(&self, space: &SpaceBody, region: &str) -> Option<&SpaceHereBody> {
        let listed = &self.report(region)?.current()?.spaces;
        listed.iter().find(|other| other.id == space.id).map(|other| &other.here)
    }

    /// Returns true if a region is in a database.
    pub fn has_nodes(&self) -> bool {
        self.current().any(|(_, region)| !region.database_nodes().is_empty())
    }

    pub(crate) fn report(&self, region: &str) -> Option<&RegionReport> {
        self.reports.iter().find(|report| report.name == region)
    }

    /// The current reports, each with its region's description.
    pub fn current(&self) -> impl DoubleEndedIterator<Item = (&RegionReport, &RegionBody)> {
        self.reports.iter().filter_map(|report| Some((report, report.current()?)))
    }

    /// The agreement as this region sees it.
    pub fn agreement(&self) -> Option<&AgreementBody> {
        Some(&self.reports.first()?.members.as_ref()?.agreement)
    }

    /// All current links, each with the region that reports it.
    pub fn links(&self) -> impl Iterator<Item = (&str, &LinkBody)> {
        self.reports.iter().flat_map(|it| it.links.iter().map(|link| (it.name.as_str(), link)))
    }

    /// The links of this region.
    pub fn own_links(&self) -> &[LinkBody] {
        self.reports.first().map_or(&[], |report| &report.links)
    }

    /// The link to `to`, as `from` reports it.
    pub fn link(&self, from: &str, to: &str) -> Option<&LinkBody> {
        self.report(from)?.links.iter().find(|link| link.peer == to)
    }

    /// Returns true if `region` is this one, or directly connected to it.
    pub fn reaches(&self, region: &str) -> bool {
        region == self.own || self.link(&self.own, region).is_some_and(LinkBody::is_connected)
    }

    /// The other regions' links to `peer`. Unless `peer` itself has answered, a report from before it fell
    /// silent here is no sign of life, and is left out.
    pub(crate) fn other_links_to(&self, peer: &str) -> Vec<(&str, &LinkBody)> {
        let own = self.link(&self.own, peer);
        let own = own.filter(|link| link.is_down() && !self.has_answered(peer));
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
    pub(crate) fn is_relayed(&self, peer: &str) -> bool {
        self.other_links_to(peer).iter().any(|(_, link)| link.is_connected())
    }

    /// Returns true if no region is known to reach `peer`.
    pub fn is_lost(&self, peer: &str) -> bool {
        let is_down = self.link(&self.own, peer).is_some_and(LinkBody::is_down);
        is_down && !self.is_relayed(peer) && !self.has_answered(peer)
    }

    fn has_answered(&self, region: &str) -> bool {
        self.report(region).and_then(RegionReport::current).is_some()
    }

    /// The subcommand `words`, addressed to this region.
    pub(crate) fn command(&self, words: &[&str]) -> ShellCommand {
        self.command_at(&self.own, words)
    }

    /// Keeps in this space a command that would cover all. In a space beside `default`, the finding adds the name.
    pub(crate) fn confine(&self, command: ShellCommand) -> ShellCommand {
        if self.is_default() && self.other_spaces().next().is_some() {
            command.option("--space", DEFAULT_SPACE)
        } else {
            command
        }
    }

    /// The subcommand `words`, addressed to `region`.
    pub(crate) fn command_at(&self, region: &str, words: &[&str]) -> ShellCommand {
        match self.report(region).and_then(|report| report.admin_url.as_deref()) {
            Some(url) => ShellCommand::new(url, words),
            None => ShellCommand::on_machine_of(region, words),
        }
    }
}

impl RegionReport {
    /// The region's description, if the report is current.
    pub fn current(&self) -> Option<&RegionBody> {
        self.region.as_ref().filter(|_| self.missing.is_none())
    }

    /// The region's capacity, if the report is current. Without that answer, only disk and memory are known.
    pub fn current_capacity(&self) -> Option<Cow<'_, CapacityBody>> {
        let region = self.current()?;
        match &self.capacity {
            Some(capacity) => Some(Cow::Borrowed(capacity)),
            None => region.resources.as_ref().map(of_disk_and_memory).map(Cow::Owned),
        }
    }

    /// The used share of its disk, if the report is current.
    pub fn disk_percent(&self) -> Option<u64> {
        Some(self.current_capacity()?.resource(DISK)?.percent())
    }

    /// The value of one of its settings.
    pub fn setting(&self, key: &str) -> Option<&str> {
        Some(&self.settings.iter().find(|setting| setting.key == key)?.value)
    }

    /// The release that it last reported, or a dash.
    pub fn version(&self) -> &str {
        self.region.as_ref().map_or("–", |region| &region.version)
    }

    /// The latitude and longitude that the region states, or else those of its name.
    pub fn coordinates(&self) -> Option<(f64, f64)> {
        let stated = self.region.as_ref().and_then(|it| it.latitude.zip(it.longitude));
        stated.or_else(|| self.place().map(|place| (place.latitude, place.longitude)))
    }

    /// The city of the region's name, unless the region states that it is elsewhere.
    pub fn city(&self) -> Option<&'static str> {
        let place = self.place()?;
        let (latitude, longitude) = self.coordinates()?;
        ((place.latitude - latitude).hypot(place.longitude - longitude) < 1.0).then_some(place.city)
    }

    fn place(&self) -> Option<&'static Place> {
        PLACES.iter().find(|place| place.name == self.name)
    }
}
