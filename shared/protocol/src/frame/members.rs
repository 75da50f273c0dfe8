//! Earlier releases ask the sequencer to add or remove a member with these messages. This release refuses them, because
//! Raft orders membership changes.

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, RegionId};

/// A membership change that an earlier release requests of the sequencer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberAction {
    /// Add a region.
    Add {
        /// The region to add.
        region: RegionId,
        /// The address that peers dial, as `host:port`.
        address: String,
    },
    /// Remove a region.
    Remove {
        /// The region to remove.
        region: RegionId,
    },
    /// Remove a region that is gone for good.
    RemoveLost {
        /// The lost region.
        region: RegionId,
    },
}

/// The reply to a member request. This release sends only [`Self::retry_later`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberReply {
    /// The request was carried out.
    Done {
        /// The resulting change.
        dot: Dot,
    },
    /// The membership already matches the request.
    Unchanged {
        /// The change that made it match, or `None` if it always has.
        dot: Option<Dot>,
    },
    /// The request was refused.
    Refused {
        /// An error code of the REST contract.
        code: String,
    },
}

impl MemberReply {
    /// The refusal after which the sender asks its client to retry.
    pub fn retry_later() -> Self {
        Self::Refused { code: "membership_pending".to_owned() }
    }
}
