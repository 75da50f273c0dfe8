//! These checks concern one region's machine: certificates, listeners, space, memory and backups.

use std::borrow::Borrow;
use std::time::Duration;

use indicatif::HumanBytes;

use super::finding::{Finding, counted, duration, listed};
use super::report::{Cluster, Report, Resources, Status};

/// The time before a certificate's end from which it is reported.
const CERTIFICATE_NOTICE_DAYS: f64 = 14.0;
/// A disk is reported if less than this part of it is free.
const FREE_DIVISOR: u64 = 10;
/// The age from which an unscheduled backup is overdue: a day, and time for the next one to finish.
const BACKUP_OVERDUE: Duration = Duration::from_hours(26);

pub(super) const RENEW: &str =
    "Issue a new one with `tombolo certs issue`; see docs/operating/rotate-certificates.md.";
const FREE_SPACE: &str = "Enlarge the disk, or delete files outside the data directory; see docs/operating/full-disk.md.";

pub(super) fn check(report: &Report) -> Vec<Finding> {
    let (name, Status { security, resources, .. }) = (report.name(), &report.status);
    let Resources { disk_free_bytes, disk_total_bytes, memory_bytes, memory_bytes_max } =
        *resources;
    let findings = [
        security.certificate_days_left.and_then(|days| certificate(name, days)),
        listeners(name, &security.unprotected),
        if report.status.storage_full {
            Some(Finding::error(
                "space",
                format!("the disk of {name} is full, so it refuses writes"),
                FREE_SPACE,
            ))
        } else {
            disk_free_bytes.zip(disk_total_bytes).and_then(|(free, total)| space(name, free, total))
        },
        memory_bytes.zip(memory_bytes_max).and_then(|(used, bound)| memory(name, used, bound)),
        state(name, &report.status),
        quarantine(name, report.status.exceptions.len()),
    ];
    findings.into_iter().flatten().collect()
}

pub(super) fn certificate(name: &str, days_left: f64) -> Option<Finding> {
    let time = duration(Duration::try_from_secs_f64(days_left.abs() * 86_400.0).ok()?);
    if days_left < 0.0 {
        return Some(Finding::error(
            "certificates",
            format!("a certificate of {name} expired {time} ago"),
            RENEW,
        ));
    }
    let problem = format!("a certificate of {name} expires in {time}");
    (days_left < CERTIFICATE_NOTICE_DAYS).then(|| Finding::warning("certificates", problem, RENEW))
}

pub(super) fn listeners<T: Borrow<str>>(name: &str, unprotected: &[T]) -> Option<Finding> {
    let problem =
        format!("{name} listens beyond loopback without protection: {}", listed(unprotected));
    let remedy = "Turn on TLS and tokens; see docs/operating/turn-on-tls.md.";
    (!unprotected.is_empty()).then(|| Finding::warning("security", problem, remedy))
}

pub(super) fn space(name: &str, free_bytes: u64, total_bytes: u64) -> Option<Finding> {
    let (free, total) = (HumanBytes(free_bytes), HumanBytes(total_bytes));
    let problem = format!("the disk of {name} has {free} of {total} free");
    (free_bytes < total_bytes / FREE_DIVISOR)
        .then(|| Finding::warning("space", problem, FREE_SPACE))
}

fn memory(name: &str, used_bytes: u64, bytes_max: u64) -> Option<Finding> {
    let (used, bound) = (HumanBytes(used_bytes), HumanBytes(bytes_max));
    let problem = format!("{name} uses {used} of memory, above its bound of {bound}");
    let remedy =
        "Raise region.memory_bytes_max, or remove settings that exceed it; see docs/sizing.md.";
    (used_bytes > bytes_max).then(|| Finding::warning("memory", problem, remedy))
}

fn state(name: &str, status: &Status) -> Option<Finding> {
    if !status.is_member {
        return Some(removed(name));
    }
    let (problem, remedy) = match status.impairment.as_deref() {
        Some("disk_stalled") => {
            ("has a disk that does not respond", "Check the device; see docs/alerts/slow-disk.md.")
        }
        Some("out_of_descriptors") => (
            "has no file descriptors left",
            "Raise its limit of open files; see docs/connections.md.",
        ),
        _ if status.catching_up => {
            ("is copying a snapshot, and serves no items", "Wait until its /readyz answers 200.")
        }
        _ => return None,
    };
    Some(Finding::error("region", format!("{name} {problem}"), remedy))
}

pub(super) fn removed(name: &str) -> Finding {
    Finding::error(
        "region",
        format!("{name} was removed from its cluster, and takes no writes"),
        "To use it again, add it with an empty directory; see docs/operating/add-a-region.md.",
    )
}

pub(super) fn quarantine(name: &str, changes: usize) -> Option<Finding> {
    let problem =
        format!("{name} has set aside {} that it could not apply", counted(changes, "change"));
    (changes > 0)
        .then(|| Finding::warning("region", problem, "See docs/alerts/changes-set-aside.md."))
}

pub(super) fn newest_backup_age(cluster: &Cluster) -> Option<Duration> {
    cluster.regions.iter().filter_map(backup_age).min()
}

fn backup_age(report: &Report) -> Option<Duration> {
    report.age(report.status.last_backup_at.as_deref()?)
}

/// Holds each region to its schedule. Without any, one daily backup serves the cluster: every region has all data.
pub(super) fn backups(cluster: &Cluster) -> Vec<Finding> {
    let uptime = |report: &Report| report.age(&report.status.started_at);
    let overdue = |name: &str, age: Option<Duration>, uptime: Option<Duration>, allowed| match age {
        Some(age) => {
            (age > allowed).then(|| format!("the last backup of {name} is {} old", duration(age)))
        }
        None => (uptime? > allowed).then(|| format!("{name} has no backup")),
    };
    let (mut findings, mut is_scheduled) = (Vec::new(), false);
    for report in &cluster.regions {
        let Some(interval_s @ 1..) = report.number("backup.interval_s") else { continue };
        is_scheduled = true;
        let allowed = Duration::from_secs(interval_s.saturating_mul(2));
        let problem = overdue(report.name(), backup_age(report), uptime(report), allowed);
        let remedy = "Its scheduled backups fail or take too long. Its log has the cause; see docs/alerts/backup-failed.md.";
        findings.extend(problem.map(|problem| Finding::warning("backups", problem, remedy)));
    }
    // An unreachable region may be the one that takes the backups.
    if !is_scheduled && cluster.unreachable.is_empty() {
        let uptime = cluster.regions.iter().filter_map(uptime).max();
        let problem = overdue("the cluster", newest_backup_age(cluster), uptime, BACKUP_OVERDUE);
        let remedy = "Set backup.interval_s in a region; see docs/operating/scheduled-backups.md.";
        findings.extend(problem.map(|problem| Finding::warning("backups", problem, remedy)));
    }
    findings
}
