//! Reads the items of a JSON file: a sequence or an array of items, pages of a scan, or one object of
//! keys and values.
//!
//! An object with the member `key` is an item. If it has members that no item has, the file is
//! refused, because the object may be a mistyped item.

use std::collections::{HashSet, VecDeque};
use std::io::{BufReader, Read};

use tombolo_datatypes::{JsonFault, JsonText};

use crate::fault::{FileFault, LocatedFault};
use crate::item::{FileItem, ItemContent};
use crate::json_reader::{JsonReader, LocatedJson, VALUE_BYTES_MAX};
use crate::members::{JsonMembers, other_response};
use crate::position::TextPosition;
use crate::seen_keys::SeenKeys;
use crate::unknown_members::UnknownMembers;

/// No item or answer of a region has more members, so a longer object holds keys and values.
const ITEM_MEMBERS_MAX: usize = 16;

#[derive(Debug)]
pub(crate) struct JsonItems<R> {
    reader: JsonReader<R>,
    /// The arrays and objects that are being read, the innermost last.
    containers: Vec<Container>,
    /// Items that are parsed but not yet returned.
    ready: VecDeque<FileItem>,
    keys: SeenKeys,
    /// The form of the top-level values so far.
    top_level_form: Option<JsonLayout>,
    /// True if the last page has a cursor to a next one.
    is_truncated: bool,
    unknown: UnknownMembers,
}

/// An open array or object, with its start position and whether its first entry comes next.
#[derive(Clone, Copy, Debug)]
enum Container {
    Array(TextPosition, bool),
    Page(TextPosition, bool),
    Object(TextPosition, bool),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JsonLayout {
    Items,
    KeysAndValues,
}

impl<R: Read> JsonItems<R> {
    pub(crate) fn new(text: BufReader<R>) -> Self {
        Self {
            reader: JsonReader::new(text),
            containers: Vec::new(),
            ready: VecDeque::new(),
            keys: SeenKeys::default(),
            top_level_form: None,
            is_truncated: false,
            unknown: UnknownMembers::default(),
        }
    }

    /// Reads one object of keys and values, whatever its members are named.
    pub(crate) fn of_object(text: BufReader<R>) -> Result<Self, LocatedFault> {
        let mut items = Self::new(text);
        if items.reader.peek()? != Some(b'{') {
            return Err(FileFault::NoRecord.at(items.reader.at()));
        }
        items.top_level_form = Some(JsonLayout::KeysAndValues);
        items.containers.push(Container::Object(items.reader.at(), true));
        items.reader.consume();
        Ok(items)
    }

    /// Notes for the user about the items read so far.
    pub(crate) fn notes(&self) -> Vec<String> {
        let cut = "the file holds only part of a scan; use `tombolo export` to get the whole table";
        let cut = self.is_truncated.then(|| cut.to_owned());
        [cut, self.unknown.note(), self.keys.note()].into_iter().flatten().collect()
    }

    pub(crate) fn next_item(&mut self) -> Result<Option<FileItem>, LocatedFault> {
        loop {
            if let Some(item) = self.ready.pop_front() {
                return Ok(Some(item));
            }
            match self.containers.last_mut() {
                None => match self.reader.peek_top_level()? {
                    None => return Ok(None),
                    Some(byte) => self.open(byte)?,
                },
                Some(Container::Array(opened, is_first)) => {
                    if self.reader.has_next(*opened, b']', core::mem::take(is_first))? {
                        self.element()?;
                    } else {
                        self.containers.pop();
                    }
                }
                Some(Container::Page(opened, is_first)) => {
                    let opened = *opened;
                    if self.reader.has_next(opened, b']', core::mem::take(is_first))? {
                        self.element()?;
                    } else {
                        self.containers.pop();
                        self.end_page(opened)?;
                    }
                }
                Some(Container::Object(opened, is_first)) => {
                    if self.reader.has_next(*opened, b'}', core::mem::take(is_first))? {
                        let name = self.reader.name()?;
                        let located = self.reader.value()?;
                        self.entry(name, located)?;
                    } else {
                        self.containers.pop();
                    }
                }
            }
        }
    }

    /// Opens the top-level value that begins with `byte`.
    fn open(&mut self, byte: u8) -> Result<(), LocatedFault> {
        let at = self.reader.at();
        match byte {
            b',' => return Err(FileFault::LooseComma.at(at)),
            b'{' => return self.open_object(at),
            _ => self.begin(JsonLayout::Items, at)?,
        }
        if byte == b'[' {
            self.reader.consume();
            self.containers.push(Container::Array(at, true));
            return Ok(());
        }
        self.element()
    }

    /// Checks that only items follow items. Two objects of keys and values in one file are probably rows that
    /// need `--key`.
    fn begin(&mut self, form: JsonLayout, at: TextPosition) -> Result<(), LocatedFault> {
        match self.top_level_form.replace(form) {
            None => Ok(()),
            Some(JsonLayout::Items) if form == JsonLayout::Items => Ok(()),
            Some(_) => Err(FileFault::SeveralObjects.at(at)),
        }
    }

