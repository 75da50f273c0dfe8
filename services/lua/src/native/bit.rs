//! Lua 5.1 has only doubles. The library `bit` treats them as words of 32 bits, and returns signed numbers.

use std::ops::{BitAnd, BitOr, BitXor, Not, Shl, Shr};

use mlua::{Result, Table};

use super::{NativeCall, NativeLibrary};

/// This is 2^52 + 2^51. A sum with it has the rounded number in its lowest bits, in two's complement.
const ROUNDING_BIAS: f64 = 6_755_399_441_055_744.0;

const HEX_DIGITS: u32 = 8;

pub(super) fn fill(library: NativeLibrary) -> Result<Table> {
    library.add("tobit", |call| Ok(word(call, 1)?.cast_signed()))?;
    library.add("bnot", |call| Ok(word(call, 1)?.not().cast_signed()))?;
    library.add("bswap", |call| Ok(word(call, 1)?.swap_bytes().cast_signed()))?;
    library.add("band", |call| fold(call, u32::bitand))?;
    library.add("bor", |call| fold(call, u32::bitor))?;
    library.add("bxor", |call| fold(call, u32::bitxor))?;
    library.add("lshift", |call| shift(call, u32::shl))?;
    library.add("rshift", |call| shift(call, u32::shr))?;
    library.add("arshift", |call| shift(call, shift_with_sign))?;
    library.add("rol", |call| shift(call, u32::rotate_left))?;
    library.add("ror", |call| shift(call, u32::rotate_right))?;
    library.add("tohex", tohex)?;
    Ok(library.table)
}

#[expect(clippy::cast_possible_truncation, reason = "the higher bits do not count")]
fn word(call: &NativeCall, position: usize) -> Result<u32> {
    Ok((call.number(position)? + ROUNDING_BIAS).to_bits() as u32)
}

fn fold(call: &NativeCall, combine: fn(u32, u32) -> u32) -> Result<i32> {
    let mut result = word(call, 1)?;
    // The order decides which bad argument the error names.
    for position in (2..=call.arguments.len()).rev() {
        result = combine(result, word(call, position)?);
    }
    Ok(result.cast_signed())
}

fn shift(call: &NativeCall, shifted: fn(u32, u32) -> u32) -> Result<i32> {
    Ok(shifted(word(call, 1)?, word(call, 2)? % u32::BITS).cast_signed())
}

fn shift_with_sign(word: u32, places: u32) -> u32 {
    (word.cast_signed() >> places).cast_unsigned()
}

/// A negative count of digits asks for capitals.
fn tohex(call: &NativeCall) -> Result<String> {
    let number = word(call, 1)?;
    let count = if call.arguments.len() > 1 { word(call, 2)? } else { HEX_DIGITS }.cast_signed();
    let mut digits = if count < 0 { format!("{number:08X}") } else { format!("{number:08x}") };
    Ok(digits.split_off(HEX_DIGITS.saturating_sub(count.unsigned_abs()) as usize))
}
