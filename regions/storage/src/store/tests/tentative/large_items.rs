//! A large item keeps every write while it is joined beside the leader, and its undo log costs only the writes.

use core::ops::Range;

use tombolo_causality::VersionVector;

use super::*;
use crate::{Imported, LargeJoin, StateImportError};

const OPTIONS: OverlayOptions = OverlayOptions { page_bytes: 64, ..NEVER_SEALS };
const ELEMENTS: u32 = 300;

fn elements(added: Range<u32>, removed: Range<u32>) -> Operation {
    let all =
        |range: Range<u32>| range.map(|nth| Element::from_checked(&nth.to_string())).collect();
    Operation::Elements { added: all(added), removed: all(removed) }
}

impl Home {
    fn large_set(options: OverlayOptions) -> Self {
        let mut home = Self::new(options, DataType::Set, ResolverKind::AddWins);
        let mut catalog = Catalog::clone(home.region.leader.catalog());
        catalog.upgrade(5);
        home.region.leader.replace_catalog(Arc::new(catalog));
        home.region.overlay.stage_catalog(home.region.leader.catalog()).unwrap();
        home.change(0..ELEMENTS, 0..0);
        home.confirm();
        home
    }

    /// Writes, and commits all but the last two writes before.
    fn change(&mut self, added: Range<u32>, removed: Range<u32>) {
        assert!(self.write(self.command(elements(added, removed), self.seq() - 2)));
    }

    fn confirm(&mut self) {
        let point = CommitPoint { epoch: self.reign().epoch, seq: self.seq() };
        self.region.overlay.commit_tentative(&self.item.table, point).unwrap();
    }

    fn latest(&self) -> Arc<ItemState> {
        self.region.overlay.latest(&self.item).unwrap().unwrap()
    }

    fn importer(&mut self) -> StateImporter<'_> {
        StateImporter { leader: &mut self.region.leader, overlay: &mut self.region.overlay }
    }

    /// Replaces the item with `damaged`, and begins its repair.
    fn damage(&mut self, damaged: Arc<ItemState>) -> LargeJoin {
        let theirs = self.latest();
        self.region.overlay.stage_joined(&self.item, damaged).unwrap();
        self.region.commit_and_install();
        let read_at = self.region.leader.applied().clone();
        self.offer(theirs, &read_at).large.remove(0)
    }

    fn offer(&mut self, theirs: Arc<ItemState>, read_at: &VersionVector) -> Imported {
        let items = vec![(self.item.key.clone(), theirs)];
        let table = self.item.table;
        let repaired =
            self.importer().repair(table, items, &MergeAuthority::default(), read_at).unwrap();
        assert_eq!(self.region.overlay.staged_records(), 0);
        repaired
    }

    fn members(&self) -> Vec<u32> {
        let state = self.latest();
        let json = state.visible(tombolo_datatypes::Presence::Added).unwrap().0.to_json();
        json.as_str()
            .trim_matches(['[', ']'])
            .split(',')
            .map(|text| text.parse().unwrap())
            .collect()
    }
}

#[test]
fn a_join_beside_the_leader_follows_writes_and_cuts_and_survives_a_restart() {
    for (is_lost, is_cut) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut home = Home::large_set(OPTIONS);
        let earlier = if is_lost { Arc::new(ItemState::new(DataType::Set)) } else { home.latest() };
        home.change(300..303, 0..2);
        let begun = home.damage(earlier);
        home.change(303..306, 0..0);
        let joined = begun.run().unwrap().unwrap();
        home.change(306..306, 305..306);
        home.confirm();
        let accepted = home.seq();
        home.change(305..310, 0..0);
        if is_cut {
            home.fail_over("next", accepted, Some(Cut::Open));
        }
        home.importer().finish_join(joined).unwrap();
        let is_diff = home.region.overlay.staged_bytes() < 1_500;
        assert_eq!(is_diff, !is_lost);
        home.region.commit();
        assert_eq!(home.members(), (2..if is_cut { 305 } else { 310 }).collect::<Vec<_>>());
        let repaired = home.latest();
        assert_eq!(home.reopen(OPTIONS).latest(), repaired);
    }
}

#[test]
fn a_join_that_is_overtaken_stages_nothing() {
    for is_by_writes in [true, false] {
        let mut home = Home::large_set(OverlayOptions { seal_bytes: 1_000, ..OPTIONS });
        let lost = Arc::new(ItemState::new(DataType::Set));
        let joined = home.damage(Arc::clone(&lost)).run().unwrap().unwrap();
        if is_by_writes {
            home.change(300..400, 0..0);
            home.change(400..401, 0..0);
        } else {
            home.region.overlay.stage_joined(&home.item, lost).unwrap();
            home.region.commit();
        }
        assert!(matches!(home.importer().finish_join(joined), Err(StateImportError::Overtaken)));
        assert_eq!(home.region.overlay.staged_records(), 0);
    }
}

#[test]
fn only_the_undo_log_of_a_large_item_counts_against_the_bound() {
    let mut home = Home::large_set(OPTIONS);
    home.region.overlay = home.region.overlay.with_memory_bound(Some(16 * 8_000));
    assert!(home.latest().footprint().bytes > 8_000);
    home.change(300..301, 0..0);
    assert!(!home.region.overlay.is_full_of_tentative(&home.item.table));
    home.change(301..700, 0..0);
    assert!(home.region.overlay.is_full_of_tentative(&home.item.table));
}

#[test]
fn an_item_that_always_has_tentative_writes_shares_its_cells_with_its_base() {
    let mut home = Home::large_set(OPTIONS);
    for nth in 300..360 {
        home.change(nth..nth + 1, 0..0);
    }
    let state = home.latest();
    assert_eq!(state.undo_log().unwrap().writes.len(), 3);
    for nth in 0..350 {
        let path = Element::from_checked(&nth.to_string());
        let [own, committed] =
            [&*state, state.committed()].map(|state| state.cell(Some(&path)).unwrap());
        assert!(core::ptr::addr_eq(own, committed), "{nth}");
    }
}

#[test]
fn a_write_that_is_committed_during_a_join_stays_committed() {
    let mut home = Home::large_set(OPTIONS);
    let join = home.damage(Arc::new(ItemState::new(DataType::Set)));
    home.change(300..301, 0..0);
    home.confirm();
    home.importer().finish_join(join.run().unwrap().unwrap()).unwrap();
    assert_eq!(home.members().len(), 301);
    assert!(home.latest().undo_log().is_none());
}

#[test]
fn a_copy_that_waits_brings_back_no_item_that_was_deleted_and_collected() {
    let mut home = Home::large_set(OPTIONS);
    let earlier = home.latest();
    home.change(0..0, 0..1);
    let theirs = home.latest();
    let read_at = home.region.leader.applied().clone();
    let waiting = home.damage(earlier);
    assert!(home.write(home.command(Operation::Delete, home.seq())));
    home.region.advance_horizon();
    home.region.commit();

    let late = home.offer(theirs, &read_at);
    assert!(late.large.is_empty() && matches!(late.skipped[..], [StateImportError::Overtaken]));
    home.importer().finish_join(waiting.run().unwrap().unwrap()).unwrap();
    // The deletion had not seen the lost write, which keeps the empty set in every region.
    let state = home.latest();
    let (value, _) = state.visible(tombolo_datatypes::Presence::Added).unwrap();
    assert_eq!(value.to_json().as_str(), "[]");
}
