//! A test process takes the actors' steps one at a time, in any order that they could.

use std::{collections::VecDeque, sync::Arc};

use tombolo_causality::ReplicaId;
use tombolo_datatypes::ItemState;
use tombolo_protocol::seal;
use tombolo_replication::{Change, Consistency, ItemKey, leader::Leader};
use tombolo_simulation::Random;
use tombolo_storage::{
    CommitGroup, LogReader, LogWriter, MaterializedLayer, Materializer, Overlay, SealedLayer,
    Store, View,
    journal::{JournalPosition, JournalReader, JournalStore},
};

use super::{
    check::{self, LogQuery},
    failure::Failure,
    indexes,
    model::{ModelChange, StoreModel},
    peer::Peer,
    workload::{PlannedWrite, SCRATCH, draft, missing_table, one_of},
};

/// An open store, its leader, and the messages in flight between the actors.
pub(crate) struct StoreProcess<'a> {
    model: &'a mut StoreModel,
    peer: &'a mut Peer,
    random: &'a mut Random,
    leader: Leader,
    overlay: Overlay,
    journal: Box<dyn JournalStore>,
    materializer: Materializer,
    reader: JournalReader,
    log: LogReader,
    writer: LogWriter,
    replay_from: Option<JournalPosition>,
    /// The group that is closed but not yet durable.
    in_flight: Option<CommitGroup>,
    /// The layers in the materializer's mailbox.
    sealed: VecDeque<SealedLayer>,
    /// The materializer's pending replies.
    installing: VecDeque<MaterializedLayer>,
    /// A reader's view and its number of changes.
    held: Option<(Arc<View>, usize)>,
}

