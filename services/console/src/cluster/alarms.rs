//! Alarms: faults in words, each with its cause, its effect on users and a remedy.
//!
//! Alarms are derived from the present status on every rendering. Nothing is stored.

mod badge;
mod cause;
mod items;
mod link;
mod resources;
mod security;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use self::badge::AlarmBadge;
use self::cause::Fault;
use super::impact::{TableImpact, abridge};
use super::model::{Agreement, Membership, Region, Strategy, Table, Tables};
use super::status::ClusterStatus;
use crate::command::Command;
use crate::context::Context;
use crate::error::Error;
use crate::format;

/// One fault. Empty texts are not shown.
#[derive(Debug, Default)]
pub(super) struct Alarm {
    /// Names the cause. It stays the same while consequences come and go.
    pub(super) id: String,
    fault: Fault,
    pub(super) is_critical: bool,
    pub(super) title: String,
    pub(super) since: Option<String>,
    pub(super) why: String,
    pub(super) waiting: String,
    /// The effects on single tables.
    pub(super) effects: Vec<TableImpact>,
    /// The effect on all tables.
    pub(super) effect: String,
    pub(super) advice: String,
    pub(super) remedies: Vec<Remedy>,
    /// The tables in which some requests fail.
    failing: BTreeSet<String>,
    /// The other faults that this one explains.
    pub(super) consequences: Vec<Alarm>,
}

/// An action that an alarm offers.
#[derive(Debug)]
pub(super) struct Remedy {
    pub(super) control: Control,
    pub(super) command: Command,
}

#[derive(Debug)]
pub(super) enum Control {
    /// A button that makes the region `at` resume its link to `peer`.
    Resume { at: String, peer: String },
    /// A link to a page that asks for confirmation.
    Review { label: String, href: String, is_allowed: bool },
}

/// Reads the present alarms. It waits for no peer.
pub(super) async fn read(cx: &Context) -> Result<Vec<Alarm>, Error> {
    let status = ClusterStatus::read(cx).await?;
    let Membership { agreement, .. } = cx.get("/v1/members").await?;
    let tables = match cx.get::<Tables>("/v1/tables").await {
        Err(error) if error.code() == Some("catching_up") => Vec::new(),
        answer => answer?.tables,
    };
    Ok(all(cx, &status, &agreement, &tables))
}

/// One alarm for each cause, critical ones first.
pub(super) fn all(
    cx: &Context,
    status: &ClusterStatus,
    agreement: &Agreement,
    tables: &[Table],
) -> Vec<Alarm> {
    let mut alarms = link::alarms(cx, status, agreement, tables);
    for report in &status.reports {
        if let Some(region) = report.current() {
            let name = &report.name;
            alarms.extend(resources::alarms(name, region));
            let dependent = tables.iter().filter(|it| *name == status.own || needs(it, name));
            alarms.extend(of_region(name, region, || {
                dependent.clone().map(|it| it.name.clone()).collect()
            }));
        }
        alarms.extend(
            report.region.iter().flat_map(|it| security::alarms(&report.name, &it.security)),
        );
    }
    alarms.extend(items::alarms(cx, status));
    alarms.extend(of_agreement(cx, agreement));
    alarms.extend(of_copies(tables, status.reports.len()));
    alarms.extend(of_clocks(status));
    cause::roots(alarms)
}

/// Returns true if no write to `table` succeeds without `region`.
fn needs(table: &Table, region: &String) -> bool {
    match &table.strategy {
        Strategy::MultiLeader => false,
        Strategy::LeaderFollower { home, acks, .. } => {
            home == region || acks == "sync" && !table.deposed.contains(region)
        }
        Strategy::Quorum { n, w, .. } => w == n,
    }
}

/// `dependent` lists the tables that fail here while the region cannot write.
fn of_region(name: &str, region: &Region, dependent: impl Fn() -> BTreeSet<String>) -> Vec<Alarm> {
    let full = region.storage_full.then(|| Alarm {
        id: format!("storage-{name}"),
        fault: Fault::Disk(name.into()),
        failing: dependent(),
        is_critical: true,
        title: format!("The disk of {name} is full"),
        waiting: "The other regions hold their changes until space is free.".into(),
        effect: format!("Writes in {name} fail with 507. Reads work, but grow stale."),
        advice: "Free disk space or enlarge the file system; writes then resume. \
                 Never delete files of the data directory."
            .into(),
        ..Alarm::default()
    });
    let stalled = (region.impairment.as_deref() == Some("disk_stalled")).then(|| Alarm {
        id: format!("disk-{name}"),fault: Fault::Disk(name.into()), failing: dependent(),
        is_critical: true,
        title: format!("The disk of {name} does not respond"),
        effect: format!(
            "Writes in {name} hang or fail. Its tables with automatic failover move to another region."
        ),
        advice: "Check the disk or its volume. Move the other tables with an unplanned failover."
            .into(),
        ..Alarm::default()
    });
    let removed = (!region.is_member).then(|| Alarm {
        id: format!("removed-{name}"),
        failing: dependent(),
        is_critical: true,
        title: format!("{name} is not a member of the cluster"),
        effect: format!("{name} accepts no writes."),
        advice: "Send its clients to a member.".into(),
        ..Alarm::default()
    });
    let catching_up = region.catching_up.then(|| Alarm {
        id: format!("catching-up-{name}"),
        fault: Fault::CatchingUp(name.into()),
        title: format!("{name} is catching up"),
        why: "It lacks data that other regions hold.".into(),
        effect: format!("Reads in {name} may be stale or refused."),
        advice: "Keep its links up. It catches up automatically.".into(),
        ..Alarm::default()
    });
    let quarantined = (!region.exceptions.is_empty()).then(|| Alarm {
        id: format!("quarantine-{name}"),
        title: format!(
            "{name} has quarantined {}",
            format::counted(region.exceptions.len() as u64, "change")
        ),
        why: "The region received changes that it cannot apply, and set them aside.".into(),
        effect: format!("Reads in {name} miss those writes. Later changes are applied."),
        advice: "Read the reasons under “exceptions” in its answer to GET /v1/region.".into(),
        ..Alarm::default()
    });
    [full, stalled, removed, catching_up, quarantined].into_iter().flatten().collect()
}

