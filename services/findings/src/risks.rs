//! Risks are choices and omissions that harm nothing yet, but would in an outage. They may last for years, so the
//! console lists them apart from its alarms.

mod backups;
mod homes;
mod nodes;
pub(crate) mod survival;

use std::collections::BTreeMap;

use tombolo_bodies::tables::TableBody;

use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::status::{ClusterStatus, RegionReport};

/// These releases have no `GET /v1/capacity`.
const RELEASES_WITHOUT_CAPACITY: [&str; 3] = ["0.1.0", "0.2.0", "0.3.0"];

/// Returns every risk that `status` shows. They are warnings, except for the notices on homes.
pub fn risks(status: &ClusterStatus, tables: &[TableBody]) -> Vec<Finding> {
    let mut risks = missing_reports(status);
    risks.extend(status.reports.iter().filter_map(missing_capacity));
    if status.is_default() {
        risks.extend(
            status.current().flat_map(|(report, region)| nodes::check(&report.name, region)),
        );
    }
    risks.extend(backups::check(status));
    risks.extend(settings(status));
    risks.extend(survival::check(status, tables));
    risks.extend(tables.iter().filter_map(|table| homes::check(status, table)));
    risks
}

/// The faults of a region that is connected, but does not answer, go unseen.
fn missing_reports(status: &ClusterStatus) -> Vec<Finding> {
    let mut risks = Vec::new();
    for report in &status.reports {
        let name = &report.name;
        if let Some(reason) = &report.missing
            && !report.is_awaited
            && status.reaches(name)
        {
            risks.push(Finding::warning(
                Check::Reachability,
                format!("{name} is connected, but sent no report: {reason}"),
                format!("Run `tombolo doctor` with the --url of {name}, or upgrade it."),
            ));
        }
    }
    risks
}

/// Without its capacity, a region may fill up unseen.
fn missing_capacity(report: &RegionReport) -> Option<Finding> {
    let region = report.current()?;
    let is_earlier_release = RELEASES_WITHOUT_CAPACITY.contains(&region.version.as_str());
    if report.capacity.is_some() || report.is_awaited || is_earlier_release {
        return None;
    }
    let name = &report.name;
    Some(Finding::warning(
        Check::Capacity,
        format!("the capacity of {name} is unknown, except for its disk and its memory"),
        format!("Run `tombolo doctor` with the --url of {name}."),
    ))
}

fn settings(status: &ClusterStatus) -> Vec<Finding> {
    let mut by_key = BTreeMap::<_, Vec<_>>::new();
    for (report, _) in status.current() {
        for setting in &report.settings {
            by_key.entry(&setting.key).or_default().push((report.name.as_str(), setting));
        }
    }
    // Defaults may follow a machine's size, or differ between releases.
    by_key.retain(|_, all| {
        all.iter().all(|(_, it)| !it.per_region) && all.iter().any(|(_, it)| it.source != "default")
    });
    let risks = by_key.iter().filter_map(|(key, all)| {
        let values = all.iter().map(|(region, setting)| (*region, setting.value.as_str()));
        let problem = format!("{key} differs: {}", format::difference(values)?);
        let advice = "Give it one value in all regions, and restart those that change.";
        Some(Finding {
            id: format!("setting-{key}"),
            ..Finding::warning(Check::Settings, problem, advice)
        })
    });
    risks.collect()
}
