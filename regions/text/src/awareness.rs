//! An awareness message lists the states of clients, such as `{"cursor": 7}`.
//!
//! Editors parse each state as JSON, so an invalid one would throw in all of them. Decoding refuses it.

use serde::de::IgnoredAny;

use crate::InvalidUpdate;
use crate::lib0::{Reader, write_bytes, write_integers};
use crate::validate::YJS_NESTING_MAX;

/// One client's entry in an awareness message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AwarenessState<'a> {
    /// The client's id.
    pub client: u64,
    /// The number of states that the client had before.
    pub clock: u64,
    /// The state, or `None` if the client has left.
    pub json: Option<&'a str>,
}

impl<'a> AwarenessState<'a> {
    /// Decodes and validates a message's payload.
    pub fn decode(bytes: &'a [u8]) -> Result<Vec<Self>, InvalidUpdate> {
        let mut reader = Reader(bytes);
        let mut states = Vec::new();
        for _ in 0..reader.integer()? {
            let client = reader.integer()?;
            let clock = reader.integer()?;
            let json = reader.string()?;
            if !is_json(json) {
                return Err(InvalidUpdate::Json);
            }
            let has_left = json.trim() == "null";
            let json = if has_left { None } else { Some(json) };
            states.push(Self { client, clock, json });
        }
        reader.finish()?;
        Ok(states)
    }

    /// Encodes a message's payload.
    pub fn encode(states: &[Self]) -> Vec<u8> {
        let mut out = Vec::new();
        write_integers(&mut out, &[states.len() as u64]);
        for Self { client, clock, json } in states {
            write_integers(&mut out, &[*client, *clock]);
            write_bytes(&mut out, json.unwrap_or("null").as_bytes());
        }
        out
    }
}

/// Returns true if `text` is JSON of a bounded depth.
fn is_json(text: &str) -> bool {
    // Skipping a value allocates nothing, but does not limit its depth. A text with few brackets needs no limit.
    let brackets = text.matches('[').count() + text.matches('{').count();
    if brackets <= YJS_NESTING_MAX.into() {
        serde_json::from_str::<IgnoredAny>(text).is_ok()
    } else {
        yrs::Any::from_json(text).is_ok()
    }
}
