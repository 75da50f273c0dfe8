//! Mutants are known bugs, planted one at a time to prove that the invariants find them.
//!
//! They live outside the region: in its disk or database, the wire and the simulated servers. Bugs inside the region are in
//! `tombolo_region::planted`, which only tests build. No check knows about any bug.

use core::fmt;

/// A known bug that can be planted outside the region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Mutant {
    /// The journal's sync does nothing and reports success.
    DroppedSync,
    /// The idempotency key is dropped, so a retry applies again.
    RetryDoneTwice,
    /// An unreadable frame is skipped and the connection stays open.
    UnknownPassedOver,
    /// A read is answered at once, regardless of its session.
    SessionIgnored,
    /// The database's fence does not check the holder.
    HolderUnchecked,
    /// Combined Redis writes lose their last reply, so its connection runs that command again.
    CombinedReplyDropped,
    /// Versions, sessions and positions lose their start ids on the way to the region.
    StartIdsIgnored,
    /// A forwarded Redis pipeline loses its idempotency key, so a resend runs it again.
    ResendKeyIgnored,
    /// A position of the feed is never taken back, so it skips the changes that a deposed home ships later.
    StrandedChangesSkipped,
    /// A restore to a time picks its changes by their stamps alone.
    CutByStamp,
}

impl Mutant {
    /// All mutants.
    pub const ALL: &'static [Self] = &[
        Self::DroppedSync,
        Self::RetryDoneTwice,
        Self::UnknownPassedOver,
        Self::SessionIgnored,
        Self::HolderUnchecked,
        Self::CombinedReplyDropped,
        Self::StartIdsIgnored,
        Self::ResendKeyIgnored,
        Self::StrandedChangesSkipped,
        Self::CutByStamp,
    ];

    /// Returns the name of the scenario that shows it.
    pub fn scenario(self) -> &'static str {
        match self {
            Self::DroppedSync => "crashes under load",
            Self::RetryDoneTwice => "lost answers",
            Self::UnknownPassedOver => "a damaged last batch",
            Self::SessionIgnored => "a conflict",
            Self::HolderUnchecked => "a frozen holder",
            Self::CombinedReplyDropped => "Redis clients whose home is cut off",
            Self::StartIdsIgnored => "a move to a copy and back",
            Self::ResendKeyIgnored | Self::StrandedChangesSkipped => "failovers under load",
            Self::CutByStamp => "archives with a clock behind",
        }
    }

    /// Returns the name used in `FINDINGS.md`.
    pub fn name(self) -> &'static str {
        match self {
            Self::DroppedSync => "dropped sync",
            Self::RetryDoneTwice => "retry done twice",
            Self::UnknownPassedOver => "unknown frame passed over",
            Self::SessionIgnored => "session ignored",
            Self::HolderUnchecked => "holder not checked",
            Self::CombinedReplyDropped => "combined reply dropped",
            Self::StartIdsIgnored => "start ids ignored",
            Self::ResendKeyIgnored => "key of a resend ignored",
            Self::StrandedChangesSkipped => "stranded changes skipped",
            Self::CutByStamp => "cut by stamp alone",
        }
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
