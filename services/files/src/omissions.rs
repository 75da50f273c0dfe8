//! A copy that leaves data out must say so, and fail.
//!
//! For example, no file holds the losing values of a conflict, and a table of plain values holds no design document.
//! Scripts read exit codes, and no notes. So a command collects such omissions here, finishes its work, names them, and
//! exits with 4. An expired item, a deletion and an item that exists with an equal value are no omissions.

use std::collections::BTreeMap;

use tombolo_bodies::whole::OmissionBody;

/// The number of keys that a note names.
const EXAMPLES: usize = 10;

/// The number and the first keys of the items that lose something, by what they lose.
#[derive(Clone, Debug, Default)]
pub struct Omissions(BTreeMap<String, (usize, Vec<String>)>);

impl Omissions {
    /// Records that the item `key` loses `what`.
    pub fn add(&mut self, what: &str, key: &str) {
        let (count, keys) = self.0.entry(what.to_owned()).or_default();
        *count += 1;
        keys.extend((*count <= EXAMPLES).then(|| key.to_owned()));
    }

    /// Records the omissions of a page.
    pub fn add_all(&mut self, omitted: &[OmissionBody]) {
        for OmissionBody { key, what } in omitted {
            self.add(what, key);
        }
    }

    /// Returns true if nothing is left out.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a line for each kind of omission. Its keys may hold control characters.
    pub fn notes(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(what, (count, keys))| {
            let more = if *count > EXAMPLES { ", …" } else { "" };
            format!("{what} ({count}): {}{more}", keys.join(", "))
        })
    }
}
