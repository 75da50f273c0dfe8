//! These metrics describe the resources that can fill up, and the refusals for lack of room.

use prometheus::proto::MetricType::{COUNTER, GAUGE};

use super::super::Metric;
use super::metric;
use crate::problem::Shortage;

pub(super) static METRICS: [Metric; 6] = [
    metric(
        "tombolo_capacity_used_ratio",
        GAUGE,
        "The use of a resource divided by its limit, by resource.",
        |scrape, out| {
            for resource in &scrape.capacity.resources {
                out.float(&[("resource", resource.name)], resource.used_ratio());
            }
        },
    ),
    metric(
        "tombolo_capacity_level",
        GAUGE,
        "The urgency of a resource, by its use and its growth: 0 ok, 1 warning or 2 critical.",
        |scrape, out| {
            for resource in &scrape.capacity.resources {
                out.value(&[("resource", resource.name)], resource.level as u8);
            }
        },
    ),
    metric(
        "tombolo_capacity_full_in_seconds",
        GAUGE,
        "Time until a resource is full at its recent growth. Absent while it does not grow.",
        |scrape, out| {
            for resource in &scrape.capacity.resources {
                if let Some(seconds) = resource.full_in_s {
                    out.value(&[("resource", resource.name)], seconds);
                }
            }
        },
    ),
    metric(
        "tombolo_capacity_refusals_total",
        COUNTER,
        "Requests of applications that were refused for lack of room, by code.",
        |scrape, out| {
            for (code, refused) in Shortage::CODES.into_iter().zip(scrape.applications.refused) {
                out.value(&[("code", code)], refused);
            }
        },
    ),
    metric(
        "tombolo_application_requests_total",
        COUNTER,
        "Requests for tables and items in any protocol, and Redis commands.",
        |scrape, out| out.value(&[], scrape.applications.requests),
    ),
    metric(
        "tombolo_collection_held_seconds",
        GAUGE,
        "Time for which a member has been away and has held collection, by peer. Absent for the others.",
        |scrape, out| {
            for (peer, absence) in &scrape.capacity.absences {
                out.value(&[("peer", peer.as_str())], absence.as_secs());
            }
        },
    ),
];
