//! Encoders and decoders both accept a value at its limit and reject one beyond it.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{
    DataType, Delta, DeltaBody, FlagDelta, ItemState, Outcome, RegisterDelta, Write,
};
use tombolo_protocol::limits::{
    ITEMS_MAX, JOINED_BYTES_MAX, LISTED_MAX, REPLACED_MAX, STREAMS_MAX,
};
use tombolo_protocol::{
    DecodeError, EncodeError, Frame, FrameHeader, JournalFrame, JournalFrameBuilder,
    RegionPosition, RowReplicas, decode_catalog, decode_change, decode_exceptions, decode_frame,
    decode_position, encode_catalog, encode_exceptions, encode_frame, encode_position, encode_row,
    seal,
};
use tombolo_replication::reconciler::{Compared, Comparison, ItemCopy, Offer, Offered};
use tombolo_replication::{
    Body, Catalog, Change, Consistency, Digest, Exceptions, ItemDelta, Key, QuarantineReason,
    Strategy, StreamPosition, TableDefinition, TableId, TableName, TableShape,
};
use tombolo_resolvers::ResolverKind;

/// A replica index and a sequence.
type WireDot = (u32, u64);
/// Table, key, ctx, kind and delta.
type WireItem<'a> = (WireDot, &'a str, &'a [WireDot], u8, &'a [u8]);

fn replica(n: u64) -> ReplicaId {
    ReplicaId::new(RegionId::new("r").unwrap(), Incarnation(n))
}

fn replicas(n: usize) -> impl Iterator<Item = ReplicaId> {
    (1..).map(replica).take(n)
}

fn versioned<T: serde::Serialize>(value: &T) -> Vec<u8> {
    [vec![1], postcard::to_stdvec(value).unwrap()].concat()
}

/// Returns the errors of both sides for one more than `max`.
fn refused(what: &'static str, max: usize) -> (EncodeError, DecodeError) {
    let actual = max + 1;
    (EncodeError::TooLarge { what, actual, max }, DecodeError::TooLarge { what, actual, max })
}

#[track_caller]
fn assert_limit(
    what: &'static str,
    max: usize,
    encoded: impl Fn(usize) -> Result<(), EncodeError>,
    decoded: impl Fn(usize) -> Result<(), DecodeError>,
) {
    let (encode, decode) = refused(what, max);
    assert_eq!((encoded(max), decoded(max)), (Ok(()), Ok(())));
    assert_eq!((encoded(max + 1), decoded(max + 1)), (Err(encode), Err(decode)));
}

fn encode(body: Body) -> Result<(), EncodeError> {
    let change = Change {
        dot: Dot::new(replica(1), 1),
        stamp: HybridTimestamp::ZERO,
        deps: Arc::default(),
        horizon: Arc::default(),
        body,
        idempotency: None,
        span: None,
        tentative: None,
    };
    seal(change).map(drop)
}

fn decode<T: serde::Serialize>(
    replicas: &[ReplicaId],
    kind: u8,
    body: &T,
) -> Result<(), DecodeError> {
    let none: &[WireDot] = &[];
    let body = postcard::to_stdvec(body).unwrap();
    let wire = (1_u64, replicas, 0_u64, none, none, kind, body, None::<u8>, None::<u8>);
    decode_change(&versioned(&wire)).map(drop)
}

fn decode_items(items: &[WireItem<'_>]) -> Result<(), DecodeError> {
    let settles_nothing = |&(table, key, ctx, kind, delta): &WireItem<'_>| {
        (table, key.to_owned(), ctx.to_vec(), kind, delta.to_vec(), None::<u8>)
    };
    decode(&[replica(1)], 1, &items.iter().map(settles_nothing).collect::<Vec<_>>())
}

fn item(key: &str, ctx: Vec<Dot>) -> ItemDelta {
    let delta = Delta::new(ctx, DeltaBody::Register(RegisterDelta(Some(Write::from(None)))));
    ItemDelta { table: TableId(Dot::new(replica(1), 1)), key: Key::new(key).unwrap(), delta }
}

#[test]
fn items_of_a_change() {
    let keys: Vec<_> = (0..=Change::DELTAS_MAX).map(|n| n.to_string()).collect();
    let encoded =
        |n: usize| encode(Body::Items(keys[..n].iter().map(|key| item(key, vec![])).collect()));
    let decoded = |n: usize| {
        let items = keys[..n].iter().map(|key| ((0, 1), key.as_str(), &[][..], 1, &[0][..]));
        decode_items(&items.collect::<Vec<_>>())
    };
    assert_limit("items of a change", Change::DELTAS_MAX, encoded, decoded);
}

#[test]
fn tables_of_a_stub() {
    let seqs = |n: usize| (1..).take(n);
    let encoded =
        |n| encode(Body::Stub(seqs(n).map(|seq| TableId(Dot::new(replica(1), seq))).collect()));
    let decoded = |n| {
        let tables: Vec<WireDot> = seqs(n).map(|seq| (0, seq)).collect();
        decode(&[replica(1)], 4, &tables)
    };
    assert_limit("tables of a stub", ITEMS_MAX, encoded, decoded);
}

