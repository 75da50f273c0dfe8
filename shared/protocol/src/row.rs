//! A row stores one item's state. Equal states have equal bytes.
//!
//! The second byte flags an item that is contested or expires, so a writer can update the lists of such items
//! without decoding the row that it replaces.

use serde::{Deserialize, Serialize};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_datatypes::{Deadlines, ItemState, StoredDecision, TypeState, UndoLog};

use crate::envelope::{INITIAL_CAPACITY, append, decode_exact, strip_version, take};
use crate::head::{HAS_UNDO_LOG, HEAD};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::require;
use crate::settled::{decode_row_decisions, encode_row_decisions, load_decisions};
use crate::tentative::{decode_and_apply, decode_undo_log, encode_writes};
use crate::types::{self, RowOrigin};
use crate::wire::{RowV1, raw};
use crate::{DecodeError, EncodeError, deadline};

pub(crate) const VERSION: u8 = 1;
/// The version of a row that uses its file's shared replica table.
pub(crate) const COMPACT: u8 = 2;
/// The version of a row with an undo log.
const TENTATIVE: u8 = 3;
/// The version of a row that is only its undo log. No state file has one.
const BASE_AND_WRITES: u8 = 4;
/// The flags of the second byte.
pub(crate) const CONTESTED: u8 = 1;
pub(crate) const EXPIRES: u8 = 2;
const WHAT: &str = "row";

/// Encodes the state of an item.
pub fn encode_row(state: &ItemState) -> Result<Vec<u8>, EncodeError> {
    let row = encode_without_undo_log(state)?;
    let Some(UndoLog { base, writes }) = state.undo_log() else { return Ok(row) };
    let base = encode_without_undo_log(base)?;
    encode_writes(
        append(WHAT, header(TENTATIVE, state), &TentativeRowV3 { row: &row, base: &base })?,
        writes,
    )
}

/// Works like [`encode_row`], for a peer or a journal. An item with an undo log is encoded once and not twice,
/// if the reader gets exactly its state by applying the writes.
pub fn encode_short_row(state: &ItemState) -> Result<Vec<u8>, EncodeError> {
    match state.undo_log() {
        Some(undo) if undo.clone().redo() == *state => {
            let base = encode_without_undo_log(&undo.base)?;
            encode_writes(
                append(WHAT, header(BASE_AND_WRITES, state), &BaseRow(&base))?,
                &undo.writes,
            )
        }
        _ => encode_row(state),
    }
}

/// A row of version 1, which tentative writes follow.
#[derive(Serialize, Deserialize)]
struct BaseRow<'a>(#[serde(borrow, serialize_with = "raw")] &'a [u8]);

/// The head of a row with an undo log. Both fields are rows of version 1, and the writes follow.
#[derive(Serialize, Deserialize)]
struct TentativeRowV3<'a> {
    #[serde(borrow, serialize_with = "raw")]
    row: &'a [u8],
    #[serde(borrow, serialize_with = "raw")]
    base: &'a [u8],
}

fn encode_without_undo_log(state: &ItemState) -> Result<Vec<u8>, EncodeError> {
    let mut replicas = ReplicaTable::default();
    let context = replicas.vector(state.context())?;
    let encoded = encode_state(Vec::new(), state, &mut replicas)?;
    let row = append(WHAT, header(VERSION, state), replicas.replicas())?;
    let mut row = append(WHAT, row, &context)?;
    row.extend_from_slice(&encoded);
    Ok(row)
}

/// A context with fixed-width sequences. If rows grew with their sequences, all pages of a full file would
/// split at once and stay half empty.
type FixedContext = Vec<(u32, [u8; 8])>;

/// Encodes a row against a shared replica table, adding any new replicas to it.
pub(crate) fn encode_compact_row(
    state: &ItemState,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    let context = replicas.vector(state.context())?.into_iter();
    let context: FixedContext = context.map(|(at, seq)| (at, seq.to_le_bytes())).collect();
    let row = append(WHAT, header(COMPACT, state), &context)?;
    replicas.relative_to(state.context(), |replicas| encode_state(row, state, replicas))
}

fn flags(state: &ItemState) -> u8 {
    CONTESTED * u8::from(state.is_contested())
        + EXPIRES * u8::from(state.collectable_at().is_some())
}

fn header(version: u8, state: &ItemState) -> Vec<u8> {
    let mut header = Vec::with_capacity(INITIAL_CAPACITY);
    header.extend([version, flags(state)]);
    header
}

fn encode_state(
    out: Vec<u8>,
    state: &ItemState,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    let (kind, body) = deadline::encode_state(state, replicas)?;
    let decisions = encode_row_decisions(state, replicas)?;
    append(WHAT, out, &RowV1 { kind, body: &body, decisions })
}

