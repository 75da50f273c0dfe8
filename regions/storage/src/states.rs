//! The state importer joins item states from other regions through the leader, and stages the results in the
//! overlay's open group.
//!
//! The results become durable with that group. After an error, records that were already staged remain staged
//! and valid.

mod outlived;

use std::sync::Arc;

use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_protocol::limits::STREAMS_MAX;
use tombolo_replication::catch_up::{Adopted, Content, Giver, Head, NotAdopted, Seen};
use tombolo_replication::leader::{Leader, NotJoined, Reach, Voices};
use tombolo_replication::{Catalog, Collected, ItemKey, Key, StreamPosition, Streams, TableId};

use crate::{Overlay, StorageError};

/// A failure to import a peer's state.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NotTaken {
    /// The state of an item cannot be joined.
    #[error(transparent)]
    Joining(#[from] NotJoined),
    /// The streams of a peer cannot be adopted.
    #[error(transparent)]
    Adopting(#[from] NotAdopted),
    /// The import would exceed the stream limit.
    #[error("there would be more streams than there may be")]
    TooManyStreams,
    /// Reading the local state or staging the result failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl NotTaken {
    /// Returns true if no correct region could have sent the data.
    pub fn is_refused(&self) -> bool {
        matches!(self, Self::Joining(error) if error.is_refused())
    }

    /// Returns true if more of the log may resolve the error, as when each side knows tables that the other
    /// lacks.
    pub fn wants_the_log(&self) -> bool {
        match self {
            Self::Adopting(error) => !matches!(error, NotAdopted::BeforeTheAddition { .. }),
            Self::Joining(error) => matches!(error, NotJoined::NoSuchTable),
            _ => false,
        }
    }
}

/// The result of a repair.
#[derive(Debug, Default)]
pub struct Repaired {
    /// The number of items that changed.
    pub changed: u64,
    /// One error for each skipped item.
    pub left_over: Vec<NotTaken>,
}

/// The importer of peers' states into a leader and its overlay.
#[derive(Debug)]
pub struct States<'a> {
    /// The state machine that joins states.
    pub machine: &'a mut Leader,
    /// The overlay that stages the results.
    pub overlay: &'a mut Overlay,
}

