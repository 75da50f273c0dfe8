//! A checkpoint records how far a client has replicated. CouchDB calls it a local document.
//!
//! It is an item of the same table, so a client finds it in every region. It is dropped with the table, obeys a key
//! prefix, and reaches another region only after the revisions that it covers. It has no history, no conflicts and no
//! visible value. The latest write wins, and a deleted checkpoint is collected.

use super::{RevisionError, RevisionsDelta, RevisionsState};
use crate::{Content, DataType, ItemLimits, JsonText, OperationError};

/// The text that separates a user's key prefix from the checkpoint's id.
const MARKER: &str = "\0_local/";

/// A local document.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The number of writes since its creation: the N of the revision `0-N`.
    pub number: u64,
    /// The client's JSON.
    pub json: JsonText,
}

impl Checkpoint {
    /// Returns the key of `_local/{id}` for a client whose keys start with `key_prefix`.
    pub fn key(key_prefix: &str, id: &str) -> String {
        [key_prefix, MARKER, id].concat()
    }

    /// True if `key` is that of a checkpoint. No document has such a key.
    pub fn is_key(key: &str) -> bool {
        key.contains(MARKER)
    }
}

impl DataType {
    /// True if the item under `key` serves a protocol, so that the change feed leaves it out.
    pub fn is_internal_key(self, key: &str) -> bool {
        self == Self::Revisions && Checkpoint::is_key(key)
    }
}

impl RevisionsState {
    /// Returns the checkpoint, if the item is one.
    pub fn checkpoint(&self) -> Option<&Checkpoint> {
        self.live.latest()?.value.as_ref()
    }

    /// See [`Revise::Checkpoint`](super::Revise::Checkpoint).
    pub(super) fn write_checkpoint(
        &self,
        replaces: Option<u64>,
        json: Option<JsonText>,
        limits: &ItemLimits,
    ) -> Result<RevisionsDelta, OperationError> {
        let stored = self.checkpoint().map_or(0, |checkpoint| checkpoint.number);
        match &json {
            Some(json) => super::operate::check_json_size(json, limits)?,
            None if stored == 0 => return Err(OperationError::NoSuchItem),
            None => {}
        }
        if replaces.is_some_and(|number| number != stored) {
            return Err(RevisionError::Conflict.into());
        }
        let root = json.map(|json| Some(Checkpoint { number: stored.saturating_add(1), json }));
        Ok(RevisionsDelta { root, ..RevisionsDelta::default() })
    }
}

impl Content for Option<Checkpoint> {
    const CAN_LOSE: bool = false;
    const CAN_REMOVE: bool = false;

    fn heap_bytes(&self) -> usize {
        self.as_ref().map_or(0, |checkpoint| checkpoint.json.memory_bytes())
    }

    fn json_bytes(&self) -> usize {
        self.as_ref().map_or(0, |checkpoint| checkpoint.json.as_str().len())
    }

    fn agrees_with(&self, _: &Self) -> bool {
        true
    }
}
