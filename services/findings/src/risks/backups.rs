//! This check holds each region to its schedule of backups. Without any, one daily backup serves the cluster,
//! because every region has all data. The latest backups must also have the present list of spaces.

use std::time::Duration;

use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::status::{ClusterStatus, RegionReport};

/// The age from which an unscheduled backup is overdue: a day, and time for the next one to finish.
const OVERDUE: Duration = Duration::from_hours(26);
/// The time for which a gap in an archive is reported. The alert rule has the same.
const GAP_WARNING_TIME: Duration = Duration::from_hours(1);

pub(super) fn check(status: &ClusterStatus) -> Vec<Finding> {
    let mut risks = Vec::new();
    for (report, region) in status.current() {
        let Some(interval_s @ 1..) = interval_s(report) else { continue };
        let allowed = Duration::from_secs(interval_s.saturating_mul(2));
        let problem = overdue(&report.name, region.backup_age(), region.uptime(), allowed);
        let advice = "Its scheduled backups fail or take too long. Its log has the cause; see \
                      docs/alerts/backup-failed.md.";
        risks.extend(problem.map(|problem| Finding::warning(Check::Backups, problem, advice)));
    }
    // A region without a report may be the one that takes the backups.
    if status.reports.iter().all(|report| report.missing.is_none() && interval_s(report) == Some(0))
    {
        let age = status.current().filter_map(|(_, region)| region.backup_age()).min();
        let uptime = status.current().filter_map(|(_, region)| region.uptime()).max();
        let subject = format!("the {}", status.noun());
        let problem = overdue(&subject, age, uptime, OVERDUE);
        let advice =
            "Set backup.interval_s in a region; see docs/operating/backups.md#schedule-backups.";
        risks.extend(problem.map(|problem| Finding::warning(Check::Backups, problem, advice)));
    }
    risks.extend(old_placements(status));
    risks.extend(archives(status));
    risks.extend(other_histories(status));
    risks
}

fn other_histories(status: &ClusterStatus) -> Vec<Finding> {
    let mut risks = Vec::new();
    for (report, region) in status.current() {
        let backups: Vec<_> = region.unrelated_backups.iter().map(String::as_str).collect();
        if backups.is_empty() {
            continue;
        }
        let problem = format!(
            "{} has backups of another history, which are never pruned: {}",
            report.name,
            format::abridge(&backups)
        );
        let advice = "The region may have started without its data. If it still lacks that data, restore it. \
                      Otherwise remove these backups, or move them to another folder; see \
                      docs/operating/restore.md#after-an-empty-start.";
        risks.push(Finding::warning(Check::Backups, problem, advice));
    }
    risks
}

fn archives(status: &ClusterStatus) -> Vec<Finding> {
    let mut risks = Vec::new();
    for (report, region) in status.current() {
        let Some(archive) = &region.backup_archive else { continue };
        let name = &report.name;
        if archive.is_stalled {
            let problem = format!(
                "the archive of {name} is stalled, so a restore would lack the latest changes"
            );
            let advice = "Its log has the cause; see docs/alerts/backup-failed.md.";
            risks.push(Finding::warning(Check::Backups, problem, advice));
        }
        if let Some(gap_at) = &archive.gap_at
            && region.age(gap_at).is_some_and(|age| age < GAP_WARNING_TIME)
        {
            let problem = format!("the archive of {name} has a gap, found at {gap_at}");
            let advice = "A new backup continues the archive. `tombolo backups` lists the times that can be \
                          restored; see docs/alerts/backup-failed.md.";
            risks.push(Finding::warning(Check::Backups, problem, advice));
        }
    }
    risks
}

/// Each region with a schedule is restored from its own backups. Of the others, only the newest backup matters.
fn old_placements(status: &ClusterStatus) -> Vec<Finding> {
    let ages =
        status.current().filter_map(|(report, region)| Some((region.backup_age()?, &report.name)));
    let newest = ages.min().map(|(_, name)| name);
    let mut risks = Vec::new();
    for (report, region) in status.current() {
        let name = &report.name;
        let advice = match &region.backup_placement {
            Some(placement) if placement.is_backed_up => continue,
            Some(placement) if placement.is_scheduled => {
                "Its schedule takes an extra backup. If this lasts, its log has the cause; see \
                 docs/alerts/backup-failed.md."
            }
            Some(_) if newest == Some(name) => {
                "Take a new backup; see docs/operating/backups.md#back-up-spaces."
            }
            _ => continue,
        };
        let problem = format!(
            "{name} has no backup with the present list of spaces, so a restore would undo a change"
        );
        risks.push(Finding::warning(Check::Backups, problem, advice));
    }
    risks
}

fn interval_s(report: &RegionReport) -> Option<u64> {
    report.setting("backup.interval_s")?.parse().ok()
}

fn overdue(
    name: &str,
    age: Option<Duration>,
    uptime: Option<Duration>,
    allowed: Duration,
) -> Option<String> {
    match age {
        Some(age) => (age > allowed)
            .then(|| format!("the last backup of {name} is {} old", format::period(age))),
        None => (uptime? > allowed).then(|| format!("{name} has no backup")),
    }
}
