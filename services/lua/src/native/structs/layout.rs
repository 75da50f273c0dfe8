//! A format such as `>!4 Bi4` names fields, and sets the byte order and the alignment of those that follow.
//!
//! The defaults are those of a little-endian machine of 64 bits, so that all regions agree.

use mlua::{Error, Result};

use crate::native::NativeCall;

const WIDEST_INTEGER_BYTES: usize = 32;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StructKind {
    Signed,
    Unsigned,
    Float,
    Double,
    /// `x`: a zero byte.
    Filler,
    /// `cN`: a string of that length.
    Fixed,
    /// `c0`: a string whose length is the previous value.
    Counted,
    /// `s`: a string that a zero byte ends.
    Terminated,
    /// A space, a byte order or an alignment.
    Control,
    Unknown(u8),
}

pub(super) struct StructField {
    pub(super) kind: StructKind,
    /// The bytes before it that align it.
    pub(super) padding: usize,
    /// The field's size in bytes, or 0 if the size depends on the value.
    pub(super) size: usize,
}

pub(super) struct StructLayout<'a> {
    call: &'a NativeCall<'a>,
    rest: &'a [u8],
    is_big_endian: bool,
    alignment: usize,
}

impl<'a> StructLayout<'a> {
    pub(super) fn new(call: &'a NativeCall<'a>, format: &'a [u8]) -> Self {
        Self { call, rest: format, is_big_endian: false, alignment: 1 }
    }

    /// Reads the next field, which follows `offset` bytes of data. A zero byte ends the format.
    pub(super) fn field_at(&mut self, offset: usize) -> Result<Option<StructField>> {
        self.call.meter.spend(1)?;
        let Some(letter @ 1..) = self.rest.split_off_first().copied() else { return Ok(None) };
        let integer =
            if letter.is_ascii_lowercase() { StructKind::Signed } else { StructKind::Unsigned };
        let (kind, size) = match letter {
            b'b' | b'B' => (integer, 1),
            b'h' | b'H' => (integer, 2),
            b'l' | b'L' | b'T' => (integer, 8),
            b'i' | b'I' => (integer, self.integer_size()?),
            b'f' => (StructKind::Float, 4),
            b'd' => (StructKind::Double, 8),
            b'x' => (StructKind::Filler, 1),
            b's' => (StructKind::Terminated, 0),
            b'c' => match self.number_or(1)? {
                0 => (StructKind::Counted, 0),
                size => (StructKind::Fixed, size),
            },
            _ => (self.control(letter)?, 0),
        };
        let unit = if kind == StructKind::Fixed { 1 } else { size.clamp(1, self.alignment) };
        // Redis masks even if the unit is no power of two, as with `i3`.
        let mask = unit - 1;
        Ok(Some(StructField { kind, padding: (unit - (offset & mask)) & mask, size }))
    }

    /// Turns big-endian bytes into the chosen order, or back.
    pub(super) fn ordered(&self, bytes: &[u8]) -> Vec<u8> {
        if self.is_big_endian { bytes.to_vec() } else { bytes.iter().rev().copied().collect() }
    }

    pub(super) fn unknown(&self, letter: u8) -> Error {
        self.call.bad_argument(1, &format!("invalid format option '{}'", char::from(letter)))
    }

    fn control(&mut self, letter: u8) -> Result<StructKind> {
        match letter {
            b' ' => {}
            b'<' | b'>' => self.is_big_endian = letter == b'>',
            b'!' => {
                let bytes = self.number_or(8)?;
                if !bytes.is_power_of_two() {
                    return Err(self.call.error(&format!("alignment {bytes} is not a power of 2")));
                }
                self.alignment = bytes;
            }
            _ => return Ok(StructKind::Unknown(letter)),
        }
        Ok(StructKind::Control)
    }

    fn integer_size(&mut self) -> Result<usize> {
        let size = self.number_or(4)?;
        if size > WIDEST_INTEGER_BYTES {
            return Err(self.call.error(&format!(
                "integral size {size} is larger than limit of {WIDEST_INTEGER_BYTES}"
            )));
        }
        Ok(size)
    }

    fn number_or(&mut self, default: usize) -> Result<usize> {
        let mut number = None;
        while let [digit @ b'0'..=b'9', rest @ ..] = self.rest {
            let longer = 10 * number.unwrap_or(0) + usize::from(digit - b'0');
            if i32::try_from(longer).is_err() {
                return Err(self.call.error("integral size overflow"));
            }
            number = Some(longer);
            self.rest = rest;
        }
        Ok(number.unwrap_or(default))
    }
}
