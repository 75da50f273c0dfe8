//! Other programs write their records on lines, in arrays, or in a wrapper such as `{"Count":2,"Items":[…]}`.
//!
//! This reader takes them out of any sequence of those, one at a time. So a wrapper may be longer than memory.

use std::collections::HashSet;
use std::io::{BufReader, Read};

use tombolo_datatypes::JsonFault;

use crate::fault::{FileFault, LocatedFault};
use crate::json_reader::{JsonReader, VALUE_BYTES_MAX};
use crate::members::JsonMembers;
use crate::position::TextPosition;

/// A search of this many members is faster than a hash.
const SEARCHED_MEMBERS: usize = 16;

/// An object of the file.
#[derive(Debug)]
pub(crate) enum FileObject {
    Record(TextPosition, JsonMembers),
    /// The members beside the list of a wrapper, after its records.
    Wrapper(JsonMembers),
}

#[derive(Debug)]
pub(crate) struct RecordReader<R> {
    reader: JsonReader<R>,
    /// The member of a wrapper that holds the records.
    list_name: Option<String>,
    /// The top-level array that is being read.
    array: Option<OpenArray>,
    /// The wrapper that is being read, and its list.
    wrapper: Option<(OpenObject, OpenArray)>,
}

/// An array whose elements come next.
#[derive(Debug)]
pub(crate) struct OpenArray {
    opened: TextPosition,
    is_first: bool,
}

/// An object, and its members so far.
#[derive(Debug)]
struct OpenObject {
    opened: TextPosition,
    is_first: bool,
    members: JsonMembers,
    later_names: HashSet<String>,
    bytes: usize,
}

impl<R: Read> RecordReader<R> {
    pub(crate) fn new(text: BufReader<R>, list_name: Option<String>) -> Self {
        Self { reader: JsonReader::new(text), list_name, array: None, wrapper: None }
    }

    pub(crate) fn next_object(&mut self) -> Result<Option<FileObject>, LocatedFault> {
        loop {
            if let Some((_, list)) = &mut self.wrapper
                && list.has_next(&mut self.reader)?
            {
                let at = self.reader.at();
                return Ok(Some(FileObject::Record(at, read_record(&mut self.reader)?)));
            }
            let is_wrapper = self.wrapper.is_some();
            let mut object = match self.wrapper.take() {
                Some((wrapper, _)) => wrapper,
                None if self.advance()? => OpenObject::enter(&mut self.reader)?,
                None => return Ok(None),
            };
            match object.read_until(&mut self.reader, self.list_name.as_deref())? {
                Some(list) => self.wrapper = Some((object, list)),
                None if is_wrapper => return Ok(Some(FileObject::Wrapper(object.members))),
                None => return Ok(Some(FileObject::Record(object.opened, object.members))),
            }
        }
    }

    /// Moves to the next value at the top level or in an array there. Returns false at the end.
    fn advance(&mut self) -> Result<bool, LocatedFault> {
        loop {
            if let Some(array) = &mut self.array
                && array.has_next(&mut self.reader)?
            {
                return Ok(true);
            }
            self.array = None;
            match self.reader.peek_top_level()? {
                Some(b'[') => self.array = Some(OpenArray::enter(&mut self.reader)),
                Some(b',') => return Err(FileFault::LooseComma.at(self.reader.at())),
                next => return Ok(next.is_some()),
            }
        }
    }
}

/// Reads the object that comes next.
pub(crate) fn read_record(reader: &mut JsonReader<impl Read>) -> Result<JsonMembers, LocatedFault> {
    let mut record = OpenObject::enter(reader)?;
    record.read_until(reader, None)?;
    Ok(record.members)
}

impl OpenArray {
    /// Consumes the bracket that comes next.
    pub(crate) fn enter(reader: &mut JsonReader<impl Read>) -> Self {
        let opened = reader.at();
        reader.consume();
        Self { opened, is_first: true }
    }

    pub(crate) fn has_next(
        &mut self,
        reader: &mut JsonReader<impl Read>,
    ) -> Result<bool, LocatedFault> {
        reader.has_next(self.opened, b']', core::mem::take(&mut self.is_first))
    }
}

impl OpenObject {
    fn enter(reader: &mut JsonReader<impl Read>) -> Result<Self, LocatedFault> {
        let next = reader.peek()?;
        let opened = reader.at();
        if next != Some(b'{') {
            // Report a JSON syntax error first.
            reader.value()?;
            return Err(FileFault::NoRecord.at(opened));
        }
        reader.consume();
        Ok(Self {
            opened,
            is_first: true,
            members: Vec::new(),
            later_names: HashSet::new(),
            bytes: 0,
        })
    }

    /// Reads to the end of the object, or enters and returns its array `list_name`.
    fn read_until(
        &mut self,
        reader: &mut JsonReader<impl Read>,
        list_name: Option<&str>,
    ) -> Result<Option<OpenArray>, LocatedFault> {
        while reader.has_next(self.opened, b'}', core::mem::take(&mut self.is_first))? {
            let name_at = reader.at();
            let name = reader.name()?;
            if self.members.iter().take(SEARCHED_MEMBERS).any(|(other, _)| *other == name)
                || self.members.len() >= SEARCHED_MEMBERS && !self.later_names.insert(name.clone())
            {
                return Err(FileFault::Json(JsonFault::DuplicateName { name }).at(name_at));
            }
            if list_name == Some(&name) && reader.peek()? == Some(b'[') {
                return Ok(Some(OpenArray::enter(reader)));
            }
            let value = reader.value()?.json;
            self.bytes += name.len() + value.as_str().len();
            if self.members.len() > SEARCHED_MEMBERS && self.bytes > VALUE_BYTES_MAX {
                return Err(FileFault::TooLong { bytes_max: VALUE_BYTES_MAX }.at(self.opened));
            }
            self.members.push((name, value));
        }
        Ok(None)
    }
}
