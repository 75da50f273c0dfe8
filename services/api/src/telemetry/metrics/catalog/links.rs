//! These metrics describe the links to other regions.

use std::collections::BTreeMap;

use tombolo_causality::RegionId;
use tombolo_region::metrics::{Page, Section};
use tombolo_region::{LinkStatus, Region};
use tombolo_replication::circuit_breaker::Cause;
use tombolo_replication::clock_skew::WrongClock;

const LINK_STATES: [&str; 5] = ["up", "lagging", "paused", "down", "needs_snapshot"];
const BREAKER_STATES: [&str; 3] = ["closed", "open", "half_open"];

pub(crate) fn report(region: &Region, page: &mut Page) {
    let links = region.cluster().links();
    let out = page.section("Links");
    report_states(&links, out);
    report_times(region.name(), &links, out);
    report_traffic(&links, out);
}

fn report_states(links: &[LinkStatus], out: &mut Section) {
    let states =
        out.gauge("tombolo_link_state", "1 for the current state of the link to a peer, else 0.");
    for link in links {
        states.state(&[peer(link)], &LINK_STATES, &link.state.to_string());
    }
    let states = out.gauge(
        "tombolo_link_breaker_state",
        "1 for the current state of the link's circuit breaker, else 0.",
    );
    for link in links {
        states.state(&[peer(link)], &BREAKER_STATES, &link.breaker.to_string());
    }
    let states = out.gauge(
        "tombolo_breaker_state",
        "1 for the current state of a circuit breaker, else 0, by peer and path: replication, forwarding or quorum.",
    );
    for link in links {
        for breaker in &link.breakers {
            let labels = [peer(link), ("path", breaker.path)];
            states.state(&labels, &BREAKER_STATES, &breaker.state.to_string());
        }
    }
    let openings = out.counter(
        "tombolo_breaker_openings_total",
        "Times that a circuit breaker opened, by peer, path and cause.",
    );
    for link in links {
        for breaker in &link.breakers {
            for cause in Cause::ALL {
                let labels = [peer(link), ("path", breaker.path), ("cause", &cause.to_string())];
                openings.value(&labels, breaker.history.openings(cause));
            }
        }
    }
}

fn report_times(own: RegionId, links: &[LinkStatus], out: &mut Section) {
    let lag = out.gauge(
        "tombolo_link_inbound_lag_seconds",
        "Replication lag from a peer. All its writes older than this are visible here.",
    );
    for link in links {
        lag.millis(&[peer(link)], link.inbound_lag_ms);
    }
    let last_heard = out.gauge(
        "tombolo_link_last_heard_seconds",
        "Time since a peer's last message. Absent before the first.",
    );
    for link in links {
        if let Some(ms) = link.last_heard_ms {
            last_heard.millis(&[peer(link)], ms);
        }
    }
    let round_trip = out.gauge(
        "tombolo_link_rtt_seconds",
        "The last round-trip time to a peer. Absent before the first.",
    );
    for link in links {
        if let Some(ms) = link.rtt_ms {
            round_trip.float(&[peer(link)], (ms * 1_000.0).round() / 1e6);
        }
    }
    let skew = out.gauge(
        "tombolo_link_clock_skew_seconds",
        "A peer's wall clock minus this region's, estimated from round trips. Absent before the first.",
    );
    for link in links {
        if let Some(ms) = link.clock_skew_ms {
            skew.millis(&[peer(link)], ms);
        }
    }
    let wrong = out.gauge(
        "tombolo_wrong_clock_seconds",
        "How far a wrong clock is ahead of the majority's, by region. Absent while clocks agree. If two differ and the others cannot decide, both appear.",
    );
    for (region, ahead_ms) in wrong_clocks(own, links) {
        wrong.millis(&[("region", region.as_str())], ahead_ms);
    }
}

fn report_traffic(links: &[LinkStatus], out: &mut Section) {
    let pending = out
        .gauge("tombolo_link_pending_changes", "Local changes that a peer has not acknowledged.");
    for link in links {
        pending.value(&[peer(link)], link.outbound_pending_changes);
    }
    let in_flight = out.gauge(
        "tombolo_link_in_flight_bytes",
        "Bytes of changes sent to a peer and not yet acknowledged.",
    );
    for link in links {
        in_flight.value(&[peer(link)], link.in_flight_bytes);
    }
    let sent = out.counter("tombolo_link_sent_bytes_total", "Bytes sent to a peer.");
    for link in links {
        sent.value(&[peer(link)], link.bytes_sent);
    }
    let received = out.counter("tombolo_link_received_bytes_total", "Bytes received from a peer.");
    for link in links {
        received.value(&[peer(link)], link.bytes_received);
    }
    let batches =
        out.counter("tombolo_link_batches_sent_total", "Batches of changes sent to a peer.");
    for link in links {
        batches.value(&[peer(link)], link.batches_sent);
    }
}

fn peer(link: &LinkStatus) -> (&str, &str) {
    ("peer", link.peer.as_str())
}

/// The regions whose clock is wrong, or may be, each with how far it is ahead.
fn wrong_clocks(own: RegionId, links: &[LinkStatus]) -> BTreeMap<RegionId, i64> {
    let mut wrong = BTreeMap::new();
    for link in links {
        let Some((culprit, skew_ms)) = link.wrong_clock.zip(link.clock_skew_ms) else { continue };
        if culprit != WrongClock::Own {
            wrong.insert(link.peer, skew_ms);
        }
        if culprit != WrongClock::Peer {
            wrong.insert(own, skew_ms.saturating_neg());
        }
    }
    wrong
}
