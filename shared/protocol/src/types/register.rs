//! A register's delta holds at most one write, and its row lists its live writes and the kept one.

use serde::{Deserialize, Serialize};
use tombolo_datatypes::{RegisterDelta, RegisterState, Write};

use super::{Format, RowOrigin, decode_json};
use crate::envelope::{append, decode_exact};
use crate::live::{
    decode_entry, decode_live, decode_write_id, encode_entry, encode_live, encode_write_id,
};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{FormatViolation, require};
use crate::wire::{EntryV1, WireStamp};
use crate::{DecodeError, EncodeError};

const DELTA: &str = "register delta";
const ROW: &str = "register row";

#[derive(Serialize, Deserialize)]
enum RegisterDeltaV1<'a> {
    Deleted,
    Put(&'a str),
    /// A value in the generation opened by the deletion with this dot and stamp.
    PutInGeneration(WireDot, WireStamp, &'a str),
    /// The delta only removes the writes in its `ctx`.
    Nothing,
}

#[derive(Serialize, Deserialize)]
enum WriteV1<'a> {
    Deleted,
    Put(&'a str),
    PutInGeneration(WireDot, WireStamp, &'a str),
}

#[derive(Serialize, Deserialize)]
struct RegisterRowV1<'a> {
    #[serde(borrow)]
    live: Vec<EntryV1<WriteV1<'a>>>,
    #[serde(borrow)]
    kept: Option<EntryV1<WriteV1<'a>>>,
}

impl Format for RegisterState {
    const KIND: u8 = 1;

    fn encode_delta(
        delta: &RegisterDelta,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError> {
        append(DELTA, Vec::new(), &delta_wire(delta, replicas)?)
    }

    fn decode_delta(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
    ) -> Result<RegisterDelta, DecodeError> {
        let (value, generation) = match decode_exact(DELTA, bytes)? {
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

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let live = encode_live(&self.live, replicas, write_wire)?;
        let kept = self.kept.as_deref();
        self.check_row()?;
        let kept = kept.map(|kept| encode_entry(kept, replicas, write_wire)).transpose()?;
        append(ROW, Vec::new(), &RegisterRowV1 { live, kept })
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        source: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let wire: RegisterRowV1<'_> = decode_exact(ROW, bytes)?;
        let write = |wire: WriteV1<'_>| decode_write(&wire, replicas, source);
        let live = decode_live(wire.live, replicas, write)?;
        let kept = wire.kept.map(|kept| decode_entry(kept, replicas, write)).transpose()?;
        Ok(Self { live, kept: kept.map(Box::new) })
    }

    fn check_row(&self) -> Result<(), FormatViolation> {
        require(ROW, self.kept.as_ref().is_none_or(|kept| !self.live.holds(&kept.dot)))
    }
}

fn delta_wire<'a>(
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
        (None, Some(_)) => return Err(EncodeError::Malformed { what: DELTA }),
    })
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
        (None, Some(_)) => return Err(EncodeError::Malformed { what: ROW }),
    })
}

fn decode_write(
    wire: &WriteV1<'_>,
    replicas: ReplicaLookup<'_>,
    source: RowOrigin,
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
