//! The leader repairs differences between regions by joining a peer's whole state of an item.
//!
//! A join has no dot, because it adds only writes that the log has or should have delivered. A repair
//! therefore joins only states whose changes are applied here. Any other write would be visible before its
//! causes.

mod updates;

use tombolo_causality::{Dot, HybridTimestamp, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::{Disputed, Horizon, ItemState, Side};

pub use self::updates::ItemUpdate;
use super::Leader;
use crate::{ItemKey, TableDefinition, TableId, tentative};

/// The merge authority decides which side is right when two regions disagree about a write.
///
/// Each side lists the regions known to hold its state, and the longer list wins every dispute. On a tie, or
/// if a list is empty, the side that lists the write's author wins. If both or neither do, the dispute stays
/// open.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct MergeAuthority {
    /// The regions that back the local state.
    pub ours: Vec<RegionId>,
    /// The regions that back the peer's state.
    pub theirs: Vec<RegionId>,
    /// The peer's quarantined changes, ascending. Its states exclude their effects.
    pub quarantined: Vec<Dot>,
    /// The peer's collection horizon, if it may be ahead. The peer's later writes do not name the collected
    /// tombstones.
    pub horizon: VersionVector,
}

/// The changes that a joined state may have seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinScope {
    /// The state may have seen only changes that are applied here.
    Applied,
    /// Later changes too, because the region serves nothing until it has applied them.
    Ahead,
}

/// The reason why a state was not joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StateJoinError {
    /// The table does not exist.
    #[error("table not found")]
    NoSuchTable,
    /// The state's data type differs from the table's.
    #[error("the peer's item has a different data type than its table")]
    WrongType,
    /// It has seen changes that are not applied here yet.
    #[error("the peer's item includes changes that have not arrived here yet")]
    Ahead,
    /// The state has a stamp later than that of any applied change.
    #[error("the peer's item has a timestamp later than any applied change")]
    UnknownStamp,
    /// The state may include a change that is quarantined here but not at the peer.
    #[error("the peer's item may include a change that is quarantined here")]
    Quarantined,
    /// The state has committed a write that a cut has voided.
    #[error("the peer's item includes a write that a failover has discarded")]
    Voided,
    /// The states disagree about a write, and neither side has authority over it.
    #[error("two regions hold different contents for the same write of a third region")]
    Disputed,
}

impl StateJoinError {
    /// Returns true if no correct region could have sent the state.
    pub fn is_refused(self) -> bool {
        matches!(self, Self::WrongType | Self::UnknownStamp)
    }
}

impl MergeAuthority {
    /// Returns the authority at the responder `own` of a comparison whose initiator is backed by `authority`.
    pub fn for_responder(own: RegionId, authority: &[RegionId], quarantined: Vec<Dot>) -> Self {
        Self { ours: vec![own], theirs: authority.to_vec(), quarantined, ..Self::default() }
    }

    /// The side that more regions are known to agree with.
    fn majority(&self) -> Option<Side> {
        match (self.ours.len(), self.theirs.len()) {
            (0, _) | (_, 0) => None,
            (ours, theirs) if ours > theirs => Some(Side::Ours),
            (ours, theirs) if theirs > ours => Some(Side::Theirs),
            _ => None,
        }
    }

    /// Picks the correct side for a write that only `holds` has: one side lost the write, or the other lost
    /// its replacement. Between two single regions the holder wins, because an extra value can be deleted
    /// again. A region without authority accepts its peer's writes and spreads none.
    fn side_of_loss(&self, holds: Side) -> Option<Side> {
        let is_right = match (&*self.ours, &*self.theirs) {
            ([], [_, ..]) => holds == Side::Theirs,
            ([_, ..], []) => holds == Side::Ours,
            ([ours], [theirs]) => ours != theirs,
            _ => false,
        };
        self.majority().or(is_right.then_some(holds))
    }

    fn side(&self, replica: &ReplicaId) -> Option<Side> {
        let has_author = |authority: &[RegionId]| authority.contains(&replica.region);
        if let Some(side) = self.majority() {
            return Some(side);
        }
        match (has_author(&self.ours), has_author(&self.theirs)) {
            (true, false) => Some(Side::Ours),
            (false, true) => Some(Side::Theirs),
            _ => None,
        }
    }
}

impl Leader {
    /// Joins `theirs` into the item's current state `ours`. Returns the new state, or `None` if it is
    /// unchanged.
    pub fn join(
        &self,
        item: &ItemKey,
        ours: Option<&ItemState>,
        theirs: &ItemState,
        authority: &MergeAuthority,
        scope: JoinScope,
    ) -> Result<Option<ItemState>, StateJoinError> {
        let definition = self.catalog().by_id(&item.table).ok_or(StateJoinError::NoSuchTable)?;
        if definition.shape.data_type != theirs.data_type() {
            return Err(StateJoinError::WrongType);
        }
        if ours.and_then(ItemState::undo_log).or(theirs.undo_log()).is_none() {
            let (next, has_changed) =
                self.join_committed(definition, ours, theirs, authority, scope)?;
            return Ok(has_changed.then_some(next));
        }
        // The committed states are joined, and the tentative writes of both are applied again.
        let resolver = definition.shape.resolver.resolver();
        let fates = self.catalog().fates(definition);
        let horizon = self.catalog().horizon();
        let (theirs, _) = tentative::resolve(resolver, theirs, fates, horizon);
        self.check_seen(&theirs, authority, scope)?;
        let absent = ItemState::new(definition.shape.data_type);
        let ours = ours.unwrap_or(&absent);
        let (base, has_changed) =
            self.join_committed(definition, Some(ours), &theirs, authority, scope)?;
        let writes = tentative::writes_of(ours).chain(tentative::writes_of(&theirs)).collect();
        let next = tentative::replay(resolver, base, writes, horizon);
        let has_same_writes = tentative::writes_of(&next).eq(tentative::writes_of(ours));
        Ok((has_changed || !has_same_writes).then_some(next))
    }

