//! This module encodes version vectors in ascending replica order.
//!
//! [`VersionVector`]'s own deserializer sorts its input in quadratic time. This decoder rejects unsorted
//! input, which no encoder produces.

use tombolo_causality::{ReplicaId, VersionVector};

use crate::envelope::{append, decode_exact};
use crate::limits::STREAMS_MAX;
use crate::rules::{ascending, at_most, require};
use crate::{DecodeError, EncodeError};

/// A vector with inline replica ids.
pub(crate) type VectorV1 = Vec<(ReplicaId, u64)>;

const WHAT: &str = "version vector";

pub(crate) fn encode_vector(vector: &VersionVector) -> Result<VectorV1, EncodeError> {
    at_most("entries of a version vector", vector.len(), STREAMS_MAX)?;
    Ok(vector.iter().collect())
}

pub(crate) fn decode_vector(entries: VectorV1) -> Result<VersionVector, DecodeError> {
    at_most("entries of a version vector", entries.len(), STREAMS_MAX)?;
    ascending(WHAT, entries.iter().map(|(replica, _)| replica))?;
    require(WHAT, entries.iter().all(|(_, seq)| *seq > 0))?;
    Ok(VersionVector::from(entries))
}

/// Appends the sender's collection horizon, if it has one.
pub(crate) fn append_horizon(
    what: &'static str,
    out: Vec<u8>,
    horizon: &VersionVector,
) -> Result<Vec<u8>, EncodeError> {
    if horizon.is_empty() { Ok(out) } else { append(what, out, &encode_vector(horizon)?) }
}

/// Decodes a trailing horizon. The frame kind supplies `has_horizon`, so that truncation is detected.
pub(crate) fn decode_horizon(
    what: &'static str,
    rest: &[u8],
    has_horizon: bool,
) -> Result<VersionVector, DecodeError> {
    if !has_horizon {
        let trailing = DecodeError::Trailing { what, bytes: rest.len() };
        return if rest.is_empty() { Ok(VersionVector::new()) } else { Err(trailing) };
    }
    let horizon = decode_vector(decode_exact(what, rest)?)?;
    require(what, !horizon.is_empty())?;
    Ok(horizon)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId};

    use super::*;

    fn replica(n: u64) -> ReplicaId {
        ReplicaId::new(RegionId::new("r").unwrap(), Incarnation(n))
    }

    #[test]
    fn entries_out_of_order_twice_or_zero_are_refused() {
        let malformed = Err(DecodeError::Malformed { what: WHAT });
        assert!(decode_vector(vec![(replica(1), 5), (replica(2), 1)]).is_ok());
        assert_eq!(decode_vector(vec![(replica(2), 1), (replica(1), 5)]), malformed);
        assert_eq!(decode_vector(vec![(replica(1), 1), (replica(1), 5)]), malformed);
        assert_eq!(decode_vector(vec![(replica(1), 0)]), malformed);
    }

    #[test]
    fn encoder_and_decoder_share_the_entry_limit() {
        let entries = |n: u64| (1..=n).map(|n| (replica(n), 1)).collect::<Vec<_>>();
        let full: VersionVector = entries(1024).into_iter().collect();
        assert_eq!(decode_vector(encode_vector(&full).unwrap()), Ok(full));
        let over: VersionVector = entries(1025).into_iter().collect();
        let what = "entries of a version vector";
        let actual = 1025;
        let max = 1024;
        assert_eq!(encode_vector(&over), Err(EncodeError::TooLarge { what, actual, max }));
        let refused = Err(DecodeError::TooLarge { what, actual, max });
        assert_eq!(decode_vector(entries(1025)), refused);
    }
}
