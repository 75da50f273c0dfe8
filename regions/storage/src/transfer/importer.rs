//! The state importer joins item states from other regions through the leader, and stages the results in the
//! overlay's open group.
//!
//! The results become durable with that group. After an error, records that were already staged remain staged
//! and valid. A large item is only listed, and its caller [joins it beside the leader](large_join).

pub(crate) mod large_join;
mod stale_copy;

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_protocol::limits::STREAMS_MAX;
use tombolo_replication::leader::{JoinScope, Leader, MergeAuthority, StateJoinError};
use tombolo_replication::state_transfer::{
    Adopted, AdoptionError, CausalBound, Donor, PartContent, StateHead,
};
use tombolo_replication::{AgreedHorizon, Catalog, ItemKey, Key, StreamPosition, Streams, TableId};

use self::large_join::LargeJoin;
use self::stale_copy::prune_item;
use crate::{Overlay, StorageError};

/// A failure to import a peer's state.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StateImportError {
    /// The state of an item cannot be joined.
    #[error(transparent)]
    Join(#[from] StateJoinError),
    /// The streams of a peer cannot be adopted.
    #[error(transparent)]
    Adopt(#[from] AdoptionError),
    /// The import would exceed the stream limit.
    #[error("the peer's snapshot would exceed the limit on replica ids")]
    TooManyStreams,
    /// A large item has changed in a way that its join could not follow.
    #[error("the item changed faster than it could be merged with the peer's copy")]
    Overtaken,
    /// Reading the local state or staging the result failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl StateImportError {
    /// Returns true if no correct region could have sent the data.
    pub fn is_refused(&self) -> bool {
        matches!(self, Self::Join(error) if error.is_refused())
    }

    /// Returns true if more of the log may resolve the error, as when each side knows tables that the other
    /// lacks.
    pub fn needs_log(&self) -> bool {
        match self {
            Self::Adopt(error) => !matches!(error, AdoptionError::BeforeTheAddition { .. }),
            Self::Join(error) => matches!(error, StateJoinError::NoSuchTable),
            _ => false,
        }
    }
}

/// The result of a repair, or of a part of a state transfer.
#[derive(Debug, Default)]
pub struct Imported {
    /// The number of items that changed.
    pub changed: u64,
    /// One error for each skipped item.
    pub skipped: Vec<StateImportError>,
    /// The joins that the caller must still run, and pass to [`StateImporter::finish_join`].
    pub large: Vec<LargeJoin>,
}

/// The terms under which a peer's states are joined.
#[derive(Clone, Debug)]
struct JoinRule {
    authority: MergeAuthority,
    scope: JoinScope,
    /// The local collection horizon, if the donor is behind it.
    local_horizon: Option<VersionVector>,
    /// The changes that the peer had applied, at least.
    peer_applied: VersionVector,
}

impl JoinRule {
    /// Refuses a `state` that would bring a void write here for good.
    fn check_cuts(
        &self,
        catalog: &Catalog,
        item: &ItemKey,
        state: &ItemState,
    ) -> Result<(), StateJoinError> {
        let is_voided = catalog.is_voided_row(&item.table, state, &self.peer_applied);
        if is_voided { Err(StateJoinError::Voided) } else { Ok(()) }
    }

    /// Returns the item's new state, or `None` if it is unchanged.
    fn join(
        &self,
        leader: &Leader,
        item: &ItemKey,
        ours: Option<&Arc<ItemState>>,
        mut theirs: Arc<ItemState>,
    ) -> Result<Option<Arc<ItemState>>, StateJoinError> {
        self.check_cuts(leader.catalog(), item, &theirs)?;
        let Self { authority, scope, local_horizon, .. } = self;
        let our_state = ours.map(Arc::as_ref);
        if *scope == JoinScope::Applied {
            return Ok(leader.join(item, our_state, &theirs, authority, *scope)?.map(Arc::new));
        }
        if let Some(horizon) = local_horizon {
            theirs =
                Arc::new(leader.without_removed_writes(&item.table, (&theirs, our_state), horizon));
        }
        // Discard superseded writes only together with joining their replacements.
        let pruned = ours.map(|ours| {
            prune_item(leader, &item.table, (Arc::clone(ours), Some(&theirs)), &authority.horizon)
        });
        // A missing table is an error even if it was dropped: the log and the donor may reflect different
        // moments, and no item may be skipped.
        let joined = leader.join(item, pruned.as_deref(), &theirs, authority, *scope)?;
        Ok(joined.map(Arc::new).or(pruned).filter(|next| Some(next) != ours))
    }
}

/// The importer of peers' states into a leader and its overlay.
#[derive(Debug)]
pub struct StateImporter<'a> {
    /// The state machine that joins states.
    pub leader: &'a mut Leader,
    /// The overlay that stages the results.
    pub overlay: &'a mut Overlay,
}

