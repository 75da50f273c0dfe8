//! These commands treat a string as bits. Bit 0 is the highest bit of its first byte.

use core::iter::repeat;
use core::ops::Range;

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply, parse_integer};

use super::bit_fields;
use crate::arguments::{
    Request, arguments, arguments_and_rest, integer, is, magnitude, ranks, word,
};
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::open_key::OpenKey;
use crate::{Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("Bitmaps");

/// `BITPOS` reads this many bytes at a time, so an early bit of a long string is cheap.
const SEARCHED_BYTES: usize = 16 << 10;

pub(super) const COMMANDS: &[Command] = &[
    SECTION.read("bitcount", -2, bitcount),
    SECTION.write("bitfield", -2, bit_fields::bitfield),
    SECTION.read("bitfield_ro", -2, bit_fields::bitfield_ro),
    SECTION.write("bitop", -4, bitop).keys(KeyArguments::AllButFirst),
    SECTION.read("bitpos", -3, bitpos),
    SECTION.read("getbit", 3, getbit),
    SECTION.write("setbit", 4, setbit).differs("The string must fit `http.value_bytes_max`."),
];

/// Reads an offset that counts in units of this many bits.
pub(super) fn bit_offset(argument: &[u8], unit_bits: u32) -> Outcome<usize> {
    let units = parse_integer(argument).and_then(|units| u32::try_from(units).ok());
    let offset = units.and_then(|units| units.checked_mul(unit_bits));
    Ok(offset.ok_or("ERR bit offset is not an integer or out of range")? as usize)
}

fn setbit(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, offset, bit] = arguments(request)?;
    let offset = bit_offset(offset, 1)?;
    let bit = match &**bit {
        b"0" => false,
        b"1" => true,
        _ => return Err("ERR bit is not an integer or out of range".into()),
    };
    let mut string = tx.open(key, Kind::String)?;
    let grows = offset / 8 >= string.string_len()?;
    let old = string.set_bit(offset, bit)?;
    if grows || old != bit {
        tx.notify(EventClass::String, "setbit", key)?;
    }
    Ok(Reply::Integer(old.into()))
}

fn getbit(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, offset] = arguments(request)?;
    let offset = bit_offset(offset, 1)?;
    count_ones(&mut tx.open(key, Kind::String)?, offset..offset + 1)
}

fn bitcount(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], range) = arguments_and_rest(request)?;
    let mut key = tx.open(key, Kind::String)?;
    if key.is_empty() {
        return Ok(Reply::Integer(0));
    }
    let bytes = key.string_len()?;
    let bits = match range {
        [] => 0..8 * bytes,
        [first, last] | [first, last, _] => {
            let first = integer(first)?;
            let last = integer(last)?;
            if first < 0 && first > last {
                return Ok(Reply::Integer(0));
            }
            bit_range(first, last, unit_bits(range.get(2))?, bytes)
        }
        _ => return Err(SYNTAX.into()),
    };
    count_ones(&mut key, bits)
}

fn bitpos(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key, bit], range) = arguments_and_rest(request)?;
    let bit = match integer(bit)? {
        0 => false,
        1 => true,
        _ => return Err("ERR The bit argument must be 1 or 0.".into()),
    };
    let mut key = tx.open(key, Kind::String)?;
    if key.is_empty() {
        return Ok(Reply::Integer(if bit { -1 } else { 0 }));
    }
    ensure(range.len() <= 3, SYNTAX)?;
    let first = range.first().map_or(Ok(0), |first| integer(first))?;
    let unit_bits = unit_bits(range.get(2))?;
    let last = range.get(1).map(|last| integer(last)).transpose()?;
    let bits = bit_range(first, last.unwrap_or(-1), unit_bits, key.string_len()?);
    for start in bits.clone().step_by(8 * SEARCHED_BYTES) {
        let found = matches_of(bit, &mut key, start..bits.end.min(start + 8 * SEARCHED_BYTES))?;
        if let Some(at) = found.iter().position(|byte| *byte != 0) {
            return Ok(Reply::count(8 * (start / 8 + at) + found[at].leading_zeros() as usize));
        }
    }
    // A range without an end goes on into the zeros after the string.
    if !bit && last.is_none() && !bits.is_empty() {
        return Ok(Reply::count(bits.end));
    }
    Ok(Reply::Integer(-1))
}

fn unit_bits(unit: Option<&Bytes>) -> Outcome<usize> {
    match unit {
        Some(unit) if is(unit, "bit") => Ok(1),
        Some(unit) if !is(unit, "byte") => Err(SYNTAX.into()),
        _ => Ok(8),
    }
}

/// Returns the bits of the units from `first` to `last`, in a string of this many `bytes`.
fn bit_range(first: i64, last: i64, unit_bits: usize, bytes: usize) -> Range<usize> {
    let units = 8 * bytes / unit_bits;
    // An end before the start of the string means its first unit.
    let last = if last < 0 && magnitude(last) > units { 0 } else { last };
    let Range { start, end } = ranks(first, last, units);
    start * unit_bits..end * unit_bits
}

fn count_ones(key: &mut OpenKey<'_>, bits: Range<usize>) -> Outcome {
    let ones = matches_of(true, key, bits)?;
    let (words, rest) = ones.as_chunks();
    let words = words.iter().map(|word| u64::from_ne_bytes(*word).count_ones());
    let count: u32 = words.chain(rest.iter().map(|byte| byte.count_ones())).sum();
    Ok(Reply::Integer(count.into()))
}

/// Returns the bytes that hold `bits`, with a 1 exactly where one of those equals `bit`.
fn matches_of(bit: bool, key: &mut OpenKey<'_>, bits: Range<usize>) -> Outcome<Vec<u8>> {
    let mut bytes = key.substring(bits.start / 8..bits.end.div_ceil(8))?;
    if !bit {
        invert(&mut bytes);
    }
    if let Some(first) = bytes.first_mut() {
        *first &= u8::MAX >> (bits.start % 8);
    }
    if let Some(last) = bytes.last_mut() {
        *last &= u8::MAX << (bits.end.next_multiple_of(8) - bits.end);
    }
    Ok(bytes)
}

fn bitop(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([operator, target, first], others) = arguments_and_rest(request)?;
    let operator = word(operator, &["and", "or", "xor", "not"]).ok_or(SYNTAX)?;
    let is_negation = operator == "not";
    ensure(
        !is_negation || others.is_empty(),
        "ERR BITOP NOT must be called with a single source key.",
    )?;
    let mut result = operand(tx, first)?;
    if is_negation {
        invert(&mut result);
    }
    for other in others {
        let other = operand(tx, other)?;
        result.resize(result.len().max(other.len()), 0);
        tx.budget.visit(&result)?;
        let pairs = result.iter_mut().zip(other.into_iter().chain(repeat(0)));
        match operator {
            "and" => pairs.for_each(|(byte, other)| *byte &= other),
            "or" => pairs.for_each(|(byte, other)| *byte |= other),
            _ => pairs.for_each(|(byte, other)| *byte ^= other),
        }
    }
    let bytes = result.len();
    if result.is_empty() {
        tx.any(target)?.delete()?;
    } else {
        tx.any(target)?.set(result.into(), None)?;
    }
    tx.notify_stored(EventClass::String, "set", target)?;
    Ok(Reply::count(bytes))
}

fn operand(tx: &mut Transaction, key: &[u8]) -> Outcome<Vec<u8>> {
    let mut key = tx.open(key, Kind::String)?;
    let bytes = key.string_len()?;
    key.substring(0..bytes)
}

fn invert(bytes: &mut [u8]) {
    for byte in bytes {
        *byte = !*byte;
    }
}
