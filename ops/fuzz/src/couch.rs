//! Fuzzes what CouchDB's clients send.

use crate::property::check_error;

/// Parses `bytes` as each part of a request below `/couch`.
pub fn couch(bytes: &[u8]) {
    tombolo_couch::fuzzing::parse_all(bytes).iter().for_each(check_error);
}