impl States<'_> {
    /// Joins a peer's states of divergent items, whose keys must be distinct. Stages nothing if any state is
    /// refused.
    pub fn repair(
        &mut self,
        table: TableId,
        items: Vec<(Key, Arc<ItemState>)>,
        voices: &Voices,
    ) -> Result<Repaired, NotTaken> {
        let (mut repaired, mut states) = (Repaired::default(), Vec::new());
        for (key, theirs) in items {
            let item = ItemKey { table, key };
            let ours = self.overlay.latest(&item)?;
            match self.machine.join(&item, ours.as_deref(), &theirs, voices, Reach::Applied) {
                Ok(Some(state)) => states.push((item, Arc::new(state))),
                Ok(None) => {}
                Err(error) if error.is_refused() => return Err(error.into()),
                Err(error) => repaired.left_over.push(error.into()),
            }
        }
        for (item, state) in states {
            match self.overlay.stage_joined(&item, state) {
                Ok(()) => repaired.changed += 1,
                Err(error) => repaired.left_over.push(error.into()),
            }
        }
        Ok(repaired)
    }

    /// Imports one part of a state transfer from `donor`. Returns the number of listed items that changed.
    pub fn take(&mut self, part: Content, giver: &Giver) -> Result<u64, NotTaken> {
        match part {
            Content::Head(head) => {
                let ours = &self.overlay.position().streams;
                head.check_addition(self.machine.replica().region, ours)?;
                let mut catalog = self.tables_with(&head);
                if catalog.members().is_some_and(|members| !members.contains(giver.region)) {
                    // Applying the donor's removal now would close the link before the remaining parts
                    // arrive.
                    catalog = catalog.with_members_of(self.machine.catalog());
                }
                self.take_catalog(catalog)?;
            }
            Content::Items { table, cut, items } => {
                let mut rest = giver.span.clone();
                while let Some(span) = rest {
                    rest = self.give_up_piece(table, (&cut, &items), span)?;
                }
                let unheard = self.unheard_by(giver, &table);
                let voices = Voices {
                    ours: vec![self.machine.replica().region],
                    theirs: vec![giver.region],
                    set_aside: giver.set_aside.clone(),
                    cut,
                };
                return self.take_items(table, items, &voices, unheard.as_ref());
            }
            Content::Requests(records) => {
                for kept in records {
                    self.overlay.stage_request(kept.clone())?;
                    self.machine.keep(kept);
                }
            }
            Content::NoSuchTable => {}
        }
        Ok(0)
    }

    fn take_items(
        &mut self,
        table: TableId,
        items: Vec<(Key, Arc<ItemState>)>,
        voices: &Voices,
        unheard: Option<&VersionVector>,
    ) -> Result<u64, NotTaken> {
        let mut changed = 0;
        for (key, mut theirs) in items {
            let item = ItemKey { table, key };
            let ours = self.overlay.latest(&item)?;
            if let Some(cut) = unheard {
                Arc::make_mut(&mut theirs).give_up(ours.as_deref(), cut);
            }
            // Discard superseded writes only together with joining their replacements.
            let left = ours.clone().map(|ours| self.left_of(ours, Some(&theirs), &voices.cut));
            // A missing table is an error even if it was dropped: the log and the donor may reflect different
            // moments, and no item may be skipped.
            let joined =
                self.machine.join(&item, left.as_deref(), &theirs, voices, Reach::Ahead)?;
            let next = joined.map(Arc::new).or(left);
            if let Some(state) = next.filter(|next| Some(next) != ours.as_ref()) {
                self.overlay.stage_joined(&item, state)?;
                changed += 1;
            }
        }
        Ok(changed)
    }

    /// Adopts the stream positions of `head` after all its states have arrived. Returns the streams that
    /// advanced.
    pub fn adopt(&mut self, head: &Head) -> Result<Streams, NotTaken> {
        let ours = &self.overlay.position().streams;
        let own = self.machine.replica();
        let set_aside = self.machine.exceptions();
        let adopted = head.adoptable(own, (ours, set_aside))?;
        let new = adopted.streams.iter().filter(|(origin, _)| ours.get(origin).seq == 0).count();
        // Reserve one stream for this replica's own writes.
        if ours.iter().len() + new >= STREAMS_MAX {
            return Err(NotTaken::TooManyStreams);
        }
        // Merge the catalogs again: the log may have delivered an older definition since.
        let mut catalog = self.tables_with(head);
        if let Some(collected) =
            head.catalog.collected().filter(|theirs| !catalog.cut().descends(&theirs.cut))
        {
            catalog.collect(Collected::clone(collected));
        }
        self.take_catalog(catalog)?;
        self.overlay.stage_position(&adopted.streams, head.stamp_floor)?;
        if !adopted.exceptions.is_empty() {
            self.overlay.stage_exceptions(&adopted.exceptions)?;
        }
        self.machine.adopt(&adopted, head.stamp_floor);
        Ok(adopted.streams)
    }

    /// Advances streams to `seen` when no region holds more of the missing changes than was already imported.
    /// Returns the streams that advanced.
    pub fn give_up(&mut self, seen: &Seen) -> Result<Streams, NotTaken> {
        let ours = &self.overlay.position().streams;
        let is_behind = |(origin, at): &(ReplicaId, StreamPosition)| ours.get(origin).seq < at.seq;
        let streams: Streams = seen.streams.iter().filter(is_behind).collect();
        self.overlay.stage_position(&streams, seen.stamp_floor)?;
        let adopted = Adopted { streams, ..Adopted::default() };
        self.machine.adopt(&adopted, seen.stamp_floor);
        Ok(adopted.streams)
    }

    /// Merges the local tables and members with those of `head`.
    fn tables_with(&self, head: &Head) -> Catalog {
        let ours = &self.overlay.position().streams;
        self.machine.catalog().joined(ours, &head.catalog, &head.streams)
    }

    fn take_catalog(&mut self, catalog: Catalog) -> Result<(), NotTaken> {
        if catalog != **self.machine.catalog() {
            let catalog = Arc::new(catalog);
            self.overlay.stage_catalog(&catalog)?;
            self.machine.take_catalog(catalog);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;
    use tombolo_replication::{MemberAddress, MemberCommand, Membership};

    use super::*;
    use crate::hand_driven::{HandDriven, NEVER_SEALS};

    /// The donor has sequenced its own removal, and no other region has all its data.
    #[test]
    fn who_shows_its_own_removal_stays_a_member_until_all_is_taken() {
        let mut region = HandDriven::begin(NEVER_SEALS);
        let [here, there] = ["here", "there"].map(|name| RegionId::new(name).unwrap());
        let address = || MemberAddress::new("x:1").unwrap();
        let by = tombolo_causality::Dot::new(
            ReplicaId::new(there, tombolo_causality::Incarnation(1)),
            1,
        );
        let founding = Membership::founding([here, there].map(|name| (name, address())));
        let mut catalog = Catalog::default();
        catalog.take_members(
            founding.after(MemberCommand::Remove { region: there, is_lost: false }, by),
        );
        let at = StreamPosition { seq: 1, ..StreamPosition::default() };
        let streams = [(by.replica, at)].into_iter().collect();
        let head = Head { streams, catalog: Arc::new(catalog), ..Head::default() };
        let HandDriven { leader: machine, overlay, .. } = &mut region;
        let mut states = States { machine, overlay };
        states.take(Content::Head(head.clone()), &Giver::new(there)).unwrap();
        assert_eq!(states.machine.catalog().members(), None);
        states.adopt(&head).unwrap();
        assert_eq!(states.machine.catalog().members(), head.catalog.members());
    }

    #[test]
    fn a_list_of_members_stays_where_another_peer_shows_an_older_one() {
        let mut region = HandDriven::begin(NEVER_SEALS);
        let named = |name: &str| RegionId::new(name).unwrap();
        let address = || MemberAddress::new("x:1").unwrap();
        let (mut list, mut heads) = (Membership::founding([(named("a"), address())]), Vec::new());
        for (seq, name) in (1..).zip(["here", "b"]) {
            let by = region.leader.replica();
            let command = MemberCommand::Add { region: named(name), address: address() };
            list = list.after(command, tombolo_causality::Dot::new(by, seq));
            let mut catalog = Catalog::default();
            catalog.take_members(list.clone());
            let at = StreamPosition { seq, ..StreamPosition::default() };
            let streams = [(by, at)].into_iter().collect();
            heads.push(Head { streams, catalog: Arc::new(catalog), ..Head::default() });
        }
        // The first donor fails after sending its head, before its streams are adopted.
        let HandDriven { leader: machine, overlay, .. } = &mut region;
        let mut states = States { machine, overlay };
        for head in heads.into_iter().rev() {
            let giver = Giver::new(named("a"));
            states.take(Content::Head(head), &giver).unwrap();
        }
        let epoch = states.machine.catalog().members().map(|members| members.epoch());
        assert_eq!(epoch, Some(2));
    }
}
