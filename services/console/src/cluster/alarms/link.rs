//! Alarms on links. A fault that several regions report raises one alarm.

use std::collections::BTreeSet;

use super::{Alarm, Control, Fault, Remedy};
use crate::cluster::impact::{self, ImpactLevel};
use crate::cluster::model::{Agreement, Link, State, Strategy, Table};
use crate::cluster::status::ClusterStatus;
use crate::context::Context;
use crate::{format, url};

/// An alarm offers each kind of remedy for this many tables.
const TABLES_OFFERED: usize = 3;

pub(super) fn alarms(
    cx: &Context,
    status: &ClusterStatus,
    agreement: &Agreement,
    tables: &[Table],
) -> Vec<Alarm> {
    let mut alarms = Vec::from_iter(of_isolation(status));
    let mut reported = BTreeSet::new();
    // This region's own links come first.
    for (from, link) in status.links() {
        let peer = link.peer.as_str();
        if link.state == State::Up {
            alarms.extend(of_breakers(from, link));
        } else if reported.insert((from.min(peer), from.max(peer))) {
            if from == status.own {
                let mut alarm = of_own_link(cx, status, link, tables);
                let seems_lost =
                    link.state > State::Paused && agreement.silent.contains(&link.peer);
                if seems_lost && !status.is_relayed(peer) && !agreement.lacks_leader() {
                    offer_failovers(&mut alarm, cx, peer, tables);
                    offer_semi_sync(&mut alarm, cx, status, link, tables);
                }
                alarms.push(alarm);
            } else if is_news(status, link) {
                alarms.push(of_other_link(cx, status, from, link));
            }
        }
    }
    alarms
}

/// If several links are down and none is left, the likely cause is in this region.
fn of_isolation(status: &ClusterStatus) -> Option<Alarm> {
    let (own, links) = (&status.own, status.own_links());
    let reason = |link: &Link| format!("The link to {} is down: {}.", link.peer, link.reason());
    (links.len() > 1 && links.iter().all(|link| link.state == State::Down)).then(|| Alarm {
        id: format!("isolated-{own}"),
        fault: Fault::Isolated,
        title: format!("{own} cannot reach any other region"),
        since: links.iter().map(|link| link.since.clone()).max(),
        why: links.iter().map(reason).collect::<Vec<_>>().join(" "),
        waiting: links.iter().map(|link| waiting(status, own, link)).collect::<Vec<_>>().join("\n"),
        advice: format!("Check the network of {own}, and that the other regions run."),
        ..Alarm::default()
    })
}

/// The id of a link's alarm, whichever end reports it.
fn id(own: &str, from: &str, peer: &str) -> String {
    let ends = BTreeSet::from([from, peer]).into_iter().filter(|end| *end != own);
    format!("link-{}", ends.collect::<Vec<_>>().join("_"))
}

/// Returns true if a peer's report on `link` adds to this region's own, more recent knowledge.
fn is_news(status: &ClusterStatus, link: &Link) -> bool {
    match link.state {
        State::Down | State::Paused if link.peer == status.own => false,
        State::Down => status.reaches(&link.peer),
        _ => true,
    }
}