impl StateImporter<'_> {
    /// Joins a peer's states of divergent items, whose keys must be distinct. Stages nothing if any state is
    /// refused. The changed items then wait for their announcement. `read_at` is the peer's vector when it read them.
    pub fn repair(
        &mut self,
        table: TableId,
        items: Vec<(Key, Arc<ItemState>)>,
        authority: &MergeAuthority,
        read_at: &VersionVector,
    ) -> Result<Imported, StateImportError> {
        let mut repaired = Imported::default();
        let rule = JoinRule {
            authority: authority.clone(),
            scope: JoinScope::Applied,
            local_horizon: None,
            peer_applied: read_at.clone(),
        };
        let mut states = Vec::new();
        for (key, theirs) in items {
            let item = ItemKey { table, key };
            let ours = self.overlay.latest(&item)?;
            if ours.iter().chain([&theirs]).any(|state| self.overlay.is_slow_to_join(state)) {
                if self.may_resurrect(&item, ours.as_deref(), &theirs, read_at) {
                    repaired.skipped.push(StateImportError::Overtaken);
                } else {
                    repaired.large.push(self.begin_join(item, ours, theirs, &rule));
                }
                continue;
            }
            match rule.join(self.leader, &item, ours.as_ref(), theirs) {
                Ok(Some(state)) => states.push((item, state)),
                Ok(None) => {}
                Err(error) if error.is_refused() => return Err(error.into()),
                Err(error) => repaired.skipped.push(error.into()),
            }
        }
        for (item, state) in states {
            match self.overlay.stage_joined(&item, state) {
                Ok(()) => {
                    repaired.changed += 1;
                    self.overlay.add_unannounced(item);
                }
                Err(error) => repaired.skipped.push(error.into()),
            }
        }
        Ok(repaired)
    }

    /// Imports one part of a state transfer from `donor`.
    pub fn import(
        &mut self,
        part: PartContent,
        donor: &Donor,
    ) -> Result<Imported, StateImportError> {
        match part {
            PartContent::StateHead(head) => {
                let ours = &self.overlay.position().streams;
                head.check_addition(self.leader.replica().region, ours)?;
                let mut catalog = self.merged_catalog(&head);
                if catalog.members().is_some_and(|members| !members.contains(donor.region)) {
                    // Applying the donor's removal now would close the link before the remaining parts
                    // arrive.
                    catalog = catalog.with_members_of(self.leader.catalog());
                }
                self.import_catalog(catalog)?;
            }
            PartContent::Items { table, horizon, items } => {
                let mut rest = donor.span.clone();
                while let Some(span) = rest {
                    rest = self.prune_chunk(table, (&horizon, &items), span)?;
                }
                let local_horizon = self.horizon_ahead_of(donor, &table);
                let authority = MergeAuthority {
                    ours: vec![self.leader.replica().region],
                    theirs: vec![donor.region],
                    quarantined: donor.quarantined.clone(),
                    horizon,
                };
                let peer_applied = donor.visible.clone();
                let rule =
                    JoinRule { authority, scope: JoinScope::Ahead, local_horizon, peer_applied };
                return self.import_items(table, items, &rule);
            }
            PartContent::Requests(records) => {
                for record in records {
                    self.overlay.stage_request(record)?;
                }
            }
            PartContent::NoSuchTable => {}
        }
        Ok(Imported::default())
    }

    fn import_items(
        &mut self,
        table: TableId,
        items: Vec<(Key, Arc<ItemState>)>,
        rule: &JoinRule,
    ) -> Result<Imported, StateImportError> {
        let mut imported = Imported::default();
        for (key, theirs) in items {
            let item = ItemKey { table, key };
            let ours = self.overlay.latest(&item)?;
            if ours.iter().chain([&theirs]).any(|state| self.overlay.is_slow_to_join(state)) {
                imported.large.push(self.begin_join(item, ours, theirs, rule));
            } else if let Some(state) = rule.join(self.leader, &item, ours.as_ref(), theirs)? {
                self.overlay.stage_joined(&item, state)?;
                imported.changed += 1;
            }
        }
        Ok(imported)
    }

    /// Adopts the stream positions of `head` after all its states have arrived. Returns the streams that
    /// advanced.
    pub fn adopt(&mut self, head: &StateHead) -> Result<Streams, StateImportError> {
        let ours = &self.overlay.position().streams;
        let own = self.leader.replica();
        let quarantined = self.leader.exceptions();
        let adopted = head.adoptable(own, (ours, quarantined))?;
        let new = adopted.streams.iter().filter(|(origin, _)| ours.get(origin).seq == 0).count();
        // Reserve one stream for this replica's own writes.
        if ours.iter().len() + new >= STREAMS_MAX {
            return Err(StateImportError::TooManyStreams);
        }
        // Merge the catalogs again: the log may have delivered an older definition since.
        let mut catalog = self.merged_catalog(head);
        if let Some(collected) =
            head.catalog.collected().filter(|theirs| !catalog.horizon().descends(&theirs.horizon))
        {
            catalog.collect(AgreedHorizon::clone(collected));
        }
        self.import_catalog(catalog)?;
        self.overlay.stage_position(&adopted.streams, head.stamp_floor)?;
        if !adopted.exceptions.is_empty() {
            self.overlay.stage_exceptions(&adopted.exceptions)?;
        }
        self.leader.adopt(&adopted, head.stamp_floor);
        Ok(adopted.streams)
    }

    /// Advances streams to `seen` when no region holds more of the missing changes than was already imported.
    /// Returns the streams that advanced.
    ///
    /// The same group marks the changes as given up. Their versions would otherwise pass for collected deletions.
    pub fn skip_lost_changes(&mut self, seen: &CausalBound) -> Result<Streams, StateImportError> {
        let ours = &self.overlay.position().streams;
        let is_behind = |(origin, at): &(ReplicaId, StreamPosition)| ours.get(origin).seq < at.seq;
        let streams: Streams = seen.streams.iter().filter(is_behind).collect();
        let mut catalog = Catalog::clone(self.leader.catalog());
        for (origin, at) in streams.iter() {
            catalog.give_up(Dot::new(origin, ours.get(&origin).seq + 1), at.seq);
        }
        self.import_catalog(catalog)?;
        self.overlay.stage_position(&streams, seen.stamp_floor)?;
        let adopted = Adopted { streams, ..Adopted::default() };
        self.leader.adopt(&adopted, seen.stamp_floor);
        Ok(adopted.streams)
    }

    /// Merges the local tables and members with those of `head`.
    fn merged_catalog(&self, head: &StateHead) -> Catalog {
        let ours = &self.overlay.position().streams;
        self.leader.catalog().joined(ours, &head.catalog, &head.streams)
    }

    fn import_catalog(&mut self, catalog: Catalog) -> Result<(), StateImportError> {
        if catalog != **self.leader.catalog() {
            let catalog = Arc::new(catalog);
            self.overlay.stage_catalog(&catalog)?;
            self.leader.replace_catalog(catalog);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;
    use tombolo_replication::{MemberAddress, MemberCommand, Membership};

    use super::*;
    use crate::test_store::{NEVER_SEALS, TestStore};

    /// The donor has sequenced its own removal, and no other region has all its data.
    #[test]
    fn a_removed_donor_stays_a_member_until_adoption() {
        let mut region = TestStore::new(NEVER_SEALS);
        let [here, there] = ["here", "there"].map(|name| RegionId::new(name).unwrap());
        let address = || MemberAddress::new("x:1").unwrap();
        let by = Dot::new(ReplicaId::new(there, tombolo_causality::Incarnation(1)), 1);
        let founding = Membership::founding([here, there].map(|name| (name, address())));
        let mut catalog = Catalog::default();
        catalog.update_members(
            founding.after(MemberCommand::Remove { region: there, is_lost: false }, by),
        );
        let at = StreamPosition { seq: 1, ..StreamPosition::default() };
        let streams = [(by.replica, at)].into_iter().collect();
        let head = StateHead { streams, catalog: Arc::new(catalog), ..StateHead::default() };
        let TestStore { leader, overlay, .. } = &mut region;
        let mut states = StateImporter { leader, overlay };
        states.import(PartContent::StateHead(head.clone()), &Donor::new(there)).unwrap();
        assert_eq!(states.leader.catalog().members(), None);
        states.adopt(&head).unwrap();
        assert_eq!(states.leader.catalog().members(), head.catalog.members());
    }

    #[test]
    fn an_older_member_list_does_not_replace_a_newer_one() {
        let mut region = TestStore::new(NEVER_SEALS);
        let named = |name: &str| RegionId::new(name).unwrap();
        let address = || MemberAddress::new("x:1").unwrap();
        let mut list = Membership::founding([(named("a"), address())]);
        let mut heads = Vec::new();
        for (seq, name) in (1..).zip(["here", "b"]) {
            let by = region.leader.replica();
            let command = MemberCommand::Add { region: named(name), address: address() };
            list = list.after(command, Dot::new(by, seq));
            let mut catalog = Catalog::default();
            catalog.update_members(list.clone());
            let at = StreamPosition { seq, ..StreamPosition::default() };
            let streams = [(by, at)].into_iter().collect();
            heads.push(StateHead { streams, catalog: Arc::new(catalog), ..StateHead::default() });
        }
        // The first donor fails after sending its head, before its streams are adopted.
        let TestStore { leader, overlay, .. } = &mut region;
        let mut states = StateImporter { leader, overlay };
        for head in heads.into_iter().rev() {
            let donor = Donor::new(named("a"));
            states.import(PartContent::StateHead(head), &donor).unwrap();
        }
        let epoch = states.leader.catalog().members().map(|members| members.epoch());
        assert_eq!(epoch, Some(2));
    }
}