impl<'a> StoreProcess<'a> {
    pub(crate) fn new(
        store: Store,
        replica: ReplicaId,
        (model, peer, random): (&'a mut StoreModel, &'a mut Peer, &'a mut Random),
    ) -> Self {
        Self {
            model,
            peer,
            random,
            leader: Leader::resume(replica, store.recovered),
            overlay: store.overlay,
            journal: store.journal,
            materializer: store.materializer,
            log: store.reader.log(),
            writer: LogWriter::default(),
            reader: store.reader,
            replay_from: store.materialized,
            in_flight: None,
            sealed: store.sealed.into_iter().collect(),
            installing: VecDeque::new(),
            held: None,
        }
    }

    /// Checks that recovery ends on a group boundary at or after the last acknowledged group, then resets the
    /// model to it.
    pub(crate) fn recover(&mut self) -> Result<(), Failure> {
        let view = self.view();
        let count = view.vector().iter().map(|(_, seq)| seq).sum::<u64>();
        let count = usize::try_from(count).unwrap();
        let acknowledged = self.model.acknowledged();
        if count < acknowledged {
            return Err(Failure::Lost { found: count, acknowledged });
        }
        Failure::unless(self.model.is_between_groups(count), || {
            format!("{count} changes are there, which is no end of a group")
        })?;
        check::view(&view, self.model, count, self.random)?;
        Failure::unless(self.leader.applied() == &**view.vector(), || {
            format!("{:?} would be gone on from", self.leader.applied())
        })?;
        Failure::unless(self.leader.catalog() == view.catalog(), || {
            format!("{:?} would be gone on with", self.leader.catalog())
        })?;
        self.model.recovered(count, self.reader.end().segment)?;
        check::log(&mut self.log, self.model, self.random)
    }

    /// Takes a random step.
    pub(crate) fn step(&mut self) -> Result<(), Failure> {
        match self.random.below(100) {
            0..38 => self.submit(),
            38..40 => self.toggle_index(),
            40..43 => self.change_tables(),
            43..52 => self.receive(),
            52..64 => self.flush(),
            64..76 => self.make_durable(),
            76..84 => self.materialize(),
            84..91 => self.install(),
            91..93 => self.release(),
            93..95 => Ok(self.journal.recycler().run()?),
            95..98 => self.ship(),
            98 => {
                self.held = Some((self.view(), self.model.acknowledged()));
                Ok(())
            }
            _ => self.check_readers(),
        }
    }

    /// Takes all steps from `writes` commands to the installation of their layer.
    pub(crate) fn write_layer(&mut self, writes: usize) -> Result<(), Failure> {
        while missing_table(self.leader.catalog()).is_some() {
            self.change_tables()?;
        }
        self.receive()?;
        (0..writes).try_for_each(|_| self.submit())?;
        self.flush()?;
        self.make_durable()?;
        self.materialize()?;
        self.install()
    }

    /// Stops cleanly, with everything durable and materialized.
    pub(crate) fn stop(mut self) -> Result<(), Failure> {
        while self.in_flight.is_some() || self.overlay.staged_records() > 0 {
            self.flush()?;
            self.make_durable()?;
        }
        while !self.sealed.is_empty() || !self.installing.is_empty() {
            self.materialize()?;
            self.install()?;
        }
        if let Some(rest) = self.overlay.seal_active() {
            self.overlay.install(self.materializer.materialize(&rest)?);
        }
        self.check_readers()
    }

    /// Lets the materializer work until it is idle. Every index must then be ready.
    pub(crate) fn finish_builds(&mut self) -> Result<(), Failure> {
        self.materialize()?;
        while !self.installing.is_empty() {
            self.install()?;
            self.materialize()?;
        }
        let building = self.view().index_builds().count();
        Failure::unless(building == 0, || format!("{building} indexes are never built"))?;
        self.check_readers()
    }

    pub(crate) fn view(&self) -> Arc<View> {
        self.overlay.views().load_full()
    }

    fn now_ms(&mut self) -> u64 {
        // The clock moves back as often as forward.
        1_000_000 + self.random.below(10_000)
    }

    /// Returns true if the overlay is full. Checks that work in flight will then drain it.
    fn is_full(&self) -> Result<bool, Failure> {
        let full = self.overlay.is_full();
        let idle = self.in_flight.is_none()
            && self.overlay.staged_records() == 0
            && self.sealed.is_empty()
            && self.installing.is_empty();
        Failure::unless(!(full && idle), || "full, and nothing under way to end it".to_owned())?;
        Ok(full)
    }

    fn submit(&mut self) -> Result<(), Failure> {
        if self.is_full()? {
            return Ok(());
        }
        let Some(PlannedWrite { command, added }) = draft(self.random, self.leader.catalog())
        else {
            return Ok(());
        };
        let state = self.overlay.latest(&command.item)?;
        let now_ms = self.now_ms();
        let Ok(decided) = self.leader.decide(now_ms, command, &[state.as_deref()]) else {
            return Ok(());
        };
        let states = decided.states();
        let change = decided.change;
        let added = added.map(|by| (states[0].0.clone(), by));
        self.author(change, added, &states)
    }

    fn change_tables(&mut self) -> Result<(), Failure> {
        if self.is_full()? {
            return Ok(());
        }
        let now_ms = self.now_ms();
        let change = if let Some((name, shape)) = missing_table(self.leader.catalog()) {
            self.leader.define(now_ms, &name, &shape)
        } else if self.random.one_in(2) {
            self.leader.drop_table(now_ms, SCRATCH).map(Some)
        } else {
            let without_home = Consistency::ALL.into_iter().filter(|it| *it != Consistency::Strong);
            let consistency = one_of(self.random, &without_home.collect::<Vec<_>>());
            self.leader.alter(now_ms, SCRATCH, consistency)
        };
        match change {
            Ok(Some(change)) => self.author(change, None, &[]),
            // The table already has this setting.
            Ok(None) => Ok(()),
            refused => Err(Failure::Wrong(format!("{refused:?}"))),
        }
    }

    fn toggle_index(&mut self) -> Result<(), Failure> {
        let table = self.leader.catalog().by_name(one_of(self.random, &["notes", SCRATCH]));
        let (Some(command), false) = (table.map(|it| indexes::toggle(it)), self.is_full()?) else {
            return Ok(());
        };
        let now_ms = self.now_ms();
        let change = self.leader.decide_table(now_ms, command).unwrap().unwrap();
        self.author(change, None, &[])
    }

    fn author(
        &mut self,
        change: Change,
        added: Option<(ItemKey, i64)>,
        states: &[(ItemKey, Arc<ItemState>)],
    ) -> Result<(), Failure> {
        let is_latest = |state: &ItemState| state.latest_stamp() <= Some(change.stamp);
        Failure::unless(states.iter().all(|(_, state)| is_latest(state)), || {
            format!("{} was stamped before what its item had seen", change.dot)
        })?;
        self.stage(ModelChange { sealed: seal(change)?, added }, states)
    }

    fn stage(
        &mut self,
        written: ModelChange,
        states: &[(ItemKey, Arc<ItemState>)],
    ) -> Result<(), Failure> {
        self.overlay.stage(&written.sealed, states.iter().cloned())?;
        self.model.staged(written, states)
    }

    /// Applies the peer's next change.
    fn receive(&mut self) -> Result<(), Failure> {
        if self.is_full()? {
            return Ok(());
        }
        if self.random.one_in(2) {
            let now_ms = self.now_ms();
            self.peer.write(self.random, now_ms)?;
        }
        let here = self.leader.applied().get(&self.peer.replica());
        let Some(written) = self.peer.after(here).cloned() else { return Ok(()) };
        let overlay = &self.overlay;
        let applied = self.leader.apply(&written.sealed.change, |item| overlay.latest(item))?;
        let states = applied.states.into_iter().map(|(item, state)| (item, state.into()));
        self.stage(written, &states.collect::<Vec<_>>())
    }

    fn flush(&mut self) -> Result<(), Failure> {
        if self.in_flight.is_none() {
            self.in_flight = self.overlay.close_group(self.leader.catalog())?;
            if self.in_flight.is_some() {
                self.model.closed();
            }
        }
        Ok(())
    }

    /// Syncs, publishes and acknowledges the closed group.
    fn make_durable(&mut self) -> Result<(), Failure> {
        let Some(group) = self.in_flight.take() else { return Ok(()) };
        self.writer.append(&mut *self.journal, &group)?;
        self.model.appended(self.journal.end().segment);
        self.journal.sync()?;
        self.sealed.extend(self.overlay.publish(&group, self.journal.end()));
        self.model.acknowledge();
        Ok(())
    }

    fn materialize(&mut self) -> Result<(), Failure> {
        if let Some(sealed) = self.sealed.pop_front() {
            let materialized = self.materializer.materialize(&sealed)?;
            let from = materialized.replay_from;
            Failure::unless(self.replay_from < from && from <= Some(self.reader.end()), || {
                format!("replay would move from {:?} to {from:?}", self.replay_from)
            })?;
            self.installing.push_back(materialized);
        } else if self.overlay.begin_slice() {
            self.installing.push_back(self.materializer.write_slice()?);
        }
        Ok(())
    }

    fn install(&mut self) -> Result<(), Failure> {
        let Some(installed) = self.installing.pop_front() else { return Ok(()) };
        self.replay_from = installed.replay_from;
        self.overlay.install(installed);
        self.sealed.extend(self.overlay.next_layer());
        Ok(())
    }

    /// Releases some or all of the materialized journal segments.
    fn release(&mut self) -> Result<(), Failure> {
        if let Some(from) = self.replay_from {
            let before = from.segment.saturating_sub(self.random.below(3));
            self.journal.release_before(before);
            self.model.released(before);
        }
        Ok(())
    }

    /// Ships the peer's next missing changes from the journal.
    fn ship(&mut self) -> Result<(), Failure> {
        let count = self.model.acknowledged();
        let lacking = self.model.first(count).iter().map(|written| written.sealed.change.dot);
        let Some(next) = lacking.into_iter().find(|dot| !self.peer.applied().contains(dot)) else {
            return Ok(());
        };
        let bytes_max = usize::try_from(self.random.below(4_000)).unwrap();
        let origin = next.replica;
        let after = next.seq - 1;
        let query = LogQuery { origin, after, up_to: u64::MAX, bytes_max };
        let found = self.log.read(origin, after, u64::MAX, bytes_max)?;
        let changes = self.model.streams(count).remove(&origin).unwrap_or_default();
        // Released changes reach the peer some other way.
        let last = query.check(&found, &changes, self.model)?.unwrap_or(next.seq);
        let run = usize::try_from(after).unwrap()..usize::try_from(last).unwrap();
        changes[run].iter().try_for_each(|sealed| self.peer.receive(&sealed.bytes))
    }

    /// Checks that readers see exactly the acknowledged changes, and that a held view stays unchanged.
    pub(crate) fn check_readers(&mut self) -> Result<(), Failure> {
        check::view(&self.view(), self.model, self.model.acknowledged(), self.random)?;
        if let Some((view, count)) = self.held.take() {
            check::view(&view, self.model, count, self.random)?;
        }
        check::log(&mut self.log, self.model, self.random)
    }
}
