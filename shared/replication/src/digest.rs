//! A digest summarizes a region's data. Equal vectors imply equal digests.

use core::fmt;

use tombolo_datatypes::ItemState;

/// 128 bits over the canonical live state of some items, in key order.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Digest(pub [u8; 16]);

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A digester hashes items in key order.
///
/// It covers data types, values and live dots. It excludes removals, tombstones, bases and contexts, which
/// regions may collect at different times. An item with no live data does not affect the digest.
#[derive(Debug, Default)]
pub struct Digester {
    hasher: blake3::Hasher,
    items: u64,
}

impl Digester {
    /// Adds the next item. `key` is its full key, including the table.
    pub fn add(&mut self, key: &[u8], state: &ItemState) {
        if !state.has_live_data() {
            return;
        }
        self.items += 1;
        self.part(key);
        self.part(state.data_type().name().as_bytes());
        state.digest(&mut |bytes| self.part(bytes));
    }

    /// Returns the number of items that affected the digest.
    pub fn items(&self) -> u64 {
        self.items
    }

    /// Returns the digest of all added items.
    pub fn finish(&self) -> Digest {
        let mut out = [0; 16];
        out.copy_from_slice(&self.hasher.finalize().as_bytes()[..16]);
        Digest(out)
    }

    /// Hashes `bytes` with a length prefix, which makes the encoding unambiguous.
    fn part(&mut self, bytes: &[u8]) {
        self.hasher.update(&(bytes.len() as u64).to_be_bytes());
        self.hasher.update(bytes);
    }
}
