//! These strategies generate the deltas and states of Redis keys.

use proptest::collection::{btree_set, vec};
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use tombolo_causality::HybridTimestamp;
use tombolo_datatypes::redis::{
    Action, Amount, Block, BlockId, BlockKind, Clearing, ElementWrite, Increments, KeyWrite, Kind,
    LeafRole, Levels, Reset, Share, Spared, score_bytes,
};
use tombolo_datatypes::{CellDelta, Path, RedisDelta, RedisState};

use super::values::{dots, live_with_decisions, number, stamp};

const BYTES: &[&[u8]] = &[b"", b"1.5", b"a\":1}", b"\\\n\0", b"a\xff", "é\u{fffd}".as_bytes()];

fn key() -> BoxedStrategy<KeyWrite> {
    let write = |(action, value, kind, deadline, [of, deleted]): (_, &[u8], _, _, [_; 2])| {
        let (action, kind) = match action {
            0 => (Action::Set(value.into()), Some(Kind::String)),
            1 => (Action::Delete, None),
            2 => (Action::Delete, Some(kind)),
            3 => (Action::Expire(of), Some(kind)),
            4 => (Action::Evict, None),
            _ => (Action::Update, Some(kind)),
        };
        KeyWrite { action, kind, deadline, deleted }
    };
    (0..6, select(BYTES), select(&Kind::ALL[..]), option::of(1..u64::MAX), [stamp(), stamp()])
        .prop_map(write)
        .boxed()
}

fn path() -> impl Strategy<Value = Path> {
    let part = select(&[LeafRole::Values, LeafRole::Increments][..]);
    (select(&Kind::ALL[..]), select(BYTES), part).prop_map(|(kind, name, part)| match kind {
        Kind::String if part == LeafRole::Values => {
            let kind = [BlockKind::Bits, BlockKind::Registers][name.len() % 2];
            BlockId { kind, number: name.len() }.path()
        }
        Kind::String => Path::redis(kind, b"", LeafRole::Increments),
        Kind::Set | Kind::List | Kind::Stream => Path::redis(kind, name, LeafRole::Values),
        Kind::Hash | Kind::SortedSet => Path::redis(kind, name, part),
    })
}

fn block(kind: BlockKind) -> impl Strategy<Value = ElementWrite> {
    (stamp(), 0..4_usize, 0..=6_usize, any::<[u8; 18]>()).prop_map(
        move |(stamp, width, depth, bytes)| {
            let generation = if kind == BlockKind::Bits { stamp } else { HybridTimestamp::ZERO };
            let levels = Levels::from_parts(width, &bytes[..width * depth]).unwrap();
            ElementWrite::Block(Block { generation, levels }.into())
        },
    )
}

fn element(path: &Path) -> BoxedStrategy<ElementWrite> {
    if let Some(id) = path.block() {
        return block(id.kind).boxed();
    }
    let (kind, _, part) = path.redis_parts();
    let score = select(&[0.0, -1.5, 1e299, f64::INFINITY][..]);
    let parts = (select(BYTES), score, option::of(number()), any::<[i128; 2]>(), dots());
    let write =
        parts.prop_map(move |(value, score, start, amounts, mut seen)| match (kind, part) {
            (Kind::Set, _) => ElementWrite::Value([].into()),
            (Kind::SortedSet, LeafRole::Values) => ElementWrite::Value(score_bytes(score)),
            (_, LeafRole::Values) => ElementWrite::Value(value.into()),
            (_, LeafRole::Increments) => {
                let [total, by] = amounts.map(Amount);
                seen.dedup_by_key(|dot| dot.replica);
                let resets = seen
                    .into_iter()
                    .map(|share| Reset { share, start: share.seq, total })
                    .collect();
                let share = start.map(|start| Share { start, total, by });
                ElementWrite::Increments(Increments { share, resets }.into())
            }
        });
    write.boxed()
}

fn clearing() -> impl Strategy<Value = Clearing> {
    let parts = (dots(), 0..4, select(&Kind::ALL[..]), btree_set(select(BYTES), 0..3));
    parts.prop_map(|(seen, form, kind, names)| {
        let spared = match form {
            0 => Spared::Nothing,
            1 => Spared::Kind(kind),
            2 => {
                let [first, last] = [names.first(), names.last()]
                    .map(|name| name.copied().unwrap_or_default().into());
                Spared::Outside((first..=last).into())
            }
            _ => Spared::Elements(kind, names.into_iter().map(Into::into).collect()),
        };
        Clearing { seen: seen.iter().map(|dot| (dot.replica, dot.seq)).collect(), spared }
    })
}

pub(crate) fn delta() -> BoxedStrategy<RedisDelta> {
    let touch = path().prop_flat_map(|path| (dots(), option::of(element(&path)), Just(path)));
    let touch = touch.prop_map(|(replaced, content, path)| (path, CellDelta { replaced, content }));
    (option::of(key()), option::of(clearing()), vec(touch, 0..4))
        .prop_map(|(key, clears, touched)| RedisDelta {
            key: key.map(Box::new),
            clears: clears.map(Box::new),
            touched: touched.into_iter().collect(),
        })
        .boxed()
}

pub(crate) fn state() -> BoxedStrategy<RedisState> {
    let leaf =
        path().prop_flat_map(|path| (Just(path.clone()), live_with_decisions(element(&path))));
    (live_with_decisions(key()), vec(leaf, 0..4))
        .prop_map(|(root, leaves)| RedisState::from_parts(root, leaves.into_iter().collect()))
        .boxed()
}
