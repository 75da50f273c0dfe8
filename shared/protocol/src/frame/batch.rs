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
use crate::rules::at_most;
use crate::{DecodeError, EncodeError, decode_change};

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
        let mut plain = Vec::new();
        for bytes in changes {
            append_prefixed("a change", &mut plain, bytes)?;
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
        let claimed = to_usize(self.unpacked_bytes);
        at_most("bytes of an uncompressed batch", claimed, unpacked_bytes_max)?;
        let plain = decompress(&self.packed, claimed).map_err(|_| MALFORMED)?;
        if plain.len() != claimed {
            return Err(MALFORMED);
        }
        let mut changes = Vec::new();
        let mut rest = &*plain;
        while !rest.is_empty() {
            let (bytes, after) = take_prefixed(rest)?;
            changes.push(SealedChange { change: decode_change(bytes)?, bytes: bytes.into() });
            rest = after;
        }
        Ok(Batch { origin: self.origin, hash_before: self.hash_before, changes })
    }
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
