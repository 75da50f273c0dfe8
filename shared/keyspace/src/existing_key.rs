//! `EXISTS`, `TYPE`, `TTL` and the scans need no element of a key, and must not load a million of them.

use tombolo_datatypes::ItemHead;
use tombolo_datatypes::redis::{Draft, Kind};

/// The facts about a key that its head tells.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExistingKey {
    pub(crate) kind: Kind,
    pub(crate) deadline: Option<u64>,
}

impl ExistingKey {
    pub(crate) fn of_head(head: &ItemHead, now_ms: u64) -> Option<Self> {
        let key = Self { kind: head.redis_kind?, deadline: head.deadline };
        head.exists_at(now_ms).then_some(key)
    }

    pub(crate) fn of_draft(draft: &Draft) -> Option<Self> {
        Some(Self { kind: draft.kind()?, deadline: draft.deadline() })
    }
}
