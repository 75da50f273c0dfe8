//! Encoders and decoders reject the same violations, so durable data is never unreadable.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
use tombolo_datatypes::{
    CellEntry, DataType, Delta, DeltaBody, Element, ItemState, JsonText, Live, Outcome,
    RegisterDelta, RegisterState, TypeState, Write, WriteId,
};
use tombolo_protocol::{
    DecodeError, EncodeError, Frame, FrameError, FrameHeader, JournalFrame, change_dot,
    decode_catalog, decode_change, decode_frame, decode_position, decode_row, encode_row, seal,
};
use tombolo_replication::{
    Body, Change, Consistency, ItemDelta, Key, Strategy, TableDefinition, TableId, TableName,
    TableShape,
};
use tombolo_resolvers::ResolverKind;

/// A replica index and a sequence.
type WireDot = (u32, u64);
/// Table, key, ctx, kind and delta.
type WireItem<'a> = (WireDot, &'a str, Vec<WireDot>, u8, &'a [u8]);

const DELETION: &[u8] = &[0];

fn replica(n: u64) -> ReplicaId {
    ReplicaId::new(RegionId::new("r").unwrap(), Incarnation(n))
}

fn malformed<T>(what: &'static str) -> Result<T, DecodeError> {
    Err(DecodeError::Malformed { what })
}

fn bytes<T: serde::Serialize>(value: &T) -> Vec<u8> {
    postcard::to_stdvec(value).unwrap()
}

/// A change of replica 0, with three replicas in its table.
fn change_bytes(deps: &[WireDot], kind: u8, body: &[u8]) -> Vec<u8> {
    let replicas = [0, 1, 2].map(replica).to_vec();
    let horizon: &[WireDot] = &[];
    let wire = (1_u64, replicas, 0_u64, deps, horizon, kind, body, None::<u8>, None::<u8>);
    [vec![1], bytes(&wire)].concat()
}

fn items(items: &[WireItem<'_>]) -> Result<Change, DecodeError> {
    let settles_nothing = |(table, key, ctx, kind, delta): &WireItem<'_>| {
        (*table, (*key).to_owned(), ctx.clone(), *kind, delta.to_vec(), None::<u8>)
    };
    let items: Vec<_> = items.iter().map(settles_nothing).collect();
    decode_change(&change_bytes(&[], 1, &bytes(&items)))
}

fn change(body: Body) -> Change {
    Change {
        dot: Dot::new(replica(0), 1),
        stamp: HybridTimestamp::ZERO,
        deps: Arc::default(),
        horizon: Arc::default(),
        body,
        idempotency: None,
        span: None,
        tentative: None,
    }
}

fn item(key: &str, ctx: Vec<Dot>) -> ItemDelta {
    let delta = Delta::new(ctx, DeltaBody::Register(RegisterDelta(Some(Write::from(None)))));
    ItemDelta { table: TableId(Dot::new(replica(1), 1)), key: Key::new(key).unwrap(), delta }
}

fn seal_error(body: Body) -> EncodeError {
    seal(change(body)).unwrap_err()
}

#[test]
fn an_unknown_version_or_kind_is_reported() {
    let unknown = |what| DecodeError::UnknownVersion { what, version: 2 };
    assert_eq!(decode_change(&[2]), Err(unknown("change")));
    assert_eq!(change_dot(&[2]), Err(unknown("change")));
    assert_eq!(decode_row(&[2]), Err(unknown("row")));
    assert_eq!(decode_position(&[2]), Err(unknown("region position")));
    let later = DecodeError::UnknownVersion { what: "catalog", version: 10 };
    assert_eq!(decode_catalog(&[10]), Err(later));
    assert_eq!(JournalFrame::decode(&[2]).unwrap_err(), unknown("journal frame"));

    let unknown = |what, kind| DecodeError::UnknownKind { what, kind };
    let body = decode_change(&change_bytes(&[], 99, &[]));
    assert_eq!(body, Err(unknown("change bodies", 99)));
    assert_eq!(items(&[((1, 1), "k", vec![], 79, &[])]), Err(unknown("deltas", 79)));
    assert_eq!(decode_row(&[1, 0, 0, 0, 99, 0, 0]), Err(unknown("rows", 99)));
}

