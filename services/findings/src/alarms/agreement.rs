//! Alarms on the agreement: its leader, its witnesses, which have no links to report, and the members' releases.

use std::collections::BTreeSet;

use tombolo_bodies::members::AgreementBody;

use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::remedy::{Remedy, RemedyAction};
use crate::status::ClusterStatus;

pub(super) fn alarms(status: &ClusterStatus) -> Vec<Finding> {
    let Some(agreement) = status.agreement() else { return Vec::new() };
    let mut alarms = Vec::new();
    if agreement.lacks_leader() {
        alarms.push(of_missing_leader(status, agreement));
    }
    let mut witnesses = BTreeSet::new();
    for members in status.current().filter_map(|(report, _)| report.members.as_ref()) {
        let view = &members.agreement;
        witnesses.extend(view.witnesses.iter().filter(|witness| view.is_silent(witness)));
    }
    alarms.extend(witnesses.into_iter().map(|witness| of_witness(witness)));
    alarms.extend(of_releases(status, agreement));
    alarms
}

fn of_missing_leader(status: &ClusterStatus, agreement: &AgreementBody) -> Finding {
    let silent: Vec<_> =
        agreement.voters.iter().filter(|voter| agreement.is_silent(voter)).cloned().collect();
    let effect = "so tables, members and homes cannot change";
    let alarm = if !silent.is_empty() && silent.len() * 2 >= agreement.voters.len() {
        let promotion = Remedy::new(
            RemedyAction::Promote,
            format!("Promote {}", status.own),
            "If they still run, the cluster splits, and each side decides by itself.",
            status.command(&["members", "promote"]),
        );
        Finding {
            title: "No majority of regions".into(),
            remedies: vec![promotion],
            ..Finding::error(
                Check::Agreement,
                format!(
                    "there is no majority of regions without {}, {effect}",
                    format::list(&silent)
                ),
                format!(
                    "Bring the absent regions back. Only if they are down, and not merely cut off, promote {}.",
                    status.own
                ),
            )
        }
    } else {
        let advice = "A majority of regions is reachable, so wait for the election.";
        Finding {
            title: format!("The {} is electing a coordinator", status.noun()),
            ..Finding::error(
                Check::Agreement,
                format!("the regions have no coordinator, {effect}"),
                advice,
            )
        }
    };
    Finding {
        id: "agreement".into(),
        fault: AlarmSubject::Absent(silent),
        effect: "Strong reads, scope=global writes, failovers and changes to tables or members \
                 fail here. Writes to multi-leader tables continue."
            .into(),
        ..alarm
    }
}

fn of_witness(witness: &str) -> Finding {
    Finding {
        id: format!("witness-{witness}"),
        fault: AlarmSubject::Absent(vec![witness.to_owned()]),
        title: format!("The witness {witness} is unreachable"),
        effect: "No effect, as long as a majority of the voters is reachable.".into(),
        ..Finding::error(
            Check::Reachability,
            format!("the witness {witness} does not answer"),
            "Check that it runs, and that firewalls admit its replication port, before another \
             voter fails.",
        )
    }
}

fn of_releases(status: &ClusterStatus, agreement: &AgreementBody) -> Option<Finding> {
    let versions = status.current().map(|(report, region)| (&*report.name, &*region.version));
    let problem = match format::difference(versions) {
        Some(versions) => format!("the releases differ: {versions}"),
        None if agreement.upgrade_needed.is_empty() => return None,
        None => format!("an earlier release runs in {}", format::list(&agreement.upgrade_needed)),
    };
    Some(Finding {
        id: "upgrade".into(),
        title: "The members run different releases".into(),
        effect: "The cluster keeps the earlier release's behaviour. Calls that need the new \
                 release get 503."
            .into(),
        ..Finding::warning(
            Check::Versions,
            problem,
            "Upgrade the remaining regions, one at a time; see docs/operating/upgrade.md.",
        )
    })
}
