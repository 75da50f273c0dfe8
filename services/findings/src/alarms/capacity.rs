//! Alarms on things that fill up: resources, refusals for lack of room, and the feed.
//!
//! A region judges the level of each resource, and names its remedy. So a new bound needs no rule here.

use std::cmp::Reverse;
use std::time::Duration;

use tombolo_bodies::capacity::{
    CapacityItemBody, CapacityLevel, CapacityResourceBody, RefusalsBody,
};
use tombolo_bodies::region::FeedBody;

use crate::capacity::{DISK, MEMORY, of_disk};
use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::figures::CapacityFigures;
use crate::finding::{Finding, Severity};
use crate::format;
use crate::status::ClusterStatus;

/// Fewer refusals raise no alarm, whatever their share.
const REFUSALS_REPORTED: u64 = 10;
/// Refusals that last a shorter time are a burst, and raise no alarm.
const REFUSALS_LASTING_S: u64 = 30;
/// The share of refused requests from which they are a warning.
const REFUSALS_WARNING_PERCENT: u64 = 1;
/// The share of refused requests from which the alarm is an error.
const REFUSALS_ERROR_PERCENT: u64 = 10;
/// The largest items that an alarm names.
const NAMED_ITEMS: usize = 3;
/// A feed is reported if it reaches back less than its retention, divided by this.
const REACH_DIVISOR: u64 = 2;

pub(super) fn alarms(status: &ClusterStatus) -> Vec<Finding> {
    let mut alarms = Vec::new();
    for (report, region) in status.current() {
        let name = &report.name;
        alarms.extend(of_feed(name, &region.feed));
        let Some(capacity) = report.current_capacity() else { continue };
        for resource in &capacity.resources {
            // A full disk has its own alarm.
            if resource.name != DISK || !region.storage_full {
                alarms.extend(of_resource(name, resource));
            }
        }
        alarms.extend(of_refusals(name, &capacity.refusals));
    }
    alarms
}

/// Returns the finding for a nearly full disk that no running region reports.
pub fn low_space(name: &str, free_bytes: u64, total_bytes: u64) -> Option<Finding> {
    of_resource(name, &of_disk(free_bytes, total_bytes))
}

fn of_resource(name: &str, resource: &CapacityResourceBody) -> Option<Finding> {
    let severity = match resource.level {
        CapacityLevel::Ok => return None,
        CapacityLevel::Warning => Severity::Warning,
        CapacityLevel::Critical => Severity::Error,
    };
    let check = match resource.name.as_str() {
        DISK => Check::Space,
        MEMORY => Check::Memory,
        _ => Check::Capacity,
    };
    let CapacityResourceBody { description, remedy, .. } = resource;
    let percent = resource.percent();
    let outlook = match resource.full_in_s {
        Some(left_s @ 1..) => format!("; at this rate it is full in {}", period(left_s)),
        _ => String::new(),
    };
    let takes = |CapacityItemBody { table, key, bytes }: &CapacityItemBody| {
        format!("; key {} in {table} takes {}", format::key(key), format::bytes(*bytes))
    };
    let items: String = resource.items.iter().take(NAMED_ITEMS).map(takes).collect();
    let problem = format!(
        "{name} uses {percent}% of its limit for {description}: {} of {}{outlook}{items}",
        resource.used(),
        resource.limit()
    );
    let advice = match &resource.setting {
        Some(setting) if !remedy.contains(setting) => format!("{remedy} The setting is {setting}."),
        _ => remedy.clone(),
    };
    let state = if percent < 100 { "is nearing" } else { "has reached" };
    Some(Finding {
        id: format!("capacity-{}-{name}", resource.name),
        title: format!("{name} {state} a limit: {description}"),
        ..Finding::new(severity, check, problem, advice)
    })
}

fn of_refusals(name: &str, refusals: &RefusalsBody) -> Option<Finding> {
    let RefusalsBody { window_s, requests, refused, refusing_s, codes } = refusals;
    if *refusing_s < REFUSALS_LASTING_S {
        return None;
    }
    let percent = format::percent(*refused, *requests);
    if *refused < REFUSALS_REPORTED || percent < REFUSALS_WARNING_PERCENT {
        return None;
    }
    let severity =
        if percent < REFUSALS_ERROR_PERCENT { Severity::Warning } else { Severity::Error };
    let mut codes: Vec<_> = codes.iter().filter(|(_, count)| **count > 0).collect();
    codes.sort_by_key(|(_, count)| Reverse(**count));
    let codes: Vec<_> =
        codes.iter().map(|(code, count)| format!("{} {code}", format::count(**count))).collect();
    let problem = format!(
        "{name} refused {} of {} ({percent}%) for lack of room in the last {}: {}",
        format::count(*refused),
        format::counted(*requests, "request"),
        period(*window_s),
        format::list(&codes)
    );
    Some(Finding {
        id: format!("refusals-{name}"),
        fault: AlarmSubject::Refusals(name.into()),
        title: format!("{name} refuses requests for lack of room"),
        effect: "Those requests get 429, 503 or 507.".into(),
        ..Finding::new(
            severity,
            Check::Capacity,
            problem,
            "Relieve the resource that is near its limit, or send less load. Each code has its \
             remedy in docs/alerts/refusing-requests.md.",
        )
    })
}

fn of_feed(name: &str, feed: &FeedBody) -> Option<Finding> {
    if !feed.is_cut_short || feed.reach_s >= feed.retention_s.div_ceil(REACH_DIVISOR) {
        return None;
    }
    let needed =
        u128::from(feed.bytes) * u128::from(feed.retention_s) / u128::from(feed.reach_s.max(1));
    let needed = u64::try_from(needed).unwrap_or(u64::MAX);
    let reach = period(feed.reach_s);
    let problem = format!(
        "the feed of {name} reaches back {reach} instead of {}, because it may keep only {}",
        period(feed.retention_s),
        format::bytes(feed.bytes_max)
    );
    let advice = format!(
        "At this rate the retention needs {}. Raise changes.bytes_max to {needed}, and \
         journal.journal_bytes_max to twice that, if the disk has the room. Otherwise lower \
         changes.retention_s to the longest pause of a reader; see docs/build/live.md#how-far-back-the-feed-reaches.",
        format::bytes(needed)
    );
    Some(Finding {
        id: format!("feed-{name}"),
        title: format!("The feed of {name} is far shorter than its retention"),
        effect: format!(
            "A reader that pauses for over {reach} gets 410, and must copy its table again."
        ),
        ..Finding::warning(Check::Feed, problem, advice)
    })
}

pub(super) fn period(seconds: u64) -> String {
    format::period(Duration::from_secs(seconds))
}
