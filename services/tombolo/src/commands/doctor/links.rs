//! These checks read the links: reachability in each direction, pauses, lag and clocks.
//!
//! Both ends report a link, and all peers report a dead region. Each cause still gives one finding.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::finding::{Finding, duration, listed};
use super::report::{Cluster, Link, Report, Unreachable};

/// The lag from which a link is reported. Shorter ones pass by themselves.
const LAG_REPORTED: Duration = Duration::from_secs(10);

pub(super) fn reachability(cluster: &Cluster) -> Vec<Finding> {
    let (mut findings, mut lost) = (Vec::new(), BTreeSet::new());
    for Unreachable { region, reason } in &cluster.unreachable {
        let links: Vec<_> = cluster.links().filter(|(_, link)| link.peer == *region).collect();
        let Some((own, link)) = links.first() else { continue };
        if links.iter().all(|(own, link)| is_silent(own, link)) {
            lost.insert(region);
            let names: Vec<_> = links.iter().map(|(own, _)| own.name()).collect();
            findings.push(Finding::error(
                "reachability",
                format!("{} cannot reach {region}{}", listed(&names), cause(own, link)),
                format!(
                    "Check that {region} runs, and that firewalls admit its replication port. On its machine, \
                     read its log and run `tombolo doctor --config FILE`."
                ),
            ));
        } else if !matches!(link.state.as_str(), "down" | "paused") {
            findings.push(Finding::warning(
                "reachability",
                format!("{region} is connected, but sent no report: {reason}"),
                format!("Run `tombolo doctor` with the --url of {region}, or upgrade it."),
            ));
        }
    }
    // The dialler knows the cause, so its report replaces the listener's.
    let mut failing = BTreeMap::new();
    for (own, link) in
        cluster.links().filter(|(_, it)| it.state == "down" && !lost.contains(&it.peer))
    {
        if link.breaker != "closed" {
            failing.insert((own.name(), link.peer.as_str()), cause(own, link));
        }
        if link.breaker == "closed" || is_silent(own, link) {
            failing.entry((link.peer.as_str(), own.name())).or_default();
        }
    }
    for (&(from, to), cause) in &failing {
        let (problem, direction) = match failing.get(&(to, from)) {
            None => (
                format!("{to} reaches {from}, but {from} cannot reach {to}{cause}"),
                format!("from {from} to {to}"),
            ),
            Some(back) if from < to => (
                format!("{from} cannot reach {to}{cause}; nor can {to} reach {from}{back}"),
                "in both directions".to_owned(),
            ),
            Some(_) => continue,
        };
        let remedy = format!(
            "Open the replication port {direction}, and check the addresses in cluster.regions."
        );
        findings.push(Finding::error("reachability", problem, remedy));
    }
    findings
}

/// Returns true if neither connection of the link carries anything.
fn is_silent(own: &Report, link: &Link) -> bool {
    let silence_ms_max = own.number("replication.silence_ms_max").unwrap_or_default();
    link.state == "down" && link.last_heard_ms.is_none_or(|ms| ms > silence_ms_max)
}

/// Returns the address that `own` dials and the reason of the failure, to end a sentence.
fn cause(own: &Report, link: &Link) -> String {
    let reason = link.reason.as_deref().unwrap_or("no answer");
    let member = own.members.members.iter().find(|it| it.region == link.peer);
    let Some(address) = member.map(|it| &it.replication) else { return format!(": {reason}") };
    format!(
        " at {address}: {}",
        reason.trim_start_matches(&format!("cannot connect to {address}: "))
    )
}

pub(super) fn replication(cluster: &Cluster) -> Vec<Finding> {
    let (mut findings, mut pauses) = (Vec::new(), BTreeSet::new());
    for (own, link) in cluster.links() {
        let (name, peer) = (own.name(), link.peer.as_str());
        let lag = Duration::from_millis(link.inbound_lag_ms);
        match link.state.as_str() {
            "paused" => {
                let is_here = link.reason.as_deref() == Some("paused here");
                pauses.insert(if is_here { (name, peer) } else { (peer, name) });
            }
            "needs_snapshot" => findings.push(Finding::warning(
                "replication",
                format!("{peer} needs changes that have left the journal of {name}"),
                "It copies a snapshot once it is connected; see docs/alerts/peer-needs-snapshot.md.",
            )),
            "lagging" if lag >= LAG_REPORTED => findings.push(Finding::warning(
                "replication",
                format!("{name} is {} behind {peer}", duration(lag)),
                "Watch whether the lag shrinks, with `tombolo links`; see docs/alerts/replication-lag.md.",
            )),
            _ => {}
        }
    }
    findings.extend(pauses.into_iter().map(|(by, peer)| {
        let arguments = format!("links resume {peer}");
        let command = cluster
            .find(by)
            .map_or(format!("`tombolo {arguments}` against {by}"), |it| it.command(&arguments));
        Finding::warning(
            "replication",
            format!("{by} has paused its link to {peer}"),
            format!("Run {command}."),
        )
    }));
    findings
}

pub(super) fn clocks(cluster: &Cluster) -> Vec<Finding> {
    let mut problems = BTreeMap::new();
    for (own, link) in cluster.links().filter(|(_, link)| !link.wrong_clock.is_empty()) {
        let skew_ms = link.clock_skew_ms.unwrap_or_default();
        let skew = duration(Duration::from_millis(skew_ms.unsigned_abs()));
        let mut suspects = link.wrong_clock.clone();
        suspects.sort();
        let problem = match &suspects[..] {
            [one] if (one == own.name()) == (skew_ms < 0) => {
                format!("the clock of {one} is {skew} ahead")
            }
            [one] => format!("the clock of {one} is {skew} behind"),
            both => format!("the clocks of {} differ by {skew}", listed(both)),
        };
        problems.entry(suspects).or_insert(problem);
    }
    // Another region may know which of two clocks is wrong.
    let is_decided =
        |both: &[String]| both.len() > 1 && both.chunks(1).any(|one| problems.contains_key(one));
    let remedy = "Synchronize the machines' clocks with NTP; see docs/operating/wrong-clock.md.";
    let open = problems.iter().filter(|(suspects, _)| !is_decided(suspects));
    open.map(|(_, problem)| Finding::error("clocks", problem.clone(), remedy)).collect()
}
