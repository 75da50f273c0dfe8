//! A program may add a member to the envelope around its records, as in `{"Item":{…},"Owner":"ann"}`.
//!
//! No item holds such a member, and the load cannot tell whether it matters. So a note counts and names it.

use tombolo_datatypes::JsonText;

use crate::members::{excerpt, find, members};

/// The number of names in the note.
const EXAMPLES: usize = 10;

/// The members of a sibling in a region's answer.
const SIBLING_MEMBERS: [&str; 3] = ["value", "written_at", "written_in"];

/// The number and the first names of the members that a load does not know.
#[derive(Debug, Default)]
pub(crate) struct UnknownMembers {
    count: u64,
    names: Vec<String>,
    has_more_names: bool,
}

impl UnknownMembers {
    pub(crate) fn count(&mut self, name: &str) {
        self.count += 1;
        let name = excerpt(name);
        if self.names.contains(&name) {
            return;
        }
        if self.names.len() < EXAMPLES {
            self.names.push(name);
        } else {
            self.has_more_names = true;
        }
    }

    /// Counts the members of `envelope` that are not `known`.
    pub(crate) fn count_others(&mut self, envelope: &[(String, JsonText)], known: &[&str]) {
        for (name, _) in envelope.iter().filter(|(name, _)| !known.contains(&name.as_str())) {
            self.count(name);
        }
    }

    /// Counts the unknown members in the `siblings` of an item.
    pub(crate) fn count_in_siblings(&mut self, item: &[(String, JsonText)]) {
        for sibling in find(item, "siblings").and_then(JsonText::elements).unwrap_or_default() {
            self.count_others(&members(&sibling).unwrap_or_default(), &SIBLING_MEMBERS);
        }
    }

    pub(crate) fn note(&self) -> Option<String> {
        let Self { count, names, has_more_names } = self;
        let more = if *has_more_names { ", …" } else { "" };
        (*count > 0)
            .then(|| format!("unknown members, skipped ({count}): {}{more}", names.join(", ")))
    }
}
