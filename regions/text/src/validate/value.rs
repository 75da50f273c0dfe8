//! The values of maps and arrays are in lib0's binary encoding. They are read without recursion, and never decoded.

use super::{ContentRules, InvalidUpdate, YJS_NESTING_MAX, require, unsupported};
use crate::lib0::Reader;

/// Yjs encodes by recursion, so no editor's stack allows a value of this depth.
const IMPOSSIBLE_DEPTH: usize = 1 << 16;

/// The tags of lib0's values.
pub(crate) mod tag {
    pub(crate) const BYTES: u8 = 116;
    pub(crate) const ARRAY: u8 = 117;
    pub(crate) const OBJECT: u8 = 118;
    pub(crate) const STRING: u8 = 119;
    pub(crate) const TRUE: u8 = 120;
    pub(crate) const FALSE: u8 = 121;
    pub(crate) const BIG_INTEGER: u8 = 122;
    pub(crate) const DOUBLE: u8 = 123;
    pub(crate) const FLOAT: u8 = 124;
    pub(crate) const INTEGER: u8 = 125;
    pub(crate) const NULL: u8 = 126;
    pub(crate) const UNDEFINED: u8 = 127;
}

/// An array or an object that is being read.
struct OpenValue {
    unread: u64,
    is_object: bool,
}

/// Reads `count` values.
pub(super) fn read_values(
    reader: &mut Reader<'_>,
    count: u64,
    rules: ContentRules,
) -> Result<(), InvalidUpdate> {
    let depth_max =
        if rules == ContentRules::Extent { IMPOSSIBLE_DEPTH } else { YJS_NESTING_MAX.into() };
    let mut current = OpenValue { unread: count, is_object: false };
    let mut enclosing = Vec::new();
    loop {
        while current.unread == 0 {
            let Some(outer) = enclosing.pop() else { return Ok(()) };
            current = outer;
        }
        current.unread -= 1;
        if current.is_object {
            read_name(reader, rules)?;
        }
        if let Some(inner) = read_value_start(reader)? {
            require(enclosing.len() < depth_max, InvalidUpdate::TooDeep(depth_max))?;
            enclosing.push(current);
            current = inner;
        }
    }
}

/// Reads a value, but not its elements or members.
fn read_value_start(reader: &mut Reader<'_>) -> Result<Option<OpenValue>, InvalidUpdate> {
    match reader.byte()? {
        tag::TRUE | tag::FALSE | tag::NULL | tag::UNDEFINED => Ok(None),
        tag::INTEGER => reader.wide_integer().map(|_| None),
        tag::FLOAT => reader.take(size_of::<f32>()).map(|_| None),
        tag::DOUBLE | tag::BIG_INTEGER => reader.take(size_of::<f64>()).map(|_| None),
        tag::STRING => reader.string().map(|_| None),
        tag::BYTES => reader.bytes().map(|_| None),
        tag::ARRAY => Ok(Some(OpenValue { unread: reader.integer()?, is_object: false })),
        tag::OBJECT => {
            let unread = reader.integer()?;
            Ok((unread > 0).then_some(OpenValue { unread, is_object: true }))
        }
        other => Err(unsupported("value", other)),
    }
}

/// Reads a member's name. An editor makes `__proto__` the object's prototype. If that is a byte array, the editor
/// throws whenever it encodes its document.
fn read_name(reader: &mut Reader<'_>, rules: ContentRules) -> Result<(), InvalidUpdate> {
    let is_prototype = reader.string()? == "__proto__";
    let is_refused = is_prototype && reader.peek()? == tag::BYTES && rules == ContentRules::Stored;
    require(!is_refused, InvalidUpdate::Prototype)
}