#[test]
fn replaced_dots_of_a_delta() {
    let seqs = |n: usize| (1..).take(n);
    let encoded = |n| {
        let ctx = seqs(n).map(|seq| Dot::new(replica(1), seq)).collect();
        encode(Body::Items(vec![item("k", ctx)]))
    };
    let decoded = |n| {
        let ctx: Vec<WireDot> = seqs(n).map(|seq| (0, seq)).collect();
        decode_items(&[((0, 1), "k", &ctx, 1, &[0])])
    };
    assert_limit("replaced dots of a delta", REPLACED_MAX, encoded, decoded);
}

#[test]
fn outcomes_that_a_delta_decides() {
    let seqs = |n: usize| (1..).take(n);
    let encoded = |n| {
        let mut item = item("k", vec![]);
        for seq in seqs(n) {
            item.delta.settle(None, Dot::new(replica(1), seq), Outcome::Dismissed);
        }
        encode(Body::Items(vec![item]))
    };
    let decoded = |n| {
        let outcomes: Vec<(WireDot, u8)> = seqs(n).map(|seq| ((0, seq), 2)).collect();
        let none: &[WireDot] = &[];
        let item = ((0_u32, 1_u64), "k", none, 1_u8, &[0_u8][..], Some((None::<u8>, outcomes)));
        decode(&[replica(1)], 1, &[item].as_slice())
    };
    assert_limit("conflict decision of a delta", REPLACED_MAX, encoded, decoded);
}

#[test]
fn replicas_of_one_encoding() {
    let encoded =
        |n| encode(Body::Stub(replicas(n).map(|replica| TableId(Dot::new(replica, 1))).collect()));
    let decoded = |n| decode(&replicas(n).collect::<Vec<_>>(), 4, &Vec::<WireDot>::new());
    assert_limit("replicas of one encoding", STREAMS_MAX, encoded, decoded);
}

#[test]
fn streams_of_a_region() {
    let encoded = |n| {
        let streams = replicas(n).map(|replica| (replica, StreamPosition::default())).collect();
        encode_position(&RegionPosition { streams, ..RegionPosition::default() }).map(drop)
    };
    let decoded = |n| {
        let streams: Vec<_> = replicas(n).map(|replica| (replica, 0_u64, [0_u8; 16])).collect();
        decode_position(&versioned(&(0_u64, streams))).map(drop)
    };
    assert_limit("streams of a region", STREAMS_MAX, encoded, decoded);
}

#[test]
fn streams_of_a_journal_frame() {
    let (encode, decode) = refused("streams of a journal frame", STREAMS_MAX);
    let mut frame = JournalFrameBuilder::default();
    let mut add = |replica| frame.add(replica, StreamPosition::default(), b"bytes");
    assert!(replicas(STREAMS_MAX).all(|replica| add(replica).is_ok()));
    assert_eq!(add(replica(0)), Err(encode));
    // The refused change leaves no trace, and existing streams still accept changes.
    assert_eq!(add(replica(1)), Ok(()));
    assert_eq!((frame.changes(), frame.bytes()), (STREAMS_MAX + 1, 10 * (STREAMS_MAX + 1)));

    let decoded = |n| {
        let starts: Vec<_> = replicas(n).map(|replica| (replica, 0_u64, [0_u8; 16])).collect();
        JournalFrame::decode(&versioned(&starts)).map(drop)
    };
    assert_eq!((decoded(STREAMS_MAX), decoded(STREAMS_MAX + 1)), (Ok(()), Err(decode)));
}

#[test]
fn tables_of_a_catalog() {
    let names = |n: usize| (1_u64..).take(n).map(|seq| (seq, format!("t{seq}")));
    let shape = TableShape {
        data_type: DataType::Counter,
        resolver: ResolverKind::Merge,
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    };
    let encoded = |n| {
        let mut catalog = Catalog::default();
        for (seq, name) in names(n) {
            let id = TableId(Dot::new(replica(1), seq));
            let name = TableName::new(&name).unwrap();
            catalog.define(TableDefinition::new(id, name, shape.clone()));
        }
        encode_catalog(&catalog).map(drop)
    };
    let decoded = |n| {
        let tables = names(n).map(|(seq, name)| {
            let definition =
                (name, "counter", "merge", "multi_leader", "eventual", Vec::<u8>::new());
            let altered = Some((0_u32, seq));
            ((0_u32, seq), altered, postcard::to_stdvec(&definition).unwrap())
        });
        let wire = ([replica(1)].to_vec(), tables.collect::<Vec<_>>());
        decode_catalog(&versioned(&wire)).map(drop)
    };
    assert_limit("tables", Catalog::TABLES_MAX, encoded, decoded);
}

