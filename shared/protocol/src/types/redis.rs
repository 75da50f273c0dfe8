//! A Redis key's delta has an optional clearing, one write to the root cell and the touched leaves. Its row has all
//! cells. Leaves ascend by path.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use tombolo_causality::HybridTimestamp;
use tombolo_datatypes::redis::{
    Action, Amount, Block, BlockId, Clearing, ElementWrite, Increments, KeyWrite, Kind, LeafRole,
    Levels, Reset, Share, Spared, is_score,
};
use tombolo_datatypes::{CellDelta, CellMap, Crdt, Live, Path, RedisDelta, RedisState};

use super::{Format, RowOrigin};
use crate::envelope::{INITIAL_CAPACITY, append, take};
use crate::live::{decode_live, encode_live};
use crate::page::{DecodedLeaf, LeafFormat};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{FormatViolation, ascending, require};
use crate::wire::{WireStamp, raw};
use crate::{DecodeError, EncodeError};

const WHAT: &str = "Redis key";

/// The first byte of a delta with a clearing. Any other begins with 0 or 1.
const CLEARING: u8 = 2;

#[derive(Serialize, Deserialize)]
struct NameV1<'a>(#[serde(serialize_with = "raw")] &'a [u8]);

#[derive(Serialize, Deserialize)]
enum SparedV1<'a> {
    Nothing,
    Kind(u8),
    Elements(u8, #[serde(borrow)] Vec<NameV1<'a>>),
    Outside(#[serde(borrow)] NameV1<'a>, #[serde(borrow)] NameV1<'a>),
}

#[derive(Serialize, Deserialize)]
enum ActionV1<'a> {
    Set(#[serde(serialize_with = "raw")] &'a [u8]),
    Delete,
    Expire(WireStamp),
    Update,
    Evict,
    ExpireEarly(WireStamp),
}

/// The action, the kind, the deadline and the latest deletion.
type KeyV1<'a> = (ActionV1<'a>, Option<u8>, Option<u64>, WireStamp);

/// Twice the kind, plus 1 for increments; and the element's name.
#[derive(Serialize, Deserialize)]
struct PathV1<'a>(u8, #[serde(serialize_with = "raw")] &'a [u8]);

#[derive(Serialize, Deserialize)]
enum ElementV1<'a> {
    Value(#[serde(serialize_with = "raw")] &'a [u8]),
    /// A share's start, total and last increment; and each reset's write, start and total.
    Increments(Option<(u64, i128, i128)>, Vec<(WireDot, u64, i128)>),
    /// The generation, the bytes of one plane, and the planes.
    Block(WireStamp, usize, #[serde(serialize_with = "raw")] &'a [u8]),
}

/// The facts about a leaf that decide which writes it can hold.
type Leaf = (Kind, LeafRole, Option<BlockId>);

impl Format for RedisState {
    const KIND: u8 = 9;
    const LEAF_FORMAT: Option<LeafFormat<ElementWrite>> =
        Some(LeafFormat { encode: encode_leaf, decode: decode_leaf });

    fn encode_delta(
        delta: &RedisDelta,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError> {
        let key = delta.key.as_deref().map(encode_key).transpose()?;
        let mut out = Vec::with_capacity(INITIAL_CAPACITY);
        if let Some(Clearing { seen, spared }) = delta.clears.as_deref() {
            out = append(WHAT, out, &(CLEARING, replicas.vector(seen)?, encode_spared(spared)?))?;
        }
        out = append(WHAT, out, &key)?;
        for (path, touch) in &delta.touched {
            out = encode_touch(out, path, touch, replicas)?;
        }
        Ok(out)
    }

    fn decode_delta(
        mut bytes: &[u8],
        replicas: ReplicaLookup<'_>,
    ) -> Result<RedisDelta, DecodeError> {
        let mut clears = None;
        if let [CLEARING, clearing @ ..] = bytes {
            let ((seen, spared), after) = take::<(Vec<_>, _)>(WHAT, clearing)?;
            let seen = replicas.vector(&seen)?;
            clears = Some(Box::new(Clearing { seen, spared: decode_spared(spared)? }));
            bytes = after;
        }
        let (key, mut rest) = take::<Option<_>>(WHAT, bytes)?;
        let mut touched = BTreeMap::new();
        while !rest.is_empty() {
            let ((path, replaced, write), after) = take::<(_, Vec<_>, Option<_>)>(WHAT, rest)?;
            rest = after;
            let (path, leaf) = decode_path(&path, touched.keys().next_back())?;
            let content = write.map(|write| decode_element(leaf, write, replicas)).transpose()?;
            touched.insert(path, CellDelta { replaced: replicas.dots(&replaced)?, content });
        }
        Ok(RedisDelta { key: key.map(decode_key).transpose()?.map(Box::new), clears, touched })
    }

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let (root, leaves) = self.cells();
        let root = encode_live(root, replicas, |write, _| encode_key(write))?;
        let mut out = append(WHAT, Vec::with_capacity(INITIAL_CAPACITY), &root)?;
        for (path, cell) in leaves.into_iter().flat_map(CellMap::iter) {
            out = encode_leaf(out, path, cell, replicas)?;
        }
        Ok(out)
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        _: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let (root, mut rest) = take(WHAT, bytes)?;
        let mut cells = Vec::new();
        while !rest.is_empty() {
            let ((path, cell), after) = take::<(_, Vec<_>)>(WHAT, rest)?;
            rest = after;
            require(WHAT, !cell.is_empty())?;
            let (path, leaf) = decode_path(&path, cells.last().map(|(path, _)| path))?;
            let cell = decode_live(cell, replicas, |write| decode_element(leaf, write, replicas))?;
            cells.push((path, cell));
        }
        Ok(Self::from_parts(decode_live(root, replicas, decode_key)?, cells.into_iter().collect()))
    }
}

fn encode_spared(spared: &Spared) -> Result<SparedV1<'_>, EncodeError> {
    Ok(match spared {
        Spared::Nothing => SparedV1::Nothing,
        Spared::Kind(kind) => SparedV1::Kind(*kind as u8),
        Spared::Outside(names) => SparedV1::Outside(NameV1(names.start()), NameV1(names.end())),
        Spared::Elements(kind, names) => {
            ascending(WHAT, names.iter())?;
            SparedV1::Elements(*kind as u8, names.iter().map(|name| NameV1(name)).collect())
        }
    })
}

