//! A row stores one item's state. Equal states have equal bytes.
//!
//! The second byte flags a contested item, so a writer can update the index of contested items without
//! decoding the row that it replaces.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_datatypes::{
    CounterState, Element, FlagState, ItemState, JsonText, Presence, RegisterState, SetState,
    StoredDecision, TypeState, UndoLog, Write,
};

use crate::change::{decode_element, decode_json};
use crate::envelope::{INITIAL_CAPACITY, append, decode_exact, strip_version, take};
use crate::live::{
    decode_entry, decode_live, decode_write_id, encode_entry, encode_live, encode_write_id,
};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, require};
use crate::settled::{decode_row_decisions, encode_row_decisions, load_decisions};
use crate::tallies::{decode_tallies, encode_restarts, encode_tallies};
use crate::tentative::{decode_undo_log, encode_writes};
use crate::wire::{CounterRowV1, EntryV1, RegisterRowV1, RowV1, SetRowV1, WriteV1, raw, type_kind};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
/// The version of a row that uses its file's shared replica table.
pub(crate) const COMPACT: u8 = 2;
/// The version of a row with an undo log.
const TENTATIVE: u8 = 3;
const WHAT: &str = "row";
const REGISTER: &str = "register row";
const COUNTER: &str = "counter row";
const SET: &str = "set row";
const FLAG: &str = "flag row";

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

fn header(version: u8, state: &ItemState) -> Vec<u8> {
    let mut header = Vec::with_capacity(INITIAL_CAPACITY);
    header.extend([version, u8::from(state.is_contested())]);
    header
}

fn encode_state(
    out: Vec<u8>,
    state: &ItemState,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    let (kind, body) = match state.value() {
        TypeState::Register(register) => {
            (type_kind::REGISTER, encode_register(register, replicas)?)
        }
        TypeState::Counter(counter) => (type_kind::COUNTER, encode_counter(counter, replicas)?),
        TypeState::Set(set) => (type_kind::SET, encode_set(set, replicas)?),
        TypeState::Flag(flag) => {
            let live = encode_live(&flag.live, replicas, |value, _| Ok(*value))?;
            (type_kind::FLAG, append(FLAG, Vec::new(), &live)?)
        }
    };
    let decisions = encode_row_decisions(state, replicas)?;
    append(WHAT, out, &RowV1 { kind, body: &body, decisions })
}

/// A row's origin, which decides whether its JSON needs validation.
#[derive(Clone, Copy)]
enum RowSource {
    /// The local store, protected by its checksums.
    Store,
    /// A peer, whose input is untrusted.
    Peer,
}

impl RowSource {
    fn json(self, text: &str) -> Result<JsonText, DecodeError> {
        match self {
            Self::Store => Ok(JsonText::from_checked(text)),
            Self::Peer => decode_json(text),
        }
    }

    fn element(self, text: &str) -> Result<Element, DecodeError> {
        match self {
            Self::Store => Ok(Element::from_checked(text)),
            Self::Peer => decode_element(text),
        }
    }
}

/// Decodes a stored row. It relies on the store's checksums and does not validate the JSON.
pub fn decode_row(bytes: &[u8]) -> Result<ItemState, DecodeError> {
    decode(bytes, RowSource::Store)
}

/// Decodes a peer's row, validating its JSON like a client's.
pub(crate) fn decode_peer_row(bytes: &[u8]) -> Result<ItemState, DecodeError> {
    decode(bytes, RowSource::Peer)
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
    let decoded = decode_state(encoded, replicas.relative_to(&context), RowSource::Store)?;
    with_context(flag, context, decoded)
}

fn decode(bytes: &[u8], source: RowSource) -> Result<ItemState, DecodeError> {
    if !row_is_tentative(bytes) {
        return decode_without_undo_log(bytes, source);
    }
    let (flag, rest) = split_header(TENTATIVE, bytes)?;
    let (TentativeRowV3 { row, base }, writes) = take(WHAT, rest)?;
    let state = decode_without_undo_log(row, source)?;
    require(WHAT, flag == u8::from(state.is_contested()))?;
    decode_undo_log(state, decode_without_undo_log(base, source)?, writes)
}

fn decode_without_undo_log(bytes: &[u8], source: RowSource) -> Result<ItemState, DecodeError> {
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
    (value, decisions): (TypeState, Vec<StoredDecision>),
) -> Result<ItemState, DecodeError> {
    let mut state = ItemState::from_parts(context, value);
    load_decisions(&mut state, decisions)?;
    // This check needs the decisions, which determine the writes in effect.
    if let TypeState::Register(RegisterState { live, kept: Some(kept) }) = state.value() {
        require(REGISTER, !live.holds(&kept.dot))?;
    }
    require(WHAT, flag == u8::from(state.is_contested()))?;
    Ok(state)
}

fn decode_state(
    encoded: &[u8],
    replicas: ReplicaLookup<'_>,
    source: RowSource,
) -> Result<(TypeState, Vec<StoredDecision>), DecodeError> {
    let wire: RowV1<'_> = decode_exact(WHAT, encoded)?;
    let value = match wire.kind {
        type_kind::REGISTER => TypeState::Register(decode_register(wire.body, replicas, source)?),
        type_kind::COUNTER => TypeState::Counter(decode_counter(wire.body, replicas)?),
        type_kind::SET => TypeState::Set(decode_set(wire.body, replicas, source)?),
        type_kind::FLAG => {
            let live: Vec<EntryV1<bool>> = decode_exact(FLAG, wire.body)?;
            TypeState::Flag(FlagState { live: decode_live(live, replicas, Ok)? })
        }
        kind => return Err(DecodeError::UnknownKind { what: "rows", kind }),
    };
    Ok((value, decode_row_decisions(&wire.decisions, replicas)?))
}

