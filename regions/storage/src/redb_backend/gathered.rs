//! The write buffer sorts pending writes by file offset.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The cost of a seek, as the bytes that a disk writes sequentially in the same time.
const PLACE_BYTES: usize = 12 << 10;

/// Extents and their offsets, in ascending order.
pub(super) type Part = Arc<[(u64, Box<[u8]>)]>;

/// The pending writes of a file. Reads also see the batch in flight.
#[derive(Debug, Default)]
pub(super) struct Gathered {
    /// Disjoint extents by offset.
    pieces: BTreeMap<u64, Box<[u8]>>,
    bytes: usize,
    /// The batch being written.
    leaving: Part,
    /// The end of the last batch. The next one continues here, so the disk sweeps in one direction.
    reached: u64,
}

/// The location of the bytes that a read requested.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Found {
    /// The buffer held all bytes and copied them out.
    Here,
    /// All bytes are in the file.
    InFile,
    /// The range overlaps an extent only partly.
    InBoth,
}

impl Gathered {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Buffers a write at `offset`.
    pub(super) fn put(&mut self, offset: u64, bytes: &[u8]) {
        self.forget(offset, offset + bytes.len() as u64);
        self.keep(offset, bytes);
    }

    /// Discards pending writes to `from..to`.
    pub(super) fn forget(&mut self, from: u64, to: u64) {
        let before = self.pieces.range(..from).next_back();
        let before = before.filter(|(at, piece)| *at + piece.len() as u64 > from);
        let touched: Vec<u64> =
            before.into_iter().chain(self.pieces.range(from..to)).map(|(at, _)| *at).collect();
        for at in touched {
            let Some(piece) = self.pieces.remove(&at) else { continue };
            self.bytes -= piece.len();
            self.keep(at, &piece[..index(from.saturating_sub(at)).min(piece.len())]);
            self.keep(to, piece.get(index(to - at)..).unwrap_or_default());
        }
    }

    fn keep(&mut self, offset: u64, piece: &[u8]) {
        if !piece.is_empty() {
            self.bytes += piece.len();
            self.pieces.insert(offset, piece.into());
        }
    }

    /// Fills `out` from `offset` if one extent covers the whole range.
    pub(super) fn read(&self, offset: u64, out: &mut [u8]) -> Found {
        let end = offset + out.len() as u64;
        let before = self.pieces.range(..end).next_back();
        let found = read(before.map(|(at, piece)| (*at, &**piece)), offset, out);
        if found != Found::InFile {
            return found;
        }
        let before = self.leaving.partition_point(|(at, _)| *at < end).checked_sub(1);
        read(before.map(|last| (self.leaving[last].0, &*self.leaving[last].1)), offset, out)
    }

    /// Takes the next batch, which costs about as much as `bytes` of sequential writing. It stays readable
    /// until [`Self::left`].
    pub(super) fn take_part(&mut self, bytes: usize) -> Option<Part> {
        if self.pieces.range(self.reached..).next().is_none() {
            self.reached = 0;
        }
        let (mut part, mut cost) = (Vec::new(), 0);
        while let Some((&at, piece)) = self.pieces.range(self.reached..).next() {
            cost += piece.len() + if at == self.reached { 0 } else { PLACE_BYTES };
            if cost > bytes && !part.is_empty() {
                break;
            }
            let Some(piece) = self.pieces.remove(&at) else { break };
            self.bytes -= piece.len();
            self.reached = at + piece.len() as u64;
            part.push((at, piece));
        }
        self.leaving = part.into();
        (!self.leaving.is_empty()).then(|| Arc::clone(&self.leaving))
    }

    /// Drops the batch in flight after it has been written.
    pub(super) fn left(&mut self) {
        self.leaving = Part::default();
    }

