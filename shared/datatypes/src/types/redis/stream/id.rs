//! Two regions run `XADD key *` in the same millisecond, and must not pick the same id.
//!
//! So without a home, the last three digits of a sequence are the region's *tag*, as in `1700000000000-2417`. A tag in
//! the high bits would be rounded, because clients parse both parts of an id as doubles.

use core::fmt;
use std::collections::BTreeSet;

use tombolo_causality::RegionId;

use super::parse_number;

/// The number of tags. It is far above the number of members.
const TAGS: u64 = 1_000;

/// The id of an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct StreamId {
    /// The time in ms since 1970, unless a client has chosen it.
    pub ms: u64,
    /// The order within that millisecond.
    pub seq: u64,
}

impl StreamId {
    /// The id before all entries.
    pub const MIN: Self = Self { ms: 0, seq: 0 };

    /// The greatest id.
    pub const MAX: Self = Self { ms: u64::MAX, seq: u64::MAX };

    /// Reads an id with both its parts.
    pub fn parse(text: &[u8]) -> Option<Self> {
        let dash = text.iter().position(|byte| *byte == b'-')?;
        Some(Self { ms: parse_number(&text[..dash])?, seq: parse_number(&text[dash + 1..])? })
    }

    /// Returns the least id after this one.
    pub fn next(self) -> Option<Self> {
        match self.seq.checked_add(1) {
            Some(seq) => Some(Self { seq, ..self }),
            None => Some(Self { ms: self.ms.checked_add(1)?, seq: 0 }),
        }
    }

    /// Returns the greatest id before this one.
    pub fn previous(self) -> Option<Self> {
        match self.seq.checked_sub(1) {
            Some(seq) => Some(Self { seq, ..self }),
            None => Some(Self { ms: self.ms.checked_sub(1)?, seq: u64::MAX }),
        }
    }

    /// Returns the least id after this one that is not before `now_ms`, and ends in `tag` if one is given.
    pub fn generate(self, now_ms: u64, tag: Option<u64>) -> Option<Self> {
        let least = self.next()?.max(Self { ms: now_ms, seq: 0 });
        let Some(tag) = tag else { return Some(least) };
        match least.seq.checked_add((TAGS + tag - least.seq % TAGS) % TAGS) {
            Some(seq) => Some(Self { seq, ..least }),
            None => Some(Self { ms: least.ms.checked_add(1)?, seq: tag }),
        }
    }

    /// Returns the tag of `region`, which no other of `members` has.
    ///
    /// It is a hash of the name, so it outlasts changes of the members. Of two names with one hash, the later takes the
    /// next free tag. So two regions share a tag only while one lacks a change of the members that involves such names.
    /// Equal ids are then a recorded conflict. An index into `members` would instead shift with each removal.
    pub fn tag(region: RegionId, members: impl Iterator<Item = RegionId>) -> u64 {
        let earlier: BTreeSet<_> = members.filter(|member| *member < region).collect();
        let mut taken = BTreeSet::new();
        let mut tag = 0;
        for member in earlier.into_iter().chain([region]) {
            tag =
                member.as_str().bytes().fold(0, |hash, byte| (hash * 131 + u64::from(byte)) % TAGS);
            while !taken.insert(tag) {
                tag = (tag + 1) % TAGS;
            }
        }
        tag
    }
}

impl fmt::Display for StreamId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.ms, self.seq)
    }
}
