//! These metrics describe the links to other regions.

use std::collections::BTreeMap;

use prometheus::proto::MetricType::{COUNTER, GAUGE};
use tombolo_actors::{BreakerStatus, LinkStatus};
use tombolo_causality::RegionId;
use tombolo_replication::circuit_breaker::Cause;
use tombolo_replication::clock_skew::WrongClock;

use super::super::{Metric, Scrape};
use super::metric;

const LINK_STATES: [&str; 5] = ["up", "lagging", "paused", "down", "needs_snapshot"];
const BREAKER_STATES: [&str; 3] = ["closed", "open", "half_open"];

pub(super) static METRICS: [Metric; 14] = [
    metric(
        "tombolo_link_state",
        GAUGE,
        "1 for the current state of the link to a peer, else 0.",
        |scrape, out| {
            each_link(scrape, |labels, link| {
                out.state(labels, &LINK_STATES, &link.state.to_string());
            });
        },
    ),
    metric(
        "tombolo_link_breaker_state",
        GAUGE,
        "1 for the current state of the link's circuit breaker, else 0.",
        |scrape, out| {
            each_link(scrape, |labels, link| {
                out.state(labels, &BREAKER_STATES, &link.breaker.to_string());
            });
        },
    ),
    metric(
        "tombolo_breaker_state",
        GAUGE,
        "1 for the current state of a circuit breaker, else 0, by peer and path: replication, forwarding or quorum.",
        |scrape, out| {
            each_breaker(scrape, |labels, breaker| {
                out.state(&labels, &BREAKER_STATES, &breaker.state.to_string());
            });
        },
    ),
    metric(
        "tombolo_breaker_openings_total",
        COUNTER,
        "Times that a circuit breaker opened, by peer, path and cause.",
        |scrape, out| {
            each_breaker(scrape, |[peer, path], breaker| {
                for cause in Cause::ALL {
                    let openings = breaker.history.openings(cause);
                    out.value(&[peer, path, ("cause", &cause.to_string())], openings);
                }
            });
        },
    ),
    metric(
        "tombolo_link_inbound_lag_seconds",
        GAUGE,
        "Replication lag from a peer. All its writes older than this are visible here.",
        |scrape, out| each_link(scrape, |labels, link| out.millis(labels, link.inbound_lag_ms)),
    ),
    metric(
        "tombolo_link_last_heard_seconds",
        GAUGE,
        "Time since a peer's last message. Absent before the first.",
        |scrape, out| {
            each_link(scrape, |labels, link| {
                if let Some(ms) = link.last_heard_ms {
                    out.millis(labels, ms);
                }
            });
        },
    ),
    metric(
        "tombolo_link_rtt_seconds",
        GAUGE,
        "The last round-trip time to a peer. Absent before the first.",
        |scrape, out| {
            each_link(scrape, |labels, link| {
                if let Some(ms) = link.rtt_ms {
                    out.float(labels, (ms * 1_000.0).round() / 1e6);
                }
            });
        },
    ),
    metric(
        "tombolo_link_clock_skew_seconds",
        GAUGE,
        "A peer's wall clock minus this region's, estimated from round trips. Absent before the first.",
        |scrape, out| {
            each_link(scrape, |labels, link| {
                if let Some(ms) = link.clock_skew_ms {
                    out.millis(labels, ms);
                }
            });
        },
    ),
    metric(
        "tombolo_wrong_clock_seconds",
        GAUGE,
        "How far a wrong clock is ahead of the majority's, by region. Absent while clocks agree. If two \
         differ and the others cannot decide, both appear.",
        |scrape, out| {
            for (region, ahead_ms) in wrong_clocks(scrape) {
                out.millis(&[("region", region.as_str())], ahead_ms);
            }
        },
    ),
    metric(
        "tombolo_link_pending_changes",
        GAUGE,
        "Local changes that a peer has not acknowledged.",
        |scrape, out| {
            each_link(scrape, |labels, link| out.value(labels, link.outbound_pending_changes));
        },
    ),
    metric(
        "tombolo_link_in_flight_bytes",
        GAUGE,
        "Bytes of changes sent to a peer and not yet acknowledged.",
        |scrape, out| each_link(scrape, |labels, link| out.value(labels, link.in_flight_bytes)),
    ),
    metric("tombolo_link_sent_bytes_total", COUNTER, "Bytes sent to a peer.", |scrape, out| {
        each_link(scrape, |labels, link| out.value(labels, link.bytes_sent));
    }),
    metric(
        "tombolo_link_received_bytes_total",
        COUNTER,
        "Bytes received from a peer.",
        |scrape, out| each_link(scrape, |labels, link| out.value(labels, link.bytes_received)),
    ),
    metric(
        "tombolo_link_batches_sent_total",
        COUNTER,
        "Batches of changes sent to a peer.",
        |scrape, out| each_link(scrape, |labels, link| out.value(labels, link.batches_sent)),
    ),
];

/// The regions whose clock is wrong, or may be, each with how far it is ahead.
fn wrong_clocks(scrape: &Scrape<'_>) -> BTreeMap<RegionId, i64> {
    let mut wrong = BTreeMap::new();
    for link in &scrape.links {
        let Some((culprit, skew_ms)) = link.wrong_clock.zip(link.clock_skew_ms) else { continue };
        if culprit != WrongClock::Own {
            wrong.insert(link.peer, skew_ms);
        }
        if culprit != WrongClock::Peer {
            wrong.insert(scrape.region.name(), skew_ms.saturating_neg());
        }
    }
    wrong
}

fn each_link(scrape: &Scrape<'_>, mut write: impl FnMut(&[(&str, &str)], &LinkStatus)) {
    for link in &scrape.links {
        write(&[("peer", link.peer.as_str())], link);
    }
}

fn each_breaker(scrape: &Scrape<'_>, mut write: impl FnMut([(&str, &str); 2], &BreakerStatus)) {
    for link in &scrape.links {
        for breaker in &link.breakers {
            write([("peer", link.peer.as_str()), ("path", breaker.path)], breaker);
        }
    }
}