    /// Drops the writes within `horizon` that `other` lacks; see [`ItemState::drop_removed_writes`]. A
    /// tentative one stays only if it is tentative there too. Otherwise `other` already shows its fate.
    pub fn without_removed_writes(
        &self,
        table: &TableId,
        (state, other): (&ItemState, Option<&ItemState>),
        horizon: &VersionVector,
    ) -> ItemState {
        let mut base = state.committed().clone();
        base.drop_removed_writes(other.map(ItemState::committed), horizon);
        let Some(table) = self.catalog().by_id(table) else { return base };
        let theirs = || other.into_iter().flat_map(tentative::writes_of);
        let is_open = |dot| !horizon.contains(&dot) || theirs().any(|it| it.written.dot == dot);
        let writes = tentative::writes_of(state).filter(|it| is_open(it.written.dot));
        tentative::replay(table.shape.resolver.resolver(), base, writes.collect(), horizon)
    }

    /// Refuses a state that has seen changes which it may not bring here.
    fn check_seen(
        &self,
        theirs: &ItemState,
        authority: &MergeAuthority,
        scope: JoinScope,
    ) -> Result<(), StateJoinError> {
        if scope == JoinScope::Applied && !self.applied().descends(theirs.context()) {
            return Err(StateJoinError::Ahead);
        }
        // A context does not list single changes, so skip any state that may include a quarantined one.
        let includes_quarantined = |dot: &Dot| {
            theirs.context().contains(dot) && authority.quarantined.binary_search(dot).is_err()
        };
        if self.exceptions().dots().any(|dot| includes_quarantined(&dot)) {
            return Err(StateJoinError::Quarantined);
        }
        let is_unknown = |stamp: HybridTimestamp| stamp.time() > self.applier.latest_stamp();
        if scope == JoinScope::Applied && theirs.latest_stamp().is_some_and(is_unknown) {
            return Err(StateJoinError::UnknownStamp);
        }
        Ok(())
    }

    /// Joins the committed states. Returns the result without collected tombstones, and whether more than those
    /// has changed.
    fn join_committed(
        &self,
        definition: &TableDefinition,
        ours: Option<&ItemState>,
        theirs: &ItemState,
        authority: &MergeAuthority,
        scope: JoinScope,
    ) -> Result<(ItemState, bool), StateJoinError> {
        let shape = &definition.shape;
        // Neither side may bring back tombstones that the other has collected.
        let mut vector = self.catalog().horizon_in(&definition.id).vector.clone();
        if definition.collects_tombstones() {
            vector.join(&authority.horizon);
        }
        let expired_ms = self.catalog().collected().map_or(0, |it| it.expired_ms_within(&vector));
        // A tentative write may have extended the deadline of the committed state.
        let [horizon, their_horizon] = [ours, Some(theirs)].map(|state| {
            let is_committed = state.and_then(ItemState::undo_log).is_none();
            Horizon { vector: &vector, expired_ms: if is_committed { expired_ms } else { 0 } }
        });
        let mut theirs = theirs.committed().clone();
        let mut next = match ours {
            Some(ours) => ours.committed().clone(),
            None => ItemState::new(shape.data_type),
        };
        let ours = next.clone();
        next.collect_before_join(&theirs, horizon);
        let before = next.clone();
        // A state transfer cannot skip an item, so it leaves disputes to a later comparison.
        let otherwise = (scope != JoinScope::Applied).then_some(Side::Ours);
        let agreed = next.reconcile(&mut theirs, |replica| authority.side(replica).or(otherwise));
        agreed.map_err(|Disputed| StateJoinError::Disputed)?;
        self.check_seen(&theirs, authority, scope)?;
        // A change that the peer has quarantined explains why the two sides hold different writes.
        let has_seen = |dot: &Dot| theirs.context().contains(dot) || next.context().contains(dot);
        if scope == JoinScope::Applied && !authority.quarantined.iter().any(has_seen) {
            let settled = next.repair_losses(&mut theirs, |holds| authority.side_of_loss(holds));
            settled.map_err(|Disputed| StateJoinError::Disputed)?;
        }
        if theirs.collect_before_join(&ours, their_horizon) {
            shape.resolver.resolver().join_states(&mut next, &theirs);
        }
        let has_changed = before != next;
        Ok((next, has_changed))
    }
}

#[cfg(test)]
mod tests;