/// The parts of an alarm that are the same for every region's links.
fn describe(cx: &Context, status: &ClusterStatus, from: &str, link: &Link) -> Alarm {
    let peer = link.peer.as_str();
    let named = with_city(status, peer);
    let mut remedies = Vec::new();
    let (title, why, advice) = match link.state {
        State::Paused => {
            let (at, other) = if link.is_paused_here() { (from, peer) } else { (peer, from) };
            remedies.push(resume(cx, at, other));
            (
                format!("The link from {from} to {named} is paused"),
                format!("An operator paused it in {at}."),
                "Resume it. Pending changes are then replicated.".to_owned(),
            )
        }
        State::Down => (
            format!("{from} cannot reach {named}"),
            format!("The link from {from} is down: {}.", link.reason()),
            if status.is_relayed(peer) || status.reaches(peer) {
                format!(
                    "Check the network between {from} and {peer}. They reconnect automatically."
                )
            } else {
                format!(
                    "Check that {peer} runs and can be reached. It then catches up automatically."
                )
            },
        ),
        State::NeedsSnapshot => (
            format!("{named} needs a snapshot from {from}"),
            format!("The journal of {from} no longer holds the changes that {peer} lacks."),
            format!(
                "Check that {peer} runs and can be reached. It then copies a snapshot automatically."
            ),
        ),
        State::Up | State::Lagging => (
            format!("{} is lagging behind {peer}", with_city(status, from)),
            format!("The link is connected, but changes from {peer} appear late in {from}."),
            format!("Check the load and the disk of {from}, and the bandwidth between the two."),
        ),
    };
    let waiting = waiting(status, from, link);
    let since = Some(link.since.clone());
    let (id, fault) = (id(&status.own, from, peer), Fault::of_link(status, from, link));
    Alarm { id, fault, title, since, why, waiting, advice, remedies, ..Alarm::default() }
}

fn with_city(status: &ClusterStatus, region: &str) -> String {
    let city = status.reports.iter().find_map(|it| it.city().filter(|_| it.name == region));
    city.map_or(region.to_owned(), |city| format!("{region} ({city})"))
}

/// The backlog in both directions, one line each.
fn waiting(status: &ClusterStatus, from: &str, link: &Link) -> String {
    let peer = &link.peer;
    let unacknowledged = |from: &str, link: &Link| match link.outbound_pending_changes {
        0 => format!("{} has acknowledged every change of {from}.", link.peer),
        _ => format!("{} of {from}, not yet acknowledged by {}.", link.pending(), link.peer),
    };
    let mut lines = vec![unacknowledged(from, link)];
    lines.extend(status.link(peer, from).map(|reverse| unacknowledged(peer, reverse)));
    let lag = link.lag();
    lines.push(if !link.is_connected() && (status.is_relayed(peer) || status.reaches(peer)) {
        "Lag and pending changes refer to this link only. The changes may have arrived through \
         another region."
            .into()
    } else {
        format!("Writes that {peer} accepted in the last {lag} may be missing in {from}.")
    });
    lines.join("\n")
}

fn resume(cx: &Context, at: &str, peer: &str) -> Remedy {
    let command = cx.command_at(at, &["links", "resume"]).arg(peer);
    Remedy { control: Control::Resume { at: at.into(), peer: peer.into() }, command }
}

fn of_own_link(cx: &Context, status: &ClusterStatus, link: &Link, tables: &[Table]) -> Alarm {
    let peer = &link.peer;
    let mut alarm = describe(cx, status, &status.own, link);
    alarm.effects = impact::effects(status, link, tables);
    let failing = alarm.effects.iter().filter(|effect| effect.level == ImpactLevel::Failing);
    alarm.failing = failing.flat_map(|effect| effect.names.clone()).collect();
    alarm.is_critical = link.state > State::Paused || !alarm.failing.is_empty();
    alarm.effect = if tables.is_empty() {
        "No effect yet: there are no tables.".into()
    } else {
        format!("Bounded reads, and sessions that come from {peer}, may wait or get 503.")
    };
    if !link.is_connected() {
        alarm.why += &second_opinion(status, peer);
    }
    let others = status.other_links_to(peer);
    if link.state == State::Down && !others.is_empty() && !status.is_relayed(peer) {
        alarm.title = format!("{} is unreachable", with_city(status, peer));
    }
    alarm
}

/// Returns a sentence that distinguishes a cut link from a lost region, if a third region has reported.
fn second_opinion(status: &ClusterStatus, peer: &str) -> String {
    let is_relayed = status.is_relayed(peer);
    let links = status.other_links_to(peer).into_iter();
    let links = links.filter(|(_, link)| link.is_connected() == is_relayed);
    match format::list(&links.map(|(from, _)| from.to_owned()).collect::<Vec<_>>()) {
        others if others.is_empty() => others,
        others if is_relayed => format!(" {others} can still reach {peer} and relay changes."),
        others => format!(" {others} cannot reach {peer} either."),
    }
}

