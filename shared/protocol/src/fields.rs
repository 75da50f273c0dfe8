//! Postcard's encoding, one field at a time.
//!
//! A derived structure needs a `Vec` for each of its lists, only to be converted and dropped. Every write pays for
//! the format of a change, so that format avoids them.

use serde::Deserialize;

use crate::DecodeError;
use crate::envelope::{decode_exact, take};

/// The most entries for which a list makes room before they are decoded.
pub(crate) const RESERVED_ENTRIES: usize = 4096;

pub(crate) fn put_int(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    out.push(value.to_le_bytes()[0]);
}

/// Appends a length, then `bytes`.
pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_int(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Takes the bytes of an integer of any width.
pub(crate) fn take_int_bytes<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let last = rest.iter().position(|byte| *byte < 0x80)?;
    rest.split_off(..=last)
}

/// The unread fields of an encoding.
pub(crate) struct FieldReader<'a> {
    pub(crate) what: &'static str,
    pub(crate) rest: &'a [u8],
}

impl<'a> FieldReader<'a> {
    pub(crate) fn take<T: Deserialize<'a>>(&mut self) -> Result<T, DecodeError> {
        let (value, rest) = take(self.what, self.rest)?;
        self.rest = rest;
        Ok(value)
    }

    /// Reads a length, and that many entries. Each must take at least one byte.
    pub(crate) fn list<T>(
        &mut self,
        mut entry: impl FnMut(&mut Self) -> Result<T, DecodeError>,
    ) -> Result<Vec<T>, DecodeError> {
        let count: usize = self.take()?;
        let mut entries = Vec::with_capacity(count.min(self.rest.len()).min(RESERVED_ENTRIES));
        for _ in 0..count {
            entries.push(entry(self)?);
        }
        entries.shrink_to_fit();
        Ok(entries)
    }

    /// Fails if any bytes remain.
    pub(crate) fn finish(self) -> Result<(), DecodeError> {
        decode_exact(self.what, self.rest)
    }
}
