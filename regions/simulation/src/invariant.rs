//! Invariants must hold under all faults. Their numbers match the documentation.

use core::fmt;

/// A guarantee of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// An acknowledged write is visible, superseded, or a conflict.
    I1,
    /// After healing, all regions converge in time.
    I2,
    /// No value is invented, and every request applies once.
    I3,
    /// Nothing deleted comes back.
    I4,
    /// Each dot has one payload.
    I5,
    /// Applied changes are contiguous and durable.
    I6,
    /// Session guarantees hold, or the read is refused.
    I7,
    /// Only one leader's writes are accepted in an epoch.
    I8,
    /// Everything stays within its limits.
    I9,
    /// A refused write never becomes visible.
    I10,
    /// After healing, lag disappears and links go idle.
    I11,
    /// A change becomes visible atomically and after its dependencies.
    I12,
    /// Writes and `strong` reads at a home are linearizable.
    Linearizable,
    /// A read whose quorum overlaps that of the writes misses none that was acknowledged.
    Overlap,
    /// At most one global claim is granted, and it wins.
    ClaimedOnce,
    /// No reader sees part of a transaction, and transfers keep their sum.
    Atomic,
    /// An index equals a filtered scan.
    Indexed,
    /// A consumer of the change feed misses nothing.
    Fed,
    /// No bounded counter goes below its floor, unless a fault excuses it and the deficit is reported.
    Floor,
    /// Every unit above a floor can be sold, and `below_floor` means that too few are left.
    Sellable,
    /// Each total, less its reported doubles, counts every idempotency key once.
    Totals,
    /// Regions with the same changes resolve a conflict alike.
    Resolved,
    /// The list of spaces keeps every answered change, and only reported erasures.
    Spaces,
    /// No version, session or position that saw a lost write passes, and no other is refused.
    Told,
    /// A loss that a peer can notice is on record, and none is invented.
    Recorded,
    /// An archive loses nothing, and a restore to a time has the changes of that time with their causes.
    Restorable,
    /// A wrong clock stamps only while no majority outvotes it, and its time stays with the items that it has written.
    Stamped,
    /// After healing every table serves in every region.
    Available,
    /// A failover or a cut link fails no call in a healthy region, and a cut link moves no home.
    Uninterrupted,
    /// A majority agrees, and so does a promoted survivor. The others follow when they return.
    Majority,
    /// No fault makes the code of a region panic.
    Asserted,
    /// A region keeps running as long as its disk works.
    Alive,
}

impl Invariant {
    /// Returns a short description.
    pub fn text(self) -> &'static str {
        match self {
            Self::I1 => "I1: an acknowledged write is visible, superseded, or a conflict",
            Self::I2 => "I2: all regions converge in time after the faults end",
            Self::I3 => "I3: every value was written, and each request applies once",
            Self::I4 => "I4: nothing deleted comes back",
            Self::I5 => "I5: a change id always names the same bytes",
            Self::I6 => "I6: applied changes are contiguous and durable",
            Self::I7 => "I7: session guarantees hold, or the read is refused",
            Self::I8 => "I8: each epoch accepts the writes of one leader",
            Self::I9 => "I9: everything stays within its limits",
            Self::I10 => "I10: a refused write never becomes visible",
            Self::I11 => "I11: lag and traffic subside after the faults end",
            Self::I12 => "I12: a change is visible only after its dependencies",
            Self::Linearizable => "writes and strong reads are linearizable",
            Self::Overlap => "no acknowledged write is missed",
            Self::ClaimedOnce => "at most one global claim is granted, and it is kept",
            Self::Atomic => "no reader sees part of a transaction",
            Self::Indexed => "an index equals a filtered scan",
            Self::Fed => "a consumer of the change feed misses nothing",
            Self::Floor => "no bounded counter goes below its floor",
            Self::Sellable => "every unit above the floor can be sold",
            Self::Totals => "each total, less its reported doubles, counts every key once",
            Self::Resolved => "regions with the same changes show the same resolved value",
            Self::Spaces => "the list of spaces loses no change and invents no erasure",
            Self::Told => "a token is refused if it saw a lost write, and only then",
            Self::Recorded => "every noticeable loss is on record, and none is invented",
            Self::Restorable => "a restore to a time has the changes of that time, and no others",
            Self::Stamped => "a wrong time stays with the items that a wrong clock has written",
            Self::Available => "every table serves after the faults end",
            Self::Uninterrupted => "one fault only delays the clients of healthy regions",
            Self::Majority => "a majority can decide, and so can a promoted survivor",
            Self::Asserted => "no assertion of a region fails",
            Self::Alive => "a region keeps running as long as its disk works",
        }
    }

    pub(crate) fn violated(self, detail: impl Into<String>) -> Violation {
        Violation { invariant: self, detail: detail.into() }
    }
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

/// A violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The violated invariant.
    pub invariant: Invariant,
    /// A description of the violation.
    pub detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.invariant, self.detail)
    }
}
