//! These fixtures cover every write to a Redis key, its row, and a message. The largest keys fit their formats.

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId};
use tombolo_datatypes::redis::stream::{
    GroupPosition, PendingEntry, StreamId, StreamSection, StreamTotals, pack_fields,
};
use tombolo_datatypes::redis::{Draft, Kind, LeafRole, Register, position_between, score_bytes};
use tombolo_datatypes::{DataType, Delta, ItemLimits, ItemState, Outcome, Path};
use tombolo_protocol::{
    KeyDigest, RedisAcquisitions, RedisMessage, decode_change, decode_row, encode_row, seal,
};
use tombolo_replication::{Body, Change, ItemDelta, ItemKey, Key, TableId};
use tombolo_resolvers::ResolverKind;

use super::changes::{change, eu, stamp, us};
use super::golden;

pub(crate) const NAMES: [&str; 10] = [
    "change-redis",
    "row-redis",
    "redis-message",
    "change-redis-clearing",
    "change-redis-stream",
    "row-redis-stream",
    "redis-acquisitions",
    "change-redis-blocks",
    "row-redis-blocks",
    "change-redis-late-blocks",
];

fn bytes(text: &str) -> Arc<[u8]> {
    text.as_bytes().into()
}

fn write(
    state: &mut ItemState,
    author: ReplicaId,
    limits: &ItemLimits,
    edit: &dyn Fn(&mut Draft),
) -> Delta {
    let mut draft = Draft::new(Some(Arc::new(state.clone())), 0);
    edit(&mut draft);
    let resolver = ResolverKind::Merge.resolver();
    let operation = draft.into_operation().unwrap();
    let delta = resolver.operate(state, author, operation, None, limits).unwrap();
    state.apply(Dot::new(author, state.context().get(&author) + 1), stamp(1), &delta);
    delta
}

fn change_of(deltas: Vec<Delta>) -> Change {
    let table = TableId(Dot::new(eu(), 1));
    let keys = ('a'..).map(|it| Key::new(&it.to_string()).unwrap());
    change(
        20,
        Body::Items(keys.zip(deltas).map(|(key, delta)| ItemDelta { table, key, delta }).collect()),
    )
}

#[test]
fn changes_and_rows() {
    let [mut state, mut other] = [DataType::Redis; 2].map(ItemState::new);
    let limits = ItemLimits::default();
    let begin = |draft: &mut Draft, kind, name, value| {
        draft.delete();
        draft.insert(kind, name, value);
    };
    let edits: [&dyn Fn(&mut Draft); 9] = [
        &|it| it.set(bytes("5"), Some(9_000)),
        &|it| it.increment(Kind::String, bytes(""), bytes("6")),
        &|it| it.increment(Kind::String, bytes(""), bytes("3.5")),
        &|it| it.set_deadline(None),
        &|it| assert!(it.delete()),
        &|it| begin(it, Kind::Set, bytes("m"), bytes("")),
        &|it| begin(it, Kind::List, position_between(None, None, 7), bytes("v")),
        &|it| begin(it, Kind::SortedSet, bytes("m"), score_bytes(0.1)),
        &|it| it.increment(Kind::SortedSet, bytes("m"), score_bytes(1.1)),
    ];
    let mut deltas = edits.map(|edit| write(&mut state, us(), &limits, edit)).to_vec();
    deltas.push(write(&mut other, eu(), &limits, &|it| {
        begin(it, Kind::Hash, [0xff].into(), bytes("v"));
    }));
    let mut dismissal = Delta::empty(DataType::Redis).unwrap();
    let field = Path::redis(Kind::Hash, &[0xff], LeafRole::Values);
    dismissal.settle(Some(&field), Dot::new(eu(), 1), Outcome::Dismissed);
    state.join(&other);
    state.apply(Dot::new(eu(), 2), stamp(2), &dismissal);
    deltas.push(dismissal);

    let change = change_of(deltas);
    assert_eq!(decode_change(&golden(NAMES[0], &seal(change.clone()).unwrap().bytes)), Ok(change));
    assert_eq!(decode_row(&golden(NAMES[1], &encode_row(&state).unwrap())), Ok(state));
}

