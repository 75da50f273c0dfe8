//! Alarms on the state of one region: its disk, its membership, and changes that it lacks.

use std::collections::BTreeSet;

use tombolo_bodies::region::RegionBody;
use tombolo_bodies::tables::{StrategyBody, TableBody};

use super::voided;
use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::status::ClusterStatus;

pub(super) fn alarms(status: &ClusterStatus, tables: &[TableBody]) -> Vec<Finding> {
    let mut alarms = Vec::new();
    for (report, region) in status.current() {
        let name = &report.name;
        for alarm in stopping_writes(status, name, region) {
            let dependent = tables.iter().filter(|table| *name == status.own || needs(table, name));
            let failing: BTreeSet<_> = dependent.map(|table| table.name.clone()).collect();
            alarms.push(Finding { failing, ..alarm });
        }
        if region.impairment.as_deref() == Some("out_of_descriptors") {
            alarms.push(out_of_descriptors(name));
        }
        if region.catching_up {
            let homed = tables.iter().filter(|table| table.home() == Some(name));
            alarms.push(Finding {
                failing: homed.map(|table| table.name.clone()).collect(),
                stops_all_tables: *name == status.own,
                ..catching_up(name)
            });
        } else if region.recovery_pending {
            alarms.push(recovery_pending(name));
        }
        alarms.extend(quarantined(name, region.exceptions.len()));
    }
    alarms
}

/// Returns true if no write to `table` succeeds without `region`.
fn needs(table: &TableBody, region: &String) -> bool {
    match &table.strategy {
        StrategyBody::MultiLeader | StrategyBody::Unknown(_) => false,
        StrategyBody::LeaderFollower { home, acks, .. } => {
            home == region || acks == "sync" && !table.deposed.contains(region)
        }
        StrategyBody::Quorum { n, w, .. } => w == n,
    }
}

/// The faults under which a region takes no writes.
fn stopping_writes(status: &ClusterStatus, name: &str, region: &RegionBody) -> Vec<Finding> {
    let mut alarms = Vec::new();
    if region.storage_full {
        alarms.push(Finding {
            id: format!("storage-{name}"),
            fault: AlarmSubject::Disk(name.into()),
            title: format!("The disk of {name} is full"),
            waiting: "The other regions hold their changes until space is free.".into(),
            effect: format!("Writes in {name} fail with 507. Reads work, but grow stale."),
            ..Finding::error(
                Check::Space,
                format!("the disk of {name} is full, so it refuses writes"),
                "Enlarge the disk, or delete files outside the data directory. Writes then resume; \
                 see docs/operating/disks.md#free-a-full-disk.",
            )
        });
    }
    if region.impairment.as_deref() == Some("disk_stalled") {
        alarms.push(Finding {
            id: format!("disk-{name}"),
            fault: AlarmSubject::Disk(name.into()),
            title: format!("The disk of {name} does not respond"),
            effect: format!(
                "Writes in {name} hang or fail. Its tables with automatic failover move."
            ),
            ..Finding::error(
                Check::Region,
                format!("{name} has a disk that does not respond"),
                "Check the disk or its volume; see docs/alerts/slow-disk.md. Move its other tables \
                 with an unplanned failover.",
            )
        });
    }
    match region.impairment.as_deref() {
        _ if !region.is_member => alarms.push(removed(name)),
        Some("writes_refused") => alarms.push(writes_refused(name)),
        Some("too_many_incarnations") => alarms.push(too_many_incarnations(name)),
        Some(voided::NAME) => alarms.push(voided::region(status, name, region)),
        _ => {}
    }
    alarms
}

fn writes_refused(name: &str) -> Finding {
    Finding {
        id: format!("writes-refused-{name}"),
        title: format!("A member refuses the writes of {name}"),
        effect: format!(
            "Writes in {name} get 503. Its latest writes have not reached that member."
        ),
        ..Finding::error(
            Check::Region,
            format!("{name} runs on a forked or outdated copy of its data, and takes no writes"),
            "Stop it, keep its data directory, and run `tombolo recover-fork --config FILE` (for a \
             space, with --space); see docs/operating/disks.md#recover-a-forked-history.",
        )
    }
}

fn too_many_incarnations(name: &str) -> Finding {
    Finding {
        id: format!("incarnations-{name}"),
        title: format!("{name} has restarted too often during an outage"),
        effect: format!("Writes in {name} get 503. Reads work."),
        ..Finding::error(
            Check::Region,
            format!(
                "{name} has restarted too often while a member is unreachable, and takes no writes"
            ),
            "Bring that member back, or remove it. Writes then resume; see \
             docs/alerts/many-incarnations.md.",
        )
    }
}

/// Returns the finding for a region that is no longer a member.
pub fn removed(name: &str) -> Finding {
    Finding {
        id: format!("removed-{name}"),
        title: format!("{name} is not a member of the cluster"),
        effect: format!("{name} accepts no writes."),
        ..Finding::error(
            Check::Region,
            format!("{name} was removed from its cluster, and takes no writes"),
            "Send its clients to a member. `tombolo export-unshipped` on its directory saves its \
             unshipped writes. To use it again, add it with an empty directory; see \
             docs/operating/members.md#add-a-region.",
        )
    }
}

fn out_of_descriptors(name: &str) -> Finding {
    Finding {
        id: format!("descriptors-{name}"),
        title: format!("{name} cannot open files"),
        effect: format!("Writes and new connections in {name} may fail."),
        ..Finding::error(
            Check::Region,
            format!("{name} has no file descriptors left"),
            "Raise its limit of open files; see docs/build/rest.md#connections-and-open-files.",
        )
    }
}

fn catching_up(name: &str) -> Finding {
    Finding {
        id: format!("catching-up-{name}"),
        fault: AlarmSubject::CatchingUp(name.into()),
        title: format!("{name} is catching up"),
        effect: format!("Requests for items in {name} get 503."),
        ..Finding::error(
            Check::Region,
            format!("{name} waits for its peers' data, and serves no items"),
            "Start its peers, keep its links up, and wait.",
        )
    }
}

fn recovery_pending(name: &str) -> Finding {
    Finding {
        id: format!("recovery-{name}"),
        title: format!("The recovery of {name} is unfinished"),
        effect: "Reads in all regions miss some of the recovered writes.".into(),
        ..Finding::warning(
            Check::Region,
            format!("{name} has not applied all writes that `tombolo recover-fork` has saved"),
            "Keep its old data directory, and start its peers. If this lasts, they have lost changes \
             that those writes need; see docs/operating/disks.md#recover-a-forked-history.",
        )
    }
}

/// Returns the finding for a region that has set `changes` aside, if it has any.
pub fn quarantined(name: &str, changes: usize) -> Option<Finding> {
    let counted = format::counted(changes as u64, "change");
    (changes > 0).then(|| Finding {
        id: format!("quarantine-{name}"),
        title: format!("{name} has quarantined {counted}"),
        effect: format!("Reads in {name} miss those writes. Later changes are applied."),
        ..Finding::warning(
            Check::Region,
            format!("{name} has set aside {counted} that it could not apply"),
            "Read the reasons under `exceptions` in its answer to GET /v1/region; see \
             docs/alerts/changes-set-aside.md.",
        )
    })
}
