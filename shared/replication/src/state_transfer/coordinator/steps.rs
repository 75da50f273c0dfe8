//! The transfer coordinator consumes events and produces actions.

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::super::{
    AdoptionError, CausalBound, Donor, EndOfLog, PartContent, Pull, PullAll, Pulled, StateHead,
    TransferGoal,
};
use super::Stall;
use crate::StreamPosition;
use crate::reconciler::UnexpectedResponse;

/// An event for the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferEvent {
    /// A peer's log no longer holds changes that are missing here.
    OutOfLog(EndOfLog),
    /// The log has failed to move a stream.
    Stalled(Stall),
    /// More changes are visible, or [`super::TransferCoordinator::due_ms`] has passed.
    Poll,
    /// A connection to the donor opened, and the donor has applied this vector.
    Welcomed(VersionVector),
    /// The donor has responded.
    Pulled(Pulled),
    /// The donor has counted its items and idempotency records.
    Counted(u64),
    /// The donor has sent a batch of its log.
    Logged {
        /// The stream.
        origin: ReplicaId,
        /// The sequence before the batch.
        after: u64,
        /// The stream's position after the batch.
        end: StreamPosition,
    },
    /// The spool has refused a batch, and takes no more.
    SpoolClosed,
    /// The answer to [`TransferAction::Replay`]: the region has caught up, or the spool's rest cannot be applied.
    Replayed,
    /// The connection to the donor closed or could not be opened.
    Disconnected,
    /// The answer to [`TransferAction::Merge`], once it is durable.
    Merged,
    /// The answer to [`TransferAction::Adopt`], once it is durable.
    Adopted,
    /// The answer to [`TransferAction::GiveUp`], once it is durable.
    GivenUp,
    /// The leader could not perform the last action.
    Refused,
}

/// An action that the coordinator requests. The caller performs actions in order, without awaiting responses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferAction {
    /// Supervision: a stall starts a transfer.
    ReportStall {
        /// The donor.
        from: RegionId,
        /// The stream that stands still.
        origin: ReplicaId,
    },
    /// Network: ask for one part, connecting first if necessary.
    Request {
        /// The donor.
        from: RegionId,
        /// The request.
        pull: Pull,
    },
    /// Network: ask for a stream of parts, connecting first if necessary.
    RequestAll {
        /// The donor.
        from: RegionId,
        /// The request.
        pulls: PullAll,
    },
    /// Network: ask for the donor's log, connecting first if necessary. Create the spool if there is none.
    Follow {
        /// The donor.
        from: RegionId,
        /// The changes that are not wanted.
        after: VersionVector,
    },
    /// Storage: append the batch of this [`TransferEvent::Logged`] to the spool.
    Spool,
    /// Intake: apply the spool, which may still grow.
    Replay {
        /// The sender of its changes.
        from: RegionId,
    },
    /// Storage: end any replay, and delete the spool.
    DiscardSpool,
    /// Network: close any open connection and ignore its further messages.
    Disconnect(Option<AbortReason>),
    /// Storage: persist the transfer before any later action.
    Persist {
        /// The donor.
        from: RegionId,
        /// The condition for serving again.
        goal: TransferGoal,
    },
    /// All components, before any later action: stop serving, and apply nothing from the log until streams
    /// are adopted. This repeats if another transfer follows an adoption.
    Suspend,
    /// Leader: merge this part of the donor's state.
    Merge {
        /// The part.
        content: PartContent,
        /// The source of the part.
        donor: Donor,
    },
    /// Leader, then intake: adopt the streams of this head.
    Adopt(StateHead),
    /// Leader, then intake: advance these streams past lost changes, of which only the merged states remain.
    GiveUp(CausalBound),
    /// Storage, then all components: the transfer is complete, so resume serving.
    End,
}

/// The reason for aborting the transfer from one donor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AbortReason {
    /// The response does not match the request.
    #[error(transparent)]
    UnexpectedResponse(#[from] UnexpectedResponse),
    /// The donor is behind the parts already received, as after a restart on an old or empty directory.
    #[error("the peer lost changes during the transfer")]
    DonorBehind,
    /// Its streams cannot be adopted.
    #[error(transparent)]
    NotAdopted(#[from] AdoptionError),
    /// The leader could not merge its state.
    #[error("cannot merge the peer's snapshot")]
    NotMerged,
}
