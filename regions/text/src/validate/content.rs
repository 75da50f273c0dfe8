//! A block's content has no length in bytes, so the validator must read all of it to find the next block.

use super::{InvalidUpdate, YJS_NESTING_MAX, require, unsupported};
use crate::lib0::{Reader, utf16_length};

// The kinds of content. Yjs no longer writes kind 2, and yrs misreads it.
pub(crate) const COLLECTED: u8 = 0;
pub(crate) const DELETED: u8 = 1;
pub(crate) const BINARY: u8 = 3;
pub(crate) const STRING: u8 = 4;
pub(super) const EMBED: u8 = 5;
const FORMAT: u8 = 6;
pub(crate) const TYPE: u8 = 7;
pub(super) const VALUES: u8 = 8;
pub(super) const SUBDOCUMENT: u8 = 9;
pub(super) const SKIP: u8 = 10;

/// The tags of lib0's values.
pub(super) mod tag {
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

/// The tags of shared types. An XML hook, tag 5, has a name that yrs does not read.
mod shared_type {
    pub(super) const ARRAY: u8 = 0;
    pub(super) const MAP: u8 = 1;
    pub(super) const TEXT: u8 = 2;
    pub(super) const XML_ELEMENT: u8 = 3;
    pub(super) const XML_FRAGMENT: u8 = 4;
    pub(super) const XML_TEXT: u8 = 6;
}

/// Reads a block's content, and returns the number of its insertions.
pub(super) fn read_content(reader: &mut Reader<'_>, kind: u8) -> Result<u64, InvalidUpdate> {
    match kind {
        COLLECTED | DELETED | SKIP => reader.integer(),
        STRING => Ok(utf16_length(reader.string()?) as u64),
        VALUES => {
            let count = reader.integer()?;
            read_values(reader, count, 0)?;
            Ok(count)
        }
        _ => {
            read_one_insertion(reader, kind)?;
            Ok(1)
        }
    }
}

fn read_one_insertion(reader: &mut Reader<'_>, kind: u8) -> Result<(), InvalidUpdate> {
    match kind {
        BINARY => reader.bytes().map(drop),
        EMBED => read_json(reader),
        FORMAT => {
            let _attribute = reader.string()?;
            read_json(reader)
        }
        TYPE => read_shared_type(reader),
        SUBDOCUMENT => {
            let _guid = reader.string()?;
            let options = *reader.0.first().ok_or(InvalidUpdate::Truncated)?;
            require(options == tag::OBJECT, unsupported("options of type", options))?;
            read_value(reader, 0)
        }
        other => Err(unsupported("content", other)),
    }
}

fn read_json(reader: &mut Reader<'_>) -> Result<(), InvalidUpdate> {
    require(yrs::Any::from_json(reader.string()?).is_ok(), InvalidUpdate::Json)
}

fn read_shared_type(reader: &mut Reader<'_>) -> Result<(), InvalidUpdate> {
    use shared_type::{ARRAY, MAP, TEXT, XML_ELEMENT, XML_FRAGMENT, XML_TEXT};
    match reader.byte()? {
        ARRAY | MAP | TEXT | XML_FRAGMENT | XML_TEXT => Ok(()),
        XML_ELEMENT => {
            let _name = reader.string()?;
            Ok(())
        }
        other => Err(unsupported("shared type", other)),
    }
}

/// Reads `count` values that lie within `depth` arrays and objects.
pub(super) fn read_values(
    reader: &mut Reader<'_>,
    count: u64,
    depth: u8,
) -> Result<(), InvalidUpdate> {
    require(depth <= YJS_NESTING_MAX, InvalidUpdate::TooDeep)?;
    for _ in 0..count {
        read_value(reader, depth)?;
    }
    Ok(())
}

fn read_value(reader: &mut Reader<'_>, depth: u8) -> Result<(), InvalidUpdate> {
    match reader.byte()? {
        tag::TRUE | tag::FALSE | tag::NULL | tag::UNDEFINED => Ok(()),
        tag::INTEGER => reader.integer().map(drop),
        tag::FLOAT => reader.take(size_of::<f32>()).map(drop),
        tag::DOUBLE | tag::BIG_INTEGER => reader.take(size_of::<f64>()).map(drop),
        tag::STRING => reader.string().map(drop),
        tag::BYTES => reader.bytes().map(drop),
        tag::ARRAY => {
            let count = reader.integer()?;
            read_values(reader, count, depth + 1)
        }
        tag::OBJECT => read_members(reader, depth + 1),
        other => Err(unsupported("value", other)),
    }
}

fn read_members(reader: &mut Reader<'_>, depth: u8) -> Result<(), InvalidUpdate> {
    for _ in 0..reader.integer()? {
        let name = reader.string()?;
        let is_object = matches!(reader.0, [tag::BYTES | tag::ARRAY | tag::OBJECT, ..]);
        if name == "__proto__" && is_object {
            return Err(InvalidUpdate::Prototype);
        }
        read_values(reader, 1, depth)?;
    }
    Ok(())
}