#[test]
fn clearings() {
    let [mut state, mut hidden] = [DataType::Redis; 2].map(ItemState::new);
    let limits = ItemLimits { removal_bytes_max: 0, ..ItemLimits::default() };
    let add = |draft: &mut Draft, kind, name| drop(draft.insert(kind, bytes(name), bytes("")));
    write(&mut hidden, eu(), &limits, &|draft| add(draft, Kind::Hash, "f"));
    write(&mut state, us(), &limits, &|draft| add(draft, Kind::Set, "a"));
    write(&mut state, us(), &limits, &|draft| add(draft, Kind::Set, "b"));
    state.join(&hidden);
    let edits: [&dyn Fn(&mut Draft); 3] =
        [&|draft| add(draft, Kind::Set, "c"), &|draft| draft.retain(&[0..1, 2..3]), &|draft| {
            assert!(draft.delete());
        }];
    let deltas = edits.map(|edit| write(&mut state, us(), &limits, edit));
    assert!(deltas.iter().all(Delta::clears_leaves));
    assert!(!deltas[2].references_only(|dot| dot.replica == us()));
    let change = change_of(deltas.to_vec());
    assert_eq!(decode_change(&golden(NAMES[3], &seal(change.clone()).unwrap().bytes)), Ok(change));
}

#[test]
fn streams() {
    let mut state = ItemState::new(DataType::Redis);
    let limits = ItemLimits { removal_bytes_max: 0, ..ItemLimits::default() };
    let [deleted, first, last] = [8, 9, 10].map(|ms| StreamId { ms, seq: 417 });
    let fields = pack_fields(&["f", ""].map(bytes));
    let group = b"a b\xff";
    let pending = PendingEntry { delivered_ms: 11, deliveries: 2, consumer: bytes("c") };
    let elements = [
        (StreamSection::ENTRIES.with_id(first), fields.clone()),
        (StreamSection::ENTRIES.with_id(last), fields),
        (StreamSection::GROUPS.with_label(group), GroupPosition { last, read: None }.to_bytes()),
        (StreamSection::consumers(group).with_label(b"c"), bytes("11")),
        (StreamSection::owned(group, b"c").with_id(last), bytes("")),
        (StreamSection::pending(group).with_id(last), pending.to_bytes()),
        (
            StreamSection::TOTALS.with_label(b"us"),
            StreamTotals { last, added: 3, deleted }.to_bytes(),
        ),
    ];
    let addition = write(&mut state, us(), &limits, &|draft| {
        for (name, value) in elements.clone() {
            draft.insert(Kind::Stream, name, value);
        }
    });
    let trim = write(&mut state, us(), &limits, &|draft| draft.remove_range(0..1));
    assert!(trim.clears_leaves());
    let change = change_of(vec![addition, trim]);
    let sealed = seal(change.clone()).unwrap();
    assert_eq!(decode_change(&golden("change-redis-stream", &sealed.bytes)), Ok(change));
    assert_eq!(decode_row(&golden("row-redis-stream", &encode_row(&state).unwrap())), Ok(state));
}

/// All sizes are linear, so it tests a hundredth of the elements against a hundredth of the limits.
#[test]
fn a_large_collection_fits_its_limit_and_its_row_and_deletion_fit_a_change() {
    const SCALE: usize = 100;
    let defaults = ItemLimits::default();
    let limits = ItemLimits {
        item_bytes_max: defaults.item_bytes_max / SCALE,
        removal_bytes_max: usize::MAX,
        ..defaults
    };
    let bytes_max = defaults.change_bytes_max / SCALE;
    let check = |count: usize, add: &dyn Fn(&mut Draft, usize)| {
        let mut state = ItemState::new(DataType::Redis);
        write(&mut state, us(), &limits, &|it| (0..count / SCALE).for_each(|nth| add(it, nth)));
        let row = encode_row(&state).unwrap();
        assert!(row.len() <= bytes_max);
        let mut copy = ItemState::new(DataType::Redis);
        copy.join(&decode_row(&row).unwrap());
        assert_eq!(copy.reconcile(&mut state, |_| None), Ok(()));
        assert_eq!(copy, state);
        let deletion = write(&mut state, eu(), &limits, &|it| assert!(it.delete()));
        let estimate = deletion.bytes();
        assert!(
            (seal(change_of(vec![deletion])).unwrap().bytes.len()..=bytes_max).contains(&estimate)
        );
    };
    let name = |nth: usize, length: usize| bytes(&format!("{nth:0length$}"));
    check(100_000, &|it, nth| drop(it.insert(Kind::Hash, name(nth, 36), name(nth, 26))));
    check(100_000, &|it, nth| drop(it.insert(Kind::SortedSet, name(nth, 54), score_bytes(1.0))));
    check(100_000, &|it, nth| it.increment(Kind::SortedSet, name(nth, 14), score_bytes(1.0)));
    check(200_000, &|it, nth| {
        drop(it.insert(Kind::List, position_between(None, None, 2 * nth as u64), bytes("xxx")));
    });
}