fn decode_spared(spared: SparedV1<'_>) -> Result<Spared, DecodeError> {
    Ok(match spared {
        SparedV1::Nothing => Spared::Nothing,
        SparedV1::Kind(kind) => Spared::Kind(decode_kind(kind)?),
        SparedV1::Outside(first, last) => Spared::Outside((first.0.into()..=last.0.into()).into()),
        SparedV1::Elements(kind, names) => {
            ascending(WHAT, names.iter().map(|name| name.0))?;
            Spared::Elements(decode_kind(kind)?, names.iter().map(|name| name.0.into()).collect())
        }
    })
}

fn decode_kind(number: u8) -> Result<Kind, DecodeError> {
    Kind::ALL.get(usize::from(number)).copied().ok_or(DecodeError::Malformed { what: WHAT })
}

fn encode_path(kind: Kind, name: &[u8], role: LeafRole) -> PathV1<'_> {
    PathV1(2 * kind as u8 + u8::from(role == LeafRole::Increments), name)
}

fn decode_path(
    PathV1(leaf, name): &PathV1<'_>,
    before: Option<&Path>,
) -> Result<(Path, Leaf), DecodeError> {
    let kind = decode_kind(leaf / 2)?;
    let role = if leaf % 2 == 0 { LeafRole::Values } else { LeafRole::Increments };
    let path = Path::redis(kind, name, role);
    let block = path.block();
    require(
        WHAT,
        before < Some(&path) && (kind != Kind::String || name.is_empty() || block.is_some()),
    )?;
    Ok((path, (kind, role, block)))
}

fn check_key(write: &KeyWrite) -> Result<(), FormatViolation> {
    let fits = match write.action {
        Action::Set(_) => write.kind == Some(Kind::String),
        Action::Delete => true,
        Action::Evict => write.kind.is_none(),
        Action::ExpireEarly(_) => write.kind.is_some() && write.deadline.is_some(),
        Action::Expire(_) | Action::Update => write.kind.is_some(),
    };
    require(WHAT, fits && write.deadline != Some(0))
}

fn encode_key(write: &KeyWrite) -> Result<KeyV1<'_>, EncodeError> {
    check_key(write)?;
    let action = match &write.action {
        Action::Set(value) => ActionV1::Set(value),
        Action::Delete => ActionV1::Delete,
        Action::Expire(of) => ActionV1::Expire(of.to_wide_bits()),
        Action::Update => ActionV1::Update,
        Action::Evict => ActionV1::Evict,
        Action::ExpireEarly(of) => ActionV1::ExpireEarly(of.to_wide_bits()),
    };
    Ok((action, write.kind.map(|kind| kind as u8), write.deadline, write.deleted.to_wide_bits()))
}