#[test]
fn an_item_that_a_change_names_twice_is_refused() {
    let twice = [((1, 1), "k", vec![], 1, DELETION), ((1, 1), "k", vec![], 1, DELETION)];
    assert_eq!(items(&twice), malformed("items of a change"));
    let refused = EncodeError::Malformed { what: "items of a change" };
    assert_eq!(seal_error(Body::Items(vec![item("k", vec![]), item("k", vec![])])), refused);

    let tables = [((1, 1), "k", vec![], 1, DELETION), ((2, 1), "k", vec![], 1, DELETION)];
    assert!(items(&tables).is_ok());
}

#[test]
fn unsorted_or_duplicate_replaced_dots_are_refused() {
    let what = "replaced dots of a delta";
    for [one, two] in [[(2, 1), (1, 1)], [(1, 2), (1, 1)], [(1, 1), (1, 1)]] {
        let ctx: Vec<WireDot> = vec![one, two];
        assert_eq!(items(&[((1, 1), "k", ctx, 1, DELETION)]), malformed(what));
        let ctx = [one, two].map(|(n, seq)| Dot::new(replica(n.into()), seq)).to_vec();
        let refused = EncodeError::Malformed { what };
        assert_eq!(seal_error(Body::Items(vec![item("k", ctx)])), refused);
    }
    assert!(items(&[((1, 1), "k", vec![(1, 1), (1, 2), (2, 1)], 1, DELETION)]).is_ok());
}

#[test]
fn a_change_without_an_author_or_a_sequence_has_no_dot() {
    for (seq, replicas) in [(0_u64, vec![replica(0)]), (1, vec![])] {
        let bytes = [vec![1], bytes(&(seq, replicas, [0_u8; 7]))].concat();
        assert_eq!(change_dot(&bytes), malformed("change"));
        assert!(decode_change(&bytes).is_err());
    }
}

#[test]
fn a_sequence_of_0_is_refused_in_every_dot() {
    assert_eq!(items(&[((1, 0), "k", vec![], 1, DELETION)]), malformed("dot"));
    assert_eq!(items(&[((1, 1), "k", vec![(1, 0)], 1, DELETION)]), malformed("dot"));
    assert_eq!(decode_change(&change_bytes(&[(1, 0)], 1, &[0])), malformed("version vector"));
    assert_eq!(decode_change(&change_bytes(&[], 3, &bytes(&(1, 0)))), malformed("dot"));
    let zero = TableId(Dot::new(replica(1), 0));
    assert_eq!(seal_error(Body::Drop(zero)), EncodeError::Malformed { what: "dot" });
    assert_eq!(seal_error(Body::Stub(vec![zero])), EncodeError::Malformed { what: "dot" });
}

#[test]
fn vectors_and_tallies_that_do_not_ascend_are_refused() {
    for deps in [[(2, 1), (1, 1)], [(1, 1), (1, 1)]] {
        assert_eq!(decode_change(&change_bytes(&deps, 1, &[0])), malformed("version vector"));
    }
    assert!(decode_change(&change_bytes(&[(1, 1), (2, 1)], 1, &[0])).is_ok());

    let reset = |tallies: &[(u32, u128, u128)]| {
        let delta = bytes(&(1_u32, tallies));
        items(&[((1, 1), "k", vec![], 2, &delta)])
    };
    assert!(reset(&[(0, 1, 0), (1, 0, 1)]).is_ok());
    assert_eq!(reset(&[(1, 1, 0), (0, 0, 1)]), malformed("tallies"));
    assert_eq!(reset(&[(1, 1, 0), (1, 0, 1)]), malformed("tallies"));
    assert_eq!(reset(&[(1, 0, 0)]), malformed("tallies"));
    assert_eq!(reset(&[(3, 1, 0)]), malformed("replica index"));
}

