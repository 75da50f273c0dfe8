//! A slice is a JSON value inside a body. It splits into members and elements without copying them.
//!
//! So the limits of depth and size apply to each value in a body, and not to the body around it.

use core::fmt;
use std::borrow::Cow;

use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer as _};
use serde_json::Deserializer;
use serde_json::value::RawValue;
use tombolo_datatypes::{JsonError, JsonFault, JsonText};

use super::encoding::{BYTE_ORDER_MARK, parse_json};
use crate::problem::{Problem, excerpt};

/// A value that follows the grammar of JSON. [`JsonSlice::json`] applies the stricter rules of stored values.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JsonSlice<'a> {
    text: &'a str,
    /// Its position in the body, in bytes.
    offset: usize,
}

/// A string, borrowed unless it has escapes.
#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

/// The first members of an object.
pub(crate) struct Object<'a> {
    /// A slice that contains the object.
    within: JsonSlice<'a>,
    members: Members<'a>,
}

type Members<'a> = Vec<(Cow<'a, str>, &'a str)>;

/// A visitor that keeps at most this many members of an object.
struct FirstMembers(usize);

/// A visitor that keeps at most this many elements of an array.
struct FirstElements(usize);

impl<'a> JsonSlice<'a> {
    /// Checks the grammar of a whole body.
    pub(crate) fn whole(body: &'a [u8]) -> Result<Self, Problem> {
        let text = body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(body);
        match serde_json::from_slice::<&RawValue>(text).map(RawValue::get) {
            Ok(text) => Ok(Self { text, offset: text.as_ptr().addr() - body.as_ptr().addr() }),
            // The stricter parser names the byte, as for any other body.
            Err(_) => Err(parse_json(body).err().unwrap_or(malformed(0, JsonFault::Unexpected))),
        }
    }

    pub(crate) fn text(self) -> &'a str {
        self.text
    }

    /// Validates the slice as a value to store.
    pub(crate) fn json(self) -> Result<JsonText, Problem> {
        JsonText::parse_str(self.text)
            .map_err(|error| malformed(self.offset + error.offset, error.fault))
    }

    /// Returns the characters of a string, or `None` for any other value.
    pub(crate) fn string(self) -> Option<Cow<'a, str>> {
        match self.text.strip_prefix('"')?.strip_suffix('"')? {
            plain if !plain.contains('\\') => Some(Cow::Borrowed(plain)),
            _ => serde_json::from_str(self.text).ok().map(|Text(text)| text),
        }
    }

    /// Returns the first `max` elements of an array, or `None` for any other value.
    pub(crate) fn elements(self, max: usize) -> Option<Vec<Self>> {
        let elements =
            Deserializer::from_str(self.text).deserialize_seq(FirstElements(max)).ok()?;
        Some(elements.into_iter().map(|element| self.part(element)).collect())
    }

    /// Returns an object that may have `names` different members, or `None` for any other value.
    pub(crate) fn object(self, names: usize) -> Option<Object<'a>> {
        let members =
            Deserializer::from_str(self.text).deserialize_map(FirstMembers::beyond(names));
        Some(Object { within: self, members: members.ok()? })
    }

    fn part(self, text: &'a str) -> Self {
        Self { text, offset: self.offset + (text.as_ptr().addr() - self.text.as_ptr().addr()) }
    }
}

impl<'a> Object<'a> {
    /// Reads the first `max` objects of the body `{"NAME":[{…},…]}` in one pass. Returns `None` for any other body,
    /// and for one with half a surrogate pair or too deep a value.
    pub(crate) fn list(
        body: &'a [u8],
        name: &'static str,
        max: usize,
        names: usize,
    ) -> Option<Vec<Self>> {
        let within = JsonSlice { text: str::from_utf8(body).ok()?, offset: 0 };
        let FirstMembers(members_max) = FirstMembers::beyond(names);
        let list = JsonText::split_list(within.text, name, max, members_max)?;
        Some(list.into_iter().map(|members| Self { within, members }).collect())
    }

    /// Returns the members in the order of `names`. Refuses one that is unknown or repeated.
    pub(crate) fn members<const N: usize>(
        self,
        names: [&str; N],
    ) -> Result<[Option<JsonSlice<'a>>; N], Problem> {
        let mut found = [None; N];
        for (name, value) in self.members {
            let at = names.iter().position(|known| *known == name);
            let at = at.ok_or_else(|| Problem::UnknownMember { name: excerpt(&name) })?;
            let value = self.within.part(value);
            if found[at].replace(value).is_some() {
                let fault = JsonFault::DuplicateName { name: name.into_owned() };
                return Err(malformed(value.offset, fault));
            }
        }
        Ok(found)
    }
}

impl FirstMembers {
    /// One member more than there are names is enough to find the fault.
    fn beyond(names: usize) -> Self {
        Self(names + 1)
    }
}

fn malformed(offset: usize, fault: JsonFault) -> Problem {
    Problem::Json(JsonError { offset, fault })
}

impl<'a> Visitor<'a> for FirstMembers {
    type Value = Members<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::new();
        while let Some((Text(name), value)) = map.next_entry()? {
            if members.len() < self.0 {
                members.push((name, RawValue::get(value)));
            }
        }
        Ok(members)
    }
}

impl<'a> Visitor<'a> for FirstElements {
    type Value = Vec<&'a str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut array: A) -> Result<Self::Value, A::Error> {
        let mut elements = Vec::new();
        while let Some(element) = array.next_element()? {
            if elements.len() < self.0 {
                elements.push(RawValue::get(element));
            }
        }
        Ok(elements)
    }
}
