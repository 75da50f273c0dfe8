//! A parsed tree of JSON would turn `1.10` into `1.1`, and take its memory before any limit is checked.
//!
//! So these functions walk one level of JSON and build no tree. Values keep their text, and a caller can stop early.

use core::fmt;

use actix_web::web::Bytes;
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::error::CouchError;

/// The texts of an array's elements, or of an object's names and values in turn. They share the memory of the body.
#[derive(Clone, Debug)]
pub(crate) struct JsonValues(Bytes);

impl JsonValues {
    /// Begins at the first value of `container`, an array or an object that lies within `body`.
    pub(crate) fn of(body: &Bytes, container: &RawValue) -> Self {
        Self(body.slice_ref(container.get().as_bytes()))
    }
}

impl Iterator for JsonValues {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        // The text is valid. So a bracket, a comma or a colon precedes each value, and only its end fails to parse.
        let (_, rest) = self.0.trim_ascii_start().split_first()?;
        let mut values = serde_json::Deserializer::from_slice(rest).into_iter::<&RawValue>();
        let value = self.0.slice_ref(values.next()?.ok()?.get().as_bytes());
        self.0 = self.0.slice_ref(&rest[values.byte_offset()..]);
        Some(value)
    }
}

/// Decodes a string. Returns `None` if it has half of a surrogate pair, which JavaScript allows and UTF-8 cannot hold.
pub(crate) fn string(value: &RawValue, what: &str) -> Result<Option<String>, CouchError> {
    if !value.get().starts_with('"') {
        return Err(CouchError::bad_request(format!("{what} must be a string")));
    }
    Ok(String::deserialize(value).ok())
}

/// Calls `visit` with the name and the value of each member. `what` names the object in an error.
pub(crate) fn members<'a>(
    object: &'a RawValue,
    what: &str,
    mut visit: impl FnMut(String, &'a RawValue) -> Result<(), CouchError>,
) -> Result<(), CouchError> {
    undecoded_members(object, what, |name, value| match string(name, "A name")? {
        Some(name) => visit(name, value),
        None => {
            Err(CouchError::bad_request(format!("{what} has a name with half of a surrogate pair")))
        }
    })
}

/// Works like [`members`], but each name keeps its text too.
pub(crate) fn undecoded_members<'a>(
    object: &'a RawValue,
    what: &str,
    mut visit: impl FnMut(&'a RawValue, &'a RawValue) -> Result<(), CouchError>,
) -> Result<(), CouchError> {
    if !object.get().starts_with('{') {
        return Err(CouchError::bad_request(format!("{what} must be a JSON object")));
    }
    walk(object, &mut visit)
}

/// Calls `visit` with each element. `what` names the array in an error.
pub(crate) fn elements<'a>(
    array: &'a RawValue,
    what: &str,
    mut visit: impl FnMut(&'a RawValue) -> Result<(), CouchError>,
) -> Result<(), CouchError> {
    if !array.get().starts_with('[') {
        return Err(CouchError::bad_request(format!("{what} must be a JSON array")));
    }
    walk(array, &mut |_, element| visit(element))
}

type VisitMember<'a, 'v> = &'v mut dyn FnMut(&'a RawValue, &'a RawValue) -> Result<(), CouchError>;

fn walk<'a>(value: &'a RawValue, visit: VisitMember<'a, '_>) -> Result<(), CouchError> {
    let mut walk = JsonWalk { visit, refusal: None };
    let walked = value.deserialize_any(&mut walk);
    walked.map_err(|error| walk.refusal.unwrap_or_else(|| error.into()))
}

struct JsonWalk<'a, 'v> {
    visit: VisitMember<'a, 'v>,
    /// The error of `visit`, which serde cannot carry.
    refusal: Option<CouchError>,
}

impl<'a> JsonWalk<'a, '_> {
    fn step<E: Error>(&mut self, name: &'a RawValue, value: &'a RawValue) -> Result<(), E> {
        let Err(refusal) = (self.visit)(name, value) else { return Ok(()) };
        let error = E::custom(&refusal);
        self.refusal = Some(refusal);
        Err(error)
    }
}

impl<'a> Visitor<'a> for &mut JsonWalk<'a, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or an array")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some((name, value)) = map.next_entry()? {
            self.step(name, value)?;
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut seq: A) -> Result<(), A::Error> {
        while let Some(value) = seq.next_element()? {
            self.step(RawValue::NULL, value)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_come_one_at_a_time_with_their_text() {
        for (text, expected) in [
            (" [ ] ", &[][..]),
            (r#"[1.10,null , "]",[2],1e999]"#, &["1.10", "null", r#""]""#, "[2]", "1e999"]),
            (r#"{"a" : {},"b":3}"#, &[r#""a""#, "{}", r#""b""#, "3"]),
        ] {
            let body = Bytes::from(text);
            let values = JsonValues::of(&body, serde_json::from_slice(&body).unwrap());
            assert_eq!(values.collect::<Vec<_>>(), expected);
        }
    }
}
