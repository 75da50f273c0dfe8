//! These metrics describe the resources that can fill up, and the refusals for lack of room.

use tombolo_region::metrics::Page;

use crate::problem::Shortage;
use crate::telemetry::capacity::CapacityReport;
use crate::telemetry::metrics::ApplicationCounts;

pub(crate) fn report(capacity: &CapacityReport, applications: ApplicationCounts, page: &mut Page) {
    let out = page.section("Capacity");
    let used = out.gauge(
        "tombolo_capacity_used_ratio",
        "The use of a resource divided by its limit, by resource.",
    );
    for resource in &capacity.body.resources {
        used.float(&[("resource", &resource.name)], resource.used_ratio());
    }
    let level = out.gauge(
        "tombolo_capacity_level",
        "The urgency of a resource, by its use and its growth: 0 ok, 1 warning or 2 critical.",
    );
    for resource in &capacity.body.resources {
        level.value(&[("resource", &resource.name)], resource.level as u8);
    }
    let full_in = out.gauge(
        "tombolo_capacity_full_in_seconds",
        "Time until a resource is full at its recent growth. Absent while it does not grow.",
    );
    for resource in &capacity.body.resources {
        if let Some(seconds) = resource.full_in_s {
            full_in.value(&[("resource", &resource.name)], seconds);
        }
    }
    let refusals = out.counter(
        "tombolo_capacity_refusals_total",
        "Requests of applications that were refused for lack of room, by code.",
    );
    for (code, refused) in Shortage::CODES.into_iter().zip(applications.refused) {
        refusals.value(&[("code", code)], refused);
    }
    out.counter(
        "tombolo_application_requests_total",
        "Requests for tables and items in any protocol, and Redis commands.",
    )
    .value(&[], applications.requests);
    let held = out.gauge(
        "tombolo_collection_held_seconds",
        "Time for which a member has been away and has held collection, by peer. Absent for the others.",
    );
    for (peer, absence) in &capacity.absences {
        held.value(&[("peer", peer.as_str())], absence.as_secs());
    }
}