#[test]
fn the_keys_of_pops_and_locks() {
    let item = ItemKey { table: TableId(Dot::new(us(), 7)), key: Key::new("jobs").unwrap() };
    let acquisitions = RedisAcquisitions(vec![KeyDigest::of(&item)]);
    let bytes = golden("redis-acquisitions", &acquisitions.encode());
    assert_eq!(RedisAcquisitions::decode(&bytes), Ok(acquisitions));
    assert!(RedisAcquisitions::decode(&bytes[..4]).is_err());
}

#[test]
fn blocks() {
    let mut state = ItemState::new(DataType::Redis);
    let edits: [&dyn Fn(&mut Draft); 4] = [
        &|draft| assert_eq!(draft.raise_registers(&[]), Ok(true)),
        &|draft| assert_eq!(draft.raise_registers(&[Register::of(b"a")]), Ok(true)),
        &|draft| assert!(!draft.set_bit(1033, true)),
        &|draft| assert!(draft.set_bit(1033, false)),
    ];
    let change =
        change_of(edits.map(|edit| write(&mut state, us(), &ItemLimits::default(), edit)).to_vec());
    let sealed = seal(change.clone()).unwrap();
    assert_eq!(decode_change(&golden("change-redis-blocks", &sealed.bytes)), Ok(change));
    assert_eq!(decode_row(&golden("row-redis-blocks", &encode_row(&state).unwrap())), Ok(state));
}

#[test]
fn blocks_beyond_16_mib() {
    let change = |offsets: &[usize]| {
        let edit =
            |draft: &mut Draft| offsets.iter().for_each(|at| assert!(!draft.set_bit(*at, true)));
        change_of(vec![write(
            &mut ItemState::new(DataType::Redis),
            us(),
            &ItemLimits::default(),
            &edit,
        )])
    };
    assert_eq!([(1 << 27) - 1, 1 << 27].map(|offset| change(&[offset]).protocol_min()), [5, 6]);
    let change = change(&[1 << 27, 1_024_000_000]);
    let sealed = seal(change.clone()).unwrap();
    assert_eq!(decode_change(&golden("change-redis-late-blocks", &sealed.bytes)), Ok(change));
}

#[test]
fn a_write_to_a_full_bitmap_or_hyperloglog_is_small() {
    let limits = ItemLimits::default();
    let check = |memory_bytes: usize, fill: &dyn Fn(&mut Draft), edit: &dyn Fn(&mut Draft)| {
        let mut state = ItemState::new(DataType::Redis);
        write(&mut state, us(), &limits, fill);
        let delta = write(&mut state, eu(), &limits, edit);
        let logged_bytes = seal(change_of(vec![delta])).unwrap().bytes.len();
        assert!(logged_bytes < 400, "{logged_bytes}");
        assert!(state.footprint().bytes < memory_bytes, "{:?}", state.footprint());
    };
    let set_last =
        |draft: &mut Draft, block: usize| assert!(!draft.set_bit(1024 * block + 1023, true));
    // A 16th of a mebibyte takes less than a 16th of 5 MiB.
    check((5 << 20) / 16, &|draft| (0..512).for_each(|block| set_last(draft, block)), &|draft| {
        assert!(!draft.set_bit(7, true));
    });
    let register = |number: u32| Register::of(&number.to_be_bytes());
    let mut registers: Vec<_> = (0..50_000).map(register).collect();
    registers.sort_unstable();
    check(40 << 10, &|draft| assert_eq!(draft.raise_registers(&registers), Ok(true)), &|draft| {
        assert!(
            (50_000..50_100).any(|number| draft.raise_registers(&[register(number)]) == Ok(true))
        );
    });
}

#[test]
fn a_published_message() {
    let after = [(eu(), 300)].into_iter().collect();
    let message = RedisMessage { connection: 7, after, content: b"reload" };
    let bytes = golden(NAMES[2], &message.encode().unwrap());
    assert_eq!(RedisMessage::decode(&bytes), Ok(message));
    assert!(RedisMessage::decode(&bytes[..4]).is_err());
}
