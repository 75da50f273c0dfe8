//! Each file has live and durable content.

use std::io;

use crate::Random;

#[derive(Clone, Debug)]
enum UnsyncedWrite {
    Bytes { bytes: Vec<u8>, offset: usize },
    Len(usize),
}

/// The live and durable images of a file, and its unsynced changes.
#[derive(Clone, Debug, Default)]
pub(super) struct FileContent {
    live: Vec<u8>,
    durable: Vec<u8>,
    unsynced: Vec<UnsyncedWrite>,
}

/// The sizes at which a write can tear.
const GRANULES_BYTES: [usize; 3] = [1, 512, 4096];

/// The block size of log writes.
const BLOCK_BYTES: usize = 4096;

impl FileContent {
    pub(super) fn len_bytes(&self) -> u64 {
        self.live.len() as u64
    }

    pub(super) fn read(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        let offset = index(offset)?;
        let end = offset.checked_add(bytes.len());
        match end.and_then(|end| self.live.get(offset..end)) {
            Some(live) => bytes.copy_from_slice(live),
            None => return Err(io::ErrorKind::UnexpectedEof.into()),
        }
        Ok(())
    }

    pub(super) fn write(&mut self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let offset = index(offset)?;
        put(&mut self.live, bytes, offset);
        self.unsynced.push(UnsyncedWrite::Bytes { bytes: bytes.to_vec(), offset });
        Ok(())
    }

    /// Expands a write to whole blocks and returns them with their offset. Pads with zeros, at most to the
    /// file's end.
    pub(super) fn blocks(&self, bytes: &[u8], offset: u64) -> io::Result<(Vec<u8>, u64)> {
        let at = offset;
        let offset = index(offset)?;
        if offset > self.live.len() {
            return Ok((bytes.to_vec(), at));
        }
        let first = offset - offset % BLOCK_BYTES;
        let end = (offset + bytes.len()).next_multiple_of(BLOCK_BYTES).min(self.live.len());
        let mut blocks = [&self.live[first..offset], bytes].concat();
        blocks.resize(blocks.len().max(end.saturating_sub(first)), 0);
        Ok((blocks, first as u64))
    }

    pub(super) fn set_len(&mut self, len_bytes: u64) -> io::Result<()> {
        let len = index(len_bytes)?;
        self.live.resize(len, 0);
        self.unsynced.push(UnsyncedWrite::Len(len));
        Ok(())
    }

    pub(super) fn sync(&mut self) {
        for change in self.unsynced.drain(..) {
            match change {
                UnsyncedWrite::Bytes { bytes, offset } => put(&mut self.durable, &bytes, offset),
                UnsyncedWrite::Len(len) => self.durable.resize(len, 0),
            }
        }
    }

    /// Simulates a failed sync: a random part of the unsynced changes becomes durable, and the rest never
    /// will. The live image is unchanged.
    pub(super) fn tear(&mut self, random: &mut Random) {
        match random.below(4) {
            0 => self.unsynced.clear(),
            1 => self.sync(),
            _ => {
                let granule = random.pick(GRANULES_BYTES);
                for change in std::mem::take(&mut self.unsynced) {
                    self.tear_change(change, granule, random);
                }
            }
        }
    }

    /// Tears the unsynced changes and resets the live image to the durable one.
    pub(super) fn power_cut(&mut self, random: &mut Random) {
        self.tear(random);
        self.live.clone_from(&self.durable);
    }

    fn tear_change(&mut self, change: UnsyncedWrite, granule: usize, random: &mut Random) {
        match change {
            UnsyncedWrite::Len(len) => {
                if random.one_in(2) {
                    self.durable.resize(len, 0);
                }
            }
            UnsyncedWrite::Bytes { bytes, offset } => {
                let end = offset + bytes.len();
                if end > self.durable.len() && random.one_in(2) {
                    self.durable.resize(end, 0);
                }
                let mut at = offset;
                while at < end.min(self.durable.len()) {
                    let next = (at + 1).next_multiple_of(granule).min(end).min(self.durable.len());
                    if random.one_in(2) {
                        self.durable[at..next].copy_from_slice(&bytes[at - offset..next - offset]);
                    }
                    at = next;
                }
            }
        }
    }
}

fn put(image: &mut Vec<u8>, bytes: &[u8], offset: usize) {
    let end = offset + bytes.len();
    if end > image.len() {
        image.resize(end, 0);
    }
    image[offset..end].copy_from_slice(bytes);
}

fn index(offset: u64) -> io::Result<usize> {
    usize::try_from(offset).map_err(|_| io::ErrorKind::InvalidInput.into())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn after_power_cut(content: &FileContent, seed: u64) -> Vec<u8> {
        let mut content = content.clone();
        content.power_cut(&mut Random::new(seed));
        content.live
    }

    #[test]
    fn synced_data_survives_every_power_cut() {
        let mut content = FileContent::default();
        content.write(b"abcd", 2).unwrap();
        content.set_len(4).unwrap();
        content.sync();
        for seed in 0..50 {
            assert_eq!(after_power_cut(&content, seed), b"\0\0ab", "seed {seed}");
        }
    }

    #[test]
    fn an_unsynced_overwrite_of_two_bytes_leaves_each_of_the_four_outcomes() {
        let mut content = FileContent::default();
        content.write(b"ab", 0).unwrap();
        content.sync();
        content.write(b"XY", 0).unwrap();
        let outcomes: BTreeSet<_> = (0..200).map(|seed| after_power_cut(&content, seed)).collect();
        let expected = [b"XY", b"Xb", b"aY", b"ab"].map(|bytes| bytes.to_vec());
        assert_eq!(outcomes, BTreeSet::from(expected));
    }

    #[test]
    fn an_unsynced_extension_may_be_lost_or_kept_without_its_bytes() {
        let mut content = FileContent::default();
        content.write(b"a", 0).unwrap();
        content.sync();
        content.write(b"b", 1).unwrap();
        let outcomes: BTreeSet<_> = (0..200).map(|seed| after_power_cut(&content, seed)).collect();
        let expected = [&b"a"[..], b"ab", b"a\0"].map(<[u8]>::to_vec);
        assert_eq!(outcomes, BTreeSet::from(expected));
    }

    #[test]
    fn after_a_failed_sync_a_later_one_saves_nothing() {
        let mut lost = 0;
        for seed in 0..50 {
            let mut content = FileContent::default();
            content.write(b"abc", 0).unwrap();
            content.tear(&mut Random::new(seed));
            assert_eq!(content.live, b"abc");
            content.sync();
            lost += u32::from(after_power_cut(&content, seed) != b"abc");
        }
        assert!(lost > 0);
    }
}
