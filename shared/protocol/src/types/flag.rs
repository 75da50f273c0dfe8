//! A flag's delta is an optional boolean, and its row lists its live writes.

use tombolo_datatypes::{FlagDelta, FlagState};

use super::{Format, RowOrigin};
use crate::envelope::{append, decode_exact};
use crate::live::{decode_live, encode_live};
use crate::replica_table::{ReplicaLookup, ReplicaTable};
use crate::wire::EntryV1;
use crate::{DecodeError, EncodeError};

const DELTA: &str = "flag delta";
const ROW: &str = "flag row";

impl Format for FlagState {
    const KIND: u8 = 4;

    fn encode_delta(delta: &FlagDelta, _: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        append(DELTA, Vec::new(), &delta.0)
    }

    fn decode_delta(bytes: &[u8], _: ReplicaLookup<'_>) -> Result<FlagDelta, DecodeError> {
        decode_exact(DELTA, bytes).map(FlagDelta)
    }

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        append(ROW, Vec::new(), &encode_live(&self.live, replicas, |value, _| Ok(*value))?)
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        _: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let live: Vec<EntryV1<bool>> = decode_exact(ROW, bytes)?;
        Ok(Self { live: decode_live(live, replicas, Ok)? })
    }
}
