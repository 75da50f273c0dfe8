//! These metrics describe the region's identity, health, membership, clock and backups.

use prometheus::proto::MetricType::GAUGE;

use super::super::{Metric, Samples};
use super::metric;
use crate::telemetry::memory::resident_bytes;

pub(super) static METRICS: [Metric; 19] = [
    metric(
        "tombolo_build_info",
        GAUGE,
        "Always 1. The labels name the region and its version.",
        |scrape, out| {
            let name = scrape.region.name();
            let labels = [("region", name.as_str()), ("version", env!("CARGO_PKG_VERSION"))];
            out.value(&labels, 1);
        },
    ),
    metric(
        "tombolo_start_time_seconds",
        GAUGE,
        "Unix time at which the region started.",
        |scrape, out| out.millis(&[], scrape.region.started_at_ms()),
    ),
    metric("tombolo_memory_bytes", GAUGE, "Resident memory of the region's process.", |_, out| {
        if let Some(bytes) = resident_bytes() {
            out.value(&[], bytes);
        }
    }),
    metric(
        "tombolo_memory_limit_bytes",
        GAUGE,
        "The setting region.memory_bytes_max, as given or derived. It is 0 if there is no bound.",
        |scrape, out| out.value(&[], scrape.region.settings().region.memory_bytes_max),
    ),
    metric("tombolo_ready", GAUGE, "1 while the region accepts writes, else 0.", |scrape, out| {
        out.value(&[], scrape.region.is_ready());
    }),
    metric(
        "tombolo_catching_up",
        GAUGE,
        "1 while the region copies a peer's state and answers 503 catching_up, else 0.",
        |scrape, out| out.value(&[], scrape.region.is_catching_up()),
    ),
    metric("tombolo_members", GAUGE, "Cluster members that this region knows.", |scrape, out| {
        out.value(&[], scrape.region.members().listed().len());
    }),
    metric(
        "tombolo_joining_members",
        GAUGE,
        "Added members that have not caught up, and do not count toward quorums yet.",
        |scrape, out| out.value(&[], scrape.region.members().joining().len()),
    ),
    metric(
        "tombolo_membership_epoch",
        GAUGE,
        "Membership changes since the cluster began.",
        |scrape, out| out.value(&[], scrape.region.members().epoch()),
    ),
    metric(
        "tombolo_agreement_term",
        GAUGE,
        "The Raft term. It is 0 until the Raft group forms, and rises with each election.",
        |scrape, out| out.value(&[], scrape.region.agreement().term),
    ),
    metric(
        "tombolo_agreement_has_leader",
        GAUGE,
        "1 while this region knows a Raft leader, else 0.",
        |scrape, out| out.value(&[], scrape.region.agreement().leader.is_some()),
    ),
    metric(
        "tombolo_agreement_voters",
        GAUGE,
        "Regions that vote in Raft. Automatic failover needs three.",
        |scrape, out| out.value(&[], scrape.region.agreement().voters.len()),
    ),
    metric(
        "tombolo_agreement_silent_regions",
        GAUGE,
        "Members and witnesses that the Raft group cannot reach.",
        |scrape, out| out.value(&[], scrape.region.agreement().silent.len()),
    ),
    metric(
        "tombolo_degraded_tables",
        GAUGE,
        "Tables whose writes have fewer copies than their acks setting asks for, because regions are \
         unavailable.",
        |scrape, out| {
            let view = scrape.region.view();
            let homes = scrape.region.homes();
            out.value(&[], view.catalog().iter().filter(|table| homes.is_degraded(table)).count());
        },
    ),
    metric("tombolo_clock_seconds", GAUGE, "Unix time of the hybrid clock.", |scrape, out| {
        out.millis(&[], scrape.region.hybrid_clock_ms());
    }),
    metric(
        "tombolo_clock_ahead_seconds",
        GAUGE,
        "How far the hybrid clock is ahead of the wall clock. It follows peers by at most \
         leader.clock_skew_ms_max.",
        |scrape, out| {
            let ahead_ms = scrape.region.hybrid_clock_ms().saturating_sub(scrape.region.now_ms());
            out.millis(&[], ahead_ms);
        },
    ),
    metric(
        "tombolo_backup_configured",
        GAUGE,
        "1 if backup.directory is set, else 0.",
        |scrape, out| out.value(&[], scrape.region.settings().backup.directory.path().is_some()),
    ),
    metric(
        "tombolo_backup_last_success_time_seconds",
        GAUGE,
        "Unix time of the last successful backup. Absent if none has succeeded.",
        |scrape, out| unix_time(scrape.region.last_backups().succeeded_at_ms, out),
    ),
    metric(
        "tombolo_backup_last_failure_time_seconds",
        GAUGE,
        "Unix time of the last failed backup or upload. Absent if none has failed.",
        |scrape, out| unix_time(scrape.region.last_backups().failed_at_ms, out),
    ),
];

/// Adds no sample for an event that has not happened.
fn unix_time(at_ms: u64, out: &mut Samples) {
    if at_ms > 0 {
        out.millis(&[], at_ms);
    }
}
