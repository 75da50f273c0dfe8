//! The write buffer sorts pending writes by file offset.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The cost of a seek, as the bytes that a disk writes sequentially in the same time.
const SEEK_COST_BYTES: usize = 12 << 10;

/// Extents and their offsets, in ascending order.
pub(super) type FlushBatch = Arc<[(u64, Box<[u8]>)]>;

/// The pending writes of a file. Reads also see the batch in flight.
#[derive(Debug, Default)]
pub(super) struct WriteBuffer {
    /// Disjoint extents by offset.
    extents: BTreeMap<u64, Box<[u8]>>,
    bytes: usize,
    in_flight: FlushBatch,
    /// The end of the last batch. The next one continues here, so the disk sweeps in one direction.
    cursor: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum BufferRead {
    /// The buffer held all bytes and copied them out.
    Hit,
    /// All bytes are in the file.
    Miss,
    /// The range overlaps an extent only partly.
    Partial,
}

impl WriteBuffer {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn put(&mut self, offset: u64, bytes: &[u8]) {
        self.discard(offset, offset + bytes.len() as u64);
        self.insert(offset, bytes);
    }

    pub(super) fn discard(&mut self, from: u64, to: u64) {
        let before = self.extents.range(..from).next_back();
        let before = before.filter(|(at, extent)| *at + extent.len() as u64 > from);
        let touched: Vec<u64> =
            before.into_iter().chain(self.extents.range(from..to)).map(|(at, _)| *at).collect();
        for at in touched {
            let Some(extent) = self.extents.remove(&at) else { continue };
            self.bytes -= extent.len();
            self.insert(at, &extent[..index(from.saturating_sub(at)).min(extent.len())]);
            self.insert(to, extent.get(index(to - at)..).unwrap_or_default());
        }
    }

    fn insert(&mut self, offset: u64, extent: &[u8]) {
        if !extent.is_empty() {
            self.bytes += extent.len();
            self.extents.insert(offset, extent.into());
        }
    }

    /// Fills `out` from `offset` if one extent covers the whole range.
    pub(super) fn read(&self, offset: u64, out: &mut [u8]) -> BufferRead {
        let end = offset + out.len() as u64;
        let before = self.extents.range(..end).next_back();
        let found = read(before.map(|(at, extent)| (*at, &**extent)), offset, out);
        if found != BufferRead::Miss {
            return found;
        }
        let before = self.in_flight.partition_point(|(at, _)| *at < end).checked_sub(1);
        read(before.map(|last| (self.in_flight[last].0, &*self.in_flight[last].1)), offset, out)
    }

    /// Takes the next batch, which costs about as much as `bytes` of sequential writing. It stays readable
    /// until [`Self::complete_batch`].
    pub(super) fn take_batch(&mut self, bytes: usize) -> Option<FlushBatch> {
        if self.extents.range(self.cursor..).next().is_none() {
            self.cursor = 0;
        }
        let mut batch = Vec::new();
        let mut cost = 0;
        while let Some((&at, extent)) = self.extents.range(self.cursor..).next() {
            cost += extent.len() + if at == self.cursor { 0 } else { SEEK_COST_BYTES };
            if cost > bytes && !batch.is_empty() {
                break;
            }
            let Some(extent) = self.extents.remove(&at) else { break };
            self.bytes -= extent.len();
            self.cursor = at + extent.len() as u64;
            batch.push((at, extent));
        }
        self.in_flight = batch.into();
        (!self.in_flight.is_empty()).then(|| Arc::clone(&self.in_flight))
    }

    /// Drops the batch in flight after it has been written.
    pub(super) fn complete_batch(&mut self) {
        self.in_flight = FlushBatch::default();
    }

