//! These tests check which changes the intake requests, from which peer and how often.

use super::*;

#[test]
fn a_dependency_is_requested_until_it_arrives() {
    let mut c = intake("c");
    let answer = change("b", 1, &[("a", 1)]);
    assert_eq!(handle(&mut c, received("b", &[answer])), [request("b", "a", 0, 1)]);
    let heartbeat = |peer, seq| {
        let vector = [(replica("a"), seq)].into_iter().collect();
        Input::Heartbeat { peer: region(peer), vector }
    };
    assert_eq!(c.handle(900, heartbeat("b", 1)), []);
    assert_eq!(c.handle(1_010, heartbeat("b", 1)), [request("b", "a", 0, 1)]);
    // Another holder is asked once the request times out.
    assert_eq!(c.handle(2_020, heartbeat("d", 1)), [request("d", "a", 0, 1)]);
}

/// Otherwise the peer whose heartbeat always arrives first would be asked forever.
#[test]
fn a_peer_with_a_truncated_log_is_retried_last() {
    let mut c = intake("c");
    let heartbeat = |peer| {
        let vector = [(replica("a"), 1)].into_iter().collect();
        Input::Heartbeat { peer: region(peer), vector }
    };
    let end = |peer| {
        let peer = region(peer);
        let origin = replica("a");
        Input::OutOfLog(EndOfLog { peer, origin, after: 0 })
    };
    handle(&mut c, heartbeat("a"));
    let answer = change("b", 1, &[("a", 1)]);
    assert_eq!(handle(&mut c, received("b", &[answer])), [request("b", "a", 0, 1)]);
    handle(&mut c, heartbeat("d"));
    assert_eq!(handle(&mut c, end("d")), [], "it was not asked");
    assert_eq!(handle(&mut c, end("b")), [request("a", "a", 0, 1)]);
    assert_eq!(c.handle(1_010, heartbeat("b")), [request("a", "a", 0, 1)]);
    assert_eq!(c.handle(1_020, end("a")), [request("d", "a", 0, 1)]);
    // After all peers report truncation, the rotation restarts. Only a state transfer helps then.
    assert_eq!(c.handle(1_030, end("d")), []);
    assert_eq!(c.handle(2_020, heartbeat("b")), [request("b", "a", 0, 1)]);
}

#[test]
fn changes_that_no_peer_has_are_not_requested() {
    let mut c = intake("c");
    let answer = change("b", 1, &[("a", 1)]);
    assert_eq!(handle(&mut c, received("b", &[answer])), [request("b", "a", 0, 1)]);
    let heartbeat = |peer| Input::Heartbeat { peer: region(peer), vector: VersionVector::new() };
    for peer in ["a", "b", "d"] {
        assert_eq!(c.handle(9_000, heartbeat(peer)), []);
    }
}

#[test]
fn a_peer_ahead_on_a_silent_origin_is_asked_once_until_the_answer_is_late() {
    let mut c = intake("c");
    let vector: VersionVector = [(replica("a"), 7), (replica("b"), 3)].into_iter().collect();
    let heartbeat = || Input::Heartbeat { peer: region("b"), vector: vector.clone() };
    assert_eq!(c.handle(10, heartbeat()), [request("b", "a", 0, 7)]);
    assert_eq!(c.handle(900, heartbeat()), []);
    assert_eq!(c.handle(1_100, heartbeat()), [request("b", "a", 0, 7)]);
    c.handle(1_200, Input::Heartbeat { peer: region("a"), vector: VersionVector::new() });
    assert_eq!(c.handle(2_200, heartbeat()), []);
    assert_eq!(c.handle(2_201, heartbeat()), [request("b", "a", 0, 7)]);
    c.handle(2_210, Input::Disconnected { peer: region("b") });
    assert_eq!(c.handle(2_220, heartbeat()), [request("b", "a", 0, 7)]);
}

#[test]
fn changes_lost_by_a_reachable_origin_are_requested_from_a_relay() {
    let mut c = intake("c");
    let receive_heartbeat = |c: &mut Intake, now_ms, peer: &str, seq| {
        let vector = [(replica("a"), seq)].into_iter().collect();
        c.handle(now_ms, Input::Heartbeat { peer: region(peer), vector })
    };
    for now_ms in [0, 1_000] {
        assert_eq!(receive_heartbeat(&mut c, now_ms, "a", 2), []);
        assert_eq!(receive_heartbeat(&mut c, now_ms, "b", 5), []);
    }
    assert_eq!(receive_heartbeat(&mut c, 1_001, "b", 5), [request("b", "a", 0, 5)]);
    // While `a` writes, peers may be ahead of its last report, each time by different changes.
    let mut c = intake("c");
    for round in 0..9 {
        assert_eq!(receive_heartbeat(&mut c, round * 600, "a", round), []);
        assert_eq!(receive_heartbeat(&mut c, round * 600, "b", round + 1), []);
    }
}

