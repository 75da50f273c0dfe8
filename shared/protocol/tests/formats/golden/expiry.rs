//! These fixtures cover deadlines and the times of the collection horizon.

use tombolo_causality::Dot;
use tombolo_datatypes::{DataType, Deadline, Delta, DeltaBody, FlagDelta, ItemState};
use tombolo_replication::{
    AgreedHorizon, Body, Catalog, Change, ExpiryTimes, ItemDelta, Key, TableId,
};

use super::changes::{change, eu, horizon, stamp, us};

const TIMES: ExpiryTimes =
    ExpiryTimes { announced_ms: 1_764_000_600_000, expired_ms: 1_764_000_000_000 };

fn expiring() -> Delta {
    let deadline = Deadline { at_ms: 1_764_000_030_000, seen: [(eu(), 2)].into_iter().collect() };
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
