//! Alarms on links. Both ends report a link, and all peers report a dead region, but each raises one alarm.

use std::collections::BTreeSet;
use std::time::Duration;

use tombolo_bodies::links::{LinkBody, LinkState};
use tombolo_bodies::tables::TableBody;

use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::figures::LinkFigures;
use crate::finding::{Finding, Severity};
use crate::format;
use crate::impact;
use crate::remedy::{Remedy, RemedyAction};
use crate::status::{ClusterStatus, RegionReport};

/// The lag from which a link raises an alarm. Shorter ones pass by themselves.
pub(super) const LAG_REPORTED_MS: u64 = 10_000;

pub(super) fn alarms(status: &ClusterStatus, tables: &[TableBody]) -> Vec<Finding> {
    let mut alarms = Vec::from_iter(of_isolation(status));
    let mut reported = BTreeSet::new();
    // This region's own links come first.
    for (from, link) in status.links() {
        let peer = link.peer.as_str();
        let is_slightly_late =
            link.state() == LinkState::Lagging && link.inbound_lag_ms < LAG_REPORTED_MS;
        if link.state() == LinkState::Up || is_slightly_late {
            alarms.extend(of_breakers(from, link));
        } else if reported.insert((from.min(peer), from.max(peer))) {
            if from == status.own {
                alarms.push(of_own_link(status, link, tables));
            } else if is_news(status, link) {
                alarms.push(of_other_link(status, from, link));
            }
        }
    }
    alarms
}

/// If several links are down and none is left, the likely cause is in this region.
fn of_isolation(status: &ClusterStatus) -> Option<Finding> {
    let own = &status.own;
    let links = status.own_links();
    if links.len() < 2 || links.iter().any(|link| !link.is_down()) {
        return None;
    }
    let reasons: Vec<_> =
        links.iter().map(|link| format!("{}{}", link.peer, cause(status, own, link))).collect();
    let advice = mtu_advice(links, own)
        .unwrap_or_else(|| format!("Check the network of {own}, and that the other regions run."));
    Some(Finding {
        id: format!("isolated-{own}"),
        fault: AlarmSubject::Isolated,
        title: format!("{own} cannot reach any other region"),
        since: links.iter().map(|link| link.since.clone()).max(),
        waiting: links.iter().map(|link| waiting(status, own, link)).collect::<Vec<_>>().join("\n"),
        ..Finding::error(
            Check::Reachability,
            format!("{own} cannot reach {}", reasons.join("; nor ")),
            advice,
        )
    })
}

/// Returns true if a peer's report on `link` adds to this region's own, more recent knowledge.
fn is_news(status: &ClusterStatus, link: &LinkBody) -> bool {
    match link.effective_state() {
        LinkState::Down | LinkState::Paused if link.peer == status.own => false,
        LinkState::Down => status.reaches(&link.peer),
        _ => true,
    }
}

fn of_own_link(status: &ClusterStatus, link: &LinkBody, tables: &[TableBody]) -> Finding {
    let mut alarm = describe(status, &status.own, link);
    alarm.effects = impact::effects(status, link, tables);
    alarm.failing = impact::failing(&alarm.effects);
    if !alarm.failing.is_empty() {
        let names: Vec<_> = alarm.failing.iter().map(String::as_str).collect();
        let names = format::abridge(&names);
        alarm.severity = Severity::Error;
        alarm.problem = format!("{}; requests to {names} fail in {}", alarm.problem, status.own);
    }
    alarm.effect = if tables.is_empty() && status.other_spaces().next().is_none() {
        "No effect yet: there are no tables.".into()
    } else {
        format!(
            "Bounded reads, and sessions that come from {}, may wait or get 503. Writes to one item \
             on both sides can conflict.",
            link.peer
        )
    };
    alarm
}

fn of_other_link(status: &ClusterStatus, from: &str, link: &LinkBody) -> Finding {
    let peer = &link.peer;
    let effect = if link.is_connected() {
        format!(
            "Clients of {from} see the writes of {peer} late. Writes that need its \
             acknowledgement, and its session, bounded and quorum reads, may be slow or fail."
        )
    } else {
        format!(
            "Clients of {from} and {peer} need a third region to reach a home in the other one, \
             and cannot count it towards a quorum."
        )
    };
    Finding { effect, ..describe(status, from, link) }
}

