//! Changes of links, homes and members become events.
//!
//! They are found by comparing samples, so the actors do no extra work. A state that is shorter than the
//! interval may go unrecorded.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_region::{LinkState, Region};
use tombolo_replication::Catalog;

use super::log::EventSeverity::{Critical, Info, Warning};
use super::log::{ClusterEvent, EventKind, EventLog};

const INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
struct ClusterSample {
    /// Each link's state, and the reason for it.
    links: BTreeMap<RegionId, (LinkState, String)>,
    members: BTreeSet<RegionId>,
    joining: BTreeSet<RegionId>,
    leader: Option<RegionId>,
}

/// Records the start of `region`, and then its changes until the future is dropped.
pub(crate) async fn record(region: &Region, log: &EventLog) {
    let started = format!("{} started with version {}", region.name(), env!("CARGO_PKG_VERSION"));
    log.record(region.health().started_at_ms(), [EventKind::Member.event(Info, started)]);
    let mut sample = ClusterSample::read(region);
    let mut catalog = Arc::clone(region.data().view().catalog());
    loop {
        region.peers().tick(INTERVAL).await;
        let before = core::mem::replace(&mut sample, ClusterSample::read(region));
        log.record(
            region.data().now_ms(),
            sample.link_events(&before).chain(sample.member_events(&before)),
        );
        let before = core::mem::replace(&mut catalog, Arc::clone(region.data().view().catalog()));
        if !Arc::ptr_eq(&before, &catalog) {
            log.record(region.data().now_ms(), failovers(&before, &catalog));
        }
    }
}

fn failovers(before: &Catalog, now: &Catalog) -> impl Iterator<Item = ClusterEvent> {
    now.iter().filter_map(|table| {
        let earlier = before.by_name(table.name.as_str()).filter(|it| it.id == table.id)?;
        let (former, home) = (earlier.shape.strategy.home()?, table.shape.strategy.home()?);
        let message = || format!("The home of {} moved from {former} to {home}", table.name);
        (former != home).then(|| EventKind::Failover.event(Warning, message()))
    })
}

impl ClusterSample {
    fn read(region: &Region) -> Self {
        let links = region.cluster().links().into_iter();
        let members = region.cluster().members();
        Self {
            links: links
                .map(|it| (it.peer, (it.state, it.reason.unwrap_or_default())))
                .collect_few(),
            members: members.listed().iter().map(|member| member.region).collect_few(),
            joining: members.joining().iter().map(|member| member.region).collect_few(),
            leader: region.cluster().agreement().leader,
        }
    }

    /// Returns an event for each link whose state has changed. Lag is left to the alarms, which ignore a short lag.
    fn link_events(&self, before: &Self) -> impl Iterator<Item = ClusterEvent> {
        use LinkState::{Down, Lagging, NeedsSnapshot, Paused, Up};
        self.links.iter().filter_map(|(peer, (state, reason))| {
            let (severity, news) = match (before.links.get(peer).map_or(Down, |it| it.0), *state) {
                (earlier, state) if earlier == state => return None,
                (Up | Lagging, Up | Lagging) => return None,
                (_, Up | Lagging) => (Info, "is up".to_owned()),
                (_, Paused) => (Warning, format!("was {reason}")),
                (Paused, Down) => (Info, "is no longer paused, and not connected yet".to_owned()),
                (_, Down) => (Critical, format!("is down: {reason}")),
                (_, NeedsSnapshot) => (Critical, "needs a snapshot".to_owned()),
                (_, state) => (Warning, format!("is {state}")),
            };
            Some(EventKind::Link.event(severity, format!("The link to {peer} {news}")))
        })
    }

    fn member_events<'a>(&'a self, before: &'a Self) -> impl Iterator<Item = ClusterEvent> {
        let added = self.members.difference(&before.members).map(|it| format!("{it} was added"));
        let joined =
            before.joining.difference(&self.joining).filter(|it| self.members.contains(it));
        let joined = joined.map(|it| format!("{it} has caught up, and counts toward quorums"));
        let removed =
            before.members.difference(&self.members).map(|it| format!("{it} was removed"));
        let leader = self.leader.filter(|_| self.leader != before.leader);
        let leader = leader.map(|it| format!("{it} is the coordinator"));
        added.chain(joined).chain(removed).chain(leader).map(|it| EventKind::Member.event(Info, it))
    }
}

#[cfg(test)]
mod tests {
    use super::LinkState::{Down, Lagging, Paused, Up};
    use super::*;

    #[test]
    fn a_link_has_an_event_for_each_new_state_except_lag() {
        let sample = |state, reason: &str| ClusterSample {
            links: [(RegionId::new("b").unwrap(), (state, reason.to_owned()))].into(),
            ..ClusterSample::default()
        };
        for (before, state, reason, expected) in [
            (Up, Lagging, "", ""),
            (Down, Down, "refused", ""),
            (Down, Lagging, "", "The link to b is up"),
            (Up, Down, "refused", "The link to b is down: refused"),
            (Up, Paused, "paused by b", "The link to b was paused by b"),
        ] {
            let (before, now) = (sample(before, ""), sample(state, reason));
            assert_eq!(now.link_events(&before).map(|it| it.message).collect::<String>(), expected);
        }
    }

    #[test]
    fn a_member_that_is_removed_while_it_joins_has_not_caught_up() {
        let [a, b, c] = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap());
        let before = ClusterSample {
            members: [a, b].into(),
            joining: [a, b].into(),
            ..ClusterSample::default()
        };
        let now =
            ClusterSample { members: [a, c].into(), leader: Some(a), ..ClusterSample::default() };
        assert_eq!(
            now.member_events(&before).map(|it| it.message).collect::<Vec<_>>(),
            [
                "c was added",
                "a has caught up, and counts toward quorums",
                "b was removed",
                "a is the coordinator"
            ]
        );
    }
}
