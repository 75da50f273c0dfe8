//! The library `struct` lays values out as C does: `struct.pack('Bc0', 2, 'ab')` gives a length and a string.
//!
//! An integer may have more than 8 bytes, but only its lowest 8 count.

mod layout;

use mlua::{LuaString, MultiValue, Result, Table, Value};

use self::layout::{StructField, StructKind, StructLayout};
use super::call::EncodedBytes;
use super::{LUA_DECODED_VALUES_MAX, NativeCall, NativeLibrary};

pub(super) fn fill(library: NativeLibrary) -> Result<Table> {
    library.add("pack", pack)?;
    library.add("unpack", unpack)?;
    library.add("size", size)?;
    Ok(library.table)
}

fn size(call: &NativeCall) -> Result<usize> {
    let format = call.string(1)?.as_bytes();
    let mut layout = StructLayout::new(call, &format);
    let mut total = 0;
    while let Some(field) = layout.field_at(total)? {
        match field.kind {
            StructKind::Terminated => {
                return Err(call.bad_argument(1, "option 's' has no fixed size"));
            }
            StructKind::Counted => {
                return Err(call.bad_argument(1, "option 'c0' has no fixed size"));
            }
            StructKind::Unknown(letter) if !letter.is_ascii_alphanumeric() => {
                return Err(layout.unknown(letter));
            }
            _ => total += field.padding + field.size,
        }
    }
    Ok(total)
}

fn pack(call: &NativeCall) -> Result<LuaString> {
    let format = call.string(1)?.as_bytes();
    // Redis reports a missing value as nil.
    let arguments = call.arguments.iter().cloned().chain([Value::Nil]).collect();
    let call = &NativeCall { arguments, ..*call };
    let mut layout = StructLayout::new(call, &format);
    let mut out = EncodedBytes::new(call);
    let mut position = 2;
    while let Some(field) = layout.field_at(out.len())? {
        out.push(&vec![0; field.padding])?;
        match field.kind {
            StructKind::Control => {}
            StructKind::Unknown(letter) => return Err(layout.unknown(letter)),
            StructKind::Filler => out.push(&[0])?,
            StructKind::Signed | StructKind::Unsigned | StructKind::Float | StructKind::Double => {
                out.push(&layout.ordered(&number_bytes(&field, call.number(position)?)))?;
                position += 1;
            }
            StructKind::Fixed | StructKind::Counted | StructKind::Terminated => {
                let text = call.string(position)?.as_bytes();
                // Redis blames the following argument for a short string.
                position += 1;
                let length = if field.kind == StructKind::Fixed { field.size } else { text.len() };
                let too_short = || call.bad_argument(position, "string too short");
                out.push(text.get(..length).ok_or_else(too_short)?)?;
                if field.kind == StructKind::Terminated {
                    out.push(&[0])?;
                }
            }
        }
    }
    out.finish()
}

/// Returns the values, and then the position after them.
fn unpack(call: &NativeCall) -> Result<MultiValue> {
    let format = call.string(1)?.as_bytes();
    let data = call.string(2)?.as_bytes();
    let too_short = || call.bad_argument(2, "data string too short");
    let mut offset = match usize::try_from(call.integer_or(3, 1)?) {
        Ok(0) => return Err(call.bad_argument(3, "offset must be 1 or greater")),
        Ok(position) => position - 1,
        Err(_) => return Err(too_short()),
    };
    let mut layout = StructLayout::new(call, &format);
    let mut values = MultiValue::new();
    while let Some(field) = layout.field_at(offset)? {
        offset += field.padding;
        let rest = data.get(offset..).ok_or_else(too_short)?;
        let length = match field.kind {
            StructKind::Counted => previous_size(call, &mut values)?,
            StructKind::Terminated => {
                let end = rest.iter().position(|byte| *byte == 0);
                end.ok_or_else(|| call.error("unfinished string in data"))?
            }
            _ => field.size,
        };
        let bytes = rest.get(..length).ok_or_else(too_short)?;
        offset += length + usize::from(field.kind == StructKind::Terminated);
        match field.kind {
            StructKind::Control | StructKind::Filler => {}
            StructKind::Unknown(letter) => return Err(layout.unknown(letter)),
            StructKind::Signed | StructKind::Unsigned | StructKind::Float | StructKind::Double => {
                values.push_back(Value::Number(number_of(field.kind, &layout.ordered(bytes))));
            }
            StructKind::Fixed | StructKind::Counted | StructKind::Terminated => {
                values.push_back(Value::String(call.lua.create_string(bytes)?));
            }
        }
        if values.len() > LUA_DECODED_VALUES_MAX {
            return Err(call.error("stack overflow (too many results)"));
        }
    }
    values.push_back(call.lua.pack(offset + 1)?);
    Ok(values)
}

/// Takes the last value as the length of a string. No data is long enough for a negative one.
#[expect(clippy::cast_possible_truncation, reason = "C drops the fraction")]
fn previous_size(call: &NativeCall, values: &mut MultiValue) -> Result<usize> {
    let size = call.lua.coerce_number(values.pop_back().unwrap_or_default())?;
    let size = size.ok_or_else(|| call.error("format 'c0' needs a previous size"))?;
    Ok(usize::try_from(size as i64).unwrap_or(usize::MAX))
}

/// Returns big-endian bytes.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "these are C's casts")]
fn number_bytes(field: &StructField, number: f64) -> Vec<u8> {
    let bits = match field.kind {
        StructKind::Float => (number as f32).to_bits().into(),
        StructKind::Double => number.to_bits(),
        _ => number as i128 as u64,
    };
    let mut bytes = bits.to_le_bytes().to_vec();
    bytes.resize(field.size, 0);
    bytes.reverse();
    bytes
}

#[expect(clippy::cast_precision_loss, reason = "Lua has only doubles")]
#[expect(clippy::cast_possible_truncation, reason = "a float has four bytes")]
fn number_of(kind: StructKind, big_endian: &[u8]) -> f64 {
    match kind {
        StructKind::Float => f32::from_bits(unsigned(big_endian) as u32).into(),
        StructKind::Double => f64::from_bits(unsigned(big_endian)),
        StructKind::Signed => signed(big_endian) as f64,
        _ => unsigned(big_endian) as f64,
    }
}

pub(super) fn unsigned(big_endian: &[u8]) -> u64 {
    big_endian.iter().fold(0, |bits, byte| (bits << 8) | u64::from(*byte))
}

pub(super) fn signed(big_endian: &[u8]) -> i64 {
    let sign = if matches!(big_endian, [0x80..=0xff, ..]) { -1 } else { 0 };
    big_endian.iter().fold(sign, |bits, byte| (bits << 8) | i64::from(*byte))
}
