//! These rules make two regions' versions of a cell agree.
//!
//! **Contents.** Both hold a write, with different contents. They adopt that of the side that has authority
//! for the write's author.
//!
//! **Losses.** A state that has seen a write but lacks it implies that it has also seen a replacement. A second
//! state contradicts that if it has seen everything the first has and still holds the write. One of the rows
//! was then lost or rolled back, and written since. The states do not reveal which, so the caller decides. A
//! cell that holds only tombstones is skipped: one side may have collected them.

use core::fmt;

use tombolo_causality::{Dot, ReplicaId, VersionVector};

use crate::{CellEntry, CellMap, Content, Live};

/// One of the two states in a join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// This region's state.
    Ours,
    /// The other region's state.
    Theirs,
}

/// Two states disagree about a write, and neither side has authority for its author.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disputed;

/// One kind of repair between two states.
pub struct Repair<'a> {
    /// Our context.
    pub(crate) seen: &'a VersionVector,
    /// Their context.
    pub(crate) other_seen: &'a VersionVector,
    pub(crate) rule: RepairRule<'a>,
}

pub(crate) enum RepairRule<'a> {
    /// Returns the side that is right about a replica's writes.
    Contents(&'a dyn Fn(&ReplicaId) -> Option<Side>),
    /// Given the side that holds a write which the other has lost, returns the side that is right.
    Losses(&'a dyn Fn(Side) -> Option<Side>),
}

impl fmt::Debug for Repair<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Repair").finish_non_exhaustive()
    }
}

impl Repair<'_> {
    /// Repairs a cell. `kept` are the writes that each side keeps beside it.
    pub(crate) fn cell<T: Content>(
        &self,
        ours: &mut Live<T>,
        theirs: &mut Live<T>,
        kept: [Option<&mut CellEntry<T>>; 2],
    ) -> Result<(), Disputed> {
        match self.rule {
            RepairRule::Contents(authority) => reconcile_live(ours, theirs, kept, &authority),
            RepairRule::Losses(authority) => self.losses(ours, theirs, authority),
        }
    }

    /// Repairs the cells of two maps.
    pub(crate) fn leaves<T: Content>(
        &self,
        ours: &mut CellMap<T>,
        theirs: &mut CellMap<T>,
    ) -> Result<(), Disputed> {
        ours.update_differences(theirs, |ours, theirs| {
            // A cell that regains a write no longer holds only tombstones, so a second pass judges those.
            self.cell(ours, theirs, [None, None])?;
            self.cell(ours, theirs, [None, None])
        })
    }

    /// Repairs a value that only `replica` writes. It must match if both sides have seen the same changes of
    /// that replica.
    pub(crate) fn value_of<T: Clone + PartialEq>(
        &self,
        replica: &ReplicaId,
        ours: &mut T,
        theirs: &mut T,
    ) -> Result<(), Disputed> {
        match self.rule {
            RepairRule::Contents(authority)
                if self.seen.get(replica) == self.other_seen.get(replica) =>
            {
                reconcile_value(ours, theirs, || authority(replica))
            }
            RepairRule::Contents(_) | RepairRule::Losses(_) => Ok(()),
        }
    }

    fn losses<T: Content>(
        &self,
        ours: &mut Live<T>,
        theirs: &mut Live<T>,
        authority: &dyn Fn(Side) -> Option<Side>,
    ) -> Result<(), Disputed> {
        for side in [Side::Ours, Side::Theirs] {
            let ((holding, seen), (lacking, seen_by_lacking)) = match side {
                Side::Ours => ((&mut *ours, self.seen), (&mut *theirs, self.other_seen)),
                Side::Theirs => ((&mut *theirs, self.other_seen), (&mut *ours, self.seen)),
            };
            if !seen.descends(seen_by_lacking) || holding.all().all(|it| it.value.is_removal()) {
                continue;
            }
            let lost = holding.all().filter(|entry| {
                seen_by_lacking.contains(&entry.dot) && lacking.find(&entry.dot).is_none()
            });
            let lost: Vec<_> = lost.cloned().collect();
            if lost.is_empty() {
                continue;
            }
            if authority(side).ok_or(Disputed)? == side {
                for entry in lost {
                    lacking.insert(entry);
                }
            } else {
                let mut dots: Vec<Dot> = lost.iter().map(|entry| entry.dot).collect();
                dots.sort_unstable();
                holding.remove(&dots);
            }
        }
        Ok(())
    }
}

/// Reconciles the live and kept entries of a cell.
fn reconcile_live<T: Clone + PartialEq>(
    ours: &mut Live<T>,
    theirs: &mut Live<T>,
    kept: [Option<&mut CellEntry<T>>; 2],
    authority: &impl Fn(&ReplicaId) -> Option<Side>,
) -> Result<(), Disputed> {
    if ours == theirs && kept[0] == kept[1] {
        return Ok(());
    }
    let all = |live: &Live<T>| -> Vec<CellEntry<T>> { live.all().cloned().collect() };
    let (mut local, mut remote) = (all(ours), all(theirs));
    let [our_kept, their_kept] = kept;
    let agreed = reconcile_entries(
        local.iter_mut().chain(our_kept),
        remote.iter_mut().chain(their_kept).collect(),
        authority,
    );
    // The sort keys may have changed.
    *ours = Live::from_entries(local);
    *theirs = Live::from_entries(remote);
    agreed
}

fn reconcile_entries<'a, T: Clone + PartialEq + 'a>(
    ours: impl Iterator<Item = &'a mut CellEntry<T>>,
    mut theirs: Vec<&'a mut CellEntry<T>>,
    authority: &impl Fn(&ReplicaId) -> Option<Side>,
) -> Result<(), Disputed> {
    theirs.sort_by_cached_key(|entry| entry.dot);
    for entry in ours {
        let dot = entry.dot;
        let from = theirs.partition_point(|other| other.dot < dot);
        for other in theirs[from..].iter_mut().take_while(|other| other.dot == dot) {
            reconcile_entry(entry, other, authority)?;
        }
    }
    Ok(())
}

/// Reconciles a write and its decision separately, because each has its own author.
fn reconcile_entry<T: Clone + PartialEq>(
    ours: &mut CellEntry<T>,
    theirs: &mut CellEntry<T>,
    authority: &impl Fn(&ReplicaId) -> Option<Side>,
) -> Result<(), Disputed> {
    let author = ours.dot.replica;
    reconcile_value(&mut ours.stamp, &mut theirs.stamp, || authority(&author))?;
    reconcile_value(&mut ours.value, &mut theirs.value, || authority(&author))?;
    match (&mut ours.settled, &mut theirs.settled) {
        // If two different changes decided, the join takes the later.
        (Some(ours), Some(theirs)) if ours.by.dot == theirs.by.dot => {
            let author = ours.by.dot.replica;
            reconcile_value(ours, theirs, || authority(&author))
        }
        _ => Ok(()),
    }
}

fn reconcile_value<T: Clone + PartialEq>(
    ours: &mut T,
    theirs: &mut T,
    authority: impl FnOnce() -> Option<Side>,
) -> Result<(), Disputed> {
    if ours == theirs {
        return Ok(());
    }
    match authority().ok_or(Disputed)? {
        Side::Ours => *theirs = ours.clone(),
        Side::Theirs => *ours = theirs.clone(),
    }
    Ok(())
}
