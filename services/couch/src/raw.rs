//! A parsed tree of JSON would turn `1.10` into `1.1`, and take its memory before any limit is checked.
//!
//! So these functions walk one level of JSON and build no tree. Values keep their text, and a caller can stop early.

use core::fmt;

use serde::Deserializer;
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::error::CouchError;

/// Calls `visit` with the name and the value of each member. `what` names the object in an error.
pub(crate) fn members<'a>(
    object: &'a RawValue,
    what: &str,
    mut visit: impl FnMut(String, &'a RawValue) -> Result<(), CouchError>,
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

type VisitMember<'a, 'v> = &'v mut dyn FnMut(String, &'a RawValue) -> Result<(), CouchError>;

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
    fn step<E: Error>(&mut self, name: String, value: &'a RawValue) -> Result<(), E> {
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
            self.step(String::new(), value)?;
        }
        Ok(())
    }
}
