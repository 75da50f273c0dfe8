//! Reads the items of a JSON file: a sequence or an array of items, pages of a scan, or one object of
//! keys and values.
//!
//! An object with the member `key` is an item. If it has members that no item has, the file is
//! refused, because the object may be a mistyped item. With `--key NAME` every object is a row: the
//! member `NAME` is the key, and the other members are the value.

use std::collections::{HashSet, VecDeque};
use std::io::{BufReader, Read};

use tombolo_datatypes::{JsonFault, JsonText};

use super::fault::{Fault, FileError};
use super::item::{Content, Item, RowForm};
use super::json_reader::{JsonReader, Piece, VALUE_BYTES_MAX};
use super::members::{Members, other_answer};
use super::position::Position;
use super::seen_keys::SeenKeys;

/// No item or answer of a region has more members, so a longer object holds keys and values.
const FEW: usize = 16;

/// A streaming reader of the items in a JSON file.
#[derive(Debug)]
pub(super) struct Document<R> {
    reader: JsonReader<R>,
    /// The member that holds each row's key.
    key: Option<String>,
    /// The arrays and objects that are being read, the innermost last.
    within: Vec<Within>,
    /// Items that are parsed but not yet returned.
    ready: VecDeque<Item>,
    keys: SeenKeys,
    form: RowForm,
    /// The form of the top-level values so far.
    begun: Option<Form>,
    /// True if the last page has a cursor to a next one.
    is_cut: bool,
}

/// An open array or object, with its start position and whether its first entry comes next.
#[derive(Clone, Copy, Debug)]
enum Within {
    Array(Position, bool),
    Page(Position, bool),
    Object(Position),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Items,
    KeysAndValues,
}

impl<R: Read> Document<R> {
    pub(super) fn new(text: BufReader<R>, key: Option<String>) -> Self {
        Self {
            reader: JsonReader::new(text),
            key,
            within: Vec::new(),
            ready: VecDeque::new(),
            keys: SeenKeys::default(),
            form: RowForm::default(),
            begun: None,
            is_cut: false,
        }
    }

    /// Notes for the user about the items read so far.
    pub(super) fn notes(&self) -> Vec<String> {
        let cut =
            "the last page in the file ends before its table does; `tombolo export` writes all";
        self.is_cut.then(|| cut.to_owned()).into_iter().chain(self.keys.note()).collect()
    }

    /// Returns the next item, or `None` at the end.
    pub(super) fn next_item(&mut self) -> Result<Option<Item>, FileError> {
        loop {
            if let Some(item) = self.ready.pop_front() {
                return Ok(Some(item));
            }
            match self.within.last_mut() {
                None => match self.reader.peek()? {
                    None => return Ok(None),
                    Some(byte) => self.open(byte)?,
                },
                Some(Within::Array(opened, is_first)) => {
                    if self.reader.goes_on(*opened, b']', core::mem::take(is_first))? {
                        self.element()?;
                    } else {
                        self.within.pop();
                    }
                }
                Some(Within::Page(opened, is_first)) => {
                    let opened = *opened;
                    if self.reader.goes_on(opened, b']', core::mem::take(is_first))? {
                        self.element()?;
                    } else {
                        self.within.pop();
                        self.end_page(opened)?;
                    }
                }
                Some(Within::Object(opened)) => {
                    if self.reader.goes_on(*opened, b'}', false)? {
                        let name = self.reader.name()?;
                        let piece = self.reader.piece()?;
                        self.entry(name, piece)?;
                    } else {
                        self.within.pop();
                    }
                }
            }
        }
    }

    /// Opens the top-level value that begins with `byte`.
    fn open(&mut self, byte: u8) -> Result<(), FileError> {
        let at = self.reader.at();
        match byte {
            b',' => return Err(Fault::LooseComma.at(at)),
            b'{' if self.key.is_none() => return self.open_object(at),
            _ => self.begin(Form::Items, at)?,
        }
        if byte == b'[' {
            self.reader.pass();
            self.within.push(Within::Array(at, true));
            return Ok(());
        }
        self.element()
    }

    /// Checks that only items follow items. Two objects of keys and values in one file are probably rows that
    /// need `--key`.
    fn begin(&mut self, form: Form, at: Position) -> Result<(), FileError> {
        match self.begun.replace(form) {
            None => Ok(()),
            Some(Form::Items) if form == Form::Items => Ok(()),
            Some(_) => Err(Fault::SeveralObjects.at(at)),
        }
    }

