//! This module encodes the delta of each data type.

use std::collections::BTreeMap;

use tombolo_datatypes::{
    CounterDelta, DeltaBody, Element, ElementDelta, FlagDelta, JsonText, Presence, RegisterDelta,
    SetDelta, Tally, Write,
};

use crate::envelope::{append, decode_exact};
use crate::live::{decode_write_id, encode_write_id};
use crate::replica_table::{ReplicaLookup, ReplicaTable};
use crate::rules::{ascending, require};
use crate::tallies::{decode_tallies, encode_restarts, encode_tallies};
use crate::wire::{CounterDeltaV1, ElementDeltaV1, RegisterDeltaV1, SetDeltaV1, type_kind};
use crate::{DecodeError, EncodeError};

const REGISTER: &str = "register delta";
const COUNTER: &str = "counter delta";
const SET: &str = "set delta";
const FLAG: &str = "flag delta";

pub(crate) fn encode(
    body: &DeltaBody,
    replicas: &mut ReplicaTable,
) -> Result<(u8, Vec<u8>), EncodeError> {
    Ok(match body {
        DeltaBody::Register(delta) => {
            let wire = register_wire(delta, replicas)?;
            (type_kind::REGISTER, append(REGISTER, Vec::new(), &wire)?)
        }
        DeltaBody::Counter(delta) => {
            let wire = counter_wire(delta, replicas)?;
            (type_kind::COUNTER, append(COUNTER, Vec::new(), &wire)?)
        }
        DeltaBody::Set(delta) => {
            (type_kind::SET, append(SET, Vec::new(), &set_wire(delta, replicas)?)?)
        }
        DeltaBody::Flag(FlagDelta(to)) => (type_kind::FLAG, append(FLAG, Vec::new(), to)?),
    })
}

pub(crate) fn decode(
    kind: u8,
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
) -> Result<DeltaBody, DecodeError> {
    match kind {
        type_kind::REGISTER => Ok(DeltaBody::Register(decode_register(bytes, replicas)?)),
        type_kind::COUNTER => Ok(DeltaBody::Counter(decode_counter(bytes, replicas)?)),
        type_kind::SET => Ok(DeltaBody::Set(decode_set(bytes, replicas)?)),
        type_kind::FLAG => Ok(DeltaBody::Flag(FlagDelta(decode_exact(FLAG, bytes)?))),
        kind => Err(DecodeError::UnknownKind { what: "deltas", kind }),
    }
}

fn counter_wire(
    delta: &CounterDelta,
    replicas: &mut ReplicaTable,
) -> Result<CounterDeltaV1, EncodeError> {
    Ok(match delta {
        CounterDelta::Adjusted(Tally { up, down, restarted_at: 0 }) => {
            CounterDeltaV1::Adjusted { up: *up, down: *down }
        }
        CounterDelta::Adjusted(Tally { up, down, restarted_at }) => {
            CounterDeltaV1::AdjustedSince { restarted_at: *restarted_at, up: *up, down: *down }
        }
        CounterDelta::Restarted(Tally { up, down, restarted_at }) => {
            // The enclosing change supplies the restart sequence.
            require(COUNTER, *restarted_at == 0)?;
            CounterDeltaV1::Restarted { up: *up, down: *down }
        }
        CounterDelta::Reset(seen) => {
            let tallies = encode_tallies(seen, replicas)?;
            match encode_restarts(seen, replicas)? {
                restarted_at if restarted_at.is_empty() => CounterDeltaV1::Reset(tallies),
                restarted_at => CounterDeltaV1::ResetSince(tallies, restarted_at),
            }
        }
    })
}

fn decode_counter(bytes: &[u8], replicas: ReplicaLookup<'_>) -> Result<CounterDelta, DecodeError> {
    Ok(match decode_exact(COUNTER, bytes)? {
        CounterDeltaV1::Adjusted { up, down } => {
            CounterDelta::Adjusted(Tally { up, down, restarted_at: 0 })
        }
        CounterDeltaV1::Restarted { up, down } => {
            CounterDelta::Restarted(Tally { up, down, restarted_at: 0 })
        }
        CounterDeltaV1::AdjustedSince { restarted_at, up, down } => {
            require(COUNTER, restarted_at > 0)?;
            CounterDelta::Adjusted(Tally { up, down, restarted_at })
        }
        CounterDeltaV1::Reset(seen) => CounterDelta::Reset(decode_tallies(&seen, &[], replicas)?),
        CounterDeltaV1::ResetSince(seen, restarted_at) => {
            require(COUNTER, !restarted_at.is_empty())?;
            CounterDelta::Reset(decode_tallies(&seen, &restarted_at, replicas)?)
        }
    })
}

