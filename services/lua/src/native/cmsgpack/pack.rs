//! Each value gets its shortest form. A table with the keys 1 to n is an array, even an empty one, and any other is a
//! map. A value without a form, such as a function, becomes nil.

use mlua::{LuaString, Result, Table, Value};

use super::{
    ARRAY_16, FALSE, FIXARRAY, FIXMAP, FIXSTR, FLOAT_32, FLOAT_64, INT_8, MAP_16, NIL, STR_8, TRUE,
    UINT_8,
};
use crate::native::call::{EncodedBytes, NativeCall};

/// As in Redis, a table inside this many others becomes nil. That also ends a cycle.
const PACKED_LEVELS: usize = 16;

struct MessagePacker<'a> {
    call: &'a NativeCall<'a>,
    out: EncodedBytes<'a>,
}

pub(super) fn pack(call: &NativeCall) -> Result<LuaString> {
    if call.arguments.is_empty() {
        return Err(call.bad_argument(0, "MessagePack pack needs input."));
    }
    let mut packer = MessagePacker { call, out: EncodedBytes::new(call) };
    for value in &call.arguments {
        packer.value(value, 0)?;
    }
    packer.out.finish()
}

impl MessagePacker<'_> {
    fn value(&mut self, value: &Value, depth: usize) -> Result<()> {
        self.call.meter.spend(1)?;
        match value {
            Value::Boolean(false) => self.out.push(&[FALSE]),
            Value::Boolean(true) => self.out.push(&[TRUE]),
            Value::Integer(number) => self.integer(*number),
            // This is -0, the only whole number of 64 bits that mlua leaves a double.
            Value::Number(0.0) => self.integer(0),
            Value::Number(number) => self.float(*number),
            Value::String(text) => self.string(&text.as_bytes()),
            Value::Table(table) if depth < PACKED_LEVELS => self.table(table, depth + 1),
            _ => self.out.push(&[NIL]),
        }
    }

    fn integer(&mut self, number: i64) -> Result<()> {
        match number {
            -32..128 => self.out.push(&number.to_le_bytes()[..1]),
            128.. => self.unsigned(UINT_8, 1, number.cast_unsigned()),
            _ => {
                let bits_with_sign = i64::BITS - number.leading_ones() + 1;
                self.marked(INT_8, 1, number.cast_unsigned(), bits_with_sign)
            }
        }
    }

    fn unsigned(&mut self, marker: u8, width: usize, number: u64) -> Result<()> {
        self.marked(marker, width, number, u64::BITS - number.leading_zeros())
    }

    /// Writes a number of `bits` after `marker`, which announces `width` bytes, or after a later one.
    fn marked(&mut self, mut marker: u8, mut width: usize, number: u64, bits: u32) -> Result<()> {
        while 8 * width < bits as usize {
            marker += 1;
            width *= 2;
        }
        self.out.push(&[marker])?;
        self.out.push(&number.to_be_bytes()[size_of::<u64>() - width..])
    }

    fn float(&mut self, number: f64) -> Result<()> {
        #[expect(clippy::cast_possible_truncation, reason = "it is used only if it is exact")]
        let single = number as f32;
        if !number.is_nan() && f64::from(single).to_bits() == number.to_bits() {
            self.out.push(&[FLOAT_32])?;
            self.out.push(&single.to_be_bytes())
        } else {
            self.out.push(&[FLOAT_64])?;
            self.out.push(&number.to_be_bytes())
        }
    }

    fn string(&mut self, text: &[u8]) -> Result<()> {
        match u8::try_from(text.len()) {
            Ok(length @ ..32) => self.out.push(&[FIXSTR + length])?,
            _ => self.unsigned(STR_8, 1, text.len() as u64)?,
        }
        self.out.push(text)
    }

    fn table(&mut self, table: &Table, depth: usize) -> Result<()> {
        let mut count = 0;
        let mut last_index = Some(0);
        table.for_each(|key: Value, _: Value| {
            count += 1;
            last_index = match (last_index, key.as_u64()) {
                (Some(last), Some(index @ 1..)) => Some(index.max(last)),
                _ => None,
            };
            self.call.meter.spend(1)
        })?;
        if last_index == Some(count) {
            self.count(FIXARRAY, ARRAY_16, count)?;
            return (1..=count).try_for_each(|index| self.value(&table.raw_get(index)?, depth));
        }
        self.count(FIXMAP, MAP_16, count)?;
        table.for_each(|key: Value, value: Value| {
            self.value(&key, depth)?;
            self.value(&value, depth)
        })
    }

    fn count(&mut self, short_marker: u8, long_marker: u8, count: u64) -> Result<()> {
        match u8::try_from(count) {
            Ok(count @ ..16) => self.out.push(&[short_marker + count]),
            _ => self.unsigned(long_marker, 2, count),
        }
    }
}