/// Decodes a stored row. It relies on the store's checksums and does not validate the JSON.
pub fn decode_row(bytes: &[u8]) -> Result<ItemState, DecodeError> {
    decode(bytes, RowOrigin::Store)
}

/// Decodes a peer's row, validating its JSON like a client's.
pub(crate) fn decode_peer_row(bytes: &[u8]) -> Result<ItemState, DecodeError> {
    decode(bytes, RowOrigin::Peer)
}

/// The inverse of [`encode_compact_row`], for the store's own rows.
pub(crate) fn decode_compact_row(
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
) -> Result<ItemState, DecodeError> {
    let (flag, rest) = split_header(COMPACT, bytes)?;
    let (context, encoded) = take::<FixedContext>(WHAT, rest)?;
    let context = context.into_iter().map(|(at, seq)| (at, u64::from_le_bytes(seq)));
    let context = replicas.vector(&context.collect::<Vec<_>>())?;
    let decoded = decode_state(encoded, replicas.relative_to(&context), RowOrigin::Store)?;
    with_context(flag, context, decoded)
}

fn decode(bytes: &[u8], source: RowOrigin) -> Result<ItemState, DecodeError> {
    if let [BASE_AND_WRITES, flag, rest @ ..] = bytes {
        let (BaseRow(base), writes) = take(WHAT, rest)?;
        let state = decode_and_apply(decode_without_undo_log(base, source)?, writes)?;
        types::check_state(state.value())?;
        require(WHAT, *flag == flags(&state))?;
        return Ok(state);
    }
    if !row_is_tentative(bytes) {
        return decode_without_undo_log(bytes, source);
    }
    let (flag, rest) = split_header(TENTATIVE, bytes)?;
    let (TentativeRowV3 { row, base }, writes) = take(WHAT, rest)?;
    let state = decode_without_undo_log(row, source)?;
    require(WHAT, flag == flags(&state))?;
    decode_undo_log(state, decode_without_undo_log(base, source)?, writes)
}

fn decode_without_undo_log(bytes: &[u8], source: RowOrigin) -> Result<ItemState, DecodeError> {
    let (flag, rest) = split_header(VERSION, bytes)?;
    let (replicas, rest) = take::<Vec<ReplicaId>>(WHAT, rest)?;
    let (context, encoded) = take::<Vec<WireDot>>(WHAT, rest)?;
    let replicas = ReplicaLookup::new(&replicas)?;
    with_context(flag, replicas.vector(&context)?, decode_state(encoded, replicas, source)?)
}

fn split_header(version: u8, bytes: &[u8]) -> Result<(u8, &[u8]), DecodeError> {
    let (flag, rest) =
        strip_version(WHAT, version, bytes)?.split_first().ok_or(DecodeError::EndsEarly)?;
    Ok((*flag, rest))
}

fn with_context(
    flag: u8,
    context: VersionVector,
    (value, deadlines, decisions): (TypeState, Deadlines, Vec<StoredDecision>),
) -> Result<ItemState, DecodeError> {
    let mut state = ItemState::from_parts(context, value);
    state.load_deadlines(deadlines);
    load_decisions(&mut state, decisions)?;
    types::check_state(state.value())?;
    require(WHAT, flag == flags(&state))?;
    Ok(state)
}

fn decode_state(
    encoded: &[u8],
    replicas: ReplicaLookup<'_>,
    source: RowOrigin,
) -> Result<(TypeState, Deadlines, Vec<StoredDecision>), DecodeError> {
    let wire: RowV1<'_> = decode_exact(WHAT, encoded)?;
    let (value, deadlines) = deadline::decode_state(wire.kind, wire.body, replicas, source)?;
    Ok((value, deadlines, decode_row_decisions(&wire.decisions, replicas)?))
}

/// True if an encoded row holds a contested item (see [`ItemState::is_contested`]).
pub fn row_is_contested(bytes: &[u8]) -> bool {
    matches!(bytes, [VERSION | COMPACT | TENTATIVE | BASE_AND_WRITES | HEAD, flags, ..] if flags & CONTESTED > 0)
}

/// True if an encoded row holds an item that expires (see [`ItemState::collectable_at`]).
pub fn row_has_deadline(bytes: &[u8]) -> bool {
    matches!(bytes, [VERSION | COMPACT | TENTATIVE | BASE_AND_WRITES | HEAD, flags, ..] if flags & EXPIRES > 0)
}

/// True if an encoded row has an undo log.
pub fn row_is_tentative(bytes: &[u8]) -> bool {
    matches!(bytes, [TENTATIVE | BASE_AND_WRITES, ..])
        || matches!(bytes, [HEAD, flags, ..] if flags & HAS_UNDO_LOG > 0)
}
