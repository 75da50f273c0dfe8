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

/// A value that follows the grammar of JSON. [`Slice::json`] applies the stricter rules of stored values.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slice<'a> {
    text: &'a str,
    /// Its position in the body, in bytes.
    offset: usize,
}

/// A string, borrowed unless it has escapes.
#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

/// A visitor that keeps at most this many members of an object.
struct FirstMembers(usize);

/// A visitor that keeps at most this many elements of an array.
struct FirstElements(usize);

impl<'a> Slice<'a> {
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
        JsonText::parse(self.text.as_bytes())
            .map_err(|error| malformed(self.offset + error.offset, error.fault))
    }

    /// Returns the characters of a string, or `None` for any other value.
    pub(crate) fn string(self) -> Option<Cow<'a, str>> {
        serde_json::from_str(self.text).ok().map(|Text(text)| text)
    }

    /// Returns the first `max` elements of an array, or `None` for any other value.
    pub(crate) fn elements(self, max: usize) -> Option<Vec<Self>> {
        let elements =
            Deserializer::from_str(self.text).deserialize_seq(FirstElements(max)).ok()?;
        Some(elements.into_iter().map(|element| self.part(element)).collect())
    }

    /// Returns an object's members in the order of `names`, or `None` for any other value. Refuses a member
    /// that is unknown or repeated.
    pub(crate) fn members<const N: usize>(
        self,
        names: [&str; N],
    ) -> Result<Option<[Option<Self>; N]>, Problem> {
        // One member more than there are names is enough to find the fault.
        let members = Deserializer::from_str(self.text).deserialize_map(FirstMembers(N + 1));
        let Ok(members) = members else { return Ok(None) };
        let mut found = [None; N];
        for (Text(name), value) in members {
            let at = names.iter().position(|known| *known == name);
            let at = at.ok_or_else(|| Problem::UnknownMember { name: excerpt(&name) })?;
            let value = self.part(value);
            if found[at].replace(value).is_some() {
                let fault = JsonFault::DuplicateName { name: name.into_owned() };
                return Err(malformed(value.offset, fault));
            }
        }
        Ok(Some(found))
    }

    fn part(self, part: &'a RawValue) -> Self {
        let text = part.get();
        Self { text, offset: self.offset + (text.as_ptr().addr() - self.text.as_ptr().addr()) }
    }
}

fn malformed(offset: usize, fault: JsonFault) -> Problem {
    Problem::Json(JsonError { offset, fault })
}

impl<'a> Visitor<'a> for FirstMembers {
    type Value = Vec<(Text<'a>, &'a RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::with_capacity(self.0);
        while let Some(member) = map.next_entry()? {
            if members.len() < self.0 {
                members.push(member);
            }
        }
        Ok(members)
    }
}

impl<'a> Visitor<'a> for FirstElements {
    type Value = Vec<&'a RawValue>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut array: A) -> Result<Self::Value, A::Error> {
        let mut elements = Vec::new();
        while let Some(element) = array.next_element()? {
            if elements.len() < self.0 {
                elements.push(element);
            }
        }
        Ok(elements)
    }
}
