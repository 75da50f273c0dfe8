//! An attempt transfers the state of one donor.

use tombolo_causality::{RegionId, VersionVector};

use crate::state_transfer::{Donor, Pulled, StateTransfer};

/// The condition that the coordinator waits for, apart from responses.
#[derive(Debug)]
pub(super) enum TransferWait {
    Nothing,
    ToBegin,
    /// The log may still deliver the changes: the peer may be mistaken, or an impostor.
    ForLog {
        head: Pulled,
        until_ms: u64,
    },
    /// A lost pull will be retried.
    ToRetry {
        at_ms: u64,
    },
    /// The transfer will restart from the first part, with another donor if possible.
    ToRestart {
        at_ms: u64,
    },
    /// This vector must become visible.
    ForGoal {
        vector: VersionVector,
    },
}

#[derive(Debug)]
pub(super) struct TransferAttempt {
    pub(super) donor: Donor,
    pub(super) transfer: StateTransfer,
    pub(super) waiting: TransferWait,
    /// The value of [`super::TransferContext::starts`] when the outstanding pull was sent.
    pub(super) starts_at_pull: Option<u64>,
}

impl TransferAttempt {
    pub(super) fn new(from: RegionId, transfer: StateTransfer) -> Self {
        Self {
            donor: Donor::new(from),
            transfer,
            waiting: TransferWait::ToBegin,
            starts_at_pull: None,
        }
    }
}