fn register_wire<'a>(
    RegisterDelta(write): &'a RegisterDelta,
    replicas: &mut ReplicaTable,
) -> Result<RegisterDeltaV1<'a>, EncodeError> {
    let Some(Write { value, generation }) = write else { return Ok(RegisterDeltaV1::Nothing) };
    Ok(match (value, generation) {
        (None, None) => RegisterDeltaV1::Deleted,
        (Some(value), None) => RegisterDeltaV1::Put(value.as_str()),
        (Some(value), Some(generation)) => {
            let (dot, stamp) = encode_write_id(**generation, replicas)?;
            RegisterDeltaV1::PutInGeneration(dot, stamp, value.as_str())
        }
        // A deletion opens a generation and belongs to none.
        (None, Some(_)) => return Err(EncodeError::Malformed { what: REGISTER }),
    })
}

fn decode_register(
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
) -> Result<RegisterDelta, DecodeError> {
    let (value, generation) = match decode_exact(REGISTER, bytes)? {
        RegisterDeltaV1::Nothing => return Ok(RegisterDelta(None)),
        RegisterDeltaV1::Deleted => (None, None),
        RegisterDeltaV1::Put(value) => (Some(decode_json(value)?), None),
        RegisterDeltaV1::PutInGeneration(dot, stamp, value) => {
            let generation = decode_write_id((dot, stamp), replicas)?;
            (Some(decode_json(value)?), Some(Box::new(generation)))
        }
    };
    Ok(RegisterDelta(Some(Write { value, generation })))
}

fn set_wire<'a>(
    delta: &'a SetDelta,
    replicas: &mut ReplicaTable,
) -> Result<SetDeltaV1<'a>, EncodeError> {
    let touched = delta.touched.iter().map(|(element, touch)| {
        let presence = match touch.presence {
            None => 0,
            Some(Presence::Removed) => 1,
            Some(Presence::Added) => 2,
        };
        let replaced = touch.replaced.iter().map(|dot| replicas.dot(*dot));
        let replaced = replaced.collect::<Result<_, _>>()?;
        Ok(ElementDeltaV1 { element: element.text().as_str(), replaced, presence })
    });
    let touched = touched.collect::<Result<_, EncodeError>>()?;
    Ok(SetDeltaV1 { touched, exists: delta.exists })
}

fn decode_set(bytes: &[u8], replicas: ReplicaLookup<'_>) -> Result<SetDelta, DecodeError> {
    let SetDeltaV1 { touched, exists } = decode_exact(SET, bytes)?;
    let touched = touched.into_iter().map(|touch| {
        let presence = match touch.presence {
            0 => None,
            1 => Some(Presence::Removed),
            2 => Some(Presence::Added),
            _ => return Err(DecodeError::Malformed { what: SET }),
        };
        let replaced = replicas.dots(&touch.replaced)?;
        Ok((decode_element(touch.element)?, ElementDelta { replaced, presence }))
    });
    let touched: Vec<_> = touched.collect::<Result<_, DecodeError>>()?;
    ascending("elements of a set", touched.iter().map(|(element, _)| element))?;
    Ok(SetDelta { touched: BTreeMap::from_iter(touched), exists })
}

/// Validates a peer's JSON like a client's.
pub(crate) fn decode_json(text: &str) -> Result<JsonText, DecodeError> {
    JsonText::parse(text.as_bytes()).map_err(|_| DecodeError::Malformed { what: "JSON" })
}

/// Decodes an element, which must be a scalar in canonical form.
pub(crate) fn decode_element(text: &str) -> Result<Element, DecodeError> {
    let element = Element::new(&decode_json(text)?);
    let element = element.ok_or(DecodeError::Malformed { what: "element" })?;
    require("element", element.text().as_str() == text)?;
    Ok(element)
}
