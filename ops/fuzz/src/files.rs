//! Fuzzes the JSON files that the command line loads. The input's length selects the options.

use serde_json::value::RawValue;
use tombolo_files::{ReadOptions, read_json};

use crate::property::check_error;

/// Reads `bytes` as a file of items.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn files(bytes: &[u8]) {
    let options = ReadOptions {
        key: Vec::from_iter(bytes.len().is_multiple_of(3).then(|| "/id".to_owned())),
        keeps_revisions: bytes.len().is_multiple_of(2),
        ..ReadOptions::default()
    };
    let items = match read_json(bytes, &options) {
        Ok((items, _)) => items,
        Err(error) => return check_error(&error),
    };
    for item in items {
        let json = item.to_json();
        assert!(serde_json::from_str::<&RawValue>(json.as_str()).is_ok(), "no JSON: {json:?}");
    }
}
