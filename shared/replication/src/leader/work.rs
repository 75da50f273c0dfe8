//! The leader estimates the [`Work`] of a write before it begins. That decides where and when the write runs.

use core::iter::zip;
use std::sync::Arc;

use tombolo_datatypes::{ItemLimits, ItemState, Operation, OperationError, Work};
use tombolo_resolvers::Terms;

use super::judgement::Judgement;
use super::{ItemCommand, Leader, WriteCommand};
use crate::request::Returns;
use crate::{SealedChange, TableId, TableShape};

/// The size at which the trial of a patch stops.
const TRIAL_BYTES: usize = 4 << 10;

/// Writing a cell takes about as long as rendering this many.
const RENDERED_PER_WRITTEN: usize = 16;

/// The amounts of work by which writers take turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TurnLimits {
    /// A write up to this waits for no turn.
    pub small: Work,
    /// The work of one turn. A change with more is prepared outside the leader.
    pub turn: Work,
    /// The work of a batch's entries that are prepared together.
    pub slice: Work,
}

impl TurnLimits {
    /// The limits outside simulations. A turn holds a batch of 1,000 small values.
    pub const DEFAULT: Self = Self { small: Work(400), turn: Work(4_000), slice: Work(16_000) };
}

impl SealedChange {
    /// Estimates the work of applying it, apart from leaves that it removes without naming them.
    pub fn work(&self) -> Work {
        let deltas: Work = self.change.deltas().iter().map(|item| item.delta.work()).sum();
        deltas.max(Work::ITEM) + Work::of_bytes(self.bytes.len())
    }
}

impl Leader {
    /// Estimates the work of `command`. `states` has the current state of each of its items.
    pub fn work(&self, command: &WriteCommand, states: &[Option<Arc<ItemState>>]) -> Work {
        let entries = zip(&command.items, states);
        entries.map(|(entry, state)| self.entry_work(entry, state.as_deref(), command)).sum()
    }

    /// Estimates the work of `operation` on an item of `table`.
    pub fn operation_work(
        &self,
        table: &TableId,
        operation: &Operation,
        state: Option<&ItemState>,
    ) -> Work {
        self.estimated_work(table, operation, None, state)
    }

    fn estimated_work(
        &self,
        table: &TableId,
        operation: &Operation,
        operation_bytes: Option<usize>,
        state: Option<&ItemState>,
    ) -> Work {
        let Some(table) = self.catalog().by_id(table) else { return Work::ITEM };
        let shape = &table.shape;
        let work = match operation_bytes {
            Some(bytes) => operation.work_by(&|| bytes, shape.data_type, state),
            None => operation.work(shape.data_type, &shape.schema.fields, state),
        };
        let (Operation::Patch(_), Some(state)) = (operation, state) else { return work };
        let removal = state.removal_work();
        let small = TurnLimits::DEFAULT.small;
        if removal > small && (work > small || self.replaces_much(shape, operation, state)) {
            return work + removal;
        }
        work
    }

    pub(super) fn entry_work(
        &self,
        entry: &ItemCommand,
        state: Option<&ItemState>,
        command: &WriteCommand,
    ) -> Work {
        let bytes = command.operation_bytes;
        let mut work = self.estimated_work(&entry.item.table, &entry.operation, bytes, state);
        if command.user.is_some()
            && let Some(table) = self.catalog().by_id(&entry.item.table)
            && let Some(judgement) = Judgement::of(command, table, entry)
        {
            work += judgement.work(work, state);
        }
        let Some(state) = state else { return work };
        if self.must_delete(entry, state, command.clock_ms) {
            work += state.removal_work();
        } else if command.request.is_some() && command.returns == Returns::Value {
            // The idempotency record holds the new value.
            work += Work(state.removal_work().0 / RENDERED_PER_WRITTEN);
        }
        work
    }

    /// True if a trial run of `patch` exceeds [`TRIAL_BYTES`]. A short patch can replace a field with much data beneath
    /// it.
    fn replaces_much(&self, shape: &TableShape, patch: &Operation, state: &ItemState) -> bool {
        let limits = ItemLimits { room_bytes: TRIAL_BYTES, ..self.limits };
        let terms = Terms { version: None, fields: Some(&shape.schema.fields), is_claim: false };
        let tried = shape.resolver.resolver().operate_on(
            state,
            self.replica,
            patch.clone(),
            terms,
            &limits,
        );
        matches!(tried, Err(OperationError::TooLarge { .. }))
    }
}