    /// Puts the unwritten batch back, beneath any newer writes.
    pub(super) fn stays(&mut self) {
        let (newer, leaving) =
            (core::mem::take(&mut self.pieces), core::mem::take(&mut self.leaving));
        self.bytes = 0;
        let older = leaving.iter().map(|(at, piece)| (*at, &**piece));
        for (at, piece) in older.chain(newer.iter().map(|(at, piece)| (*at, &**piece))) {
            self.put(at, piece);
        }
    }
}

/// Reads from `last`, the last extent that starts before the end of the range.
fn read(last: Option<(u64, &[u8])>, offset: u64, out: &mut [u8]) -> Found {
    let Some((at, piece)) = last.filter(|(at, piece)| at + piece.len() as u64 > offset) else {
        return Found::InFile;
    };
    let from = offset.checked_sub(at).map(index);
    match from.and_then(|from| piece.get(from..)?.get(..out.len())) {
        Some(held) => {
            out.copy_from_slice(held);
            Found::Here
        }
        None => Found::InBoth,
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

    fn write(file: &mut [u8], part: &Part) {
        for (at, piece) in part.iter() {
            file[index(*at)..][..piece.len()].copy_from_slice(piece);
        }
    }

    proptest! {
        /// Interleaves overlapping writes of any length with flushes.
        #[test]
        fn it_and_the_file_show_what_a_file_alone_would(
            writes in prop::collection::vec((0..FILE_BYTES, 1..12_usize, 0..3_u8), 1..60),
            read_at in 0..FILE_BYTES - 8,
        ) {
            let (mut gathered, mut leaving) = (Gathered::default(), None);
            let (mut file, mut expected) = ([0; FILE_BYTES], [0; FILE_BYTES]);
            for (number, (at, length, step)) in (1..).zip(writes) {
                let bytes = vec![number; length.min(FILE_BYTES - at)];
                gathered.put(at as u64, &bytes);
                expected[at..at + bytes.len()].copy_from_slice(&bytes);
                match (step, leaving.take()) {
                    (0, None) => leaving = gathered.take_part(20),
                    (_, Some(part)) => {
                        write(&mut file, &part);
                        gathered.left();
                    }
                    _ => {}
                }
                let mut out = [0; 8];
                match gathered.read(read_at as u64, &mut out) {
                    Found::Here => {}
                    Found::InFile => out.copy_from_slice(&file[read_at..read_at + 8]),
                    Found::InBoth => continue,
                }
                prop_assert_eq!(&out, &expected[read_at..read_at + 8]);
            }
            if let Some(part) = leaving {
                write(&mut file, &part);
            }
            while let Some(part) = gathered.take_part(20) {
                write(&mut file, &part);
            }
            prop_assert_eq!(file, expected);
            prop_assert_eq!(gathered.bytes(), 0);
        }
    }

    #[test]
    fn a_part_that_stays_is_shown_under_what_has_come_since() {
        let mut gathered = Gathered::default();
        gathered.put(0, &[1; 8]);
        assert_eq!(gathered.take_part(8).unwrap().len(), 1);
        gathered.put(2, &[2; 2]);
        gathered.stays();
        let mut out = [0; 2];
        assert_eq!((gathered.read(2, &mut out), out), (Found::Here, [2; 2]));
        assert_eq!((gathered.read(4, &mut out), out), (Found::Here, [1; 2]));
        assert_eq!(gathered.bytes(), 8);
    }

    #[test]
    fn a_part_holds_more_where_it_lies_side_by_side_and_the_next_goes_on_from_there() {
        let mut gathered = Gathered::default();
        let page = [0; 4 << 10];
        for number in (0..8).chain([20, 30, 40]) {
            gathered.put(number * page.len() as u64, &page);
        }
        let mut part = || {
            let part = gathered.take_part(32 << 10)?;
            Some(part.iter().map(|(at, _)| at / page.len() as u64).collect::<Vec<_>>())
        };
        assert_eq!(part().unwrap(), [0, 1, 2, 3, 4, 5, 6, 7]);
        assert_eq!(part().unwrap(), [20, 30]);
        assert_eq!(part().unwrap(), [40]);
        assert_eq!(part(), None);
    }
}
