//! A block's content has no length in bytes, so the validator must read all of it to find the next block.

use super::value::{read_values, tag};
use super::{ContentRules, InvalidUpdate, check_json, require, unsupported};
use crate::lib0::{Reader, utf16_length};

// The kinds of content.
pub(crate) const COLLECTED: u8 = 0;
pub(crate) const DELETED: u8 = 1;
/// Early releases of Yjs wrote this instead of `VALUES`.
pub(crate) const JSON_VALUES: u8 = 2;
pub(crate) const BINARY: u8 = 3;
pub(crate) const STRING: u8 = 4;
pub(crate) const EMBED: u8 = 5;
pub(crate) const FORMAT: u8 = 6;
pub(crate) const TYPE: u8 = 7;
pub(crate) const VALUES: u8 = 8;
pub(crate) const SUBDOCUMENT: u8 = 9;
pub(crate) const SKIP: u8 = 10;

/// The tags of shared types.
pub(crate) mod shared_type {
    pub(super) const ARRAY: u8 = 0;
    pub(crate) const MAP: u8 = 1;
    pub(super) const TEXT: u8 = 2;
    pub(super) const XML_ELEMENT: u8 = 3;
    pub(super) const XML_FRAGMENT: u8 = 4;
    pub(super) const XML_HOOK: u8 = 5;
    pub(super) const XML_TEXT: u8 = 6;
}

/// Reads a block's content. Returns the number of its insertions, and their encoding.
pub(crate) fn read_content<'a>(
    reader: &mut Reader<'a>,
    kind: u8,
    rules: ContentRules,
) -> Result<(u64, &'a [u8]), InvalidUpdate> {
    match kind {
        COLLECTED | DELETED | SKIP => Ok((reader.integer()?, &[])),
        STRING => {
            let string = reader.string()?;
            Ok((utf16_length(string) as u64, string.as_bytes()))
        }
        VALUES | JSON_VALUES => {
            let count = reader.integer()?;
            Ok((count, read_elements(reader, kind, count, rules)?))
        }
        _ => Ok((1, read_elements(reader, kind, 1, rules)?)),
    }
}

/// Reads `count` insertions that each have an encoding of their own.
pub(crate) fn read_elements<'a>(
    reader: &mut Reader<'a>,
    kind: u8,
    count: u64,
    rules: ContentRules,
) -> Result<&'a [u8], InvalidUpdate> {
    let start = *reader;
    if kind == VALUES {
        read_values(reader, count, rules)?;
    } else {
        for _ in 0..count {
            read_element(reader, kind, rules)?;
        }
    }
    Ok(reader.since(start))
}

fn read_element(
    reader: &mut Reader<'_>,
    kind: u8,
    rules: ContentRules,
) -> Result<(), InvalidUpdate> {
    match kind {
        BINARY => reader.bytes().map(drop),
        JSON_VALUES => match reader.string()? {
            "undefined" => Ok(()),
            json => check_json(json, rules),
        },
        EMBED => check_json(reader.string()?, rules),
        FORMAT => {
            let _attribute = reader.string()?;
            check_json(reader.string()?, rules)
        }
        TYPE => read_shared_type(reader),
        SUBDOCUMENT => {
            let _guid = reader.string()?;
            let options = reader.peek()?;
            require(options == tag::OBJECT, unsupported("options of type", options))?;
            read_values(reader, 1, rules)
        }
        other => Err(unsupported("content", other)),
    }
}

fn read_shared_type(reader: &mut Reader<'_>) -> Result<(), InvalidUpdate> {
    use shared_type::{ARRAY, MAP, TEXT, XML_ELEMENT, XML_FRAGMENT, XML_HOOK, XML_TEXT};
    match reader.byte()? {
        ARRAY | MAP | TEXT | XML_FRAGMENT | XML_TEXT => Ok(()),
        XML_ELEMENT | XML_HOOK => {
            let _name = reader.string()?;
            Ok(())
        }
        other => Err(unsupported("shared type", other)),
    }
}