#[test]
fn keys_and_json_are_validated_like_client_input() {
    for key in ["", "..", &"k".repeat(2_049)] {
        assert_eq!(items(&[((1, 1), key, vec![], 1, DELETION)]), malformed("key"));
    }
    for json in ["", "{", r#"{"a":1,"a":2}"#, "1 2"] {
        let put = bytes(&(1_u32, json));
        assert_eq!(items(&[((1, 1), "k", vec![], 1, &put)]), malformed("JSON"));
    }
    let add = |texts: &[&str]| {
        let touched: Vec<_> =
            texts.iter().map(|text| (*text, Vec::<WireDot>::new(), 2_u8)).collect();
        let delta = bytes(&(touched, true));
        items(&[((1, 1), "k", vec![], 3, &delta)]).map(drop)
    };
    assert_eq!(add(&["null", "1", "1.0", r#""a""#]), Ok(()));
    assert_eq!(add(&["{"]), malformed("JSON"));
    for element in ["[]", "{}", r#""\u0061""#, " 1"] {
        assert_eq!(add(&[element]), malformed("element"), "{element}");
    }
    for elements in [["1", "1"], ["1", "null"], ["1.0", "1"]] {
        assert_eq!(add(&elements), malformed("elements of a set"));
    }
}

#[test]
fn a_definition_needs_its_own_dot_and_known_names() {
    let decoded = |definition: &(&str, &str, &str, &str, &str, &[&str])| {
        decode_change(&change_bytes(&[], 2, &bytes(definition)))
    };
    let decode = |data_type: &str, resolver: &str, strategy: &str, regions: &[&str]| {
        decoded(&("users", data_type, resolver, strategy, "eventual", regions))
    };
    let unknown = |what| Err(DecodeError::UnknownName { what });
    assert!(decode("register", "last_write_wins", "multi_leader", &[]).is_ok());
    let resolver = decode("register", "newest", "multi_leader", &[]);
    assert_eq!(resolver, unknown("resolver"));
    let data_type = decode("graph", "merge", "multi_leader", &[]);
    assert_eq!(data_type, unknown("data type"));
    let strategy = decode("counter", "merge", "quorum", &[]);
    assert_eq!(strategy, unknown("replication strategy"));
    let consistency = decoded(&("users", "counter", "merge", "multi_leader", "best", &[]));
    assert_eq!(consistency, unknown("default consistency"));
    let regions = decode("counter", "merge", "multi_leader", &["a"]);
    assert_eq!(regions, unknown("table placement"));
    let mismatched = decode("counter", "last_write_wins", "multi_leader", &[]);
    assert_eq!(mismatched, malformed("definition"));

    let define = |seq, data_type, resolver, altered| {
        let strategy = Strategy::MultiLeader;
        let consistency = Consistency::Eventual;
        let shape =
            TableShape { data_type, resolver, strategy, consistency, schema: Arc::default() };
        let id = TableId(Dot::new(replica(0), seq));
        let name = TableName::new("users").unwrap();
        seal(change(Body::Define(Box::new(TableDefinition {
            altered,
            ..TableDefinition::new(id, name, shape)
        }))))
        .map(|_| ())
    };
    let refused = Err(EncodeError::Malformed { what: "definition" });
    assert_eq!(define(1, DataType::Counter, ResolverKind::Merge, None), Ok(()));
    assert_eq!(define(2, DataType::Counter, ResolverKind::Merge, None), refused);
    assert_eq!(define(1, DataType::Counter, ResolverKind::LastWriteWins, None), refused);
    // A new table cannot already be altered.
    let altered = Some(Dot::new(replica(0), 1));
    assert_eq!(define(1, DataType::Counter, ResolverKind::Merge, altered), refused);
}

#[test]
fn an_alteration_needs_a_valid_table_and_a_known_consistency() {
    let decode = |table: WireDot, consistency: &str| {
        let body = decode_change(&change_bytes(&[], 5, &bytes(&(table, consistency))));
        body.map(|change| change.body)
    };
    let table = TableId(Dot::new(replica(1), 7));
    let consistency = Consistency::Session;
    assert_eq!(decode((1, 7), "session"), Ok(Body::Alter { table, consistency }));
    for word in ["best", "", "Session", "session "] {
        let what = "default consistency";
        assert_eq!(decode((1, 7), word), Err(DecodeError::UnknownName { what }), "{word:?}");
    }
    assert_eq!(decode((1, 0), "session"), malformed("dot"));
    assert_eq!(decode((3, 7), "session"), malformed("replica index"));
    let longer = bytes(&((1, 7), "session", 0_u8));
    let trailing = DecodeError::Trailing { what: "alteration", bytes: 1 };
    assert_eq!(decode_change(&change_bytes(&[], 5, &longer)), Err(trailing));
    let table = TableId(Dot::new(replica(1), 0));
    let refused = EncodeError::Malformed { what: "dot" };
    assert_eq!(seal_error(Body::Alter { table, consistency }), refused);
}

#[test]
fn a_duplicate_live_dot_is_refused() {
    let entry = |stamp: u64| {
        let stamp = HybridTimestamp::from_bits(stamp);
        CellEntry::new(WriteId { dot: Dot::new(replica(1), 1), stamp }, Write::from(None))
    };
    let live = Live::from_entries(vec![entry(1), entry(2)]);
    let twice = TypeState::Register(RegisterState { live, kept: None });
    let state = ItemState::from_parts([(replica(1), 1)].into_iter().collect(), twice);
    assert_eq!(encode_row(&state), Err(EncodeError::Malformed { what: "live entries" }));

    // Deletions: dot, stamp, kind.
    let row = |writes: &[(WireDot, u64, u32)], kept: Option<(WireDot, u64, u32)>| {
        let context: &[WireDot] = &[(0, 2)];
        let decisions: &[u8] = &[];
        let wire = (vec![replica(1)], context, 1_u8, bytes(&(writes, kept)), decisions);
        decode_row(&[vec![1, 1], bytes(&wire)].concat())
    };
    let (first, second) = (((0, 1), 1, 0), ((0, 2), 1, 0));
    assert!(row(&[second, ((0, 1), 2, 0)], None).is_ok());
    assert_eq!(row(&[first, ((0, 1), 2, 0)], None), malformed("live entries"));
    assert_eq!(row(&[((0, 1), 2, 0), second], None), malformed("live entries"));
    assert!(row(&[first], Some(second)).is_ok());
    assert_eq!(row(&[first, second], Some(second)), malformed("register row"));
}

#[test]
fn delta_decisions_must_be_sorted_and_fit_the_data_type() {
    type WireDecisions<'a> = (Option<&'a str>, &'a [(WireDot, u8)]);
    let decoded = |kind: u8, delta: &[u8], decisions: WireDecisions<'_>| {
        let ctx: &[WireDot] = &[];
        let item = ((1_u32, 1_u64), "k", ctx, kind, delta, Some(decisions));
        decode_change(&change_bytes(&[], 1, &bytes(&[item].as_slice()))).map(drop)
    };
    let what = "conflict decision of a delta";
    let (one, other) = (((1, 1), 0), ((1, 2), 3));
    assert_eq!(decoded(1, DELETION, (None, &[one, other])), Ok(()));
    assert_eq!(decoded(1, DELETION, (None, &[other, one])), malformed(what));
    assert_eq!(decoded(1, DELETION, (None, &[one, one])), malformed(what));
    assert_eq!(decoded(1, DELETION, (None, &[])), malformed(what));
    assert_eq!(decoded(1, DELETION, (Some("1"), &[one])), malformed(what));
    assert_eq!(decoded(1, DELETION, (None, &[((1, 1), 4)])), malformed("outcome of a conflict"));
    assert_eq!(decoded(1, DELETION, (None, &[((3, 1), 0)])), malformed("replica index"));
    let counter = bytes(&(0_u32, 1_u128, 0_u128));
    let set = [0, 0];
    assert_eq!(decoded(2, &counter, (None, &[one])), malformed(what));
    assert_eq!(decoded(3, &set, (Some("1"), &[one])), Ok(()));
    assert_eq!(decoded(3, &set, (None, &[one])), malformed(what));
    assert_eq!(decoded(3, &set, (Some("[]"), &[one])), malformed("element"));

    let mut unfit = item("k", vec![]);
    let element = Element::new(&JsonText::from(1_i64));
    unfit.delta.settle(element.as_ref(), Dot::new(replica(1), 1), Outcome::Dismissed);
    assert_eq!(seal_error(Body::Items(vec![unfit])), EncodeError::Malformed { what });
}

#[test]
fn row_decisions_must_match_its_writes_in_order() {
    type WireDecision<'a> = (Option<&'a str>, WireDot, (WireDot, u64), u8);
    let row = |decisions: &[WireDecision<'_>]| {
        let context: &[WireDot] = &[(0, 3)];
        let writes: &[(WireDot, u64, u32)] = &[((0, 1), 1, 0), ((0, 2), 1, 0)];
        let register = bytes(&(writes, None::<u8>));
        let wire = (vec![replica(1)], context, 1_u8, register, decisions);
        decode_row(&[vec![1, 1], bytes(&wire)].concat()).map(drop)
    };
    let decision = |seq| (None, (0, seq), ((0, 3), 9), 2);
    let what = "settled conflicts of a row";
    assert_eq!(row(&[decision(1)]), Ok(()));
    assert_eq!(row(&[decision(1), decision(2)]), Ok(()));
    assert_eq!(row(&[decision(2), decision(1)]), malformed(what));
    assert_eq!(row(&[decision(1), decision(1)]), malformed(what));
    assert_eq!(row(&[decision(3)]), malformed(what), "no such write");
    assert_eq!(row(&[(Some("1"), (0, 1), ((0, 3), 9), 2)]), malformed(what), "a register has none");
    assert_eq!(row(&[(None, (0, 1), ((0, 3), 9), 4)]), malformed("outcome of a conflict"));
}

#[test]
fn duplicate_streams_and_tables_are_refused() {
    let stream = |n: u64| (replica(n), 1_u64, [0_u8; 16]);
    let starts = |streams: &[_]| [vec![1], bytes(&streams)].concat();
    let positions = |streams: &[_]| [vec![1, 0], bytes(&streams)].concat();
    assert!(decode_position(&positions(&[stream(1), stream(2)])).is_ok());
    let unordered = decode_position(&positions(&[stream(2), stream(1)]));
    assert_eq!(unordered, malformed("region position"));
    assert!(JournalFrame::decode(&starts(&[stream(2), stream(1)])).is_ok());
    let twice = JournalFrame::decode(&starts(&[stream(1), stream(1)])).map(|frame| frame.starts);
    assert_eq!(twice, malformed("journal frame"));

    let catalog = |tables: &[(u64, &str)], altered: Option<WireDot>| {
        let tables = tables.iter().map(|(seq, name)| {
            let none: &[&str] = &[];
            let definition = bytes(&(name, "counter", "merge", "multi_leader", "eventual", none));
            ((0_u32, *seq), altered, definition)
        });
        let wire = (vec![replica(0)], tables.collect::<Vec<_>>());
        decode_catalog(&[vec![1], bytes(&wire)].concat())
    };
    assert!(catalog(&[(1, "a"), (2, "b")], None).is_ok());
    assert!(catalog(&[(1, "a"), (2, "b")], Some((0, 3))).is_ok());
    assert_eq!(catalog(&[(1, "a")], Some((0, 0))), malformed("dot"));
    assert!(catalog(&[(1, "a"), (2, "a")], None).is_ok());
    assert_eq!(catalog(&[(1, "a"), (1, "b")], None), malformed("catalog"));
}

/// Frames `content` as `kind`, and decodes it as a connection would.
fn frame(kind: u8, content: &[u8]) -> Result<Frame, FrameError> {
    let payload = [&[1, kind], content].concat();
    let length = u32::try_from(payload.len()).unwrap().to_le_bytes();
    let header = [length, crc32c::crc32c(&payload).to_le_bytes()].concat();
    let header = FrameHeader::decode(*header.first_chunk().unwrap(), payload.len()).unwrap();
    decode_frame(header, &payload)
}

#[test]
fn a_comparison_needs_a_valid_table_and_sorted_keys() {
    let table = Dot::new(replica(1), 1);
    let vector: Vec<(ReplicaId, u64)> = Vec::new();
    let compare = |table: Dot, after: Option<&str>, to: Option<&str>| {
        frame(12, &bytes(&(1_u64, &vector, table, after, to, [0_u8; 16]))).map(drop)
    };
    let malformed = |what| Err(FrameError::Decode(DecodeError::Malformed { what }));
    assert_eq!(compare(table, Some("a"), Some("b")), Ok(()));
    assert_eq!(compare(table, Some("b"), Some("b")), malformed("comparison"));
    assert_eq!(compare(table, Some("c"), Some("b")), malformed("comparison"));
    assert_eq!(compare(table, Some(".."), None), malformed("key"));
    assert_eq!(compare(Dot { seq: 0, ..table }, None, None), malformed("table"));

    let compared = |keys: &[&str]| {
        let items: Vec<(&str, [u8; 16])> = keys.iter().map(|key| (*key, [0; 16])).collect();
        frame(13, &bytes(&(1_u64, &vector, 1_u8, items, None::<&str>))).map(drop)
    };
    assert_eq!(compared(&["a", "b"]), Ok(()));
    for keys in [["b", "a"], ["a", "a"]] {
        assert_eq!(compared(&keys), malformed("comparison response"), "{keys:?}");
    }
}

#[test]
fn a_peer_row_is_validated_like_client_input() {
    let written = |text: &str| {
        let value = Some(JsonText::from_checked(text)).into();
        let dot = Dot::new(replica(1), 1);
        let entry = CellEntry::new(WriteId { stamp: HybridTimestamp::ZERO, dot }, value);
        let live = Live::from_entries(vec![entry]);
        let state = TypeState::Register(RegisterState { live, kept: None });
        encode_row(&ItemState::from_parts([(replica(1), 1)].into_iter().collect(), state)).unwrap()
    };
    let vector: Vec<(ReplicaId, u64)> = Vec::new();
    let offered = |row: &[u8]| frame(15, &bytes(&(1_u64, &vector, 1_u32, 1_u8, row))).map(drop);
    assert_eq!(offered(&written("[1]")), Ok(()));
    let deep = "[".repeat(65) + &"]".repeat(65);
    for text in ["", "{", "1 2", r#"{"a":1,"a":2}"#, &deep] {
        // The row is accepted from the store but refused from a peer.
        assert!(decode_row(&written(text)).is_ok());
        let refused = FrameError::Decode(DecodeError::Malformed { what: "JSON" });
        assert_eq!(offered(&written(text)), Err(refused), "{text}");
    }
    assert!(offered(b"\x01\x00").is_err() && offered(b"").is_err());
}

#[test]
fn a_definition_of_version_2_has_one_form_and_counts_that_fit() {
    let decode = |altered: WireDot, mode: &str, version_and_strategy: &[u8]| {
        let names = ("users", "counter", "merge", mode, "eventual", Vec::<&str>::new());
        let no_reign = [0; 5];
        let definition = [&bytes(&names), version_and_strategy, &no_reign].concat();
        let table: (WireDot, _, _) = ((1, 7), Some(altered), definition);
        decode_change(&change_bytes(&[], 6, &bytes(&table))).map(|_| ())
    };
    let (own, other) = ((0, 1), (0, 2));
    assert_eq!(decode(own, "quorum", &[2, 2, 3, 2, 2, 1]), Ok(()));
    assert_eq!(decode(other, "quorum", &[2, 2, 3, 2, 2, 1]), malformed("definition"));
    for [n, w, r] in [[3, 0, 2], [3, 4, 2], [3, 2, 4], [65, 2, 2]] {
        assert_eq!(decode(own, "quorum", &[2, 2, n, w, r, 1]), malformed("definition"));
    }
    assert_eq!(decode(own, "multi_leader", &[2, 0]), malformed("definition"));
    let later = DecodeError::UnknownVersion { what: "definition", version: 11 };
    assert_eq!(decode(own, "quorum", &[11]), Err(later));
}
