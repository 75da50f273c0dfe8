//! An author encodes each change once, and its bytes then travel verbatim.
//!
//! Every region journals, ships, relays and hashes those bytes. So shipping only copies, a relay need not understand a
//! change, and a running hash means the same in every region. In return, each change names its replicas in full.
//! Journals and links shorten that by storing differences from a vector that they state once.

mod body;
mod decoder;
pub(crate) mod idempotency;
mod items;
pub(crate) mod recorded_conflict;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId};
use tombolo_datatypes::Delta;
use tombolo_replication::tentative::Tentative;
use tombolo_replication::{Body, Catalog, Change, Gate, SealedChange, SpanContext, TableId};

pub use self::decoder::ChangeDecoder;
pub use self::items::EncodedItems;
use crate::envelope::{INITIAL_CAPACITY, append, strip_version, take};
use crate::fields::FieldReader;
use crate::limits::{ITEMS_MAX, REPLACED_MAX};
use crate::replica_table::ReplicaTable;
use crate::rules::{FormatViolation, ascending, at_most, distinct, require};
use crate::settled::check_decisions;
use crate::wire::{ChangeV1, body_kind};
use crate::{DecodeError, EncodeError};

pub(crate) const VERSION: u8 = 1;
const WHAT: &str = "change";

/// Encodes `change` into its final bytes.
///
/// Fails if [`decode_change`] would reject the result. The caller must then write nothing.
pub fn seal(change: Change) -> Result<SealedChange, EncodeError> {
    seal_with(change, None)
}

/// Gives the same bytes as [`seal`]. `items` must have been encoded from the deltas of `change`.
pub fn seal_with(change: Change, items: Option<EncodedItems>) -> Result<SealedChange, EncodeError> {
    check(&change)?;
    let mut replicas = ReplicaTable::default();
    replicas.index(change.dot.replica)?;
    let deps = replicas.vector(&change.deps)?;
    let horizon = replicas.vector(&change.horizon)?;
    let (mut body_kind, mut body) = match items {
        Some(items) if items.replicas_before == replicas => {
            replicas = items.replicas_after;
            (body_kind::ITEMS, items.bytes)
        }
        _ => {
            check_deltas(&change)?;
            body::encode(&change.body, &mut replicas)?
        }
    };
    if let Some(Tentative { committed, increments }) = &change.tentative {
        body_kind = body_kind::TENTATIVE_ITEMS;
        body.splice(..0, append(WHAT, Vec::new(), &(committed, increments))?);
    }
    let idempotency = change.idempotency.as_ref();
    let idempotency = idempotency.map(|record| idempotency::encode(record, &mut replicas));
    let wire = ChangeV1 {
        seq: change.dot.seq,
        replicas: replicas.into_replicas(),
        stamp: change.stamp.to_wide_bits(),
        deps,
        horizon,
        body_kind,
        body: &body,
        idempotency: idempotency.transpose()?,
        span: change.span.map(|SpanContext { trace, span }| (trace, span)),
    };
    let mut out = Vec::with_capacity(body.len() + INITIAL_CAPACITY);
    out.push(VERSION);
    let bytes = append(WHAT, out, &wire)?.into();
    Ok(SealedChange { change, bytes })
}

/// Decodes a change that any region encoded with [`seal`].
pub fn decode_change(bytes: &[u8]) -> Result<Change, DecodeError> {
    ChangeDecoder::default().decode(bytes)
}

/// Decodes only the dot of a change.
pub fn change_dot(bytes: &[u8]) -> Result<Dot, DecodeError> {
    let (seq, rest) = take::<u64>(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
    let (replicas, rest) = take::<u64>(WHAT, rest)?;
    require(WHAT, seq > 0 && replicas > 0)?;
    let (author, _) = take::<ReplicaId>(WHAT, rest)?;
    Ok(Dot::new(author, seq))
}

/// Decodes only the stamp of a change.
pub fn change_stamp(bytes: &[u8]) -> Result<HybridTimestamp, DecodeError> {
    let mut fields = FieldReader { what: WHAT, rest: strip_version(WHAT, VERSION, bytes)? };
    let (_seq, replicas): (u64, u64) = fields.take()?;
    for _ in 0..replicas {
        // Borrowing a region's name is faster than checking it.
        let (_region, _incarnation, _partition): (&[u8], u64, u16) = fields.take()?;
    }
    Ok(HybridTimestamp::from_wide_bits(fields.take()?))
}

/// Checks the invariants that the types do not enforce, apart from those within deltas. The replica table checks dots and vectors.
fn check(change: &Change) -> Result<(), FormatViolation> {
    if let Some(Tentative { committed, increments }) = &change.tentative {
        let has_epoch = change.stamp.epoch().reign > 0;
        let has_items = matches!(&change.body, Body::Items(it) if increments.len() <= it.len());
        require("tentative change", has_items && has_epoch && *committed < change.dot.seq)?;
    }
    match &change.body {
        Body::Items(items) => {
            at_most("items of a change", items.len(), Change::DELTAS_MAX)?;
            distinct("items of a change", items.iter().map(|item| (&item.key, &item.table)))
        }
        Body::Define(definition) => {
            let is_original = definition.id == TableId(change.dot) && definition.altered.is_none();
            require("definition", is_original)
        }
        Body::Redefine(definition) => require("definition", definition.altered == Some(change.dot)),
        Body::RedefineMany(tables) => {
            at_most("tables of a change", tables.len(), Catalog::TABLES_MAX)?;
            distinct("tables of a change", tables.iter().map(|table| table.id))?;
            let are_altered = tables.iter().all(|table| table.altered == Some(change.dot));
            require("definitions", tables.len() > 1 && are_altered)
        }
        Body::Collect(horizon, times) => {
            require("cut", !horizon.is_empty() && times.expired_ms <= times.announced_ms)
        }
        Body::Upgrade(protocol) => require("protocol", *protocol >= Gate::FIRST_RECORDED),
        Body::ClaimTerm(term) => require("claim term", *term > 0),
        Body::Install(function) => require("function", function.installed_by == change.dot),
        Body::Drop(_)
        | Body::DeleteFunction(_)
        | Body::Alter { .. }
        | Body::Members(_)
        | Body::Loss(_)
        | Body::Start { .. } => Ok(()),
        Body::Spaces(records) => crate::space::check_changed(records, change.dot),
        Body::Announce(items) => at_most("items of a change", items.len(), ITEMS_MAX),
        Body::Stub(tables) => at_most("tables of a stub", tables.len(), ITEMS_MAX),
    }
}

fn check_deltas(change: &Change) -> Result<(), FormatViolation> {
    change.deltas().iter().try_for_each(|item| check_delta(&item.delta))
}

pub(crate) fn check_delta(delta: &Delta) -> Result<(), FormatViolation> {
    let check = |replaced: &[Dot]| {
        at_most("replaced dots of a delta", replaced.len(), REPLACED_MAX)?;
        ascending("replaced dots of a delta", replaced)
    };
    let mut checked = check(&delta.ctx);
    delta.visit_superseded_in_leaves(&mut |replaced| {
        if checked.is_ok() {
            checked = check(replaced);
        }
    });
    checked?;
    check_decisions(delta)
}
