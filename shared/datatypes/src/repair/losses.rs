//! This module repairs writes that one of two regions must have lost.
//!
//! A state that has seen a write but lacks it implies that it has also seen a replacement. A second state
//! contradicts that if it has seen everything the first has and still holds the write. One of the rows was
//! then lost or rolled back, and written since. The states do not reveal which, so the caller decides.
//!
//! An item or element that holds only tombstones is skipped: one side may have collected them.

use tombolo_causality::{Dot, VersionVector};

use super::{Disputed, Side};
use crate::{ItemState, Live, Presence, TypeState, Write};

impl ItemState {
    /// Makes both states agree on writes that one must have lost. Given the side that holds a write,
    /// `authority` returns the correct side, or `None` if neither can know.
    ///
    /// On error, the states may be partly repaired.
    pub fn repair_losses(
        &mut self,
        other: &mut Self,
        authority: impl Fn(Side) -> Option<Side>,
    ) -> Result<(), Disputed> {
        let losses = LossRepair { seen: &self.context, seen_by_other: &other.context, authority };
        match (&mut self.value, &mut other.value) {
            (TypeState::Register(ours), TypeState::Register(theirs)) => {
                let deletes = |write: &Write| write.value.is_none();
                losses.repair(&mut ours.live, &mut theirs.live, deletes)
            }
            (TypeState::Counter(ours), TypeState::Counter(theirs)) => {
                losses.repair(&mut ours.live, &mut theirs.live, |()| false)
            }
            (TypeState::Set(ours), TypeState::Set(theirs)) => {
                let elements = ours.elements.keys().chain(theirs.elements.keys()).cloned();
                for element in elements.collect::<Vec<_>>() {
                    let mut in_ours = ours.elements.remove(&element).unwrap_or_default();
                    let mut in_theirs = theirs.elements.remove(&element).unwrap_or_default();
                    let removes = |presence: &Presence| *presence == Presence::Removed;
                    let repaired = losses.repair(&mut in_ours, &mut in_theirs, removes);
                    for (set, live) in [(&mut *ours, in_ours), (&mut *theirs, in_theirs)] {
                        if live.all().len() > 0 {
                            set.elements.insert(element.clone(), live);
                        }
                    }
                    repaired?;
                }
                losses.repair(&mut ours.live, &mut theirs.live, |()| false)
            }
            (TypeState::Flag(ours), TypeState::Flag(theirs)) => {
                losses.repair(&mut ours.live, &mut theirs.live, |_| false)
            }
            _ => Ok(()),
        }
    }
}

struct LossRepair<'a, F> {
    seen: &'a VersionVector,
    seen_by_other: &'a VersionVector,
    authority: F,
}

impl<F: Fn(Side) -> Option<Side>> LossRepair<'_, F> {
    fn repair<T: Clone>(
        &self,
        ours: &mut Live<T>,
        theirs: &mut Live<T>,
        removes: impl Fn(&T) -> bool,
    ) -> Result<(), Disputed> {
        for side in [Side::Ours, Side::Theirs] {
            let ((holding, seen), (lacking, seen_by_lacking)) = match side {
                Side::Ours => ((&mut *ours, self.seen), (&mut *theirs, self.seen_by_other)),
                Side::Theirs => ((&mut *theirs, self.seen_by_other), (&mut *ours, self.seen)),
            };
            if !seen.descends(seen_by_lacking) || holding.all().all(|entry| removes(&entry.value)) {
                continue;
            }
            let lost = holding.all().filter(|entry| {
                seen_by_lacking.contains(&entry.dot) && lacking.outcome(&entry.dot).is_none()
            });
            let lost: Vec<_> = lost.cloned().collect();
            if lost.is_empty() {
                continue;
            }
            if (self.authority)(side).ok_or(Disputed)? == side {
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
