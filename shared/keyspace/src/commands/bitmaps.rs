//! These commands treat a string as bits. Bit 0 is the highest bit of its first byte.

use core::ops::Range;

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply, parse_integer};

use super::bit_fields;
use crate::arguments::{
    Request, arguments, arguments_and_rest, integer, is, magnitude, ranks, word,
};
use crate::bitmap::Bitmap;
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::open_key::OpenKey;
use crate::{Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("Bitmaps");

/// `BITPOS` seeks a 0 in this many bytes at a time, so an early one of a long string is cheap.
const SEARCHED_BYTES: usize = 16 << 10;

pub(super) const COMMANDS: &[Command] = &[
    SECTION.read("bitcount", -2, bitcount),
    SECTION
        .write("bitfield", -2, bit_fields::bitfield)
        .differs("Unless it only sets single bits, the string must fit `redis.string_bytes_max`."),
    SECTION.read("bitfield_ro", -2, bit_fields::bitfield_ro),
    SECTION.write("bitop", -4, bitop).keys(KeyArguments::AllButFirst),
    SECTION.read("bitpos", -3, bitpos),
    SECTION.read("getbit", 3, getbit),
    SECTION.write("setbit", 4, setbit),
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
    let found = matches_of(true, &mut tx.open(key, Kind::String)?, offset..offset + 1)?;
    Ok(Reply::count(count_ones(&found)))
}

fn bitcount(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], range) = arguments_and_rest(request)?;
    let mut key = tx.open(key, Kind::String)?;
    if key.is_empty() {
        return Ok(Reply::Integer(0));
    }
    let bytes = key.string_len()?;
    let mut bits = match range {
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
    let mut count = 0;
    while let Some(chunk) = next_chunk(true, &mut key, &mut bits)? {
        count += count_ones(&matches_of(true, &mut key, chunk)?);
    }
    Ok(Reply::count(count))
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
    let mut rest = bits.clone();
    while let Some(chunk) = next_chunk(bit, &mut key, &mut rest)? {
        let start = chunk.start;
        let found = matches_of(bit, &mut key, chunk)?;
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

/// Takes the first short range that may hold `bit` off `bits`, with all that precedes it.
fn next_chunk(
    bit: bool,
    key: &mut OpenKey<'_>,
    bits: &mut Range<usize>,
) -> Outcome<Option<Range<usize>>> {
    let start = bits.start / 8;
    let bytes = if bit {
        key.next_chunk(start..bits.end.div_ceil(8))?
    } else {
        Some(start..start + SEARCHED_BYTES)
    };
    let Some(bytes) = bytes else { return Ok(None) };
    let chunk = bits.start.max(8 * bytes.start)..bits.end.min(8 * bytes.end);
    bits.start = chunk.end;
    Ok((!chunk.is_empty()).then_some(chunk))
}

fn count_ones(bytes: &[u8]) -> usize {
    let (words, rest) = bytes.as_chunks();
    let words = words.iter().map(|word| u64::from_ne_bytes(*word).count_ones());
    words.chain(rest.iter().map(|byte| byte.count_ones())).sum::<u32>() as usize
}

/// Returns the bytes that hold `bits`, with a 1 exactly where one of those equals `bit`.
fn matches_of(bit: bool, key: &mut OpenKey<'_>, bits: Range<usize>) -> Outcome<Vec<u8>> {
    let mut bytes = key.substring(bits.start / 8..bits.end.div_ceil(8))?;
    if !bit {
        for byte in &mut bytes {
            *byte = !*byte;
        }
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
    let mut result = Bitmap::read(&mut tx.open(first, Kind::String)?)?;
    if is_negation {
        result.invert(&mut tx.budget)?;
    }
    for other in others {
        let other = Bitmap::read(&mut tx.open(other, Kind::String)?)?;
        let budget = &mut tx.budget;
        match operator {
            "and" => result.combine(&other, |byte, other| byte & other, budget),
            "or" => result.combine(&other, |byte, other| byte | other, budget),
            _ => result.combine(&other, |byte, other| byte ^ other, budget),
        }?;
    }
    let bytes = result.bytes;
    result.write(&mut tx.any(target)?, None)?;
    tx.notify_stored(EventClass::String, "set", target)?;
    Ok(Reply::count(bytes))
}
