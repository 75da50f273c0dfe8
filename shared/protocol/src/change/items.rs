//! The body of most changes is a list of items, each with these fields in postcard's encoding:
//!
//! ```text
//! table: dot │ key: text │ ctx: [dot] │ kind u8 │ claim term and own time, as the kind says │ delta: bytes │ decisions: option
//! ```
//!
//! Replicas get their indexes in another order: first those of all deltas, then those of each item's `ctx`, table and
//! decisions.
//!
//! The items are encoded field by field, because a derived structure would allocate each of its lists twice.

use smallvec::SmallVec;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_datatypes::Delta;
use tombolo_replication::{ItemDelta, ItemKey, Key, TableId};

use super::check_delta;
use crate::deadline::{decode_delta, encode_delta};
use crate::envelope::append;
use crate::fields::{FieldReader, put_bytes, put_int};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::require;
use crate::settled::{decode_decisions, encode_decisions};
use crate::{DecodeError, EncodeError};

const WHAT: &str = "items";
/// Room for the numbers of an item, apart from its `ctx`.
const ITEM_BYTES: usize = 32;
const DOT_BYTES: usize = 12;
const NO_DECISIONS: u8 = 0;
/// The bit that a claim term sets in the kind of a delta.
const WITH_CLAIM_TERM: u8 = 16;
/// The bit that a write's own time sets.
const WITH_OWN_TIME: u8 = 32;

pub(super) fn encode_items<'a>(
    items: impl ExactSizeIterator<Item = (TableId, &'a Key, &'a Delta)> + Clone,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    // Most changes touch one item.
    let mut bodies = SmallVec::<[_; 1]>::with_capacity(items.len());
    let mut capacity = 0;
    for (_, key, delta) in items.clone() {
        let (kind, body) = encode_delta(delta, replicas)?;
        capacity += ITEM_BYTES + DOT_BYTES * delta.ctx.len() + key.as_str().len() + body.len();
        bodies.push((kind, body));
    }
    let mut out = Vec::with_capacity(capacity);
    put_int(&mut out, bodies.len() as u64);
    for ((table, key, delta), (kind, body)) in items.zip(&bodies) {
        let mut ctx = SmallVec::<[WireDot; 4]>::new();
        for dot in &delta.ctx {
            ctx.push(replicas.dot(*dot)?);
        }
        put_dot(&mut out, replicas.dot(table.0)?);
        put_bytes(&mut out, key.as_str().as_bytes());
        put_int(&mut out, ctx.len() as u64);
        for dot in &ctx {
            put_dot(&mut out, *dot);
        }
        put_kind(&mut out, *kind, delta);
        put_bytes(&mut out, body);
        match &delta.decisions {
            None => out.push(NO_DECISIONS),
            Some(decisions) => {
                out = append(WHAT, out, &Some(encode_decisions(decisions, replicas)?))?;
            }
        }
    }
    Ok(out)
}

/// Appends the kind of `delta`, and the rank that it carries.
fn put_kind(out: &mut Vec<u8>, kind: u8, delta: &Delta) {
    let at = out.len();
    out.push(kind);
    if delta.claim_term > 0 {
        out[at] |= WITH_CLAIM_TERM;
        put_int(out, delta.claim_term.into());
    }
    if delta.own_time > 0 {
        out[at] |= WITH_OWN_TIME;
        put_int(out, delta.own_time);
    }
}

fn put_dot(out: &mut Vec<u8>, (index, seq): WireDot) {
    put_int(out, index.into());
    put_int(out, seq);
}

pub(super) fn decode_items(
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
) -> Result<Vec<ItemDelta>, DecodeError> {
    let mut fields = FieldReader { what: WHAT, rest: bytes };
    let items = fields.list(|fields| decode_item(fields, replicas))?;
    fields.finish()?;
    Ok(items)
}

fn decode_item(
    fields: &mut FieldReader<'_>,
    replicas: ReplicaLookup<'_>,
) -> Result<ItemDelta, DecodeError> {
    let table = TableId(replicas.dot(fields.take()?)?);
    let key = decode_key(fields.take()?)?;
    let ctx = fields.list(|fields| replicas.dot(fields.take()?))?;
    let kind: u8 = fields.take()?;
    let mut claim_term = 0;
    if kind & WITH_CLAIM_TERM != 0 {
        claim_term = fields.take()?;
        require("claim term", claim_term > 0)?;
    }
    let mut own_time = 0;
    if kind & WITH_OWN_TIME != 0 {
        own_time = fields.take()?;
        require("own time", own_time > 0)?;
    }
    let kind = kind & !(WITH_CLAIM_TERM | WITH_OWN_TIME);
    let (body, deadline) = decode_delta(kind, fields.take()?, replicas)?;
    let decisions = match fields.take()? {
        Some(decisions) => Some(Box::new(decode_decisions(&decisions, replicas)?)),
        None => None,
    };
    let delta = Delta { ctx, body, claim_term, own_time, decisions, deadline };
    Ok(ItemDelta { table, key, delta })
}

pub(super) fn decode_key(text: &str) -> Result<Key, DecodeError> {
    Key::stored(text).map_err(|_| DecodeError::Malformed { what: "key" })
}

/// The checked and encoded items of a change that has no dot yet.
///
/// Encoding 100,000 cells takes too long for the leader. The items do not depend on the dot, only on the replicas
/// that the change lists before them. So another thread can encode them ahead.
#[derive(Debug)]
pub struct EncodedItems {
    pub(super) replicas_before: ReplicaTable,
    pub(super) replicas_after: ReplicaTable,
    pub(super) bytes: Vec<u8>,
}

impl EncodedItems {
    /// Encodes `deltas` for a change of `author` that depends on the replicas of `deps`.
    pub fn new(
        author: ReplicaId,
        deps: &VersionVector,
        deltas: &[(&ItemKey, &Delta)],
    ) -> Result<Self, EncodeError> {
        let items = deltas.iter().map(|(item, delta)| (item.table, &item.key, *delta));
        deltas.iter().try_for_each(|(_, delta)| check_delta(delta))?;
        let mut replicas = ReplicaTable::default();
        replicas.index(author)?;
        replicas.vector(deps)?;
        let replicas_before = replicas.clone();
        let bytes = encode_items(items, &mut replicas)?;
        Ok(Self { replicas_before, replicas_after: replicas, bytes })
    }
}
