//! The transfer coordinator consumes events and produces actions.

use tombolo_causality::{RegionId, VersionVector};

use super::super::{Content, EndOfLog, Giver, Goal, Head, NotAdopted, Pull, Pulled, Seen};
use crate::reconciler::Misfit;

/// An event for the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A peer's log no longer holds changes that are missing here.
    OutOfLog(EndOfLog),
    /// More changes are visible, or [`super::Course::due_ms`] has passed.
    Looked,
    /// A connection to the donor opened, and the donor has applied this vector.
    Welcomed(VersionVector),
    /// The donor has responded.
    Pulled(Pulled),
    /// The connection to the donor closed or could not be opened.
    Lost,
    /// The answer to [`Action::Take`], once it is durable.
    Taken,
    /// The answer to [`Action::Adopt`], once it is durable.
    Adopted,
    /// The answer to [`Action::GiveUp`], once it is durable.
    GivenUp,
    /// The leader could not perform the last action.
    Refused,
}

/// An action that the coordinator requests. The caller performs actions in order, without awaiting responses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Network: send a pull, connecting first if necessary.
    Ask {
        /// The donor.
        from: RegionId,
        /// The request.
        pull: Pull,
    },
    /// Network: close any open connection and ignore its further messages.
    HangUp(Option<BrokenOff>),
    /// Storage: persist the transfer before any later action.
    Remember {
        /// The donor.
        from: RegionId,
        /// The condition for serving again.
        goal: Goal,
    },
    /// All components, before any later action: stop serving, and apply nothing from the log until streams
    /// are adopted. This repeats if another transfer follows an adoption.
    FallSilent,
    /// Leader: merge this part of the donor's state.
    Take {
        /// The part.
        content: Content,
        /// The source of the part.
        giver: Giver,
    },
    /// Leader, then intake: adopt the streams of this head.
    Adopt(Head),
    /// Leader, then intake: advance these streams past lost changes, of which only the merged states remain.
    GiveUp(Seen),
    /// Storage, then all components: the transfer is complete, so resume serving.
    End,
}

/// The reason for aborting the transfer from one donor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BrokenOff {
    /// The response does not match the request.
    #[error(transparent)]
    Misfit(#[from] Misfit),
    /// The donor is behind the parts already received, as after a restart on an old or empty directory.
    #[error("it shows less than it did")]
    ShowsLess,
    /// Its streams cannot be adopted.
    #[error(transparent)]
    NotAdopted(#[from] NotAdopted),
    /// The leader could not merge its state.
    #[error("what it shows could not be taken")]
    NotTaken,
}
