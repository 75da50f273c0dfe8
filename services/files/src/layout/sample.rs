//! The member that identifies a wrapper may follow a gigabyte of records, as in `{"features":[…],"type":…}`.
//!
//! So a *sample* of the file's first object has its members, but only the beginning of each array.

use std::io::{BufReader, Read};

use tombolo_datatypes::JsonText;

use crate::fault::LocatedFault;
use crate::json_reader::{JsonReader, VALUE_BYTES_MAX};
use crate::members::{JsonMembers, array, object};
use crate::position::TextPosition;
use crate::records::{OpenArray, read_record};

/// The most members of a sample.
const SAMPLED_MEMBERS_MAX: usize = 10_000;
/// Two elements tell a list of records from a value that has one.
const SAMPLED_ELEMENTS: usize = 2;

#[derive(Debug)]
pub(super) struct ObjectSample {
    pub(super) at: TextPosition,
    pub(super) members: JsonMembers,
    /// True if the object may be all that the file holds.
    pub(super) is_alone: bool,
}

impl ObjectSample {
    /// Samples the first object at the top level, or in an array there.
    pub(super) fn read(text: BufReader<impl Read>) -> Result<Option<Self>, LocatedFault> {
        let reader = &mut JsonReader::new(text);
        let mut is_alone = true;
        while reader.peek_top_level()? == Some(b'[') {
            is_alone = false;
            if OpenArray::enter(reader).has_next(reader)? {
                break;
            }
        }
        if reader.peek()? != Some(b'{') {
            return Ok(None);
        }
        let at = reader.at();
        reader.consume();
        let mut members = Vec::new();
        let mut bytes = 0;
        while reader.has_next(at, b'}', members.is_empty())? {
            let name = reader.name()?;
            let value = shortened_value(reader)?;
            bytes += name.len() + value.as_str().len();
            members.push((name, value));
            if members.len() == SAMPLED_MEMBERS_MAX || bytes > VALUE_BYTES_MAX {
                return Ok(Some(Self { at, members, is_alone }));
            }
        }
        is_alone &= reader.peek()?.is_none();
        Ok(Some(Self { at, members, is_alone }))
    }
}

fn shortened_value(reader: &mut JsonReader<impl Read>) -> Result<JsonText, LocatedFault> {
    if reader.peek()? != Some(b'[') {
        return Ok(reader.value()?.json);
    }
    let mut list = OpenArray::enter(reader);
    let mut elements = Vec::new();
    while list.has_next(reader)? {
        let element = read_element(reader)?;
        if elements.len() < SAMPLED_ELEMENTS {
            elements.push(element);
        }
    }
    Ok(array(&elements))
}

/// Reads an object member by member, so that each value may be as deep as a region allows.
fn read_element(reader: &mut JsonReader<impl Read>) -> Result<JsonText, LocatedFault> {
    match reader.peek()? {
        Some(b'{') => Ok(object(&read_record(reader)?)),
        _ => Ok(reader.value()?.json),
    }
}
