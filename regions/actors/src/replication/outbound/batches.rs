//! The packer turns runs of changes into the frames of one connection.
//!
//! Compression alone would leave about 12 bytes for each incarnation in every batch, because incarnations are random.
//! So from protocol 5 on the connection states a base vector, and states it again whenever a stream has begun.

use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_protocol::{BaseVector, BatchFrame, EncodeError, Frame, Protocols};
use tombolo_storage::ConsecutiveChanges;

/// A shorter run is not worth its own Huffman table, which takes long to build and has dozens of bytes.
const SHORT_RUN_BYTES: usize = 512;

/// At this level zstd finds repetitions, and builds no Huffman table.
const SHORT_RUN_LEVEL: i32 = -1;

pub(super) struct BatchPacker {
    compression_level: i32,
    /// The base that the peer has, or `None` if its protocol has no bases.
    base: Option<BaseVector>,
}

impl BatchPacker {
    pub(super) fn new(protocol: u8, compression_level: i32) -> Self {
        let base = (protocol >= Protocols::WITH_BASE_VECTORS).then(BaseVector::default);
        Self { compression_level, base }
    }

    /// Returns the frames that carry `run`, in order. `applied` is this region's vector.
    pub(super) fn pack(
        &mut self,
        origin: ReplicaId,
        run: &ConsecutiveChanges,
        applied: &VersionVector,
    ) -> Result<Vec<Frame>, EncodeError> {
        let changes = run.changes.iter().map(Vec::as_slice);
        let is_short = run.bytes < SHORT_RUN_BYTES && self.compression_level == 1;
        let level = if is_short { SHORT_RUN_LEVEL } else { self.compression_level };
        let Some(base) = &mut self.base else {
            let batch = BatchFrame::pack(origin, run.hash_before, changes, level)?;
            return Ok(vec![Frame::Batch(batch)]);
        };
        let mut frames = Vec::new();
        if base.vector().len() != applied.len() {
            *base = BaseVector::new(applied.clone())?;
            frames.push(Frame::Base { vector: applied.clone() });
        }
        let batch = BatchFrame::pack_relative(base, origin, run.hash_before, changes, level)?;
        frames.push(Frame::RelativeBatch { base: base.id(), batch });
        Ok(frames)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId};
    use tombolo_protocol::encode_frame;
    use tombolo_replication::RunningHash;

    use super::*;

    fn replica(incarnation: u64) -> ReplicaId {
        ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(incarnation))
    }

    /// Packs a run while the region has `streams` streams at `seq`.
    fn pack(packer: &mut BatchPacker, streams: u64, seq: u64) -> Vec<Frame> {
        let run = ConsecutiveChanges {
            hash_before: RunningHash::default(),
            changes: vec![],
            bytes: 0,
            last: 0,
        };
        let applied = (0..streams).map(|nth| (replica(nth), seq)).collect();
        packer.pack(replica(0), &run, &applied).unwrap()
    }

    #[test]
    fn a_base_is_stated_first_and_again_when_a_stream_has_begun() {
        let mut packer = BatchPacker::new(5, 1);
        let first = pack(&mut packer, 2, 1);
        assert!(matches!(first[..], [Frame::Base { .. }, Frame::RelativeBatch { .. }]));
        assert!(matches!(pack(&mut packer, 2, 9)[..], [Frame::RelativeBatch { .. }]));
        let later = pack(&mut packer, 3, 9);
        assert!(matches!(later[..], [Frame::Base { .. }, Frame::RelativeBatch { .. }]));
    }

    #[test]
    fn only_a_short_run_at_the_fastest_level_goes_without_a_huffman_table() {
        // Few letters, in an order that hardly repeats.
        let letter = |nth: usize| b"abcdefghijklmnop"[nth * nth * nth % 1_009 % 16];
        let shrinks = |bytes: usize, level| {
            let changes = vec![(0..bytes).map(letter).collect()];
            let run =
                ConsecutiveChanges { hash_before: RunningHash::default(), changes, bytes, last: 1 };
            let frames = BatchPacker::new(4, level).pack(replica(0), &run, &VersionVector::new());
            encode_frame(&frames.unwrap()[0]).unwrap().len() < bytes
        };
        assert!(!shrinks(SHORT_RUN_BYTES - 1, 1));
        assert!(shrinks(SHORT_RUN_BYTES, 1));
        assert!(shrinks(SHORT_RUN_BYTES - 1, 2));
    }

    #[test]
    fn a_peer_of_protocol_4_gets_whole_changes() {
        assert!(matches!(pack(&mut BatchPacker::new(4, 1), 2, 1)[..], [Frame::Batch(_)]));
    }
}
