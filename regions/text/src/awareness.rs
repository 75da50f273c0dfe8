//! An awareness message lists the states of clients, such as `{"cursor": 7}`.
//!
//! Editors parse each state as JSON, so an invalid one would throw in all of them. Decoding refuses it.

use crate::InvalidUpdate;
use crate::lib0::{Reader, write_bytes, write_integers};
use crate::validate::{ContentRules, check_json};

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
            check_json(json, ContentRules::Stored)?;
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
