//! These tests check which outcomes count against a peer.

use core::pin::pin;
use core::task::{Context, Waker};
use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_protocol::TokenRequest;
use tombolo_replication::circuit_breaker::{BreakerState, FAILURES_MAX};

use super::*;
use crate::peers::links::Forwarder;

const SLOW_MS: u64 = 1_000;

fn breakers() -> Breakers {
    Breakers::new(RegionId::new("b").unwrap())
}

/// The causes for which the forwarding and the quorum breaker are open.
fn causes(breakers: &Breakers) -> [Option<Cause>; 2] {
    let [_, requests @ ..] = breakers.status(BreakerState::Closed);
    requests.map(|breaker| breaker.history.fault().map(|fault| fault.cause))
}

/// Sends a request at time 0 whose caller then leaves. Returns its number.
fn send(in_flight: &mut InFlight<'_>, method: &str, timeout_ms: u64, bytes: usize) -> u64 {
    let (forwarder, mut jobs) = Forwarder::new(1, Arc::new(breakers()));
    let mut asked = pin!(forwarder.forward(ForwardRequest {
        method: method.to_owned(),
        target: "/".to_owned(),
        headers: Vec::new(),
        body: vec![0; bytes],
        timeout: Duration::from_millis(timeout_ms),
    }));
    assert!(asked.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    in_flight.send(0, jobs.try_recv().unwrap()).unwrap().request
}

fn answer(request: u64, status: u16) -> Forwarded {
    Forwarded { request, status, headers: Vec::new(), body: Vec::new() }
}

#[tokio::test(start_paused = true)]
async fn internal_errors_and_slow_probes_count_but_waiting_for_other_regions_does_not() {
    for (method, status, took_ms, expected) in [
        ("PUT", 500, 1, [Some(Cause::Errors), None]),
        ("PROBE", 500, 1, [None, Some(Cause::Errors)]),
        ("PROBE", 200, SLOW_MS + 1, [None, Some(Cause::Slowness)]),
        ("PROBE", 200, SLOW_MS, [None, None]),
        ("PUT", 200, 50_000, [None, None]),
        ("PUT", 503, 1, [None, None]),
        ("PUT", 504, 50_000, [None, None]),
    ] {
        let breakers = breakers();
        let mut in_flight = InFlight::new(&breakers, SLOW_MS);
        for _ in 0..FAILURES_MAX {
            let request = send(&mut in_flight, method, 60_000, 0);
            in_flight.receive(took_ms, 1, answer(request, status));
        }
        assert_eq!(causes(&breakers), expected, "{method} {status} {took_ms}");
    }
}

#[tokio::test(start_paused = true)]
async fn timeouts_count_unless_the_client_chose_a_short_one() {
    for (timeout_ms, expected) in [(10, None), (3_000, Some(Cause::Silence))] {
        let breakers = breakers();
        let mut in_flight = InFlight::new(&breakers, SLOW_MS);
        for _ in 0..FAILURES_MAX {
            send(&mut in_flight, "PUT", timeout_ms, 0);
        }
        in_flight.tick(3_001, 0);
        assert_eq!(causes(&breakers), [expected, None]);
        assert!(in_flight.requests.is_empty());
    }
}

#[test]
fn a_late_health_check_opens_both_breakers_and_a_timely_one_closes_them() {
    let breakers = breakers();
    let mut in_flight = InFlight::new(&breakers, SLOW_MS);
    let check = in_flight.send_check(0).unwrap().request;
    assert_eq!(in_flight.send_check(250), None);
    in_flight.tick(1_001, 0);
    assert_eq!(causes(&breakers), [Some(Cause::Slowness); 2]);
    assert_eq!([3_000, 3_001].map(|now_ms| in_flight.is_stalled(now_ms)), [false, true]);
    in_flight.receive(1_500, 1, answer(check, 204));
    assert_eq!(causes(&breakers), [Some(Cause::Slowness); 2]);
    let check = in_flight.send_check(2_000).unwrap().request;
    in_flight.receive(2_100, 2, answer(check, 204));
    assert_eq!(causes(&breakers), [None; 2]);
}

#[tokio::test(start_paused = true)]
async fn waiting_behind_a_large_body_is_not_slowness() {
    let breakers = breakers();
    let mut in_flight = InFlight::new(&breakers, SLOW_MS);
    send(&mut in_flight, "PUT", 60_000, 4 * PROGRESS_BYTES);
    in_flight.send_check(0).unwrap();
    in_flight.tick(3_900, 0);
    in_flight.tick(5_000, PROGRESS_BYTES as u64);
    assert_eq!(causes(&breakers), [None; 2]);
    in_flight.tick(6_001, PROGRESS_BYTES as u64);
    assert_eq!(causes(&breakers), [Some(Cause::Slowness); 2]);
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_is_checked_again_with_its_next_request() {
    let breakers = breakers();
    let mut in_flight = InFlight::new(&breakers, SLOW_MS);
    let check = in_flight.send_check(0).unwrap().request;
    in_flight.receive(1, 1, answer(check, 204));
    assert_eq!(in_flight.send_check(250), None);
    send(&mut in_flight, "PUT", 60_000, 0);
    assert!(in_flight.send_check(500).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_pull_of_tokens_causes_a_check_only_while_it_is_unanswered() {
    let breakers = Arc::new(breakers());
    let (forwarder, mut jobs) = Forwarder::new(1, Arc::clone(&breakers));
    let mut in_flight = InFlight::new(&breakers, SLOW_MS);
    let check = in_flight.send_check(0).unwrap().request;
    in_flight.receive(1, 1, answer(check, 204));
    for is_answered in [true, false] {
        let mut asked = pin!(forwarder.forward_unjudged(ForwardRequest {
            method: TokenRequest::METHOD.to_owned(),
            target: String::new(),
            headers: Vec::new(),
            body: Vec::new(),
            timeout: Duration::from_millis(SLOW_MS),
        }));
        assert!(asked.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        let request = in_flight.send(2, jobs.try_recv().unwrap()).unwrap().request;
        if is_answered {
            in_flight.receive(2, 1, answer(request, 200));
        }
        assert_eq!(in_flight.send_check(250).is_none(), is_answered);
    }
}

#[tokio::test(start_paused = true)]
async fn inspections_are_bounded_and_open_no_breaker() {
    for status in [Some(500), None] {
        let breakers = Arc::new(breakers());
        let (forwarder, mut jobs) = Forwarder::new(64, Arc::clone(&breakers));
        let mut in_flight = InFlight::new(&breakers, SLOW_MS);
        let read = ForwardRequest {
            method: "GET".to_owned(),
            target: "/v1/digests".to_owned(),
            headers: Vec::new(),
            body: Vec::new(),
            timeout: Duration::from_millis(SLOW_MS),
        };
        let mut asked: Vec<_> =
            (0..20).map(|_| Box::pin(forwarder.inspect(read.clone()))).collect();
        for asked in &mut asked {
            assert!(asked.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
        assert_eq!(jobs.len(), 8);
        for _ in 0..FAILURES_MAX {
            let request = in_flight.send(0, jobs.try_recv().unwrap()).unwrap().request;
            match status {
                Some(status) => in_flight.receive(1, 1, answer(request, status)),
                None => in_flight.tick(2 * SLOW_MS, 0),
            }
        }
        assert_eq!(causes(&breakers), [None, None]);
    }
}
