//! These checks compare the regions' releases and settings.

use std::collections::BTreeMap;

use super::finding::{Finding, listed};
use super::report::Cluster;

pub(super) fn versions(cluster: &Cluster) -> Vec<Finding> {
    let versions = cluster.regions.iter().map(|it| (it.name(), it.status.version.as_str()));
    let finding = difference(versions).map(|values| {
        Finding::warning(
            "versions",
            format!("the releases differ: {values}"),
            "Upgrade the remaining regions; see docs/operating/upgrade.md. New features wait for the last one.",
        )
    });
    finding.into_iter().collect()
}

pub(super) fn settings(cluster: &Cluster) -> Vec<Finding> {
    let mut by_key = BTreeMap::<_, Vec<_>>::new();
    for report in &cluster.regions {
        for setting in report.settings() {
            by_key.entry(&setting.key).or_default().push((report.name(), setting));
        }
    }
    // Defaults may follow a machine's size, or differ between releases.
    by_key.retain(|_, all| {
        all.iter().all(|(_, it)| !it.per_region) && all.iter().any(|(_, it)| it.source != "default")
    });
    let findings = by_key.iter().filter_map(|(key, all)| {
        let values = difference(all.iter().map(|(region, it)| (*region, it.value.as_str())))?;
        let remedy = "Give it one value in all regions, and restart those that change.";
        Some(Finding::warning("settings", format!("{key} differs: {values}"), remedy))
    });
    findings.collect()
}

/// Describes the regions' values, unless they are all equal.
fn difference<'a>(values: impl Iterator<Item = (&'a str, &'a str)>) -> Option<String> {
    let mut holders = BTreeMap::<_, Vec<_>>::new();
    for (region, value) in values {
        holders.entry(if value.is_empty() { "empty" } else { value }).or_default().push(region);
    }
    let parts: Vec<_> =
        holders.iter().map(|(value, regions)| format!("{value} in {}", listed(regions))).collect();
    (parts.len() > 1).then(|| parts.join("; "))
}
