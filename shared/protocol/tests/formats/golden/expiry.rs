//! These fixtures cover deadlines and the times of the collection horizon.

use tombolo_causality::{Dot, Session, VersionVector};
use tombolo_datatypes::{DataType, Deadline, Delta, DeltaBody, FlagDelta, ItemState, Operation};
use tombolo_protocol::{
    ForwardedRequest, ItemRequest, decode_change, decode_row, encode_row, seal,
};
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{
    AgreedHorizon, Body, Catalog, Change, ExpiryTimes, ItemDelta, Key, TableId,
};

use super::changes::{change, eu, horizon, stamp, us};
use super::golden;

pub(crate) const NAMES: [&str; 3] =
    ["change-keeping-deadlines", "row-with-kept-deadlines", "item-request-with-deadline"];

const TIMES: ExpiryTimes =
    ExpiryTimes { announced_ms: 1_764_000_600_000, expired_ms: 1_764_000_000_000 };

fn expiring() -> Delta {
    let deadline =
        Deadline { at_ms: Some(1_764_000_030_000), seen: [(eu(), 2)].into_iter().collect() };
    let delta = Delta::new(vec![Dot::new(eu(), 2)], DeltaBody::Flag(FlagDelta(Some(true))));
    Delta { deadline: Some(Box::new(deadline)), ..delta }
}

pub(crate) fn changes() -> [(&'static str, Change); 2] {
    let table = TableId(Dot::new(us(), 1));
    let key = Key::new("k").unwrap();
    [
        (
            "change-expiring",
            change(9, Body::Items(vec![ItemDelta { table, key, delta: expiring() }])),
        ),
        ("change-collect-expired", change(300, Body::Collect(horizon(), TIMES))),
    ]
}

pub(crate) fn row() -> ItemState {
    let mut state = ItemState::new(DataType::Flag);
    state.apply(Dot::new(eu(), 2), stamp(0), &Delta::new(Vec::new(), expiring().body));
    state.apply(Dot::new(us(), 9), stamp(1), &expiring());
    state
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = super::protocol_4::catalog();
    catalog.collect(AgreedHorizon { horizon: horizon(), by: Dot::new(us(), 301), times: TIMES });
    catalog
}

#[test]
fn kept_deadlines_keep_their_bytes() {
    let lost = Dot::new(eu(), 2);
    let mut pruning = Delta::new(Vec::new(), DeltaBody::Flag(FlagDelta(None)));
    pruning.mark_as_pruning(None, lost);
    pruning.keep_deadlines(VersionVector::new());
    let table = TableId(Dot::new(us(), 1));
    let item = ItemDelta { table, key: Key::new("k").unwrap(), delta: pruning.clone() };
    let change = change(10, Body::Items(vec![item]));
    assert_eq!(change.protocol_min(), 6);
    assert_eq!(decode_change(&golden(NAMES[0], &seal(change.clone()).unwrap().bytes)), Ok(change));

    let mut state = ItemState::new(DataType::Flag);
    let mut winner = Delta::new(Vec::new(), expiring().body);
    winner.set_deadline(&state, 1_764_000_030_000);
    state.apply(Dot::new(us(), 9), stamp(1), &winner);
    state.apply(lost, stamp(0), &Delta::new(Vec::new(), DeltaBody::Flag(FlagDelta(Some(false)))));
    state.apply(Dot::new(us(), 10), stamp(2), &pruning);
    assert_eq!(decode_row(&golden(NAMES[1], &encode_row(&state).unwrap())), Ok(state));
}

#[test]
fn a_forwarded_deadline_keeps_its_bytes_or_becomes_the_time_that_is_left() {
    let request = |ttl| {
        let key = Key::new("k").unwrap();
        let operation = Operation::Switch(true);
        let write = ItemWrite { table: "flags".to_owned(), key, operation, condition: None, ttl };
        let request = ItemRequest::Batch { writes: vec![write], options: WriteOptions::default() };
        ForwardedRequest { session: Session::default(), principal: None, request }
    };
    let mut forwarded = request(Ttl::At(1_764_000_030_000));
    let bytes = golden(NAMES[2], &forwarded.encode().unwrap());
    assert_eq!(ForwardedRequest::decode(&bytes).as_ref(), Ok(&forwarded));
    forwarded.count_deadlines_from(1_764_000_000_000);
    assert_eq!(forwarded, request(Ttl::After(30_000)));
}