fn decode_key((action, kind, deadline, deleted): KeyV1<'_>) -> Result<KeyWrite, DecodeError> {
    let action = match action {
        ActionV1::Set(value) => Action::Set(value.into()),
        ActionV1::Delete => Action::Delete,
        ActionV1::Expire(of) => Action::Expire(HybridTimestamp::from_wide_bits(of)),
        ActionV1::Update => Action::Update,
        ActionV1::Evict => Action::Evict,
        ActionV1::ExpireEarly(of) => Action::ExpireEarly(HybridTimestamp::from_wide_bits(of)),
    };
    let kind = kind.map(decode_kind).transpose()?;
    let deleted = HybridTimestamp::from_wide_bits(deleted);
    let write = KeyWrite { action, kind, deadline, deleted };
    check_key(&write)?;
    Ok(write)
}

fn check_element((kind, role, block): Leaf, write: &ElementWrite) -> Result<(), FormatViolation> {
    let fits = match (kind, role, write) {
        (Kind::Hash | Kind::List | Kind::Stream, LeafRole::Values, ElementWrite::Value(_)) => true,
        (Kind::Set, LeafRole::Values, ElementWrite::Value(value)) => value.is_empty(),
        (Kind::SortedSet, LeafRole::Values, ElementWrite::Value(value)) => is_score(value),
        (
            Kind::String | Kind::Hash | Kind::SortedSet,
            LeafRole::Increments,
            ElementWrite::Increments(increments),
        ) => {
            ascending(WHAT, increments.resets.iter().map(|reset| reset.share.replica))?;
            increments.resets.iter().all(|reset| (1..=reset.share.seq).contains(&reset.start))
        }
        (_, _, ElementWrite::Block(write)) => block.is_some_and(|id| write.fits(id.kind)),
        _ => false,
    };
    require(WHAT, fits)
}

fn encode_element<'a>(
    leaf: Leaf,
    write: &'a ElementWrite,
    replicas: &mut ReplicaTable,
) -> Result<ElementV1<'a>, EncodeError> {
    check_element(leaf, write)?;
    Ok(match write {
        ElementWrite::Value(value) => ElementV1::Value(value),
        ElementWrite::Increments(increments) => {
            let mut resets = Vec::new();
            for Reset { share, start, total } in &increments.resets {
                resets.push((replicas.dot(*share)?, *start, total.0));
            }
            ElementV1::Increments(
                increments.share.map(|share| (share.start, share.total.0, share.by.0)),
                resets,
            )
        }
        ElementWrite::Block(block) => {
            let Block { generation, levels } = &**block;
            ElementV1::Block(generation.to_wide_bits(), levels.width(), levels.planes())
        }
    })
}

fn decode_element(
    leaf: Leaf,
    wire: ElementV1<'_>,
    replicas: ReplicaLookup<'_>,
) -> Result<ElementWrite, DecodeError> {
    let write = match wire {
        ElementV1::Value(value) => ElementWrite::Value(value.into()),
        ElementV1::Increments(share, wire) => {
            let mut resets = Vec::new();
            for (share, start, total) in wire {
                resets.push(Reset { share: replicas.dot(share)?, start, total: Amount(total) });
            }
            let share = share.map(|(start, total, by)| Share {
                start,
                total: Amount(total),
                by: Amount(by),
            });
            ElementWrite::Increments(Increments { share, resets }.into())
        }
        ElementV1::Block(generation, width, planes) => {
            let generation = HybridTimestamp::from_wide_bits(generation);
            let levels =
                Levels::from_parts(width, planes).ok_or(DecodeError::Malformed { what: WHAT })?;
            ElementWrite::Block(Block { generation, levels }.into())
        }
    };
    check_element(leaf, &write)?;
    Ok(write)
}

fn encode_touch(
    out: Vec<u8>,
    path: &Path,
    touch: &CellDelta<ElementWrite>,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    let mut replaced = SmallVec::<[WireDot; 2]>::new();
    for dot in &touch.replaced {
        replaced.push(replicas.dot(*dot)?);
    }
    path.with_redis_parts(|kind, name, role| {
        let leaf = (kind, role, path.block());
        let write = touch.content.as_ref().map(|write| encode_element(leaf, write, replicas));
        append(WHAT, out, &(encode_path(kind, name, role), replaced.as_slice(), write.transpose()?))
    })
}

fn encode_leaf(
    out: Vec<u8>,
    path: &Path,
    cell: &Live<ElementWrite>,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    path.with_redis_parts(|kind, name, role| {
        let cell = encode_live(cell, replicas, |write, replicas| {
            encode_element((kind, role, path.block()), write, replicas)
        })?;
        append(WHAT, out, &(encode_path(kind, name, role), cell))
    })
}

fn decode_leaf<'a>(bytes: &'a [u8], replicas: ReplicaLookup<'_>) -> DecodedLeaf<'a, ElementWrite> {
    let ((path, cell), rest) = take(WHAT, bytes)?;
    let (path, leaf) = decode_path(&path, None)?;
    Ok((path, decode_live(cell, replicas, |write| decode_element(leaf, write, replicas))?, rest))
}
