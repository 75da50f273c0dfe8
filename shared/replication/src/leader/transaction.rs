//! The items of a transaction must fit one change, and some of them may only be checked.
//!
//! A change has one stamp, and so one epoch. Its tables must therefore have equal epochs: with the higher of two, the
//! items of the other table would outrank later writes. A claim's term is no such obstacle, because each delta has its
//! own.
//!
//! A check adds nothing to the change. Followers get a change after everything that its home had seen, so confirming
//! the change confirms its checks.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_resolvers::ResolverKind;

use super::write::PreparedEntry;
use super::{DecidedItem, Effect, ItemCommand, Leader, WriteCommand, WriteRefusal, condition};
use crate::{Catalog, Change, ItemKey, Quorum, Strategy, TableDefinition};

impl WriteCommand {
    /// Returns the table whose epoch and strategy govern the change, after checking that they fit all items.
    pub fn governing_table<'s, 'c>(
        &'s self,
        catalog: &'c Catalog,
    ) -> Result<&'c TableDefinition, WriteRefusal> {
        let count = self.items.len();
        self.check_count()?;
        let find = |item: &ItemKey| catalog.by_id(&item.table).ok_or(WriteRefusal::NoSuchTable);
        let first = find(&self.items[0].item).map_err(|refusal| refusal.among(0, count))?;
        if count == 1 {
            return Ok(first);
        }
        let is_ascending = self.items.is_sorted_by(|one, next| one.item.key < next.item.key);
        let mut seen = BTreeSet::new();
        let mut admit = |item: &'s ItemKey| {
            if item.table != first.id {
                check_shared(first, find(item)?)?;
            }
            let duplicate = || WriteRefusal::DuplicateItem { key: item.key.clone() };
            (is_ascending || seen.insert(item)).then_some(()).ok_or_else(duplicate)
        };
        for (index, ItemCommand { item, .. }) in self.items.iter().enumerate() {
            admit(item).map_err(|refusal| refusal.among(index, count))?;
        }
        Ok(first)
    }

    /// Checks that one change can hold so many items.
    fn check_count(&self) -> Result<(), WriteRefusal> {
        let count = self.items.len();
        if (1..=Change::ITEMS_MAX).contains(&count) {
            return Ok(());
        }
        // Other writes are forwarded and recorded in formats that hold no more.
        if !self.items.first().is_some_and(|item| item.operation.is_drafted()) {
            return Err(WriteRefusal::ItemCount { count });
        }
        if count > Change::DELTAS_MAX {
            return Err(WriteRefusal::TooManyKeys { count });
        }
        Ok(())
    }
}

/// Checks that one change can write both tables: it has one epoch, and waits for one set of regions.
fn check_shared(first: &TableDefinition, other: &TableDefinition) -> Result<(), WriteRefusal> {
    let ours = first.shape.strategy;
    let theirs = other.shape.strategy;
    let cause = if first.shares_reign_with(other) {
        return Ok(());
    } else if ours.home().is_some() && theirs.home().is_some() {
        "are not in one group"
    } else if !waits_alike(ours, theirs) {
        "have different strategies"
    } else if first.reign.epoch != other.reign.epoch {
        "have different epochs from their former homes"
    } else {
        return Ok(());
    };
    Err(WriteRefusal::MixedTables { first: first.name.clone(), other: other.name.clone(), cause })
}

/// Returns true if both are `multi_leader`, or have the same quorums among the same members.
fn waits_alike(ours: Strategy, theirs: Strategy) -> bool {
    let (Strategy::Quorum(ours), Strategy::Quorum(theirs)) = (ours, theirs) else {
        return ours == theirs;
    };
    let sized = |it: Quorum| Quorum { preset: None, ..it.among(ours.n.max(theirs.n)) };
    sized(ours) == sized(theirs)
}

impl Leader {
    /// Checks the condition of an entry that writes nothing.
    pub(super) fn check(
        &self,
        ItemCommand { item, condition, .. }: ItemCommand,
        state: Option<&ItemState>,
        clock_ms: u64,
    ) -> Result<PreparedEntry, WriteRefusal> {
        let reign = &self.catalog().by_id(&item.table).ok_or(WriteRefusal::NoSuchTable)?.reign;
        let horizon = self.catalog().horizon_in(&item.table);
        let checked = self.unwritten(item, state, clock_ms, Effect::Checked)?;
        let condition =
            condition.map(|named| self.without_undone_versions(named, reign, &checked.state));
        let is_present = |version: &_| checked.state.has_version(version, horizon);
        let present = (checked.state.context(), &is_present as condition::IsPresent<'_>);
        // A write among siblings accepts any version. A check must compare it.
        condition::check(condition, ResolverKind::LastWriteWins, present, checked.existed)?;
        Ok(PreparedEntry::Unwritten(checked))
    }

    /// Describes an item that stays as it is.
    pub(super) fn unwritten(
        &self,
        item: ItemKey,
        state: Option<&ItemState>,
        clock_ms: u64,
        effect: Effect,
    ) -> Result<DecidedItem, WriteRefusal> {
        let catalog = self.catalog();
        let shape = &catalog.by_id(&item.table).ok_or(WriteRefusal::NoSuchTable)?.shape;
        let mut state = state.map_or_else(|| ItemState::new(shape.data_type), ItemState::clone);
        state.collect_for_decision(catalog.horizon_in(&item.table));
        let resolver = shape.resolver;
        let existed = resolver.resolver().exists_at(&state, catalog.expiry_ms(clock_ms));
        let state = Arc::new(state);
        let returns_value = false;
        let settled = None;
        Ok(DecidedItem { item, effect, state, resolver, existed, returns_value, settled })
    }
}
