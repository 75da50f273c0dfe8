//! Five bytes can claim an array of four billion elements. So a table grows only by the elements that are there, and
//! the open tables wait in a list instead of the thread's stack.

use mlua::{Error, MultiValue, Result, Table, Value};

use super::{
    ARRAY_16, ARRAY_32, FALSE, FIXARRAY, FIXMAP, FIXSTR, FLOAT_32, FLOAT_64, INT_8, INT_64, MAP_16,
    MAP_32, NEGATIVE_FIXINT, NIL, STR_8, STR_32, TRUE, UINT_8, UINT_64,
};
use crate::native::structs::{signed, unsigned};
use crate::native::{LUA_DECODED_VALUES_MAX, LUA_NESTING_MAX, NativeCall};

const TRUNCATED: &str = "Missing bytes in input.";
const TOO_MANY: &str =
    "stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)";

/// An array or a map that lacks elements.
struct UnpackedTable {
    table: Table,
    missing: u64,
    next: NextPart,
}

/// The meaning of a table's next value.
enum NextPart {
    Element(usize),
    Key,
    ValueOf(Value),
}

impl UnpackedTable {
    fn insert(self, value: Value) -> Result<Self> {
        let Self { table, missing, next } = self;
        let next = match next {
            NextPart::Key => {
                return Ok(Self { table, missing, next: NextPart::ValueOf(value) });
            }
            NextPart::ValueOf(Value::Nil) => return Err(Error::runtime("table index is nil")),
            NextPart::ValueOf(Value::Number(key)) if key.is_nan() => {
                return Err(Error::runtime("table index is NaN"));
            }
            NextPart::ValueOf(key) => {
                table.raw_set(key, value)?;
                NextPart::Key
            }
            NextPart::Element(index) => {
                table.raw_set(index, value)?;
                NextPart::Element(index + 1)
            }
        };
        Ok(Self { table, missing: missing - 1, next })
    }
}

enum Unpacked {
    Whole(Value),
    Begun(UnpackedTable),
}

struct MessageUnpacker<'a> {
    call: &'a NativeCall<'a>,
    rest: &'a [u8],
}

/// Returns the next offset, or -1 at the end, and then `limit` values. If `limit` and `offset` are 0, it returns
/// all values and no offset.
pub(super) fn unpack(call: &NativeCall, limit: i64, offset: i64) -> Result<MultiValue> {
    let input = call.string(1)?.as_bytes();
    let length = input.len();
    let (Ok(limit), Ok(offset)) = (usize::try_from(limit), usize::try_from(offset)) else {
        // Redis names the length as the limit.
        return Err(call.error(&format!(
            "Invalid request to unpack with offset of {offset} and limit of {length}."
        )));
    };
    let rest = input.get(offset..).ok_or_else(|| {
        call.error(&format!("Start offset {offset} greater than input length {length}."))
    })?;
    let takes_all = limit == 0 && offset == 0;
    let mut unpacker = MessageUnpacker { call, rest };
    let mut values = MultiValue::new();
    while !unpacker.rest.is_empty() && (takes_all || values.len() < limit) {
        if values.len() == LUA_DECODED_VALUES_MAX {
            return Err(call.error(TOO_MANY));
        }
        values.push_back(unpacker.value()?);
    }
    if !takes_all {
        values.push_front(match unpacker.rest.len() {
            0 => Value::Integer(-1),
            left => call.lua.pack(length - left)?,
        });
    }
    Ok(values)
}

impl<'a> MessageUnpacker<'a> {
    fn value(&mut self) -> Result<Value> {
        let mut open: Vec<UnpackedTable> = Vec::new();
        let mut latest = self.begin()?;
        loop {
            latest = match latest {
                Unpacked::Whole(value) => match open.pop() {
                    Some(parent) => Unpacked::Begun(parent.insert(value)?),
                    None => return Ok(value),
                },
                Unpacked::Begun(_) if open.len() == LUA_NESTING_MAX => {
                    let message = format!("Input nests more than {LUA_NESTING_MAX} levels.");
                    return Err(self.call.error(&message));
                }
                Unpacked::Begun(UnpackedTable { table, missing: 0, .. }) => {
                    Unpacked::Whole(Value::Table(table))
                }
                Unpacked::Begun(table) => {
                    open.push(table);
                    self.begin()?
                }
            };
        }
    }

    /// Reads a value, or only the count of a table.
    fn begin(&mut self) -> Result<Unpacked> {
        self.call.meter.spend(1)?;
        let [marker] = self.fixed()?;
        let (missing, next) = match marker {
            FIXMAP..FIXARRAY => ((marker - FIXMAP).into(), NextPart::Key),
            FIXARRAY..FIXSTR => ((marker - FIXARRAY).into(), NextPart::Element(1)),
            MAP_16 | MAP_32 => (unsigned(self.take(2 << (marker - MAP_16))?), NextPart::Key),
            ARRAY_16 | ARRAY_32 => {
                (unsigned(self.take(2 << (marker - ARRAY_16))?), NextPart::Element(1))
            }
            _ => return self.scalar(marker).map(Unpacked::Whole),
        };
        Ok(Unpacked::Begun(UnpackedTable { table: self.call.lua.create_table()?, missing, next }))
    }

    fn scalar(&mut self, marker: u8) -> Result<Value> {
        Ok(match marker {
            NIL => Value::Nil,
            FALSE | TRUE => Value::Boolean(marker == TRUE),
            ..FIXMAP | NEGATIVE_FIXINT.. => Value::Integer(marker.cast_signed().into()),
            // As in Redis, a number from 2^63 on turns negative.
            UINT_8..=UINT_64 => {
                Value::Integer(unsigned(self.take(1 << (marker - UINT_8))?).cast_signed())
            }
            INT_8..=INT_64 => Value::Integer(signed(self.take(1 << (marker - INT_8))?)),
            FLOAT_32 => Value::Number(f32::from_be_bytes(self.fixed()?).into()),
            FLOAT_64 => Value::Number(f64::from_be_bytes(self.fixed()?)),
            FIXSTR..NIL => self.string((marker - FIXSTR).into())?,
            STR_8..=STR_32 => {
                let length = unsigned(self.take(1 << (marker - STR_8))?);
                self.string(usize::try_from(length).unwrap_or(usize::MAX))?
            }
            _ => return Err(self.call.error("Bad data format in input.")),
        })
    }

    fn string(&mut self, length: usize) -> Result<Value> {
        self.call.lua.create_string(self.take(length)?).map(Value::String)
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        bytes.copy_from_slice(self.take(N)?);
        Ok(bytes)
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        self.rest.split_off(..length).ok_or_else(|| self.call.error(TRUNCATED))
    }
}