/// The parts of an alarm that are the same for every region's links.
fn describe(status: &ClusterStatus, from: &str, link: &LinkBody) -> Finding {
    let peer = link.peer.as_str();
    let alarm = match link.effective_state() {
        LinkState::Paused => of_pause(status, from, link),
        LinkState::Down if status.is_lost(peer) && !link.can_dial() => of_loss(status, link),
        LinkState::Down => of_cut(status, from, link),
        LinkState::NeedsSnapshot => Finding {
            title: format!("{} needs a snapshot from {from}", with_city(status, peer)),
            ..Finding::warning(
                Check::Replication,
                format!("{peer} needs changes that have left the journal of {from}"),
                "It copies a snapshot once it is connected; see docs/alerts/peer-needs-snapshot.md.",
            )
        },
        LinkState::Up | LinkState::Lagging => {
            let lag = format::period(Duration::from_millis(link.inbound_lag_ms));
            let advice = format!(
                "Check the load and the disk of {from}, and the bandwidth between the two; see \
                 docs/alerts/replication-lag.md."
            );
            Finding {
                title: format!("{} is lagging behind {peer}", with_city(status, from)),
                ..Finding::warning(
                    Check::Replication,
                    format!("{from} is {lag} behind {peer}"),
                    advice,
                )
            }
        }
    };
    // The id is the same whichever end reports the link.
    let ends = BTreeSet::from([from, peer]).into_iter().filter(|end| *end != status.own);
    Finding {
        id: format!("link-{}", ends.collect::<Vec<_>>().join("_")),
        fault: AlarmSubject::of_link(status, from, link),
        since: Some(link.since.clone()),
        waiting: waiting(status, from, link),
        ..alarm
    }
}

fn of_pause(status: &ClusterStatus, from: &str, link: &LinkBody) -> Finding {
    let peer = link.peer.as_str();
    let at = if link.is_paused_here() { from } else { peer };
    let other = if link.is_paused_here() { peer } else { from };
    Finding {
        title: format!("The link from {from} to {} is paused", with_city(status, peer)),
        remedies: vec![Remedy::new(
            RemedyAction::Resume { at: at.into(), peer: other.into() },
            format!("Resume the link to {other}"),
            "Writes that both sides made to one item may then conflict. The losing value is kept.",
            status.confine(status.command_at(at, &["links", "resume"]).arg(other)),
        )],
        ..Finding::warning(
            Check::Replication,
            format!("{at} has paused its link to {other}"),
            "Resume the link, so that the pending changes are replicated.",
        )
    }
}

/// The alarm for the peer of this region's `link`, which no region is known to reach.
fn of_loss(status: &ClusterStatus, link: &LinkBody) -> Finding {
    let peer = &link.peer;
    let others = status.other_links_to(peer);
    let title = if others.is_empty() {
        format!("{} cannot reach {}", status.own, with_city(status, peer))
    } else {
        format!("{} is unreachable", with_city(status, peer))
    };
    let mut names = vec![status.own.as_str()];
    names.extend(others.iter().map(|(from, _)| *from));
    let problem =
        format!("{} cannot reach {peer}{}", format::list(&names), cause(status, &status.own, link));
    let advice = mtu_advice([link], &format!("{} and {peer}", status.own)).unwrap_or_else(|| {
        format!("Start {peer}, or mend its network. It then catches up by itself.")
    });
    Finding { title, ..Finding::error(Check::Reachability, problem, advice) }
}

