//! A batch compresses consecutive changes of one stream together, because they resemble each other.
//!
//! Each thread reuses its zstd contexts, since creating one costs more than compressing a small batch.
//! Earlier batches do not affect the output.

use core::cell::RefCell;
use std::io;

use tombolo_causality::ReplicaId;
use tombolo_replication::intake::Batch;
use tombolo_replication::{RunningHash, SealedChange};

use super::BatchFrame;
use crate::envelope::{append_prefixed, length, take_prefixed, to_usize};
use crate::fields::RESERVED_ENTRIES;
use crate::rules::at_most;
use crate::wire::BatchV1;
use crate::{BaseVector, ChangeDecoder, DecodeError, EncodeError};

thread_local! {
    static COMPRESSOR: RefCell<Option<zstd::bulk::Compressor<'static>>> = const { RefCell::new(None) };
    static DECOMPRESSOR: RefCell<Option<zstd::bulk::Decompressor<'static>>> =
        const { RefCell::new(None) };
}

const MALFORMED: DecodeError = DecodeError::Malformed { what: "batch" };

impl BatchFrame {
    /// Packs the encoded changes of one stream.
    pub fn pack<'a>(
        origin: ReplicaId,
        hash_before: RunningHash,
        changes: impl Iterator<Item = &'a [u8]>,
        compression_level: i32,
    ) -> Result<Self, EncodeError> {
        Self::pack_relative(&BaseVector::default(), origin, hash_before, changes, compression_level)
    }

    /// Works like [`Self::pack`], but shrinks the changes against `base`.
    pub fn pack_relative<'a>(
        base: &BaseVector,
        origin: ReplicaId,
        hash_before: RunningHash,
        changes: impl Iterator<Item = &'a [u8]>,
        compression_level: i32,
    ) -> Result<Self, EncodeError> {
        let mut plain = Vec::new();
        let mut shrunk = Vec::new();
        for bytes in changes {
            shrunk.clear();
            base.shrink(bytes, &mut shrunk);
            append_prefixed("a change", &mut plain, &shrunk)?;
        }
        let unpacked_bytes = length("an uncompressed batch", plain.len())?;
        let packed = compress(&plain, compression_level).map_err(|_| EncodeError::Compression)?;
        Ok(Self { origin, hash_before, unpacked_bytes, packed })
    }

    /// Unpacks and decodes the changes.
    ///
    /// Checks the claimed size against `unpacked_bytes_max` before allocating, and then the actual size
    /// against the claim. The intake must check that the changes belong to `origin` and have no gap.
    pub fn unpack(&self, unpacked_bytes_max: usize) -> Result<Batch, DecodeError> {
        self.unpack_relative(&BaseVector::default(), unpacked_bytes_max)
    }

    /// The inverse of [`Self::pack_relative`]. The expanded changes must fit `unpacked_bytes_max` too.
    pub fn unpack_relative(
        &self,
        base: &BaseVector,
        unpacked_bytes_max: usize,
    ) -> Result<Batch, DecodeError> {
        let claimed = to_usize(self.unpacked_bytes);
        at_most("bytes of an uncompressed batch", claimed, unpacked_bytes_max)?;
        let plain = decompress(&self.packed, claimed).map_err(|_| MALFORMED)?;
        if plain.len() != claimed {
            return Err(MALFORMED);
        }
        let mut changes = Vec::with_capacity(reserved_changes(&plain));
        let mut decoder = ChangeDecoder::default();
        let mut rest = &*plain;
        let mut bytes = Vec::new();
        let mut expanded_bytes = 0;
        while !rest.is_empty() {
            let (shrunk, after) = take_prefixed(rest)?;
            bytes.clear();
            base.expand(shrunk, &mut bytes)?;
            expanded_bytes += bytes.len();
            at_most("bytes of an expanded batch", expanded_bytes, unpacked_bytes_max)?;
            changes.push(SealedChange { change: decoder.decode(&bytes)?, bytes: bytes[..].into() });
            rest = after;
        }
        Ok(Batch { origin: self.origin, hash_before: self.hash_before, changes })
    }

    pub(super) fn to_wire(&self) -> BatchV1<'_> {
        BatchV1 {
            origin: self.origin,
            hash_before: self.hash_before.0,
            unpacked_bytes: self.unpacked_bytes,
            packed: &self.packed,
        }
    }

    pub(super) fn from_wire(wire: &BatchV1<'_>) -> Self {
        Self {
            origin: wire.origin,
            hash_before: RunningHash(wire.hash_before),
            unpacked_bytes: wire.unpacked_bytes,
            packed: wire.packed.to_vec(),
        }
    }
}

/// Counts the changes to make room for. A decoded change is large, so a growing list would copy much.
fn reserved_changes(mut plain: &[u8]) -> usize {
    let mut count = 0;
    while count < RESERVED_ENTRIES
        && let Ok((_, rest)) = take_prefixed(plain)
    {
        plain = rest;
        count += 1;
    }
    count
}

fn compress(plain: &[u8], level: i32) -> io::Result<Vec<u8>> {
    COMPRESSOR.with_borrow_mut(|compressor| {
        let compressor = match compressor {
            Some(compressor) => compressor,
            None => compressor.insert(zstd::bulk::Compressor::new(level)?),
        };
        compressor.set_compression_level(level)?;
        compressor.compress(plain)
    })
}

fn decompress(packed: &[u8], bytes_max: usize) -> io::Result<Vec<u8>> {
    DECOMPRESSOR.with_borrow_mut(|decompressor| {
        let decompressor = match decompressor {
            Some(decompressor) => decompressor,
            None => decompressor.insert(zstd::bulk::Decompressor::new()?),
        };
        decompressor.decompress(packed, bytes_max)
    })
}
