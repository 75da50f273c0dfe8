//! These fixtures cover the stored formats other than rows, such as journal frames, positions and catalogs.

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId};
use tombolo_datatypes::DataType;
use tombolo_protocol::{
    JoinedItem, JournalFrameBuilder, JournalRecord, RegionPosition, StreamStart, encode_catalog,
    encode_exceptions, encode_ledger_record, encode_position, seal,
};
use tombolo_replication::clock_skew::Clocks;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::{
    AgreedHorizon, Catalog, Consistency, Exceptions, ItemKey, Key, QuarantineReason, RunningHash,
    StreamPosition, Streams, TableId, Timeline, TimelineMark,
};

use super::changes::{ap, definition, eu, members, put, stamp, us};

/// Two changes of one stream, and one of another.
pub(crate) fn journal_changes() -> [Arc<[u8]>; 3] {
    let other = |mut change: tombolo_replication::Change| {
        change.dot = Dot::new(eu(), 70_001);
        change
    };
    [put(1, "1"), other(put(1, "2")), put(2, "3")].map(|change| seal(change).unwrap().bytes)
}

pub(crate) fn journal_starts() -> Vec<StreamStart> {
    let before = StreamPosition { seq: 70_000, hash: RunningHash([0xee; 16]) };
    vec![
        StreamStart { replica: us(), before: StreamPosition::default() },
        StreamStart { replica: eu(), before },
    ]
}

pub(crate) fn journal_records(changes: &[Arc<[u8]>; 3]) -> [JournalRecord<'_>; 4] {
    let [one, two, three] = changes;
    let unknown = JournalRecord::Unknown { kind: 200, bytes: b"later" };
    [JournalRecord::Change(one), JournalRecord::Change(two), unknown, JournalRecord::Change(three)]
}

/// Builds a frame whose third record has a future kind. That record and the next are appended by hand.
pub(crate) fn journal_frame() -> Vec<u8> {
    let [one, two, three] = journal_changes();
    let [us_start, eu_start] = journal_starts().try_into().unwrap();
    let mut builder = JournalFrameBuilder::default();
    let mut add = |replica: ReplicaId, before, bytes| builder.add(replica, before, bytes).unwrap();
    add(us(), us_start.before, &one);
    add(eu(), eu_start.before, &two);
    let mut frame = builder.finish().unwrap();
    frame.extend_from_slice(b"\xc8\x05\x00\x00\x00later");
    frame.push(1);
    frame.extend_from_slice(&u32::try_from(three.len()).unwrap().to_le_bytes());
    frame.extend_from_slice(&three);
    frame
}

/// Builds a joined item that includes conflict decisions.
pub(crate) fn joined_item() -> JoinedItem {
    let rows = super::rows::all();
    let (_, state) = rows.into_iter().find(|(name, _)| *name == "row-register-settled").unwrap();
    let item = ItemKey { table: TableId(Dot::new(us(), 7)), key: Key::new("a/é").unwrap() };
    JoinedItem { item, state }
}

pub(crate) fn ledger_record() -> LedgerRecord {
    let change = super::changes::put_with_everything();
    LedgerRecord {
        record: change.idempotency.unwrap(),
        dot: change.dot,
        stamp: change.stamp,
        tentative: None,
    }
}

/// Builds the frame and records that the recipient of a state transfer journals.
pub(crate) fn state_transfer() -> (Vec<u8>, [Vec<u8>; 4]) {
    let records = [
        encode_catalog(&catalog()).unwrap(),
        encode_ledger_record(&ledger_record()).unwrap(),
        encode_position(&position()).unwrap(),
        encode_exceptions(&exceptions()).unwrap(),
    ];
    let mut builder = JournalFrameBuilder::default();
    builder.add_catalog(&records[0]).unwrap();
    builder.add_request(&records[1]).unwrap();
    builder.add_position(journal_starts(), &records[2]).unwrap();
    builder.add_exceptions(&records[3]).unwrap();
    (builder.finish().unwrap(), records)
}

pub(crate) fn position() -> RegionPosition {
    let mut streams = Streams::default();
    streams.set(us(), StreamPosition { seq: 300, hash: RunningHash(*b"0123456789abcdef") });
    streams.set(ap(), StreamPosition { seq: u64::MAX, hash: RunningHash([0xff; 16]) });
    RegionPosition { streams, stamp_floor: stamp(u16::MAX) }
}

pub(crate) fn timeline() -> Timeline {
    let clocks = |readings: &[(ReplicaId, u64)], is_alone| {
        Clocks::new(readings.iter().map(|(replica, ms)| (replica.region, *ms)), is_alone)
    };
    let alone = clocks(&[(us(), 1_764_000_000_000)], true);
    let beside = clocks(&[(us(), 1_764_000_600_000), (ap(), 300)], false);
    let marks = [(alone, vec![(us(), 300)]), (beside, vec![(us(), 300), (ap(), 7)])];
    let mark = |(clocks, applied): (_, Vec<_>)| TimelineMark {
        clocks,
        applied: applied.into_iter().collect(),
    };
    Timeline::from_marks(marks.map(mark).into())
}

pub(crate) fn exceptions() -> Exceptions {
    let wrong =
        [Dot::new(us(), 7), Dot::new(us(), u64::MAX)].map(|dot| (dot, QuarantineReason::WrongType));
    let many = (Dot::new(ap(), 300), QuarantineReason::TooManyTables);
    let unseen = (Dot::new(us(), 8), QuarantineReason::Unseen);
    wrong.into_iter().chain([many, unseen]).collect()
}

pub(crate) fn catalog_with_members() -> Catalog {
    let mut catalog = catalog();
    catalog.update_members(members());
    catalog
}

pub(crate) fn catalog_with_horizon() -> Catalog {
    let mut catalog = catalog_with_members();
    catalog.collect(AgreedHorizon {
        horizon: super::changes::horizon(),
        by: Dot::new(us(), 300),
        times: tombolo_replication::ExpiryTimes::default(),
    });
    catalog
}

pub(crate) fn catalog() -> Catalog {
    let mut catalog = Catalog::default();
    catalog.define(definition(Dot::new(us(), 7), "users", DataType::Register));
    catalog.define(definition(Dot::new(eu(), 1), "page_views-2", DataType::Counter));
    catalog.define(definition(Dot::new(us(), 9), "carts", DataType::Register));
    let carts = TableId(Dot::new(us(), 9));
    let consistency = Consistency::MonotonicReads;
    catalog.alter(&carts, consistency, Dot::new(ap(), 300));
    catalog
}