#[test]
fn a_long_answer_is_asked_for_batch_by_batch_and_without_pause() {
    let mut c = intake("c");
    let vector: VersionVector = [(replica("a"), 5)].into_iter().collect();
    let heartbeat = Input::Heartbeat { peer: region("b"), vector };
    assert_eq!(c.handle(10, heartbeat), [request("b", "a", 0, 5)]);
    let changes: Vec<_> = (1..=5).map(|seq| change("a", seq, &[])).collect();
    let outputs = handle(&mut c, received("b", &changes[..2]));
    assert_eq!(outputs, [apply("b", &changes[..2]), request("b", "a", 2, 5)]);
    // A response without progress triggers no request.
    assert_eq!(handle(&mut c, received("b", &changes[..2])), []);
    let outputs = handle(&mut c, received("b", &changes[2..]));
    assert_eq!(outputs, [apply("b", &changes[2..])]);
}

/// With four or more regions, each relay may be slightly ahead of the last. Asking each would duplicate the
/// range.
#[test]
fn one_relay_is_asked_at_a_time() {
    let mut c = intake("c");
    let changes: Vec<_> = (1..=9).map(|seq| change("a", seq, &[])).collect();
    let receive_heartbeat = |c: &mut Intake, peer, seq| {
        let vector = [(replica("a"), seq)].into_iter().collect();
        handle(c, Input::Heartbeat { peer: region(peer), vector })
    };
    assert_eq!(receive_heartbeat(&mut c, "b", 5), [request("b", "a", 0, 5)]);
    assert_eq!(receive_heartbeat(&mut c, "d", 6), []);
    assert_eq!(receive_heartbeat(&mut c, "b", 7), []);
    let outputs = handle(&mut c, received("b", &changes[..5]));
    assert_eq!(outputs, [apply("b", &changes[..5]), request("b", "a", 5, 7)]);
    // A relay that has more is asked only after the pending response arrives.
    assert_eq!(receive_heartbeat(&mut c, "d", 9), []);
    let outputs = handle(&mut c, received("b", &changes[5..7]));
    assert_eq!(outputs, [apply("b", &changes[5..7]), request("d", "a", 7, 9)]);
}

/// A request for each batch after a gap would fetch the same changes repeatedly.
#[test]
fn changes_after_a_gap_are_requested_once() {
    let mut c = intake("c");
    let changes: Vec<_> = (1..=5).map(|seq| change("a", seq, &[])).collect();
    assert_eq!(handle(&mut c, received("a", &changes[1..2])), [request("a", "a", 0, 2)]);
    for later in 2..5 {
        assert_eq!(handle(&mut c, received("a", &changes[later..=later])), []);
    }
    // The rest is requested after the response.
    let outputs = handle(&mut c, received("a", &changes[..2]));
    assert_eq!(outputs, [apply("a", &changes[..2]), request("a", "a", 2, 5)]);
}

/// Progress in other streams must not repeat a pending request.
#[test]
fn dropped_changes_are_requested_once_when_space_frees_up() {
    let waiting: Vec<_> = (1..=3).map(|seq| change("b", seq, &[("a", 1)])).collect();
    let limits = Limits { held_back_bytes_max: 2 * weight(&waiting[0]), ..LIMITS };
    let mut c = Intake::new(replica("c"), &Streams::default(), limits);
    handle(&mut c, received("b", &waiting));
    let outputs = handle(&mut c, received("a", &[change("a", 1, &[])]));
    assert_eq!(outputs[1..], [request("b", "b", 2, 3)]);
    for seq in 2..5 {
        let next = [change("a", seq, &[])];
        assert_eq!(handle(&mut c, received("a", &next)), [apply("a", &next)]);
    }
}

/// After a partition, other regions' changes depend on the backlog that the origin is still shipping.
#[test]
fn no_relay_is_asked_while_the_origin_ships() {
    let mut c = intake("c");
    let changes: Vec<_> = (1..=4).map(|seq| change("a", seq, &[])).collect();
    let answer = change("b", 1, &[("a", 4)]);
    assert_eq!(handle(&mut c, received("b", &[answer])), [request("b", "a", 0, 4)]);
    let outputs = handle(&mut c, received("a", &changes[..1]));
    assert_eq!(outputs, [apply("a", &changes[..1])]);
    // The response to the earlier request triggers no further one.
    let outputs = handle(&mut c, received("b", &changes[..2]));
    assert_eq!(outputs, [apply("b", &changes[1..2])]);
    let heartbeat = || {
        let vector = [(replica("a"), 4)].into_iter().collect();
        Input::Heartbeat { peer: region("b"), vector }
    };
    assert_eq!(c.handle(1_009, heartbeat()), []);
    assert_eq!(c.handle(1_010, heartbeat()), [request("b", "a", 2, 4)]);
}

