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

use crate::{Entry, ItemState, Live, TypeState, WriteId};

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
    /// Makes both states agree on the writes that both hold. `authority` returns the side that is right about
    /// a replica's writes, or `None` if neither can know.
    ///
    /// On error, the states may be partly repaired.
    pub fn reconcile(
        &mut self,
        other: &mut Self,
        authority: impl Fn(&ReplicaId) -> Option<Side>,
    ) -> Result<(), Disputed> {
        self.repair_context();
        other.repair_context();
        let (context, other_context) = (self.context.clone(), other.context.clone());
        match (&mut self.value, &mut other.value) {
            (TypeState::Register(ours), TypeState::Register(theirs)) => {
                // A write may be live on one side and kept on the other.
                let kept = [ours.kept.as_deref_mut(), theirs.kept.as_deref_mut()];
                reconcile_live(&mut ours.live, &mut theirs.live, kept, &authority)?;
            }
            (TypeState::Counter(ours), TypeState::Counter(theirs)) => {
                reconcile_live(&mut ours.live, &mut theirs.live, [None, None], &authority)?;
                for (replica, total) in &mut ours.totals {
                    // Totals must match only if both sides have seen the same changes of the replica. If one
                    // side has no total, the join takes the other's.
                    let same_sequence = context.get(replica) == other_context.get(replica);
                    let Some(remote) = theirs.totals.get_mut(replica).filter(|_| same_sequence)
                    else {
                        continue;
                    };
                    reconcile_value(total, remote, || authority(replica))?;
                }
            }
            (TypeState::Set(ours), TypeState::Set(theirs)) => {
                reconcile_live(&mut ours.live, &mut theirs.live, [None, None], &authority)?;
                for (element, live) in &mut ours.elements {
                    if let Some(remote) = theirs.elements.get_mut(element) {
                        reconcile_live(live, remote, [None, None], &authority)?;
                    }
                }
            }
            (TypeState::Flag(ours), TypeState::Flag(theirs)) => {
                reconcile_live(&mut ours.live, &mut theirs.live, [None, None], &authority)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the largest stamp of any write or decision in the state.
    pub fn latest_stamp(&self) -> Option<HybridTimestamp> {
        let mut latest = None;
        self.for_each_write_id(|written| latest = latest.max(Some(written.stamp)));
        latest
    }

    /// Extends the context to cover the state's own entries. Otherwise a join would duplicate them.
    fn repair_context(&mut self) {
        self.write_ids().into_iter().for_each(|written| self.context.learn(written.dot));
    }

    /// Returns the changes behind the state's writes and decisions, in no order.
    pub fn write_ids(&self) -> Vec<WriteId> {
        let mut write_ids = Vec::new();
        self.for_each_write_id(|written| write_ids.push(written));
        write_ids
    }

    fn for_each_write_id(&self, mut visit: impl FnMut(WriteId)) {
        fn write_ids<T>(live: &Live<T>, visit: &mut impl FnMut(WriteId)) {
            for entry in live.all() {
                visit(entry.written());
                entry.settled.iter().for_each(|settled| visit(settled.by));
            }
        }
        match &self.value {
            TypeState::Register(register) => {
                write_ids(&register.live, &mut visit);
                register.kept.iter().for_each(|kept| visit(kept.written()));
            }
            TypeState::Counter(counter) => write_ids(&counter.live, &mut visit),
            TypeState::Set(set) => {
                set.elements.values().for_each(|live| write_ids(live, &mut visit));
                write_ids(&set.live, &mut visit);
            }
            TypeState::Flag(flag) => write_ids(&flag.live, &mut visit),
        }
    }
}

/// Reconciles the live and kept entries of an item or set element.
fn reconcile_live<T: Clone + PartialEq>(
    ours: &mut Live<T>,
    theirs: &mut Live<T>,
    kept: [Option<&mut Entry<T>>; 2],
    authority: &impl Fn(&ReplicaId) -> Option<Side>,
) -> Result<(), Disputed> {
    if ours == theirs && kept[0] == kept[1] {
        return Ok(());
    }
    let all = |live: &Live<T>| -> Vec<Entry<T>> { live.all().cloned().collect() };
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
    ours: impl Iterator<Item = &'a mut Entry<T>>,
    mut theirs: Vec<&'a mut Entry<T>>,
    authority: &impl Fn(&ReplicaId) -> Option<Side>,
) -> Result<(), Disputed> {
    theirs.sort_by_key(|entry| entry.dot);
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
    ours: &mut Entry<T>,
    theirs: &mut Entry<T>,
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

#[cfg(test)]
mod tests;