    /// Reads an object until its members reveal its form.
    fn open_object(&mut self, opened: TextPosition) -> Result<(), LocatedFault> {
        let Some(read) = self.members(ITEM_MEMBERS_MAX)? else {
            return self.begin(JsonLayout::Items, opened);
        };
        if read.len() > ITEM_MEMBERS_MAX {
            self.containers.push(Container::Object(opened, false));
            return self.keys_and_values(read, opened);
        }
        // `{"Key":…,"Value":…}` is a mistyped item rather than two.
        let has = |like: &str| read.iter().any(|(name, _)| name.eq_ignore_ascii_case(like));
        if read.iter().any(|(name, _)| name == "key") || has("key") && has("value") {
            self.begin(JsonLayout::Items, opened)?;
            return self.item(opened, without_positions(read));
        }
        match other_response(&without_positions(read.clone())) {
            Some(what) => Err(FileFault::OtherAnswer { what }.at(opened)),
            None => self.keys_and_values(read, opened),
        }
    }

    fn keys_and_values(
        &mut self,
        read: Vec<(String, LocatedJson)>,
        opened: TextPosition,
    ) -> Result<(), LocatedFault> {
        self.begin(JsonLayout::KeysAndValues, opened)?;
        read.into_iter().try_for_each(|(name, located)| self.entry(name, located))
    }

    fn entry(
        &mut self,
        key: String,
        LocatedJson { at, json }: LocatedJson,
    ) -> Result<(), LocatedFault> {
        self.keys.insert(&key, at)?;
        self.ready.push_back(FileItem::new(at, key, ItemContent::Value(json))?);
        Ok(())
    }

    /// Reads an array entry. An array may hold several pages, as `jq --slurp` produces.
    fn element(&mut self) -> Result<(), LocatedFault> {
        let next = self.reader.peek()?;
        let at = self.reader.at();
        if next != Some(b'{') {
            // Report a JSON syntax error first.
            self.reader.value()?;
            return Err(FileFault::NoItem.at(at));
        }
        let Some(read) = self.members(usize::MAX)? else { return Ok(()) };
        self.item(at, without_positions(read))
    }

    fn item(&mut self, at: TextPosition, members: JsonMembers) -> Result<(), LocatedFault> {
        self.unknown.count_in_siblings(&members);
        self.ready.push_back(FileItem::from_members(at, members)?);
        Ok(())
    }

    /// Reads the members of an object one by one, so that each value may be as deep as a region
    /// allows. Stops as soon as there are more than `most`. `None` if it is a page, whose items come
    /// next.
    fn members(
        &mut self,
        members_max: usize,
    ) -> Result<Option<Vec<(String, LocatedJson)>>, LocatedFault> {
        let opened = self.reader.at();
        self.reader.consume();
        let mut read: Vec<(String, LocatedJson)> = Vec::new();
        let mut names = HashSet::new();
        let mut bytes = 0;
        while read.len() <= members_max && self.reader.has_next(opened, b'}', read.is_empty())? {
            let name_at = self.reader.at();
            let name = self.reader.name()?;
            // A search of the first members is faster than a hash.
            let is_repeated = read.iter().take(ITEM_MEMBERS_MAX).any(|(other, _)| *other == name)
                || read.len() >= ITEM_MEMBERS_MAX && !names.insert(name.clone());
            if is_repeated {
                return Err(FileFault::Json(JsonFault::DuplicateName { name }).at(name_at));
            }
            let may_be_page = !matches!(self.containers[..], [.., Container::Page(..)]);
            if name == "items" && may_be_page && self.reader.peek()? == Some(b'[') {
                let next = match &read[..] {
                    [] => Some(false),
                    // A tool such as `jq -S` has sorted the members.
                    [(name, _)] if name == "examined" => Some(false),
                    [(name, next)] if name == "next" => cursor(&next.json),
                    _ => None,
                };
                if let Some(is_truncated) = next {
                    self.is_truncated = is_truncated;
                    self.containers.push(Container::Page(self.reader.at(), true));
                    self.reader.consume();
                    return Ok(None);
                }
            }
            let located = self.reader.value()?;
            bytes += name.len() + located.json.as_str().len();
            if read.len() > ITEM_MEMBERS_MAX && bytes > VALUE_BYTES_MAX {
                return Err(FileFault::TooLong { bytes_max: VALUE_BYTES_MAX }.at(opened));
            }
            read.push((name, located));
        }
        Ok(Some(read))
    }

    /// Reads the members that follow a page's items.
    fn end_page(&mut self, opened: TextPosition) -> Result<(), LocatedFault> {
        while self.reader.has_next(opened, b'}', false)? {
            let at = self.reader.at();
            let name = self.reader.name()?;
            match &*name {
                "next" => self.is_truncated = self.reader.value()?.json.as_str() != "null",
                "examined" | "position" => drop(self.reader.value()?),
                _ => return Err(FileFault::UnknownPageMember { name }.at(at)),
            }
        }
        Ok(())
    }
}

/// Returns whether `next` points to another page, or `None` if it is not a cursor.
fn cursor(next: &JsonText) -> Option<bool> {
    let json = next.as_str();
    (json == "null" || json.starts_with('"')).then(|| json != "null")
}

fn without_positions(read: Vec<(String, LocatedJson)>) -> JsonMembers {
    read.into_iter().map(|(name, located)| (name, located.json)).collect()
}

#[cfg(test)]
mod tests;