    /// Reads an object until its members reveal its form.
    fn open_object(&mut self, opened: Position) -> Result<(), FileError> {
        let Some(read) = self.members(FEW)? else {
            return self.begin(Form::Items, opened);
        };
        if read.len() > FEW {
            self.within.push(Within::Object(opened));
            return self.keys_and_values(read, opened);
        }
        // `{"Key":…,"Value":…}` is a mistyped item rather than two.
        let has = |like: &str| read.iter().any(|(name, _)| name.eq_ignore_ascii_case(like));
        if read.iter().any(|(name, _)| name == "key") || has("key") && has("value") {
            self.begin(Form::Items, opened)?;
            self.ready.push_back(Item::of(opened, plain(read))?);
            return Ok(());
        }
        match other_answer(&plain(read.clone())) {
            Some(what) => Err(Fault::OtherAnswer { what }.at(opened)),
            None => self.keys_and_values(read, opened),
        }
    }

    fn keys_and_values(
        &mut self,
        read: Vec<(String, Piece)>,
        opened: Position,
    ) -> Result<(), FileError> {
        self.begin(Form::KeysAndValues, opened)?;
        read.into_iter().try_for_each(|(name, piece)| self.entry(name, piece))
    }

    fn entry(&mut self, key: String, Piece { at, json }: Piece) -> Result<(), FileError> {
        self.keys.insert(&key, at)?;
        self.ready.push_back(Item::new(at, key, Content::Value(json))?);
        Ok(())
    }

    /// Reads an array entry or a row. An array may hold several pages, as `jq --slurp` produces.
    fn element(&mut self) -> Result<(), FileError> {
        let next = self.reader.peek()?;
        let at = self.reader.at();
        if next != Some(b'{') {
            // Report a JSON syntax error first.
            self.reader.piece()?;
            return Err(Fault::NoItem.at(at));
        }
        let Some(read) = self.members(usize::MAX)? else { return Ok(()) };
        let item = match &self.key {
            None => Item::of(at, plain(read))?,
            Some(key) => {
                let item = Item::of_row(at, plain(read), key, &mut self.form)?;
                // As in a table, a duplicate shows that the member is not a key.
                self.keys.insert(&item.key, at)?;
                item
            }
        };
        self.ready.push_back(item);
        Ok(())
    }

    /// Reads the members of an object one by one, so that each value may be as deep as a region
    /// allows. Stops as soon as there are more than `most`. `None` if it is a page, whose items come
    /// next.
    fn members(&mut self, most: usize) -> Result<Option<Vec<(String, Piece)>>, FileError> {
        let opened = self.reader.at();
        self.reader.pass();
        let mut read: Vec<(String, Piece)> = Vec::new();
        let mut names = HashSet::new();
        let mut bytes = 0;
        while read.len() <= most && self.reader.goes_on(opened, b'}', read.is_empty())? {
            let named_at = self.reader.at();
            let name = self.reader.name()?;
            if !names.insert(name.clone()) {
                return Err(Fault::Json(JsonFault::DuplicateName { name }).at(named_at));
            }
            let may_be_page =
                self.key.is_none() && !matches!(self.within[..], [.., Within::Page(..)]);
            if name == "items" && may_be_page && self.reader.peek()? == Some(b'[') {
                let next = match &read[..] {
                    [] => Some(false),
                    [(name, next)] if name == "next" => cursor(&next.json),
                    _ => None,
                };
                if let Some(is_cut) = next {
                    self.is_cut = is_cut;
                    self.within.push(Within::Page(self.reader.at(), true));
                    self.reader.pass();
                    return Ok(None);
                }
            }
            let piece = self.reader.piece()?;
            bytes += name.len() + piece.json.as_str().len();
            if read.len() > FEW && bytes > VALUE_BYTES_MAX {
                return Err(Fault::TooLong { bytes_max: VALUE_BYTES_MAX }.at(opened));
            }
            read.push((name, piece));
        }
        Ok(Some(read))
    }

    /// Reads the members that follow a page's items.
    fn end_page(&mut self, opened: Position) -> Result<(), FileError> {
        while self.reader.goes_on(opened, b'}', false)? {
            let at = self.reader.at();
            let name = self.reader.name()?;
            if name != "next" {
                return Err(Fault::PageStranger { name }.at(at));
            }
            self.is_cut = self.reader.piece()?.json.as_str() != "null";
        }
        Ok(())
    }
}

/// Returns whether `next` points to another page, or `None` if it is not a cursor.
fn cursor(next: &JsonText) -> Option<bool> {
    let json = next.as_str();
    (json == "null" || json.starts_with('"')).then(|| json != "null")
}

/// Drops the members' positions.
fn plain(read: Vec<(String, Piece)>) -> Members {
    read.into_iter().map(|(name, piece)| (name, piece.json)).collect()
}

#[cfg(test)]
mod tests;
