//! Alarms on leader-follower tables whose home or followers are away.
//!
//! A change of the table's definition cannot mend a dead home, so each remedy here is a failover. One is offered
//! only if the region seems lost to all, and not for a single cut link.

use std::collections::BTreeSet;

use tombolo_bodies::links::LinkBody;
use tombolo_bodies::members::AgreementBody;
use tombolo_bodies::problem::ProblemBody;
use tombolo_bodies::region::RegionBody;
use tombolo_bodies::tables::{StrategyBody, TableBody};

use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::impact;
use crate::remedy::Remedy;
use crate::status::ClusterStatus;

/// More tables of a lost home than this get one command for all.
const TABLES_OFFERED: usize = 3;

pub(super) fn alarms(status: &ClusterStatus, tables: &[TableBody]) -> Vec<Finding> {
    let mut alarms = Vec::new();
    if let Some(agreement) = status.agreement() {
        let is_lost =
            |link: &&LinkBody| agreement.is_silent(&link.peer) && status.is_lost(&link.peer);
        let lost: Vec<_> = status.own_links().iter().filter(is_lost).collect();
        alarms.extend(lost.iter().filter_map(|link| of_lost_home(status, &link.peer, tables)));
        alarms.extend(of_lost_followers(status, &lost, tables));
    }
    if status.agreement().is_some_and(AgreementBody::lacks_leader) {
        for alarm in &mut alarms {
            alarm.remedies.clear();
            alarm.advice += " That needs a majority of regions, so restore it first.";
        }
    }
    alarms.extend(of_copies(tables, status.reports.len()));
    alarms
}

fn of_lost_home(status: &ClusterStatus, home: &str, tables: &[TableBody]) -> Option<Finding> {
    let homed: Vec<_> = tables.iter().filter(|table| table.home() == Some(home)).collect();
    if homed.is_empty() {
        return None;
    }
    let fit =
        status.current().find(|(report, region)| status.reaches(&report.name) && is_fit(region));
    let to = fit.map_or(&status.own, |(report, _)| &report.name);
    Some(failover_from(status, home, &homed, to, |table| needs_force(status, table)))
}

/// Returns the remedy after `refusal` of a move of `tables`, which share a home, to the region `to`.
///
/// There is none if the target is at fault, or if a region still reaches the home.
pub fn refused_move(
    status: &ClusterStatus,
    tables: &[TableBody],
    to: &str,
    refusal: &ProblemBody,
) -> Option<Finding> {
    let home = tables.first()?.home()?;
    if home == to || status.reaches(home) || status.is_relayed(home) {
        return None;
    }
    let lacks_quorum = refusal.code == "quorum_unavailable";
    let lacks_home = refusal.code == "home_unavailable"
        && refusal.regions.iter().flatten().any(|region| region == home);
    if !lacks_quorum && !lacks_home {
        return None;
    }
    let homed: Vec<_> = tables.iter().collect();
    let mut finding =
        failover_from(status, home, &homed, to, |table| lacks_quorum || needs_force(status, table));
    for remedy in &mut finding.remedies {
        remedy.command = remedy.command.clone().in_space(status.space());
    }
    Some(finding)
}

/// The alarm that offers to move the `homed` tables from their lost `home`.
fn failover_from(
    status: &ClusterStatus,
    home: &str,
    homed: &[&TableBody],
    to: &str,
    needs_force: impl Fn(&TableBody) -> bool,
) -> Finding {
    let kind = |is_forced| if is_forced { "forced" } else { "unplanned" };
    let is_forced = homed.iter().any(|table| needs_force(table));
    let remedies = if homed.len() > TABLES_OFFERED {
        vec![Remedy::fail_over_all(status, home, homed, to, kind(is_forced))]
    } else {
        let remedy = |table| Remedy::fail_over(status, table, to, kind(needs_force(table)));
        homed.iter().copied().map(remedy).collect()
    };
    let reason = if is_forced {
        "Too few regions are left to find every acknowledged write, so the move must be forced. "
    } else {
        ""
    };
    Finding {
        id: format!("home-{home}"),
        fault: AlarmSubject::Absent(vec![home.to_owned()]),
        title: format!("Tables have lost their home {home}"),
        remedies,
        ..Finding::error(
            Check::Tables,
            format!("writes to {} fail, because the home {home} is unreachable", names(homed)),
            format!("{reason}If {home} stays down, fail its tables over."),
        )
    }
}

