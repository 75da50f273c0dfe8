//! This module defines the interface that every resolver implements.

use core::fmt::Debug;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::{
    Basis, Delta, Fields, ItemLimits, ItemState, Operation, OperationError, Outcome, Presence,
    WriteId,
};

use crate::{LostWrite, VisibleItem, settlement};

/// Picks the winner among concurrent writes from an item's state alone.
pub trait Resolver: Debug + Sync {
    /// Joins the delta of change `written` into `state`. Returns true if it was new.
    ///
    /// The default is the data type's own join, which keeps every live write.
    fn join(&self, state: &mut ItemState, written: WriteId, delta: &Delta) -> bool {
        state.apply(written.dot, written.stamp, delta)
    }

    /// Joins another region's whole state of the item. The default is the data type's own join.
    fn join_states(&self, state: &mut ItemState, other: &ItemState) {
        state.join(other);
    }

    /// Returns the value that a reader of `state` sees.
    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a>;

    /// Returns the sorted dots that a new write replaces: those behind the visible value.
    ///
    /// This includes a winning deletion but no lost write, which stays in the conflict log until explicitly
    /// removed. These are dots of the root cell; the delta lists those of each leaf separately.
    fn replaces(&self, state: &ItemState) -> Vec<Dot>;

    /// Extends the `delta` of a write to replace the settled writes that can no longer be reinstated.
    fn supersede_settled(&self, state: &ItemState, delta: &mut Delta) {
        settlement::supersede_covered(state, delta);
    }

    /// Returns all conflicts, open and settled, in (stamp, dot) order within the item or each element.
    fn all_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>>;

    /// Does [`Self::all_conflicts`], but may stop after `leaves_max` contested leaves.
    fn some_conflicts<'a>(&self, state: &'a ItemState, _leaves_max: usize) -> Vec<LostWrite<'a>> {
        self.all_conflicts(state)
    }

    /// Returns the open conflicts.
    fn open_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>> {
        let mut all_conflicts = self.all_conflicts(state);
        all_conflicts.retain(|record| record.outcome == Outcome::Open);
        all_conflicts
    }

    /// Returns the number of open conflicts.
    fn conflict_count(&self, state: &ItemState) -> usize {
        if state.is_contested() { self.open_conflicts(state).len() } else { 0 }
    }

    /// Returns the time at which readers cease to see the item. A register's winner has its own deadline, and a
    /// merged value the latest.
    fn deadline(&self, state: &ItemState) -> Option<u64> {
        if state.deadlines().is_empty() {
            return state.collectable_at();
        }
        if !state.merges_deadlines()
            && let VisibleItem::Value(_, written) = self.visible(state)
        {
            return state.deadline_of(written.dot);
        }
        state.merged_deadline()
    }

    /// Returns true if readers must not see the item at `now_ms`.
    fn is_expired(&self, state: &ItemState, now_ms: u64) -> bool {
        self.deadline(state).is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Returns true if the item is neither deleted nor expired at `now_ms`.
    fn exists_at(&self, state: &ItemState, now_ms: u64) -> bool {
        !self.is_expired(state, now_ms) && self.visible(state).exists()
    }

    /// Returns the side that wins in a leaf.
    fn winning_side(&self) -> Presence {
        Presence::Added
    }

    /// Returns the basis for an operation on `state`.
    fn basis(&self, state: &ItemState) -> Basis {
        Basis {
            ctx: self.replaces(state),
            is_visible: self.visible(state).exists(),
            wins: self.winning_side(),
            ..Basis::default()
        }
    }

    /// Checks that the resolver allows `operation` on `basis`. The default allows everything.
    fn check_operation(
        &self,
        state: &ItemState,
        operation: &Operation,
        basis: &Basis,
        limits: &ItemLimits,
    ) -> Result<(), OperationError> {
        let _ = (state, operation, basis, limits);
        Ok(())
    }
}

/// The inputs of an operation besides its item.
#[derive(Clone, Copy, Debug, Default)]
pub struct Terms<'a> {
    /// The client's version. The write replaces only the writes within it, winning or not. It also replaces all
    /// deletions, because other regions may have collected them and would see no conflict.
    pub version: Option<&'a VersionVector>,
    /// The declared fields, if the item is a document.
    pub fields: Option<&'a Fields>,
    /// True if the write is a global claim.
    pub is_claim: bool,
}

impl dyn Resolver + '_ {
    /// Computes the delta for `operation` with no other [`Terms`] than a `version`.
    pub fn operate(
        &self,
        state: &ItemState,
        author: ReplicaId,
        operation: Operation,
        version: Option<&VersionVector>,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        self.operate_on(state, author, operation, Terms { version, ..Terms::default() }, limits)
    }

    /// Computes the delta for `operation`. The resolver supplies the basis, and the data type the content.
    pub fn operate_on(
        &self,
        state: &ItemState,
        author: ReplicaId,
        operation: Operation,
        terms: Terms<'_>,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        // A revision tree settles a conflict by ordinary writes.
        let mut delta = if let (Operation::Settle(settlement), None) =
            (&operation, state.revisions())
        {
            settlement::settle(self, state, author, settlement, limits)?
        } else {
            let mut delta = self.write(state, author, state.respell(operation), terms, limits)?;
            self.supersede_settled(state, &mut delta);
            delta
        };
        state.clean_up(&mut delta);
        Ok(delta)
    }

    /// Computes the delta for an ordinary operation. Covered writes stay, so that an undo can reinstate them.
    pub(crate) fn write(
        &self,
        state: &ItemState,
        author: ReplicaId,
        operation: Operation,
        Terms { version, fields, is_claim }: Terms<'_>,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        // A draft has read its key already, and the key knows which writes an edit replaces.
        let mut basis = if operation.is_drafted() { Basis::default() } else { self.basis(state) };
        basis.fields = fields.cloned().unwrap_or_default();
        basis.is_claim = is_claim;
        if let Some(version) = version {
            basis.ctx = state.root().replaced_by(version);
            basis.version = Some(version.clone());
        }
        self.check_operation(state, &operation, &basis, limits)?;
        state.operate(author, operation, basis, limits)
    }
}
