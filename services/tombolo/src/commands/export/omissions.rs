//! No file can hold the losing values of a conflict. An export or a restore counts such items, and names the first.

use std::collections::BTreeMap;

use tombolo_bodies::whole::OmissionBody;

use crate::output::{plain, print_note};

/// The number of keys that a note names.
const EXAMPLES: usize = 10;

/// The number and the first keys of the items that lose something, by what they lose.
#[derive(Default)]
pub(in crate::commands) struct Omissions(BTreeMap<String, (usize, Vec<String>)>);

impl Omissions {
    pub(in crate::commands) fn add(&mut self, what: &str, key: &str) {
        let (count, keys) = self.0.entry(plain(what)).or_default();
        *count += 1;
        keys.extend((*count <= EXAMPLES).then(|| plain(key)));
    }

    pub(in crate::commands) fn add_all(&mut self, omitted: &[OmissionBody]) {
        for OmissionBody { key, what } in omitted {
            self.add(what, key);
        }
    }

    pub(in crate::commands) fn print(&self, heading: &str) {
        for (what, (count, keys)) in &self.0 {
            let more = if *count > EXAMPLES { ", …" } else { "" };
            print_note(&format!("{heading}: {what} ({count}): {}{more}", keys.join(", ")));
        }
    }
}