/// True if an encoded row holds a contested item (see [`ItemState::is_contested`]).
pub fn row_is_contested(bytes: &[u8]) -> bool {
    matches!(bytes, [VERSION | COMPACT | TENTATIVE, 1, ..])
}

/// True if an encoded row has an undo log.
pub fn row_is_tentative(bytes: &[u8]) -> bool {
    matches!(bytes, [TENTATIVE, ..])
}

fn encode_register(
    register: &RegisterState,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    let live = encode_live(&register.live, replicas, write_wire)?;
    let kept = register.kept.as_deref();
    require(REGISTER, kept.is_none_or(|kept| !register.live.holds(&kept.dot)))?;
    let kept = kept.map(|kept| encode_entry(kept, replicas, write_wire)).transpose()?;
    append(REGISTER, Vec::new(), &RegisterRowV1 { live, kept })
}

fn decode_register(
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
    source: RowSource,
) -> Result<RegisterState, DecodeError> {
    let wire: RegisterRowV1<'_> = decode_exact(REGISTER, bytes)?;
    let write = |wire: WriteV1<'_>| decode_write(&wire, replicas, source);
    let live = decode_live(wire.live, replicas, write)?;
    let kept = wire.kept.map(|kept| decode_entry(kept, replicas, write)).transpose()?;
    Ok(RegisterState { live, kept: kept.map(Box::new) })
}

fn write_wire<'a>(
    write: &'a Write,
    replicas: &mut ReplicaTable,
) -> Result<WriteV1<'a>, EncodeError> {
    Ok(match (&write.value, &write.generation) {
        (None, None) => WriteV1::Deleted,
        (Some(value), None) => WriteV1::Put(value.as_str()),
        (Some(value), Some(generation)) => {
            let (dot, stamp) = encode_write_id(**generation, replicas)?;
            WriteV1::PutInGeneration(dot, stamp, value.as_str())
        }
        (None, Some(_)) => return Err(EncodeError::Malformed { what: REGISTER }),
    })
}

fn decode_write(
    wire: &WriteV1<'_>,
    replicas: ReplicaLookup<'_>,
    source: RowSource,
) -> Result<Write, DecodeError> {
    let (value, generation) = match *wire {
        WriteV1::Deleted => (None, None),
        WriteV1::Put(value) => (Some(value), None),
        WriteV1::PutInGeneration(dot, stamp, value) => {
            (Some(value), Some(Box::new(decode_write_id((dot, stamp), replicas)?)))
        }
    };
    Ok(Write { value: value.map(|text| source.json(text)).transpose()?, generation })
}

/// The restart sequences of the totals and of the bases. Omitted if no tally has restarted.
type Restarts = (Vec<WireDot>, Vec<WireDot>);

fn encode_counter(
    counter: &CounterState,
    replicas: &mut ReplicaTable,
) -> Result<Vec<u8>, EncodeError> {
    let totals = encode_tallies(&counter.totals, replicas)?;
    let bases = encode_tallies(&counter.bases, replicas)?;
    let live = encode_live(&counter.live, replicas, |(), _| Ok(()))?;
    let restarts =
        [&counter.totals, &counter.bases].map(|tallies| encode_restarts(tallies, replicas));
    let [of_totals, of_bases] = restarts;
    let restarts = (of_totals?, of_bases?);
    let out = append(COUNTER, Vec::new(), &CounterRowV1 { totals, bases, live })?;
    if restarts == Restarts::default() { Ok(out) } else { append(COUNTER, out, &restarts) }
}

fn decode_counter(bytes: &[u8], replicas: ReplicaLookup<'_>) -> Result<CounterState, DecodeError> {
    let (row, rest) = take::<CounterRowV1>(COUNTER, bytes)?;
    let (of_totals, of_bases) = if rest.is_empty() {
        Restarts::default()
    } else {
        let restarts: Restarts = decode_exact(COUNTER, rest)?;
        require(COUNTER, restarts != Restarts::default())?;
        restarts
    };
    Ok(CounterState {
        totals: decode_tallies(&row.totals, &of_totals, replicas)?,
        bases: decode_tallies(&row.bases, &of_bases, replicas)?,
        live: decode_live(row.live, replicas, Ok)?,
    })
}

fn encode_set(set: &SetState, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
    let elements = set.elements.iter().map(|(element, live)| {
        require(SET, live.all().len() > 0)?;
        let live = encode_live(live, replicas, |presence, _| Ok(*presence == Presence::Added))?;
        Ok((element.text().as_str(), live))
    });
    let elements = elements.collect::<Result<_, EncodeError>>()?;
    let live = encode_live(&set.live, replicas, |(), _| Ok(()))?;
    append(SET, Vec::new(), &SetRowV1 { elements, live })
}

fn decode_set(
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
    source: RowSource,
) -> Result<SetState, DecodeError> {
    let row: SetRowV1<'_> = decode_exact(SET, bytes)?;
    let elements = row.elements.into_iter().map(|(element, live)| {
        require(SET, !live.is_empty())?;
        let presence = |added| Ok(if added { Presence::Added } else { Presence::Removed });
        Ok((source.element(element)?, decode_live(live, replicas, presence)?))
    });
    let elements: Vec<_> = elements.collect::<Result<_, DecodeError>>()?;
    ascending("elements of a set", elements.iter().map(|(element, _)| element))?;
    let live = decode_live(row.live, replicas, Ok)?;
    Ok(SetState { elements: BTreeMap::from_iter(elements), live })
}
