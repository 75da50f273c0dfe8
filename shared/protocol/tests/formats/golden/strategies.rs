//! These fixtures cover stamps with an epoch, version 2 definitions, probes and health checks.

use tombolo_causality::{Dot, Epoch, HybridTimestamp};
use tombolo_datatypes::{
    CellEntry, DataType, ItemState, Live, RegisterState, TypeState, Write, WriteId,
};
use tombolo_protocol::{Forward, Forwarded, Frame, Probe, ProbeReply};
use tombolo_replication::{
    Acks, Body, Catalog, Change, Holder, ItemKey, Key, LeaderFollower, Quorum, Redundancy, Reign,
    ReignEnd, SemiSync, Strategy, TableDefinition, TableId, Takeover,
};

use super::changes::{ap, change, definition, eu, json, put, stamp, us, vector};

pub(crate) fn in_epoch(reign: u32, claim: u32) -> HybridTimestamp {
    stamp(7).in_epoch(Epoch { reign, claim })
}

fn table(strategy: Strategy, reign: Reign) -> TableDefinition {
    let mut table = definition(Dot::new(us(), 7), "users", DataType::Register);
    table.shape.strategy = strategy;
    TableDefinition { reign, ..table }
}

fn leader_follower(acks: Acks, failover_after_ms: Option<u64>) -> Strategy {
    Strategy::LeaderFollower(LeaderFollower {
        home: us().region,
        acks,
        failover_after_ms,
        group: None,
    })
}

/// A table in its third failover.
pub(crate) fn failing_over() -> TableDefinition {
    let redundancy = Redundancy { copies: 2, members: 5 };
    let end = |epoch, replica, fenced_by| ReignEnd {
        epoch,
        replica,
        accepted: 300,
        fenced_by,
        cut: None,
    };
    let reign = Reign {
        forgotten: 0,
        epoch: 4,
        takeover: Some(Takeover::Unplanned),
        holder: Some(Holder { replica: eu(), epoch: 3, redundancy, survives_failover: true }),
        deposed: [ap().region, eu().region].into(),
        ends: vec![end(1, us(), None), end(2, ap(), Some(Dot::new(eu(), 9)))],
    };
    table(leader_follower(Acks::SemiSync(SemiSync { followers: 1 }), Some(1_500)), reign)
}

pub(crate) fn changes() -> Vec<(&'static str, Change)> {
    let define = |table| change(7, Body::Define(Box::new(table)));
    let altered = Some(Dot::new(us(), 30));
    let redefine =
        |table| change(30, Body::Redefine(Box::new(TableDefinition { altered, ..table })));
    let second = |takeover| Reign { epoch: 2, takeover, ..Reign::default() };
    let moving =
        |takeover| redefine(table(leader_follower(Acks::Sync, None), second(Some(takeover))));
    let many = [3, 4].map(|seq| TableDefinition {
        id: TableId(Dot::new(eu(), seq)),
        altered,
        ..failing_over()
    });
    let quorum = Strategy::Quorum(Quorum {
        n: 5,
        w: 4,
        r: 2,
        is_ordered: true,
        preset: None,
        is_changing: false,
    });
    vec![
        ("change-put-in-epoch", Change { stamp: in_epoch(3, 300), ..put(1, "1") }),
        ("change-define-quorum", define(table(quorum, Reign::default()))),
        (
            "change-define-leader-follower",
            define(table(leader_follower(Acks::Async, None), Reign::first())),
        ),
        ("change-redefine-planned", moving(Takeover::Planned)),
        ("change-redefine-unplanned", redefine(failing_over())),
        ("change-redefine-forced", moving(Takeover::Forced)),
        ("change-redefine-many", change(30, Body::RedefineMany(many.into()))),
        ("change-redefine-multi-leader", redefine(table(Strategy::MultiLeader, second(None)))),
    ]
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = Catalog::default();
    catalog.define(failing_over());
    catalog
}

/// A write without an epoch beside one in the last epoch.
pub(crate) fn row() -> ItemState {
    let entry = |replica, stamp, text| {
        CellEntry::new(WriteId { stamp, dot: Dot::new(replica, 5) }, Write::from(Some(json(text))))
    };
    let entries = vec![entry(eu(), stamp(9), "1"), entry(us(), in_epoch(u32::MAX, u32::MAX), "2")];
    let state = RegisterState { live: Live::from_entries(entries), kept: None };
    ItemState::from_parts([(eu(), 5), (us(), 5)].into_iter().collect(), TypeState::Register(state))
}

pub(crate) fn probe() -> Probe {
    let item = ItemKey { table: TableId(Dot::new(us(), 7)), key: Key::new("k").unwrap() };
    Probe { item: Some(item), suspect: Some(ap().region) }
}

pub(crate) fn probe_reply() -> ProbeReply {
    ProbeReply { replica: eu(), vector: vector(), silence_ms: 1_500 }
}

pub(crate) fn frames() -> Vec<(&'static str, Frame)> {
    let forward = |method: &str, target: &str, body| {
        let method = method.to_owned();
        let target = target.to_owned();
        let headers = Vec::new();
        Frame::Forward(Forward { request: 9, timeout_ms: 3_000, method, target, headers, body })
    };
    let reply = |status, body| {
        Frame::Forwarded(Forwarded { request: 9, status, headers: Vec::new(), body })
    };
    vec![
        ("frame-probe", forward(Probe::METHOD, "", Probe::default().encode().unwrap())),
        ("frame-probe-reply", reply(200, probe_reply().encode().unwrap())),
        ("frame-probe-reply-with-amnesia", reply(203, probe_reply().encode().unwrap())),
        ("frame-ping", forward("PING", "/", Vec::new())),
        ("frame-ping-reply", reply(204, Vec::new())),
    ]
}
