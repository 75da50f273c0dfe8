//! `BITFIELD` reads and writes integers at any bit of a string.
//!
//! Two regions write 1 and 2 to one field. If its bits merged, it would hold 3, which nobody wrote. So a write to a
//! field sets the whole string, as `SETRANGE` does. Only `SET` of single bits, as in a Bloom filter, works like `SETBIT`.
//!
//! Whole fields cannot merge either: they may overlap and cross blocks, and a saturating sum depends on its order.

use core::ops::{Range, RangeInclusive};

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply, parse_integer};

use super::bitmaps::bit_offset;
use crate::arguments::{Request, arguments_and_rest, integer, is, word};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::open_key::OpenKey;
use crate::{EventClass, Transaction};

const NO_TYPE: &str = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";

/// An integer within a string.
#[derive(Clone, Copy)]
struct Field {
    offset: usize,
    bits: u32,
    is_signed: bool,
}

/// The treatment of a number that does not fit its field.
#[derive(Clone, Copy)]
enum Overflow {
    Wrap,
    Saturate,
    Fail,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Get,
    Set(i64),
    Add(i64),
}

struct Subcommand {
    field: Field,
    access: Access,
    overflow: Overflow,
}

/// The result of all subcommands.
#[derive(Default)]
struct Results {
    replies: Vec<Reply>,
    /// True if a field has got another number.
    is_changed: bool,
}

pub(super) fn bitfield(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], words) = arguments_and_rest(request)?;
    execute(tx, key, &parse(words)?)
}

pub(super) fn bitfield_ro(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], words) = arguments_and_rest(request)?;
    let subcommands = parse(words)?;
    let only_reads = subcommands.iter().all(|subcommand| subcommand.access == Access::Get);
    ensure(only_reads, "ERR BITFIELD_RO only supports the GET subcommand")?;
    execute(tx, key, &subcommands)
}

fn parse(mut words: &[Bytes]) -> Outcome<Vec<Subcommand>> {
    let mut subcommands = Vec::new();
    let mut overflow = Overflow::Wrap;
    loop {
        words = match words {
            [] => return Ok(subcommands),
            [name, mode, rest @ ..] if is(name, "overflow") => {
                overflow = match word(mode, &["wrap", "sat", "fail"]) {
                    Some("wrap") => Overflow::Wrap,
                    Some("sat") => Overflow::Saturate,
                    Some(_) => Overflow::Fail,
                    None => return Err("ERR Invalid OVERFLOW type specified".into()),
                };
                rest
            }
            [name, encoding, offset, rest @ ..] if is(name, "get") => {
                let field = Field::parse(encoding, offset)?;
                subcommands.push(Subcommand { field, access: Access::Get, overflow });
                rest
            }
            [name, encoding, offset, number, rest @ ..]
                if is(name, "set") || is(name, "incrby") =>
            {
                let field = Field::parse(encoding, offset)?;
                let number = integer(number)?;
                let access =
                    if is(name, "set") { Access::Set(number) } else { Access::Add(number) };
                subcommands.push(Subcommand { field, access, overflow });
                rest
            }
            _ => return Err(SYNTAX.into()),
        };
    }
}

fn execute(tx: &mut Transaction, key: &[u8], subcommands: &[Subcommand]) -> Outcome {
    let mut string = tx.open(key, Kind::String)?;
    let mut writes = subcommands.iter().filter(|subcommand| subcommand.access != Access::Get);
    // Even a write that overflows extends the string.
    let end = writes.clone().map(|write| write.field.bytes().end).max().unwrap_or(0);
    let old_bytes = string.string_len()?;
    let grows = end > old_bytes;
    let mut results = Results::default();
    if writes.all(|write| write.field.bits == 1 && matches!(write.access, Access::Set(_))) {
        results.run_on_bits(&mut string, subcommands)?;
    } else {
        // A wider field sets the whole string.
        string.budget.check_value(old_bytes.max(end))?;
        let mut value = string.substring(0..old_bytes.max(end))?;
        for subcommand in subcommands {
            let start = subcommand.field.bytes().start.min(value.len());
            results.run(subcommand, &mut value[start..]);
        }
        if grows || results.is_changed {
            string.set(value.into(), string.deadline())?;
        }
    }
    if grows || results.is_changed {
        tx.notify(EventClass::String, "setbit", key)?;
    }
    Ok(Reply::Array(results.replies))
}

