//! A hash table in a temporary file keeps the last total of each counter, since a journal may name millions.
//!
//! A slot has the hash of a name, a sequence and a total. The file is sparse, and a sequence of 0 marks a free slot.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

const HASH_BYTES: usize = 16;
const SLOT_BYTES: usize = HASH_BYTES + size_of::<u64>() + size_of::<i128>();

/// A running total, and the change that wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LastTotal {
    pub(super) seq: u64,
    pub(super) net: i128,
}

#[derive(Debug)]
pub(super) struct LastTotals {
    slots: u64,
    /// It is created for the first total.
    file: Option<File>,
}

impl LastTotals {
    /// Creates a table with room for this many names.
    pub(super) fn new(names: u64) -> Self {
        Self { slots: 2 * names + 1, file: None }
    }

    /// Stores `total` under `name`, and returns the total that it replaces.
    pub(super) fn replace(
        &mut self,
        name: &str,
        total: LastTotal,
    ) -> io::Result<Option<LastTotal>> {
        let file = if let Some(file) = &self.file {
            file
        } else {
            let file = tempfile::tempfile()?;
            file.set_len(self.slots * SLOT_BYTES as u64)?;
            self.file.insert(file)
        };
        let hash: [u8; HASH_BYTES] = array(blake3::hash(name.as_bytes()).as_bytes());
        let first = u64::from_be_bytes(array(&hash)) % self.slots;
        for slot in (first..self.slots).chain(0..first) {
            let offset = slot * SLOT_BYTES as u64;
            let mut stored = [0; SLOT_BYTES];
            file.read_exact_at(&mut stored, offset)?;
            let (stored_hash, numbers) = stored.split_at(HASH_BYTES);
            let (seq, net) = numbers.split_at(size_of::<u64>());
            let last = LastTotal {
                seq: u64::from_be_bytes(array(seq)),
                net: i128::from_be_bytes(array(net)),
            };
            let is_free = last.seq == 0;
            if is_free || stored_hash == hash {
                let new = [&hash[..], &total.seq.to_be_bytes(), &total.net.to_be_bytes()].concat();
                file.write_all_at(&new, offset)?;
                return Ok((!is_free).then_some(last));
            }
        }
        Err(io::Error::other("the table of counters is full"))
    }
}

/// Returns the first `N` bytes.
fn array<const N: usize>(bytes: &[u8]) -> [u8; N] {
    core::array::from_fn(|at| bytes[at])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_gets_its_own_last_total_back() {
        let mut totals = LastTotals::new(500);
        let total = |nth: u64, round: u64| LastTotal { seq: round, net: -i128::from(nth * round) };
        for round in 1..=3 {
            for nth in 0..500 {
                let last = totals.replace(&nth.to_string(), total(nth, round)).unwrap();
                assert_eq!(last, (round > 1).then(|| total(nth, round - 1)));
            }
        }
    }
}