/// A region may relay dependants of changes that it is still shipping. Requesting those would duplicate them.
#[test]
fn the_origin_is_not_asked_while_it_ships() {
    let mut c = intake("c");
    let changes: Vec<_> = (1..=4).map(|seq| change("a", seq, &[])).collect();
    assert_eq!(handle(&mut c, received("a", &changes[..1])), [apply("a", &changes[..1])]);
    let relayed = change("b", 1, &[("a", 3)]);
    assert_eq!(handle(&mut c, received("a", &[relayed])), []);
    assert_eq!(handle(&mut c, received("a", &changes[1..2])), [apply("a", &changes[1..2])]);
    // The origin considers dropped changes delivered, so the request reaches up to those only.
    assert_eq!(handle(&mut c, received("a", &changes[3..])), [request("a", "a", 2, 4)]);
}

/// A region's latest incarnation may depend on an earlier one. Fetching that must not pause between batches.
#[test]
fn a_response_does_not_count_as_shipping() {
    let mut c = intake("c");
    let changes: Vec<_> = (1..=4).map(|seq| change("a", seq, &[])).collect();
    let later = change("b", 1, &[("a", 4)]);
    assert_eq!(handle(&mut c, received("a", &[later])), [request("a", "a", 0, 4)]);
    for (at, change) in changes[..2].iter().enumerate() {
        let one = core::slice::from_ref(change);
        let rest = request("a", "a", at as u64 + 1, 4);
        assert_eq!(handle(&mut c, received("a", one)), [apply("a", one), rest]);
    }
    // A duplicate proves that the origin is shipping too, so wait for the next batch.
    assert_eq!(handle(&mut c, received("a", &changes[1..2])), []);
    assert_eq!(handle(&mut c, received("a", &changes[2..3])), [apply("a", &changes[2..3])]);
}

#[test]
fn rewound_changes_are_requested_while_the_origin_ships() {
    let mut c = intake("c");
    let changes: Vec<_> = (1..=2).map(|seq| change("a", seq, &[])).collect();
    handle(&mut c, received("a", &changes));
    let refused = Dot::new(replica("b"), 1);
    let refused = (refused, region("b"));
    assert_eq!(c.rewind(10, refused, &Streams::default()), [request("a", "a", 0, 2)]);
}

/// A removed region relays the first change. The author has shipped both and considers them delivered.
#[test]
fn a_change_from_a_refused_relay_is_requested_from_its_origin() {
    let mut c = intake("c");
    let changes: Vec<_> = (1..=2).map(|seq| change("a", seq, &[])).collect();
    handle(&mut c, received("b", &changes[..1]));
    handle(&mut c, received("a", &changes[1..]));
    let refused = (changes[0].change.dot, region("b"));
    assert_eq!(c.rewind(10, refused, &Streams::default()), [request("a", "a", 0, 2)]);
}

/// A relay would be refused too, and would lose its link over another region's change.
#[test]
fn a_refusal_pauses_requests_for_the_stream() {
    let mut c =
        Intake::new(replica("c"), &Streams::default(), Limits { refused_ms: 9_000, ..LIMITS });
    let changes: Vec<_> = (1..=3).map(|seq| change("a", seq, &[])).collect();
    let heartbeat = || {
        let vector = [(replica("a"), 3)].into_iter().collect();
        Input::Heartbeat { peer: region("b"), vector }
    };
    c.record_refusal(0, replica("a"));
    c.handle(0, Input::Disconnected { peer: region("a") });
    assert_eq!(c.handle(8_999, heartbeat()), []);
    assert_eq!(c.handle(9_000, heartbeat()), [request("b", "a", 0, 3)]);

    c.record_refusal(9_000, replica("a"));
    c.handle(9_000, Input::Disconnected { peer: region("b") });
    assert_eq!(c.handle(10_000, heartbeat()), []);
    // Requests resume once a change of the stream is accepted.
    assert_eq!(c.handle(10_000, received("a", &changes[..1])), [apply("a", &changes[..1])]);
    assert_eq!(c.handle(10_000, received("a", &changes[2..])), [request("a", "a", 1, 3)]);
}
