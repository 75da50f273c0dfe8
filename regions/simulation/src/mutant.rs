//! Known bugs around the region, planted one at a time, to see that the promises alone find them.
//!
//! They sit on its disk, on the wire, and in the API of the world. Bugs inside the region are in
//! `tombolo_actors::planted`, and only tests are built with them. No check knows of any bug.

use core::fmt;

/// A bug that somebody had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Mutant {
    /// The journal's sync does nothing, and says that it did.
    DroppedSync,
    /// The name of a request is lost on its way: a repetition is done again.
    RetryDoneTwice,
    /// A frame that is not understood is passed over, and the connection goes on.
    UnknownPassedOver,
    /// A read is answered at once, whatever its session has seen.
    SessionIgnored,
}

impl Mutant {
    /// All of them.
    pub const ALL: &'static [Self] =
        &[Self::DroppedSync, Self::RetryDoneTwice, Self::UnknownPassedOver, Self::SessionIgnored];

    /// Its name on the page of findings.
    pub fn name(self) -> &'static str {
        match self {
            Self::DroppedSync => "dropped sync",
            Self::RetryDoneTwice => "retry done twice",
            Self::UnknownPassedOver => "unknown frame passed over",
            Self::SessionIgnored => "session ignored",
        }
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