fn offer_failovers(alarm: &mut Alarm, cx: &Context, peer: &str, tables: &[Table]) {
    let homed = tables.iter().filter(
        |table| matches!(&table.strategy, Strategy::LeaderFollower { home, .. } if home == peer),
    );
    let names: Vec<_> = homed.map(|table| table.name.as_str()).collect();
    if !names.is_empty() {
        alarm.advice += " If it stays down, fail its tables over. Its unreplicated writes are then \
            missing until it returns.";
    }
    if names.len() > TABLES_OFFERED {
        alarm.advice += " The Failover page lists them all.";
    }
    alarm.remedies.extend(names.into_iter().take(TABLES_OFFERED).map(|name| Remedy {
        control: Control::Review {
            label: format!("Fail over {name}…"),
            href: url::with_query(
                "failover",
                &[("table", name), ("to", cx.region()), ("kind", "unplanned")],
            ),
            is_allowed: cx.may_move_home(name),
        },
        command:
            cx.command(&["failover"]).arg(name).option("--to", cx.region()).flag("--unplanned"),
    }));
}

/// Offers to let `sync` tables write again, if a follower is left to acknowledge.
fn offer_semi_sync(
    alarm: &mut Alarm,
    cx: &Context,
    status: &ClusterStatus,
    link: &Link,
    tables: &[Table],
) {
    let is_blocked = |table: &&Table| match &table.strategy {
        Strategy::LeaderFollower { home, acks, .. } => {
            acks == "sync" && status.reaches(home) && !table.deposed.contains(&link.peer)
        }
        _ => false,
    };
    let blocked: Vec<_> = tables.iter().filter(is_blocked).take(TABLES_OFFERED).collect();
    if blocked.is_empty() || !status.own_links().iter().any(Link::is_connected) {
        return;
    }
    alarm.advice +=
        " Change a sync table to semi_sync to acknowledge writes again, with fewer copies.";
    alarm.remedies.extend(blocked.into_iter().map(|Table { name, .. }| Remedy {
        control: Control::Review {
            label: format!("Change {name}…"),
            href: url::with_query("tables/edit", &[("table", name)]),
            is_allowed: cx.may_alter(name),
        },
        command: cx.command(&["tables", "alter"]).arg(name).option("--acks", "semi_sync"),
    }));
}

fn of_other_link(cx: &Context, status: &ClusterStatus, from: &str, link: &Link) -> Alarm {
    let peer = &link.peer;
    let effect = if link.is_connected() {
        format!(
            "Clients of {from} see the writes of {peer} late. Writes that need its \
             acknowledgement, and its session, bounded and quorum reads, may be slow or fail."
        )
    } else {
        format!(
            "Clients of {from} and {peer} cannot write to tables whose home is the other region, \
             and cannot count it towards a quorum."
        )
    };
    Alarm { effect, ..describe(cx, status, from, link) }
}

/// An alarm if changes flow over `link` but requests do not.
fn of_breakers(from: &str, link: &Link) -> Option<Alarm> {
    let breaker = link.breakers.iter().find(|breaker| breaker.state != "closed")?;
    let (peer, path) = (&link.peer, &breaker.path);
    Some(Alarm {
        id: format!("breaker-{peer}"),
        fault: Fault::Breaker(peer.clone()),
        title: format!("The {path} breaker from {from} to {peer} is open"),
        since: Some(breaker.since.clone()),
        why: breaker.reason.as_ref().map(|it| format!("{from} reports: {it}.")).unwrap_or_default(),
        effect: format!("Requests in {from} that need {peer} may get 503. Replication continues."),
        advice: format!(
            "Check the load and the log of {peer}. The circuit breaker closes automatically."
        ),
        ..Alarm::default()
    })
}
