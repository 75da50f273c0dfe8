//! This module repairs contradictions between two regions' states of an item before they are joined.
//!
//! The join assumes that a dot has the same content everywhere. Corruption can break that, and each state
//! would then keep its own version forever. So both first adopt the version of the side that has authority
//! for the write's author.
//!
//! A write that only one side holds needs no repair: the join decides by the contexts, unless they prove that
//! the other side has lost it.

mod losses;

use tombolo_causality::{HybridTimestamp, ReplicaId};

use crate::{Entry, ItemState, Live, TypeState, Written};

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

impl ItemState {
    /// Makes both states agree on the writes that both hold. `speaks` returns the side that is right about a
    /// replica's writes, or `None` if neither can know.
    ///
    /// On error, the states may be partly repaired.
    pub fn agree(
        &mut self,
        other: &mut Self,
        speaks: impl Fn(&ReplicaId) -> Option<Side>,
    ) -> Result<(), Disputed> {
        self.learn_own_dots();
        other.learn_own_dots();
        let (context, other_context) = (self.context.clone(), other.context.clone());
        match (&mut self.value, &mut other.value) {
            (TypeState::Register(ours), TypeState::Register(theirs)) => {
                // A write may be live on one side and kept on the other.
                let kept = [ours.kept.as_deref_mut(), theirs.kept.as_deref_mut()];
                agree_live(&mut ours.live, &mut theirs.live, kept, &speaks)?;
            }
            (TypeState::Counter(ours), TypeState::Counter(theirs)) => {
                agree_live(&mut ours.live, &mut theirs.live, [None, None], &speaks)?;
                for (replica, total) in &mut ours.totals {
                    // Totals must match only if both sides have seen the same changes of the replica. If one
                    // side has no total, the join takes the other's.
                    let alike = context.get(replica) == other_context.get(replica);
                    let Some(of_theirs) = theirs.totals.get_mut(replica).filter(|_| alike) else {
                        continue;
                    };
                    agree_on(total, of_theirs, || speaks(replica))?;
                }
            }
            (TypeState::Set(ours), TypeState::Set(theirs)) => {
                agree_live(&mut ours.live, &mut theirs.live, [None, None], &speaks)?;
                for (element, live) in &mut ours.elements {
                    if let Some(of_theirs) = theirs.elements.get_mut(element) {
                        agree_live(live, of_theirs, [None, None], &speaks)?;
                    }
                }
            }
            (TypeState::Flag(ours), TypeState::Flag(theirs)) => {
                agree_live(&mut ours.live, &mut theirs.live, [None, None], &speaks)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the largest stamp of any write or decision in the state.
    pub fn latest_stamp(&self) -> Option<HybridTimestamp> {
        let mut latest = None;
        self.for_each_told(|written| latest = latest.max(Some(written.stamp)));
        latest
    }

    /// Extends the context to cover the state's own entries. Otherwise a join would duplicate them.
    fn learn_own_dots(&mut self) {
        self.told().into_iter().for_each(|written| self.context.learn(written.dot));
    }

    /// Returns the changes behind the state's writes and decisions, in no order.
    pub(crate) fn told(&self) -> Vec<Written> {
        let mut told = Vec::new();
        self.for_each_told(|written| told.push(written));
        told
    }

    fn for_each_told(&self, mut tell: impl FnMut(Written)) {
        fn told<T>(live: &Live<T>, tell: &mut impl FnMut(Written)) {
            for entry in live.all() {
                tell(entry.written());
                entry.settled.iter().for_each(|settled| tell(settled.by));
            }
        }
        match &self.value {
            TypeState::Register(register) => {
                told(&register.live, &mut tell);
                register.kept.iter().for_each(|kept| tell(kept.written()));
            }
            TypeState::Counter(counter) => told(&counter.live, &mut tell),
            TypeState::Set(set) => {
                set.elements.values().for_each(|live| told(live, &mut tell));
                told(&set.live, &mut tell);
            }
            TypeState::Flag(flag) => told(&flag.live, &mut tell),
        }
    }
}

/// Reconciles the live and kept entries of an item or set element.
fn agree_live<T: Clone + PartialEq>(
    ours: &mut Live<T>,
    theirs: &mut Live<T>,
    kept: [Option<&mut Entry<T>>; 2],
    speaks: &impl Fn(&ReplicaId) -> Option<Side>,
) -> Result<(), Disputed> {
    if ours == theirs && kept[0] == kept[1] {
        return Ok(());
    }
    let all = |live: &Live<T>| -> Vec<Entry<T>> { live.all().cloned().collect() };
    let (mut of_ours, mut of_theirs) = (all(ours), all(theirs));
    let [our_kept, their_kept] = kept;
    let agreed = agree_entries(
        of_ours.iter_mut().chain(our_kept),
        of_theirs.iter_mut().chain(their_kept).collect(),
        speaks,
    );
    // The sort keys may have changed.
    *ours = Live::from_entries(of_ours);
    *theirs = Live::from_entries(of_theirs);
    agreed
}

fn agree_entries<'a, T: Clone + PartialEq + 'a>(
    ours: impl Iterator<Item = &'a mut Entry<T>>,
    mut theirs: Vec<&'a mut Entry<T>>,
    speaks: &impl Fn(&ReplicaId) -> Option<Side>,
) -> Result<(), Disputed> {
    theirs.sort_by_key(|entry| entry.dot);
    for entry in ours {
        let dot = entry.dot;
        let from = theirs.partition_point(|other| other.dot < dot);
        for other in theirs[from..].iter_mut().take_while(|other| other.dot == dot) {
            agree_entry(entry, other, speaks)?;
        }
    }
    Ok(())
}

/// Reconciles a write and its decision separately, because each has its own author.
fn agree_entry<T: Clone + PartialEq>(
    ours: &mut Entry<T>,
    theirs: &mut Entry<T>,
    speaks: &impl Fn(&ReplicaId) -> Option<Side>,
) -> Result<(), Disputed> {
    let author = ours.dot.replica;
    agree_on(&mut ours.stamp, &mut theirs.stamp, || speaks(&author))?;
    agree_on(&mut ours.value, &mut theirs.value, || speaks(&author))?;
    match (&mut ours.settled, &mut theirs.settled) {
        // If two different changes decided, the join takes the later.
        (Some(ours), Some(theirs)) if ours.by.dot == theirs.by.dot => {
            let author = ours.by.dot.replica;
            agree_on(ours, theirs, || speaks(&author))
        }
        _ => Ok(()),
    }
}

fn agree_on<T: Clone + PartialEq>(
    ours: &mut T,
    theirs: &mut T,
    speaks: impl FnOnce() -> Option<Side>,
) -> Result<(), Disputed> {
    if ours == theirs {
        return Ok(());
    }
    match speaks().ok_or(Disputed)? {
        Side::Ours => *theirs = ours.clone(),
        Side::Theirs => *ours = theirs.clone(),
    }
    Ok(())
}

#[cfg(test)]
mod tests;
