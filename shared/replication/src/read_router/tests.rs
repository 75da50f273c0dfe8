//! These tests check the exact outputs of the router.

use super::*;
use crate::fixtures::{region, vector};

fn peer(name: &str, rtt_us: Option<u64>, visible: &[(&str, u64)]) -> ReadCandidate {
    ReadCandidate {
        region: region(name),
        replica: None,
        vector: vector(visible),
        is_usable: true,
        rtt_us,
    }
}

fn fresh(vector: &VersionVector) -> LocalView<'_> {
    LocalView { vector, staleness_ms: 0 }
}

fn router(required: &[(&str, u64)], hop: Hop) -> ReadRouter {
    ReadRouter::new(vector(required), 100, hop)
}

#[test]
fn each_level_requires_its_part_of_the_session() {
    let session = Session::from_parts(vector(&[("a", 5), ("b", 1)]), vector(&[("b", 3)]));
    let required = |consistency| required(consistency, &session);
    assert_eq!(required(Consistency::Eventual), vector(&[]));
    assert_eq!(required(Consistency::ReadYourWrites), vector(&[("a", 5), ("b", 1)]));
    assert_eq!(required(Consistency::MonotonicReads), vector(&[("b", 3)]));
    assert_eq!(required(Consistency::Session), vector(&[("a", 5), ("b", 3)]));
}

#[test]
fn a_met_requirement_is_served_even_after_the_deadline() {
    let router = router(&[("a", 5)], Hop::First);
    assert_eq!(router.route(0, fresh(&vector(&[("a", 5), ("b", 1)])), []), RoutingDecision::Serve);
    assert_eq!(router.route(1_000, fresh(&vector(&[("a", 6)])), []), RoutingDecision::Serve);
}

#[test]
fn a_request_waits_before_it_is_forwarded() {
    let router = router(&[("a", 5)], Hop::First);
    let near = peer("c", Some(1), &[("a", 5)]);
    assert_eq!(
        router.route(99, fresh(&vector(&[("a", 4)])), [near]),
        RoutingDecision::Wait { until_ms: 100 }
    );
}

#[test]
fn a_request_is_forwarded_to_the_nearest_eligible_peer() {
    let router = router(&[("a", 5)], Hop::First);
    let peers = || {
        [
            peer("b", Some(1), &[("a", 4)]),
            peer("c", Some(9), &[("a", 5)]),
            peer("d", Some(7), &[("a", 6)]),
            peer("e", None, &[("a", 6)]),
        ]
    };
    let nothing = vector(&[]);
    assert_eq!(
        router.route(100, fresh(&nothing), peers()),
        RoutingDecision::Forward { to: region("d") }
    );
    let unusable =
        peers().map(|peer| ReadCandidate { is_usable: peer.region == region("e"), ..peer });
    assert_eq!(
        router.route(100, fresh(&nothing), unusable),
        RoutingDecision::Forward { to: region("e") }
    );
}

#[test]
fn a_region_is_assumed_to_have_its_own_writes() {
    let of_a = router(&[("a", 5)], Hop::First);
    assert_eq!(
        of_a.route(100, fresh(&vector(&[])), [peer("a", None, &[])]),
        RoutingDecision::Forward { to: region("a") }
    );
    let of_both = router(&[("a", 5), ("b", 1)], Hop::First);
    assert_eq!(
        of_both.route(100, fresh(&vector(&[])), [peer("a", None, &[])]),
        RoutingDecision::Refuse
    );
}

#[test]
fn a_failed_peer_is_not_retried() {
    let mut router = router(&[("a", 5)], Hop::First);
    let peers = || [peer("c", Some(1), &[("a", 5)]), peer("d", Some(2), &[("a", 5)])];
    let nothing = vector(&[]);
    router.failed(region("c"));
    assert_eq!(
        router.route(100, fresh(&nothing), peers()),
        RoutingDecision::Forward { to: region("d") }
    );
    router.failed(region("d"));
    assert_eq!(router.route(100, fresh(&nothing), peers()), RoutingDecision::Refuse);
}

#[test]
fn a_forwarded_request_goes_no_further() {
    let router = router(&[("a", 5)], Hop::Forwarded);
    let able = peer("a", Some(1), &[("a", 5)]);
    assert_eq!(
        router.route(99, fresh(&vector(&[])), [able.clone()]),
        RoutingDecision::Wait { until_ms: 100 }
    );
    assert_eq!(router.route(100, fresh(&vector(&[])), [able]), RoutingDecision::Refuse);
}

#[test]
fn a_stale_view_is_never_served() {
    let mut router = router(&[("a", 5)], Hop::First).no_staler_than(50);
    let vector = vector(&[("a", 5)]);
    let view = |staleness_ms| LocalView { vector: &vector, staleness_ms };
    let peers = || [peer("c", Some(9), &[("a", 5)]), peer("d", Some(7), &[("a", 5)])];
    assert_eq!(router.route(0, view(50), peers()), RoutingDecision::Serve);
    assert_eq!(router.route(99, view(51), peers()), RoutingDecision::Wait { until_ms: 100 });
    assert_eq!(router.route(100, view(51), peers()), RoutingDecision::Forward { to: region("d") });
    router.failed(region("c"));
    router.failed(region("d"));
    assert_eq!(router.route(100, view(u64::MAX), peers()), RoutingDecision::Refuse);
    let behind = LocalView { vector: &VersionVector::new(), staleness_ms: 0 };
    assert_eq!(router.route(100, behind, peers()), RoutingDecision::Refuse);
}
