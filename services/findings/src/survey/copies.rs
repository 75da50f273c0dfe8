//! These rules need only the list of spaces and each region's part in it. So they also work outside a space.

use tombolo_bodies::spaces::{CopyBody, SpaceBody};

use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::remedy::{Remedy, RemedyAction};
use crate::status::ClusterStatus;

pub(super) fn alarms(status: &ClusterStatus, space: &SpaceBody) -> Vec<Finding> {
    let failed = status.reports.iter().filter_map(|report| of_failure(status, space, &report.name));
    // A failure explains why a copy has not arrived. One that must go is reported in any case.
    let is_explained = |copy: &CopyBody| {
        space.regions.contains(&copy.region) && of_failure(status, space, &copy.region).is_some()
    };
    let unfinished = space.copies.iter().filter(|copy| !is_explained(copy)).filter_map(of_change);
    failed.chain(unfinished).chain(of_outage(status, space)).collect()
}

/// Returns true unless each serving copy has failed, or lies in a region that is lost.
pub(super) fn can_answer(status: &ClusterStatus, space: &SpaceBody) -> bool {
    let is_alive = |region| !status.is_lost(region) && of_failure(status, space, region).is_none();
    space.serving().any(is_alive)
}

fn of_outage(status: &ClusterStatus, space: &SpaceBody) -> Option<Finding> {
    let regions: Vec<_> = space.serving().collect();
    (!regions.is_empty() && !can_answer(status, space)).then(|| Finding {
        id: "outage".into(),
        title: "No copy answers".into(),
        effect: "Its requests fail.".into(),
        stops_all_tables: true,
        ..Finding::error(
            Check::Spaces,
            format!(
                "no copy answers, so it could not be examined; it lies in {}",
                format::list(&regions)
            ),
            "Bring one of its regions back. No other region has its data.",
        )
    })
}

fn of_failure(status: &ClusterStatus, space: &SpaceBody, region: &str) -> Option<Finding> {
    let part = status.part(space, region).filter(|part| part.has_failed())?;
    let noun = if part.role == "witness" { "witness" } else { "copy" };
    let cause = part.error.as_deref().unwrap_or("only that region tells the cause");
    Some(Finding {
        id: format!("failed-{region}"),
        fault: AlarmSubject::FailedCopy(region.to_owned()),
        title: format!("The {noun} in {region} has failed"),
        effect: format!("The space goes without {region}, whose other spaces go on."),
        ..Finding::error(
            Check::Spaces,
            format!("the {noun} in {region} has failed: {cause}"),
            format!(
                "Read the log of {region}, and remove the cause. It tries again by itself; see docs/alerts/space-down.md."
            ),
        )
    })
}

fn of_change(CopyBody { region, state, .. }: &CopyBody) -> Option<Finding> {
    let (fact, advice) = match state.as_str() {
        "founding" => {
            ("has not started its copy yet", "See docs/alerts/space-change-stuck.md.".into())
        }
        "joining" => ("is still joining", "`tombolo members` shows the progress.".into()),
        "leaving" => (
            "is still leaving, and holds the data",
            format!("If it is gone for good, run `tombolo members remove {region} --lost`."),
        ),
        "erasing" => (
            "has not confirmed that it erased its copy",
            "Until then, assume that it has the data; see docs/alerts/space-not-erased.md.".into(),
        ),
        _ => return None,
    };
    Some(Finding {
        id: format!("{state}-{region}"),
        title: format!("The copy in {region} is still {state}"),
        ..Finding::warning(
            Check::Spaces,
            format!("{region} {fact}"),
            format!("This ends by itself while {region} runs and is connected. {advice}"),
        )
    })
}

pub(super) fn missing_witness(status: &ClusterStatus, space: &SpaceBody) -> Option<Finding> {
    if space.is_dropped() || space.regions.len() != 2 || space.witness.is_some() {
        return None;
    }
    let outsider = status.current().find(|(report, _)| space.copy(&report.name).is_none());
    let remedy = outsider.map(|(report, _)| {
        let witness = &report.name;
        Remedy::new(
            RemedyAction::AddWitness,
            format!("Make {witness} the witness"),
            "It then learns the names and definitions of the space's tables.",
            status.command(&["spaces", "alter"]).arg(&space.name).option("--witness", witness),
        )
    });
    Some(Finding {
        remedies: Vec::from_iter(remedy),
        ..Finding::warning(
            Check::Agreement,
            "two regions without a witness cannot fail over by themselves if one is lost".into(),
            "Make a third region of the cluster the witness. It holds no keys or values.",
        )
    })
}

pub(super) fn unused_sections(status: &ClusterStatus) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (report, region) in status.current() {
        findings.extend(
            region.unused_space_sections.iter().map(|name| unused_section(&report.name, name)),
        );
    }
    findings
}

/// Returns the finding for a `region` whose settings name a `space` that does not exist.
pub fn unused_section(region: &str, space: &str) -> Finding {
    Finding::warning(
        Check::Settings,
        format!("{region} has the section [spaces.{space}], but no space has that name"),
        "Create the space, or correct or delete the section. `tombolo spaces` lists the names.",
    )
}