impl Results {
    /// Runs subcommands that write only single bits. It reads no more of the string than their fields.
    fn run_on_bits(&mut self, key: &mut OpenKey<'_>, subcommands: &[Subcommand]) -> Outcome<()> {
        for subcommand @ Subcommand { field, access, .. } in subcommands {
            let mut bytes = key.substring(field.bytes())?;
            self.run(subcommand, &mut bytes);
            if *access != Access::Get {
                key.set_bit(field.offset, field.read(&bytes) != 0)?;
            }
        }
        Ok(())
    }

    /// Runs a subcommand on the `bytes` from its field's first one on.
    fn run(&mut self, &Subcommand { field, access, overflow }: &Subcommand, bytes: &mut [u8]) {
        let old = field.read(bytes);
        let wanted = match access {
            Access::Get => return self.replies.push(Reply::Integer(old)),
            Access::Set(number) if field.is_signed => i128::from(number),
            // For Redis, a negative number is too large for such a field.
            Access::Set(number) => i128::from(number.cast_unsigned()),
            Access::Add(amount) => i128::from(old) + i128::from(amount),
        };
        let range = field.numbers();
        match overflow {
            Overflow::Fail if !range.contains(&wanted) => return self.replies.push(Reply::Null),
            Overflow::Saturate => field.write(bytes, wanted.clamp(*range.start(), *range.end())),
            Overflow::Wrap | Overflow::Fail => field.write(bytes, wanted),
        }
        let new = field.read(bytes);
        self.is_changed |= new != old;
        self.replies.push(Reply::Integer(if matches!(access, Access::Set(_)) { old } else { new }));
    }
}

impl Field {
    /// Reads an encoding such as `u8`, and an offset in bits or, after `#`, in fields.
    fn parse(encoding: &[u8], offset: &[u8]) -> Outcome<Self> {
        let (sign, digits) = encoding.split_first().ok_or(NO_TYPE)?;
        let bits =
            parse_integer(digits).and_then(|bits| u32::try_from(bits).ok()).ok_or(NO_TYPE)?;
        ensure(matches!((sign, bits), (b'i', 1..=64) | (b'u', 1..=63)), NO_TYPE)?;
        let offset = match offset.strip_prefix(b"#") {
            Some(fields) => bit_offset(fields, bits)?,
            None => bit_offset(offset, 1)?,
        };
        Ok(Self { offset, bits, is_signed: *sign == b'i' })
    }

    /// Returns the bytes of the string that hold it.
    fn bytes(self) -> Range<usize> {
        self.offset / 8..(self.offset + self.bits as usize).div_ceil(8)
    }

    /// Returns the numbers that it can hold.
    fn numbers(self) -> RangeInclusive<i128> {
        let count = 1 << self.bits;
        let least = if self.is_signed { -count / 2 } else { 0 };
        least..=least + count - 1
    }

    /// Returns the byte and the mask of each bit, the highest first. Its own first byte is 0.
    fn places(self) -> impl DoubleEndedIterator<Item = (usize, u8)> {
        let first = self.offset % 8;
        (first..first + self.bits as usize).map(|bit| (bit / 8, 0x80 >> (bit % 8)))
    }

    /// Reads its number. Missing bytes are 0.
    fn read(self, bytes: &[u8]) -> i64 {
        let mut number = 0;
        for (at, mask) in self.places() {
            number = (number << 1) | i64::from(bytes.get(at).is_some_and(|byte| byte & mask != 0));
        }
        let unused = i64::BITS - self.bits;
        if self.is_signed { (number << unused) >> unused } else { number }
    }

    /// Writes the lowest bits of `number`.
    fn write(self, bytes: &mut [u8], mut number: i128) {
        for (at, mask) in self.places().rev() {
            bytes[at] = if number & 1 == 1 { bytes[at] | mask } else { bytes[at] & !mask };
            number >>= 1;
        }
    }
}