#[test]
fn exceptions_of_a_region() {
    let max = Exceptions::CHANGES_MAX;
    let dots = |n: usize| (1..).map(|seq| Dot::new(replica(1), seq)).take(n);
    let exceptions = |n: usize| dots(n).map(|dot| (dot, QuarantineReason::WrongType)).collect();
    let full: Exceptions = exceptions(max);
    assert_eq!(decode_exceptions(&encode_exceptions(&full).unwrap()), Ok(full));
    let (unwritten, unread) = refused("exceptions", max);
    assert_eq!(encode_exceptions(&exceptions(max + 1)), Err(unwritten.clone()));
    let wire: Vec<(WireDot, u8)> = dots(max + 1).map(|dot| ((0, dot.seq), 1)).collect();
    assert_eq!(decode_exceptions(&versioned(&(vec![replica(1)], wire))), Err(unread));
    let frame = Frame::Quarantined { dots: dots(max + 1).collect() };
    assert_eq!(encode_frame(&frame), Err(unwritten));
    // Every peer accepts frames of this size after the handshake.
    let frame = Frame::Quarantined { dots: dots(max).collect() };
    assert!(encode_frame(&frame).unwrap().len() < 64 << 10);
}

#[test]
fn items_of_a_comparison() {
    let keys = |n: usize| (0..n).map(|n| Key::new(&format!("k{n:09}")).unwrap());
    let encoded = |n| {
        let answer = Comparison::Differs {
            items: keys(n).map(|key| (key, Digest([0; 16]))).collect(),
            up_to: None,
        };
        let vector = VersionVector::new();
        encode_frame(&Frame::Compared(Compared { request: 1, vector, answer })).map(drop)
    };
    let offered = |n| {
        let items = keys(n).map(|key| (key, ItemCopy::Absent)).collect();
        let vector = VersionVector::new();
        let table = TableId(Dot::new(replica(1), 1));
        let horizon = VersionVector::new();
        let authority = Vec::new();
        let offer = Offer { request: 1, vector, horizon, table, authority, items };
        encode_frame(&Frame::Offer(offer)).map(drop)
    };
    let answered = |n| {
        let vector = VersionVector::new();
        let items = vec![ItemCopy::Absent; n];
        let horizon = VersionVector::new();
        encode_frame(&Frame::Offered(Offered { request: 1, vector, horizon, items })).map(drop)
    };
    let (compared, _) = refused("comparison response", LISTED_MAX);
    let (offer, _) = refused("offer", LISTED_MAX);
    let (answer, _) = refused("repair response", LISTED_MAX);
    let max = LISTED_MAX;
    assert_eq!([encoded(max), offered(max), answered(max)], [Ok(()), Ok(()), Ok(())]);
    let max = LISTED_MAX + 1;
    assert_eq!(encoded(max), Err(compared));
    assert_eq!((offered(max), answered(max)), (Err(offer), Err(answer)));

    // The decoder also rejects a response with one item too many.
    let decoded = |n| {
        let payload = (1_u64, Vec::<u8>::new(), vec![0_u8; n]);
        let payload = [vec![1, 15], postcard::to_stdvec(&payload).unwrap()].concat();
        let length = u32::try_from(payload.len()).unwrap().to_le_bytes();
        let header = [length, crc32c::crc32c(&payload).to_le_bytes()].concat();
        let header = header.first_chunk().copied().unwrap();
        let header = FrameHeader::decode(header, payload.len()).unwrap();
        decode_frame(header, &payload).map(drop)
    };
    let (_, refused) = refused("repair response", LISTED_MAX);
    assert_eq!((decoded(LISTED_MAX), decoded(max)), (Ok(()), Err(refused.into())));
}

fn written(by: Dot) -> ItemState {
    let mut state = ItemState::new(DataType::Flag);
    let delta = Delta::new(vec![], DeltaBody::Flag(FlagDelta(Some(true))));
    state.apply(by, HybridTimestamp::ZERO, &delta);
    state
}

#[test]
fn a_row_in_a_state_file_keeps_its_length_while_sequences_grow() {
    let row = |seq| RowReplicas::default().encode_row(&written(Dot::new(replica(1), seq))).unwrap();
    for seq in [1 << 7, 1 << 21, 1 << 35, u64::MAX] {
        assert_eq!(row(seq).len(), row(1).len(), "{seq}");
    }
}

#[test]
fn a_row_lists_its_own_replicas_if_the_shared_table_is_full() {
    let written_by = |replica| written(Dot::new(replica, 1));
    let mut of_file = RowReplicas::default();
    for replica in replicas(STREAMS_MAX) {
        of_file.encode_row(&written_by(replica)).unwrap();
    }
    let state = written_by(replica(0));
    let row = of_file.encode_row(&state).unwrap();
    assert_eq!((&row, of_file.count()), (&encode_row(&state).unwrap(), STREAMS_MAX));
    assert_eq!(of_file.decode_row(&row), Ok(state));
}

#[test]
fn joined_items_of_a_journal_frame() {
    let mut frame = JournalFrameBuilder::default();
    frame.add_joined(&[1]).unwrap();
    let before = frame.bytes();
    let max = JOINED_BYTES_MAX;
    // Untouched zeros take no memory.
    let refused = frame.add_joined(&vec![0; max + 1 - before]);
    let what = "bytes of joined items";
    assert_eq!(refused, Err(EncodeError::TooLarge { what, actual: max + 1, max }));
    assert_eq!(frame.bytes(), before);
}
