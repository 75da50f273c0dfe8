//! Yjs and its protocols encode integers, bytes and strings in the manner of the library lib0.
//!
//! The reader refuses an integer that is out of range, where that of yrs would wrap around.

use crate::InvalidUpdate;

/// JavaScript counts exactly below this.
const INTEGER_END: u64 = 1 << 53;
/// An integer has 7 bits in each byte, the lowest first. All bytes but its last have this flag.
const CONTINUES: u8 = 0x80;
/// The bytes of the longest integer.
const INTEGER_BYTES: u32 = 8;

/// The bytes that are still to be read.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    /// Reads an unsigned integer of up to 53 bits.
    pub fn integer(&mut self) -> Result<u64, InvalidUpdate> {
        let value = self.wide_integer()?;
        if value < INTEGER_END { Ok(value) } else { Err(InvalidUpdate::OutOfRange) }
    }

    /// Reads an integer of up to 56 bits. A signed one has its sign among them.
    pub(crate) fn wide_integer(&mut self) -> Result<u64, InvalidUpdate> {
        let mut value = 0;
        for place in 0..INTEGER_BYTES {
            let byte = self.byte()?;
            value |= u64::from(byte & !CONTINUES) << (7 * place);
            if byte & CONTINUES == 0 {
                return Ok(value);
            }
        }
        Err(InvalidUpdate::OutOfRange)
    }

    /// Reads a length and that many bytes.
    pub fn bytes(&mut self) -> Result<&'a [u8], InvalidUpdate> {
        let count = usize::try_from(self.integer()?).map_err(|_| InvalidUpdate::Truncated)?;
        self.take(count)
    }

    /// Reads a length and that many bytes of UTF-8.
    pub fn string(&mut self) -> Result<&'a str, InvalidUpdate> {
        str::from_utf8(self.bytes()?).map_err(|_| InvalidUpdate::Utf8)
    }

    /// Checks that everything has been read.
    pub fn finish(self) -> Result<(), InvalidUpdate> {
        if self.0.is_empty() { Ok(()) } else { Err(InvalidUpdate::TrailingBytes) }
    }

    pub(crate) fn peek(self) -> Result<u8, InvalidUpdate> {
        self.0.first().copied().ok_or(InvalidUpdate::Truncated)
    }

    pub(crate) fn byte(&mut self) -> Result<u8, InvalidUpdate> {
        let [first, rest @ ..] = self.0 else { return Err(InvalidUpdate::Truncated) };
        self.0 = rest;
        Ok(*first)
    }

    pub(crate) fn take(&mut self, count: usize) -> Result<&'a [u8], InvalidUpdate> {
        self.0.split_off(..count).ok_or(InvalidUpdate::Truncated)
    }

    /// Returns the bytes that have been read since `earlier` was copied.
    pub(crate) fn since(self, earlier: Self) -> &'a [u8] {
        &earlier.0[..earlier.0.len() - self.0.len()]
    }
}

/// Returns the length of `text` as JavaScript counts it.
pub(crate) fn utf16_length(text: &str) -> usize {
    if text.is_ascii() { text.len() } else { text.encode_utf16().count() }
}

/// Appends unsigned integers.
pub fn write_integers(out: &mut Vec<u8>, values: &[u64]) {
    for value in values {
        yrs::encoding::write::Write::write_var(out, *value);
    }
}

/// Appends `bytes` after their length.
pub fn write_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    write_integers(out, &[bytes.len() as u64]);
    out.extend_from_slice(bytes);
}
