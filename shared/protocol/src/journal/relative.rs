//! A journal frame of version 2 holds relative changes.
//!
//! ```text
//! version u8 │ base: the vector, or the offset of the frame that states it │ starts │ records
//! ```
//!
//! Readers expand it to version 1. A new kind of record would not do: earlier releases skip those, and would lose
//! the changes silently.

use serde::{Deserialize, Serialize};
use tombolo_causality::VersionVector;
use tombolo_replication::RunningHash;

use super::{VERSION, WHAT, record_kind};
use crate::envelope::{append, strip_version, take, take_prefixed};
use crate::fields::take_int_bytes;
use crate::rules::at_most;
use crate::vector::{VectorV1, decode_vector, encode_vector};
use crate::{BaseVector, DecodeError, EncodeError};

const RELATIVE_VERSION: u8 = 2;

/// The source of a frame's base vector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FrameBase {
    /// The frame itself states its base vector.
    Stated(VersionVector),
    /// The earlier frame at this offset of the same segment states it.
    At(u64),
}

#[derive(Serialize, Deserialize)]
enum FrameBaseV2 {
    Stated(VectorV1),
    At(u64),
}

/// A decoded frame of version 2, which borrows its records.
#[derive(Debug)]
pub struct RelativeFrame<'a> {
    /// The source of its base vector.
    pub base: FrameBase,
    /// The starts and the records.
    content: &'a [u8],
}

impl<'a> RelativeFrame<'a> {
    /// Converts a `payload` of version 1. The result states `base`, unless the frame at offset `stated_at` does.
    pub fn encode(
        payload: &[u8],
        base: &BaseVector,
        stated_at: Option<u64>,
    ) -> Result<Vec<u8>, EncodeError> {
        let source = match stated_at {
            Some(offset) => FrameBaseV2::At(offset),
            None => FrameBaseV2::Stated(encode_vector(base.vector())?),
        };
        let mut out = Vec::with_capacity(payload.len());
        out.push(RELATIVE_VERSION);
        let out = append(WHAT, out, &source)?;
        let shrink = |change: &[u8], out: &mut Vec<u8>| {
            base.shrink(change, out);
            Ok(())
        };
        let converted = strip_version(WHAT, VERSION, payload)
            .and_then(|content| convert_changes(content, out, shrink));
        converted.map_err(|_| EncodeError::Malformed { what: WHAT })
    }

    /// Decodes the base of `payload`, or returns `None` if it has another version.
    pub fn decode(payload: &'a [u8]) -> Result<Option<Self>, DecodeError> {
        let Some(bytes) = payload.strip_prefix(&[RELATIVE_VERSION]) else { return Ok(None) };
        let (source, content) = take(WHAT, bytes)?;
        let base = match source {
            FrameBaseV2::Stated(entries) => FrameBase::Stated(decode_vector(entries)?),
            FrameBaseV2::At(offset) => FrameBase::At(offset),
        };
        Ok(Some(Self { base, content }))
    }

    /// Restores the payload of version 1. Fails once its changes take it beyond `bytes_max`.
    pub fn expand(&self, base: &BaseVector, bytes_max: usize) -> Result<Vec<u8>, DecodeError> {
        let mut out = Vec::with_capacity(2 * self.content.len());
        out.push(VERSION);
        convert_changes(self.content, out, |change, out| {
            base.expand(change, out)?;
            Ok(at_most("bytes of an expanded journal frame", out.len(), bytes_max)?)
        })
    }
}

/// Returns the records. [`JournalFrame::decode`](super::JournalFrame::decode) checks the starts before them.
fn skip_starts(content: &[u8]) -> Result<&[u8], DecodeError> {
    let (count, mut rest) = take::<usize>(WHAT, content)?;
    for _ in 0..count {
        // A start has a region's name, an incarnation, a partition, a sequence and a hash.
        (_, rest) = take::<&[u8]>(WHAT, rest)?;
        for _ in 0..3 {
            take_int_bytes(&mut rest).ok_or(DecodeError::EndsEarly)?;
        }
        rest = rest.get(size_of::<RunningHash>()..).ok_or(DecodeError::EndsEarly)?;
    }
    Ok(rest)
}

/// Copies the starts and the records to `out`, and lets `convert` write each change.
fn convert_changes(
    content: &[u8],
    mut out: Vec<u8>,
    convert: impl Fn(&[u8], &mut Vec<u8>) -> Result<(), DecodeError>,
) -> Result<Vec<u8>, DecodeError> {
    let mut records = skip_starts(content)?;
    out.extend_from_slice(&content[..content.len() - records.len()]);
    while let Some((kind, rest)) = records.split_first() {
        let (record, rest) = take_prefixed(rest)?;
        out.push(*kind);
        let length_at = out.len();
        out.extend_from_slice(&0_u32.to_le_bytes());
        let start = out.len();
        if *kind == record_kind::CHANGE {
            convert(record, &mut out)?;
        } else {
            out.extend_from_slice(record);
        }
        let length = u32::try_from(out.len() - start);
        let length = length.map_err(|_| DecodeError::Malformed { what: WHAT })?;
        out[length_at..start].copy_from_slice(&length.to_le_bytes());
        records = rest;
    }
    Ok(out)
}
