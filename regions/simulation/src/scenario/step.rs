//! A scenario consists of these steps. A number in a step is the index of a region.

use core::slice;

use tombolo_datatypes::SettleAction;

use crate::coverage::{FaultKind, PathKind};
use crate::network::RegionIndex;

/// One step. The world repeats it until it has succeeded, and then takes the next.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    /// Stops the clients' own requests. They still define the tables.
    Quiet,
    /// Waits until the tables exist and all members serve, are linked and follow one leader.
    Ready,
    /// Also waits until all members have applied the same changes.
    Equal,
    /// Waits this many ms.
    Wait(u64),
    /// Waits until the world has taken all these paths.
    Until(&'static [PathKind]),
    /// Names faults and paths that the world must have counted by its end.
    Expect(&'static [FaultKind], &'static [PathKind]),
    /// Injects a fault. It lasts until a later step ends it.
    Inject(FaultKind, RegionIndex),
    /// Cuts a link both ways.
    Cut(RegionIndex, RegionIndex),
    /// Cuts off the home of a table that fails over by itself.
    CutOffHome,
    /// Keeps that home down until the world heals, and puts back the copies of the other regions.
    PutBackWithoutHome,
    /// Ends the faults of all links, disks and clocks.
    Mend,
    /// Cuts every frame short from now on, or no longer.
    Truncate(bool),
    /// Loses half of the answers to clients from now on.
    LoseAnswers,
    /// Kills a region, or keeps it down.
    Kill(RegionIndex),
    /// Starts a killed region.
    Start(RegionIndex),
    /// Starts a killed region on a disk that crashes during the recovery.
    StartAndCrash(RegionIndex),
    /// Waits until a region is open.
    Open(RegionIndex),
    /// Overwrites the beginning of a killed region's state file.
    Corrupt(RegionIndex),
    /// Fills a region's disk to the last byte.
    FillDisk(RegionIndex),
    /// Copies a region's directory.
    Copy(RegionIndex),
    /// Puts the copy back.
    PutBack(RegionIndex),
    /// Exchanges a region's directory and the copy, and ends its isolation.
    Exchange(RegionIndex),
    /// Writes a backup.
    BackUp(RegionIndex),
    /// Restores the backup.
    Restore(RegionIndex),
    /// Adds a removed region again, on its old directory.
    Return(RegionIndex),
    /// Lets a region compare itself with its peers.
    Compare(RegionIndex),
    /// Lets the first client of one region make a call in another or the same, and waits for the answer.
    Ask(RegionIndex, RegionIndex, ItemCall),
    /// Writes large values in a region: more bytes than a short log holds.
    Fill(RegionIndex),
}

/// A call on an item of the `last_write_wins` table, unless it says otherwise.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ItemCall {
    Read,
    Put,
    /// A put with the condition that the item is absent.
    Create,
    Delete,
    /// Puts to two tables as one change.
    Pair,
    Settle(SettleAction),
    /// Sets the flag of this table and key.
    Enable(&'static str, &'static str),
    /// Clears the flag of this table and key.
    Disable(&'static str, &'static str),
}

impl Step {
    pub(super) fn faults(&self) -> &[FaultKind] {
        match self {
            Self::Inject(fault, _) => slice::from_ref(fault),
            Self::Expect(faults, _) => faults,
            _ => &[],
        }
    }

    pub(super) fn paths(&self) -> &[PathKind] {
        match self {
            Self::Until(paths) | Self::Expect(_, paths) => paths,
            _ => &[],
        }
    }
}