    /// Puts the unwritten batch back, beneath any newer writes.
    pub(super) fn requeue_batch(&mut self) {
        let (newer, in_flight) =
            (core::mem::take(&mut self.extents), core::mem::take(&mut self.in_flight));
        self.bytes = 0;
        let older = in_flight.iter().map(|(at, extent)| (*at, &**extent));
        for (at, extent) in older.chain(newer.iter().map(|(at, extent)| (*at, &**extent))) {
            self.put(at, extent);
        }
    }
}

/// Reads from `last`, the last extent that starts before the end of the range.
fn read(last: Option<(u64, &[u8])>, offset: u64, out: &mut [u8]) -> BufferRead {
    let Some((at, extent)) = last.filter(|(at, extent)| at + extent.len() as u64 > offset) else {
        return BufferRead::Miss;
    };
    let from = offset.checked_sub(at).map(index);
    match from.and_then(|from| extent.get(from..)?.get(..out.len())) {
        Some(held) => {
            out.copy_from_slice(held);
            BufferRead::Hit
        }
        None => BufferRead::Partial,
    }
}

/// Converts an offset within an extent to an index, saturating.
fn index(distance: u64) -> usize {
    usize::try_from(distance).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const FILE_BYTES: usize = 64;

    fn write(file: &mut [u8], batch: &FlushBatch) {
        for (at, extent) in batch.iter() {
            file[index(*at)..][..extent.len()].copy_from_slice(extent);
        }
    }

    proptest! {
        /// Interleaves overlapping writes of any length with flushes.
        #[test]
        fn buffered_reads_match_an_unbuffered_file(
            writes in prop::collection::vec((0..FILE_BYTES, 1..12_usize, 0..3_u8), 1..60),
            read_at in 0..FILE_BYTES - 8,
        ) {
            let mut buffer = WriteBuffer::default();
            let mut in_flight = None;
            let mut file = [0; FILE_BYTES];
            let mut expected = [0; FILE_BYTES];
            for (number, (at, length, step)) in (1..).zip(writes) {
                let bytes = vec![number; length.min(FILE_BYTES - at)];
                buffer.put(at as u64, &bytes);
                expected[at..at + bytes.len()].copy_from_slice(&bytes);
                match (step, in_flight.take()) {
                    (0, None) => in_flight = buffer.take_batch(20),
                    (_, Some(batch)) => {
                        write(&mut file, &batch);
                        buffer.complete_batch();
                    }
                    _ => {}
                }
                let mut out = [0; 8];
                match buffer.read(read_at as u64, &mut out) {
                    BufferRead::Hit => {}
                    BufferRead::Miss => out.copy_from_slice(&file[read_at..read_at + 8]),
                    BufferRead::Partial => continue,
                }
                prop_assert_eq!(&out, &expected[read_at..read_at + 8]);
            }
            if let Some(batch) = in_flight {
                write(&mut file, &batch);
            }
            while let Some(batch) = buffer.take_batch(20) {
                write(&mut file, &batch);
            }
            prop_assert_eq!(file, expected);
            prop_assert_eq!(buffer.bytes(), 0);
        }
    }

    #[test]
    fn newer_writes_override_a_requeued_batch() {
        let mut buffer = WriteBuffer::default();
        buffer.put(0, &[1; 8]);
        assert_eq!(buffer.take_batch(8).unwrap().len(), 1);
        buffer.put(2, &[2; 2]);
        buffer.requeue_batch();
        let mut out = [0; 2];
        assert_eq!((buffer.read(2, &mut out), out), (BufferRead::Hit, [2; 2]));
        assert_eq!((buffer.read(4, &mut out), out), (BufferRead::Hit, [1; 2]));
        assert_eq!(buffer.bytes(), 8);
    }

    #[test]
    fn batches_charge_for_seeks_and_continue_in_file_order() {
        let mut buffer = WriteBuffer::default();
        let page = [0; 4 << 10];
        for number in (0..8).chain([20, 30, 40]) {
            buffer.put(number * page.len() as u64, &page);
        }
        let mut batch = || {
            let batch = buffer.take_batch(32 << 10)?;
            Some(batch.iter().map(|(at, _)| at / page.len() as u64).collect::<Vec<_>>())
        };
        assert_eq!(batch().unwrap(), [0, 1, 2, 3, 4, 5, 6, 7]);
        assert_eq!(batch().unwrap(), [20, 30]);
        assert_eq!(batch().unwrap(), [40]);
        assert_eq!(batch(), None);
    }
}