fn of_copies(tables: &[Table], members: usize) -> Option<Alarm> {
    let degraded = || tables.iter().filter(|table| table.is_degraded(members));
    let names: Vec<_> = degraded().map(|table| table.name.as_str()).collect();
    let deposed: BTreeSet<_> = degraded().flat_map(|table| &table.deposed).cloned().collect();
    (!names.is_empty()).then(|| Alarm {
        id: "copies".into(),
        fault: Fault::Absent(deposed.iter().cloned().collect()),
        title: format!("Writes to {} have fewer copies than usual", abridge(&names)),
        why: format!("Writes do not wait for {}.", format::list(&Vec::from_iter(deposed))),
        effect: "Writes continue, but the loss of another disk can lose acknowledged ones.".into(),
        advice: "Bring those regions back. Writes wait for them again once they have caught up."
            .into(),
        ..Alarm::default()
    })
}

fn of_agreement(cx: &Context, agreement: &Agreement) -> Vec<Alarm> {
    let silent = |names: &[String]| -> Vec<String> {
        names.iter().filter(|name| agreement.silent.contains(name)).cloned().collect()
    };
    let mut alarms = Vec::new();
    if agreement.lacks_leader() {
        let mut alarm = Alarm {
            id: "agreement".into(),
            fault: Fault::Absent(silent(&agreement.voters)),
            title: "The cluster has no Raft leader".into(),
            why: "A majority of the voters is reachable, but has not elected a leader yet.".into(),
            effect:
                "Strong reads, scope=global writes, failovers and changes to tables or members \
                     fail here. Writes to multi-leader tables continue."
                    .into(),
            advice: "Wait for the election.".into(),
            ..Alarm::default()
        };
        let voters = silent(&agreement.voters);
        if !voters.is_empty() && voters.len() * 2 >= agreement.voters.len() {
            alarm.is_critical = true;
            alarm.why = format!("There is no majority without {}.", format::list(&voters));
            alarm.advice = "Bring the voters back. Promote this region only if they are down, \
                            and not merely cut off."
                .into();
            alarm.remedies.push(Remedy {
                control: Control::Review {
                    label: format!("Promote {}…", cx.region()),
                    href: "members/promote".into(),
                    is_allowed: cx.may_operate(),
                },
                command: cx.command(&["members", "promote"]),
            });
        }
        alarms.push(alarm);
    }
    alarms.extend(silent(&agreement.witnesses).into_iter().map(|witness| Alarm {
        id: format!("witness-{witness}"),
        fault: Fault::Absent(vec![witness.clone()]),
        title: format!("The witness {witness} is unreachable"),
        effect: "No effect, as long as a majority of the voters is reachable.".into(),
        advice: "Check its process and its network before another voter fails.".into(),
        ..Alarm::default()
    }));
    if !agreement.upgrade_needed.is_empty() {
        alarms.push(Alarm {
            id: "upgrade".into(),
            title: format!(
                "An earlier release runs in {}",
                format::list(&agreement.upgrade_needed)
            ),
            effect: "The cluster keeps the earlier release's behaviour. Calls that need the new \
                release get 503."
                .into(),
            advice: "Finish the upgrade, one region at a time.".into(),
            ..Alarm::default()
        });
    }
    alarms
}

/// One alarm for each wrong clock, however many links show it.
fn of_clocks(status: &ClusterStatus) -> impl Iterator<Item = Alarm> {
    let links = status.own_links().iter().filter(|link| !link.wrong_clock.is_empty());
    let by_clock: BTreeMap<_, _> = links.map(|link| (&link.wrong_clock, link)).collect();
    by_clock.into_iter().map(|(regions, link)| Alarm {
        id: format!("clock-{}", regions.join("_")),
        title: format!("The clock of {} is wrong", regions.join(" or ")),
        why: format!("{} differs from {} by {}.", link.peer, status.own, link.skew()),
        effect: "Reads and writes work, but an older write can win over a newer concurrent one."
            .into(),
        advice: "Correct the clock with NTP or chrony. The region needs no restart.".into(),
        ..Alarm::default()
    })
}