pub(crate) fn is_fit(region: &RegionBody) -> bool {
    region.is_member && !region.catching_up && region.impairment.is_none()
}

/// Returns true if the regions that are left may all lack an acknowledged write (`docs/operating/failover.md`).
fn needs_force(status: &ClusterStatus, table: &TableBody) -> bool {
    let StrategyBody::LeaderFollower { acks, followers, .. } = &table.strategy else {
        return false;
    };
    let absent = status.reports.iter().filter(|report| !status.reaches(&report.name)).count();
    acks == "semi_sync" && absent > followers.unwrap_or(1)
}

/// The alarm for tables whose home waits for the peers of the `lost` links.
fn of_lost_followers(
    status: &ClusterStatus,
    lost: &[&LinkBody],
    tables: &[TableBody],
) -> Option<Finding> {
    let failing = impact::failing(&impact::effects(status, lost.first()?, tables));
    let is_blocked = |table: &&TableBody| {
        failing.contains(&table.name) && table.home().is_some_and(|home| status.reaches(home))
    };
    let blocked: Vec<_> = tables.iter().filter(is_blocked).collect();
    if blocked.is_empty() {
        return None;
    }
    let peers: Vec<_> = lost.iter().map(|link| link.peer.clone()).collect();
    let absent = format::list(&peers);
    // No single command covers them all, so each table gets its own.
    let remedies = blocked.iter().filter_map(|table| {
        let mut remedy = Remedy::fail_over(status, table, table.home()?, "forced");
        if blocked.len() > 1 {
            remedy.label = format!("{} in {}", remedy.label, table.name);
        }
        Some(remedy)
    });
    Some(Finding {
        id: "followers".into(),
        fault: AlarmSubject::Absent(peers),
        title: "Tables have lost followers that they need".into(),
        remedies: remedies.collect(),
        ..Finding::error(
            Check::Tables,
            format!("writes to {} fail, because they wait for {absent}", names(&blocked)),
            format!("If that lasts, let each of these tables stop waiting for {absent}."),
        )
    })
}

fn of_copies(tables: &[TableBody], members: usize) -> Option<Finding> {
    let degraded: Vec<_> = tables.iter().filter(|table| is_degraded(table, members)).collect();
    if degraded.is_empty() {
        return None;
    }
    let deposed: BTreeSet<_> = degraded.iter().flat_map(|table| &table.deposed).cloned().collect();
    let deposed = Vec::from_iter(deposed);
    let names = names(&degraded);
    let problem = format!("writes to {names} do not wait for {}", format::list(&deposed));
    Some(Finding {
        id: "copies".into(),
        fault: AlarmSubject::Absent(deposed),
        title: format!("Writes to {names} have fewer copies than usual"),
        effect: "Writes continue, but the loss of another disk can lose acknowledged ones.".into(),
        ..Finding::warning(
            Check::Tables,
            problem,
            "Bring those regions back. Writes wait for them again once they have caught up.",
        )
    })
}

pub(super) fn names(tables: &[&TableBody]) -> String {
    let names: Vec<_> = tables.iter().map(|table| table.name.as_str()).collect();
    format::abridge(&names)
}

/// Returns true if writes have fewer copies than usual, because regions are deposed.
fn is_degraded(table: &TableBody, members: usize) -> bool {
    let StrategyBody::LeaderFollower { acks, followers, .. } = &table.strategy else {
        return false;
    };
    let all = members.saturating_sub(1);
    let usual = if acks == "sync" { all } else { followers.unwrap_or(0).min(all) };
    all.saturating_sub(table.deposed.len()) < usual
}
