//! The links to the other regions.

use std::collections::BTreeMap;

use tombolo_actors::{BreakerStatus, LinkStatus};
use tombolo_causality::RegionId;
use tombolo_replication::circuit_breaker::Cause;
use tombolo_replication::clock_skew::WrongClock;

use super::super::Kind::{Counter, Gauge};
use super::super::text::seconds;
use super::super::{Metric, Moment};
use super::metric;

/// In which states a link can be.
const LINK_STATES: [&str; 5] = ["up", "lagging", "paused", "down", "needs_snapshot"];
/// In which states its circuit breaker can be.
const BREAKER_STATES: [&str; 3] = ["closed", "open", "half_open"];

pub(super) static METRICS: [Metric; 14] = [
    metric(
        "tombolo_link_state",
        Gauge,
        "1",
        "1 for the state that the link with a peer is in, else 0",
        |now, out| {
            each_link(now, |labels, link| out.state(labels, &LINK_STATES, &link.state.to_string()));
        },
    ),
    metric(
        "tombolo_link_breaker_state",
        Gauge,
        "1",
        "1 for the state of the circuit breaker towards a peer, else 0",
        |now, out| {
            each_link(now, |labels, link| {
                out.state(labels, &BREAKER_STATES, &link.breaker.to_string());
            });
        },
    ),
    metric(
        "tombolo_breaker_state",
        Gauge,
        "1",
        "1 for the state of the circuit breaker of a peer and a path (replication, forwarding, quorum), else 0",
        |now, out| {
            each_breaker(now, |labels, breaker| {
                out.state(&labels, &BREAKER_STATES, &breaker.state.to_string());
            });
        },
    ),
    metric(
        "tombolo_breaker_openings_total",
        Counter,
        "openings",
        "Times that the circuit breaker of a peer and a path opened, by cause",
        |now, out| {
            each_breaker(now, |[peer, path], breaker| {
                for cause in Cause::ALL {
                    let openings = breaker.history.openings(cause);
                    out.value(&[peer, path, ("cause", &cause.to_string())], openings);
                }
            });
        },
    ),
    metric(
        "tombolo_link_inbound_lag_seconds",
        Gauge,
        "seconds",
        "Time since a peer stood where all that it had written is visible here",
        |now, out| {
            each_link(now, |labels, link| out.value(labels, seconds(link.inbound_lag_ms, 1_000)));
        },
    ),
    metric(
        "tombolo_link_last_heard_seconds",
        Gauge,
        "seconds",
        "How long ago a peer was last heard; absent until it is",
        |now, out| {
            each_link(now, |labels, link| {
                if let Some(ms) = link.last_heard_ms {
                    out.value(labels, seconds(ms, 1_000));
                }
            });
        },
    ),
    metric(
        "tombolo_link_rtt_seconds",
        Gauge,
        "seconds",
        "The last round trip to a peer; absent until there was one",
        |now, out| {
            each_link(now, |labels, link| {
                if let Some(ms) = link.rtt_ms {
                    out.value(labels, format_args!("{:.6}", ms / 1_000.0));
                }
            });
        },
    ),
    metric(
        "tombolo_link_clock_skew_seconds",
        Gauge,
        "seconds",
        "A peer's wall clock less this region's, estimated from round trips; absent until there was one",
        |now, out| {
            each_link(now, |labels, link| {
                if let Some(ms) = link.clock_skew_ms {
                    let sign = if ms < 0 { "-" } else { "" };
                    out.value(labels, format_args!("{sign}{}", seconds(ms.unsigned_abs(), 1_000)));
                }
            });
        },
    ),
    metric(
        "tombolo_wrong_clock_seconds",
        Gauge,
        "seconds",
        "How far the clock of a region is ahead of most others'; absent where it agrees. Where two differ and the others cannot tell which is wrong, both are here, each against the other",
        |now, out| {
            for (region, ahead_ms) in wrong_clocks(now) {
                let sign = if ahead_ms < 0 { "-" } else { "" };
                let ahead = seconds(ahead_ms.unsigned_abs(), 1_000);
                out.value(&[("region", region.as_str())], format_args!("{sign}{ahead}"));
            }
        },
    ),
    metric(
        "tombolo_link_pending_changes",
        Gauge,
        "changes",
        "Own changes that a peer has not acknowledged",
        |now, out| {
            each_link(now, |labels, link| out.value(labels, link.outbound_pending_changes));
        },
    ),
    metric(
        "tombolo_link_in_flight_bytes",
        Gauge,
        "bytes",
        "Bytes of changes sent to a peer and not yet acknowledged",
        |now, out| {
            each_link(now, |labels, link| out.value(labels, link.in_flight_bytes));
        },
    ),
    metric(
        "tombolo_link_sent_bytes_total",
        Counter,
        "bytes",
        "Bytes sent to a peer",
        |now, out| {
            each_link(now, |labels, link| out.value(labels, link.bytes_sent));
        },
    ),
    metric(
        "tombolo_link_received_bytes_total",
        Counter,
        "bytes",
        "Bytes received from a peer",
        |now, out| {
            each_link(now, |labels, link| out.value(labels, link.bytes_received));
        },
    ),
    metric(
        "tombolo_link_batches_sent_total",
        Counter,
        "batches",
        "Batches of changes sent to a peer",
        |now, out| {
            each_link(now, |labels, link| out.value(labels, link.batches_sent));
        },
    ),
];

/// The regions whose clock is wrong, or may be, each with how far it is ahead.
fn wrong_clocks(now: &Moment<'_>) -> BTreeMap<RegionId, i64> {
    let mut wrong = BTreeMap::new();
    for link in &now.links {
        let Some((whose, skew_ms)) = link.wrong_clock.zip(link.clock_skew_ms) else { continue };
        if whose != WrongClock::Own {
            wrong.insert(link.peer, skew_ms);
        }
        if whose != WrongClock::Peer {
            wrong.insert(now.region.name(), skew_ms.saturating_neg());
        }
    }
    wrong
}

fn each_link(now: &Moment<'_>, mut write: impl FnMut(&[(&str, &str)], &LinkStatus)) {
    for link in &now.links {
        write(&[("peer", link.peer.as_str())], link);
    }
}

fn each_breaker(now: &Moment<'_>, mut write: impl FnMut([(&str, &str); 2], &BreakerStatus)) {
    for link in &now.links {
        for breaker in &link.breakers {
            write([("peer", link.peer.as_str()), ("path", breaker.path)], breaker);
        }
    }
}