/// The alarm for a link that is down in one direction or in both. Only the dialling end knows the cause.
fn of_cut(status: &ClusterStatus, from: &str, link: &LinkBody) -> Finding {
    let peer = link.peer.as_str();
    let back = status.link(peer, from).filter(|back| back.is_down());
    let there = cause(status, from, link);
    let back_cause = back.filter(|back| !back.can_dial()).map(|back| cause(status, peer, back));
    let mut problem = match (link.can_dial(), back_cause) {
        (true, cause) => format!(
            "{from} reaches {peer}, but {peer} cannot reach {from}{}",
            cause.unwrap_or_default()
        ),
        (false, Some(cause)) => {
            format!("{from} cannot reach {peer}{there}; nor can {peer} reach {from}{cause}")
        }
        (false, None) if back.is_some() => {
            format!("{peer} reaches {from}, but {from} cannot reach {peer}{there}")
        }
        (false, None) => format!("{from} cannot reach {peer}{there}"),
    };
    let relays = status.other_links_to(peer).into_iter().filter(|(_, link)| link.is_connected());
    let relays: Vec<_> = relays.map(|(name, _)| name).collect();
    if from == status.own && !relays.is_empty() {
        problem = format!("{problem}; {} can still reach {peer}", format::list(&relays));
    }
    let direction = match back {
        _ if link.can_dial() => format!("from {peer} to {from}"),
        Some(back) if back.can_dial() => format!("from {from} to {peer}"),
        _ => "in both directions".to_owned(),
    };
    let both_ends = [link].into_iter().chain(back);
    let advice = mtu_advice(both_ends, &format!("{from} and {peer}")).unwrap_or_else(|| {
        format!(
            "Check the network between {from} and {peer}. Open the replication port {direction}, and \
             check the addresses in cluster.regions."
        )
    });
    Finding {
        title: format!("{from} cannot reach {}", with_city(status, peer)),
        ..Finding::error(Check::Reachability, problem, advice)
    }
}

/// Returns the advice if one of the `links` carries only small packets.
fn mtu_advice<'a>(links: impl IntoIterator<Item = &'a LinkBody>, regions: &str) -> Option<String> {
    links.into_iter().any(|link| link.reason().contains("MTU")).then(|| {
        format!(
            "A tunnel or a firewall may drop large packets. Check the MTU of {regions}, and the loss \
             on the path; see docs/operating/network.md."
        )
    })
}

/// Returns the address that `from` dials and the reason of the failure, to end a sentence.
fn cause(status: &ClusterStatus, from: &str, link: &LinkBody) -> String {
    let reason = match link.state() {
        LinkState::NeedsSnapshot => "no answer, and it will need a snapshot",
        _ => link.reason.as_deref().unwrap_or("no answer"),
    };
    let members = status.report(from).and_then(|report| report.members.as_ref());
    let member = members.and_then(|all| all.members.iter().find(|it| it.region == link.peer));
    let Some(address) = member.map(|it| &it.replication) else { return format!(": {reason}") };
    let repeated = format!("cannot connect to {address}: ");
    format!(" at {address}: {}", reason.trim_start_matches(&repeated))
}

fn with_city(status: &ClusterStatus, region: &str) -> String {
    let city = status.report(region).and_then(RegionReport::city);
    city.map_or(region.to_owned(), |city| format!("{region} ({city})"))
}

/// The backlog in both directions, one line each.
fn waiting(status: &ClusterStatus, from: &str, link: &LinkBody) -> String {
    let peer = &link.peer;
    let unacknowledged = |from: &str, link: &LinkBody| match link.outbound_pending_changes {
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

/// An alarm if changes flow over `link` but requests do not.
fn of_breakers(from: &str, link: &LinkBody) -> Option<Finding> {
    let breaker = link.breakers.iter().find(|breaker| breaker.state != "closed")?;
    let peer = &link.peer;
    let open = format!("{} breaker from {from} to {peer} is open", breaker.path);
    let reason = breaker.reason.as_deref().unwrap_or("no answer");
    Some(Finding {
        id: format!("breaker-{peer}"),
        fault: AlarmSubject::Breaker(peer.clone()),
        title: format!("The {open}"),
        since: Some(breaker.since.clone()),
        effect: format!("Requests in {from} that need {peer} may get 503. Replication continues."),
        ..Finding::warning(
            Check::Reachability,
            format!("the {open}: {reason}"),
            format!("Check the load and the log of {peer}. The breaker closes by itself."),
        )
    })
}
