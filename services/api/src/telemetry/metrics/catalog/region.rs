//! These metrics describe the region's identity, health, membership, clock and backups.

use tombolo_region::Region;
use tombolo_region::metrics::{Page, Section};

use crate::telemetry::capacity::resident_bytes;

pub(crate) fn report(region: &Region, page: &mut Page) {
    let out = page.section("Region");
    report_health(region, out);
    report_cluster(region, out);
    report_backups(region, out);
}

fn report_health(region: &Region, out: &mut Section) {
    out.gauge("tombolo_build_info", "Always 1. The labels name the region and its version.")
        .value(&[("region", region.name().as_str()), ("version", env!("CARGO_PKG_VERSION"))], 1);
    out.gauge("tombolo_start_time_seconds", "Unix time at which the region started.")
        .millis(&[], region.health().started_at_ms());
    let memory = out.gauge("tombolo_memory_bytes", "Resident memory of the region's process.");
    if let Some(bytes) = resident_bytes() {
        memory.value(&[], bytes);
    }
    out.gauge(
        "tombolo_memory_limit_bytes",
        "The setting region.memory_bytes_max, as given or derived. It is 0 if there is no bound.",
    )
    .value(&[], region.settings().region.memory_bytes_max);
    out.gauge("tombolo_ready", "1 while the region accepts writes, else 0.")
        .value(&[], region.restricted().is_serving());
    out.gauge(
        "tombolo_catching_up",
        "1 while the region waits for its peers' data and answers 503 catching_up, else 0.",
    )
    .value(&[], region.health().is_catching_up());
}

fn report_cluster(region: &Region, out: &mut Section) {
    let members = region.cluster().members();
    out.gauge("tombolo_members", "Cluster members that this region knows.")
        .value(&[], members.listed().len());
    out.gauge(
        "tombolo_joining_members",
        "Added members that have not caught up, and do not count toward quorums yet.",
    )
    .value(&[], members.joining().len());
    out.gauge("tombolo_membership_epoch", "Membership changes since the cluster began.")
        .value(&[], members.epoch());

    let agreement = region.cluster().agreement();
    out.gauge(
        "tombolo_agreement_term",
        "The Raft term. It is 0 until the Raft group forms, and rises with each election.",
    )
    .value(&[], agreement.term);
    out.gauge("tombolo_agreement_has_leader", "1 while this region knows a Raft leader, else 0.")
        .value(&[], agreement.leader.is_some());
    out.gauge(
        "tombolo_agreement_voters",
        "Regions that vote in Raft. Automatic failover needs three.",
    )
    .value(&[], agreement.voters.len());
    out.gauge(
        "tombolo_agreement_silent_regions",
        "Members and witnesses that the Raft group cannot reach.",
    )
    .value(&[], agreement.silent.len());

    let view = region.data().view();
    let degraded =
        view.catalog().iter().filter(|table| region.cluster().homes().is_degraded(table));
    out.gauge(
        "tombolo_degraded_tables",
        "Tables whose writes have fewer copies than their acks setting asks for, because regions are unavailable.",
    )
    .value(&[], degraded.count());

    out.gauge("tombolo_clock_seconds", "Unix time of the hybrid clock.")
        .millis(&[], region.data().hybrid_clock_ms());
    out.gauge(
        "tombolo_clock_ahead_seconds",
        "How far the hybrid clock is ahead of the region's clock. It follows peers by at most leader.clock_skew_ms_max.",
    )
    .millis(&[], region.data().hybrid_clock_ms().saturating_sub(region.data().clock_ms()));
}

fn report_backups(region: &Region, out: &mut Section) {
    out.gauge("tombolo_backup_configured", "1 if backup.directory is set, else 0.")
        .value(&[], region.settings().backup.directory.path().is_some());
    let last = region.maintenance().last_backups();
    let success = out.gauge(
        "tombolo_backup_last_success_time_seconds",
        "Unix time of the last successful backup. Absent if none has succeeded.",
    );
    if last.succeeded_at_ms > 0 {
        success.millis(&[], last.succeeded_at_ms);
    }
    let failure = out.gauge(
        "tombolo_backup_last_failure_time_seconds",
        "Unix time of the last failed backup or upload. Absent if none has failed.",
    );
    if last.failed_at_ms > 0 {
        failure.millis(&[], last.failed_at_ms);
    }
    let gap = out.gauge(
        "tombolo_backup_archive_last_gap_time_seconds",
        "Unix time at which the last gap in the archive was found. Absent if there was none.",
    );
    if let Some(gap_at_ms) = last.gap_at_ms {
        gap.millis(&[], gap_at_ms);
    }
    report_archive(region, out);
}

fn report_archive(region: &Region, out: &mut Section) {
    let status = region.maintenance().archive_status();
    let end = out.gauge(
        "tombolo_backup_archive_end_time_seconds",
        "The latest Unix time that a restore can reach; with a bucket, from there. Absent without an archive.",
    );
    if let Some(range_ms) = status.as_ref().and_then(|status| status.range_ms.as_ref()) {
        end.millis(&[], *range_ms.end());
    }
    let bytes = out.gauge(
        "tombolo_backup_archive_bytes",
        "Size of the archived changes of all scheduled backups. Absent without an archive.",
    );
    if let Some(status) = &status {
        bytes.value(&[], status.bytes);
    }
    let is_stalled = status.is_some_and(|status| status.is_stalled(region.data().clock_ms()));
    out.gauge(
        "tombolo_backup_archive_stalled",
        "1 if writing or uploading the archive fails or is overdue, else 0.",
    )
    .value(&[], is_stalled);
}
