//! Tests of the loss tracker, on the directory of region `a`.

use super::*;
use crate::Gate;
use crate::fixtures::{address, founding, region, remove, replica_id};

const WITH_ALL: CaughtUp = CaughtUp::WithAll { has_joined_group: true };

/// Returns a vector of incarnations of region `a`.
fn own(entries: &[(u64, u64)]) -> VersionVector {
    entries.iter().map(|(nth, seq)| (replica_id("a", *nth), *seq)).collect()
}

struct Directory {
    tracker: LossTracker,
    catalog: Catalog,
    applied: VersionVector,
    stored: Option<ReplicaId>,
    has_joined_group: bool,
    role: StartRole,
}

impl Default for Directory {
    fn default() -> Self {
        let mut tracker = LossTracker::unexamined(replica_id("a", 0));
        tracker.handle_recovery();
        let mut catalog = Catalog::default();
        catalog.upgrade(Gate::NEWEST);
        let applied = VersionVector::new();
        Self {
            tracker,
            catalog,
            applied,
            stored: None,
            has_joined_group: false,
            role: StartRole::Member,
        }
    }
}

impl Directory {
    /// Returns one in which incarnation 1 has written 5 changes.
    fn used() -> Self {
        Self { applied: own(&[(1, 5)]), stored: Some(replica_id("a", 1)), ..Self::default() }
    }

    fn context(&self) -> LossContext<'_> {
        LossContext { catalog: &self.catalog, applied: &self.applied, now_ms: 0 }
    }

    fn start(&mut self, incarnation: u64, cause: Option<LossCause>) {
        let running = replica_id("a", incarnation);
        let findings = StartFindings {
            stored: self.stored.replace(running),
            running,
            cause,
            needs_transfer: false,
            has_joined_group: self.has_joined_group,
            role: self.role,
        };
        let context = LossContext { now_ms: incarnation, ..self.context() };
        self.tracker = LossTracker::start(self.tracker.evidence.clone(), findings, context);
    }

    fn poll(&mut self, caught_up: CaughtUp) -> LossStep {
        let context = LossContext { catalog: &self.catalog, applied: &self.applied, now_ms: 0 };
        self.tracker.poll(context, caught_up)
    }

    /// Applies `changes`, and returns the causes of the noticed losses.
    fn apply(&mut self, changes: &[(u64, u64)]) -> Vec<LossCause> {
        self.applied.join(&own(changes));
        self.poll(CaughtUp::WithNone);
        self.tracker.evidence.unrecorded.iter().map(|loss| loss.cause).collect()
    }

    fn own_writes(&self) -> OwnWrites {
        self.tracker.own_writes(self.context())
    }

    fn counts(&self) -> bool {
        self.tracker.counts(&self.catalog)
    }
}

#[test]
fn a_correction_moves_the_losses_of_this_run_and_leaves_none_in_the_future() {
    let corrected = |run, now_ms| {
        let loss = |at_ms| Loss { at_ms, region: region("a"), cause: LossCause::Empty };
        let mut tracker = Directory::default().tracker;
        tracker.evidence.unrecorded = [10, 1_000, 1_020, 9_000].map(loss).into();
        assert!(!tracker.clone().correct_dates(1_000..=9_000, 9_100, 100));
        assert!(tracker.correct_dates(run, now_ms, 100));
        tracker.evidence.unrecorded.iter().map(|loss| loss.at_ms).collect::<Vec<_>>()
    };
    assert_eq!(corrected(1_000..=1_030, 530), [10, 500, 520, 530]);
    assert_eq!(corrected(1_000..=1_030, 9_530), [10, 9_500, 9_520, 9_000]);
}

#[test]
fn first_starts_and_restarts_during_an_outage_lose_nothing() {
    let mut directory = Directory::default();
    for incarnation in 1..4 {
        directory.start(incarnation, None);
        assert_eq!(directory.apply(&[(incarnation, 5)]), []);
    }
    let mut confirmed = Directory::used();
    confirmed.start(1, None);
    assert!(confirmed.tracker.is_idle());
}

#[test]
fn own_writes_from_a_peer_show_the_loss_even_after_a_crash() {
    for (mut directory, cause) in
        [(Directory::default(), LossCause::Empty), (Directory::used(), LossCause::Outdated)]
    {
        directory.start(2, None);
        directory.start(3, None);
        directory.applied.join(&own(&[(1, 6)]));
        directory.start(4, None);
        assert_eq!(directory.apply(&[]), [cause]);
    }
}

#[test]
fn an_earlier_voter_shows_only_the_loss_of_an_empty_directory() {
    for (mut directory, causes) in
        [(Directory::default(), vec![LossCause::Empty]), (Directory::used(), vec![])]
    {
        directory.start(2, None);
        directory.tracker.handle_earlier_voter(0);
        assert_eq!(directory.apply(&[]), causes);
    }
}

#[test]
fn a_copy_of_a_new_directory_is_outdated_once_that_has_joined_the_group() {
    let of_peer: VersionVector = [(replica_id("b", 1), 1)].into_iter().collect();
    for applied in [of_peer, VersionVector::new()] {
        for keeps_suspicion in [true, false] {
            let mut copy = Directory::default();
            copy.start(1, None);
            copy.has_joined_group = true;
            copy.applied.join(&applied);
            if !keeps_suspicion {
                copy.tracker.evidence.suspicion = None;
            }

            copy.start(2, None);
            // The peers know later votes, so the copy gives up its voter id and its log.
            copy.has_joined_group = false;
            copy.start(3, None);
            copy.tracker.handle_earlier_voter(0);
            assert_eq!(copy.apply(&[]), []);
            assert_eq!(copy.apply(&[(1, 1)]), [LossCause::Outdated]);
        }
    }
}

#[test]
fn one_event_gives_one_loss_through_all_restarts() {
    let mut directory = Directory::used();
    directory.start(2, Some(LossCause::RolledBack));
    directory.start(3, Some(LossCause::Outdated));
    let loss = Loss { at_ms: 2, region: region("a"), cause: LossCause::RolledBack };
    assert_eq!(directory.tracker.evidence.unrecorded, [loss]);

    let dot = Dot::new(replica_id("a", 3), 1);
    directory.catalog.record_loss(LossRecord::new(loss, dot, &directory.applied));
    directory.applied.learn(dot);
    directory.start(4, None);
    directory.tracker.handle_recovery();
    assert_eq!(directory.own_writes(), OwnWrites::Kept);
    // Late changes of the lost incarnation need no second record, but the directory did lack them.
    assert_eq!(directory.apply(&[(1, 9)]), []);
    assert_eq!(directory.own_writes(), OwnWrites::Lost);
    // The directory was put back a second time.
    assert_eq!(directory.apply(&[(3, 2)]), [LossCause::Outdated]);
}

#[test]
fn the_backup_of_another_cluster_is_no_loss() {
    let catalog = Directory::default().catalog.for_another_cluster(own(&[(1, 5)]));
    let mut restored = Directory { catalog: catalog.clone(), ..Directory::used() };
    restored.start(2, Some(LossCause::Restored));
    assert_eq!(restored.apply(&[(2, 1)]), []);
    restored.start(3, Some(LossCause::Restored));
    assert_eq!(restored.apply(&[]), [LossCause::Restored]);

    let mut empty = Directory { catalog, ..Directory::default() };
    empty.start(2, None);
    assert_eq!(empty.apply(&[(1, 5)]), []);
    empty.tracker.handle_recovery();
    assert_eq!(empty.own_writes(), OwnWrites::Kept);
}

#[test]
fn an_old_copy_counts_again_once_it_has_recorded_its_loss_and_caught_up_with_all() {
    let mut directory = Directory::used();
    directory.start(2, None);
    assert_eq!(directory.poll(CaughtUp::WithNone), LossStep::Wait);
    assert!(directory.counts() && directory.own_writes() == OwnWrites::Kept);

    directory.applied.join(&own(&[(1, 6)]));
    assert_eq!(directory.own_writes(), OwnWrites::Lost);
    assert_eq!(directory.poll(CaughtUp::WithNone), LossStep::CatchUp);
    let loss = Loss { at_ms: 0, region: region("a"), cause: LossCause::Outdated };
    assert_eq!(directory.poll(CaughtUp::WithIntactPeer), LossStep::Record(vec![loss]));

    let mut unrecorded = directory.tracker.clone();
    unrecorded.handle_recovery();
    assert!(!unrecorded.counts(&directory.catalog));

    directory.tracker.withdraw(loss);
    assert!(directory.tracker.is_idle() && !directory.counts());
    directory.tracker.handle_recovery();
    assert!(directory.counts() && directory.own_writes() == OwnWrites::Lost);
}

#[test]
fn a_loss_that_only_the_next_start_notices_begins_the_amnesia_too() {
    let mut directory = Directory::used();
    directory.start(2, None);
    directory.applied.join(&own(&[(1, 6)]));
    directory.start(3, None);
    assert!(directory.tracker.evidence().has_amnesia);
}

#[test]
fn an_empty_directory_stays_suspect_until_it_has_joined_the_group_but_needs_no_second_amnesia() {
    let mut directory = Directory::default();
    directory.start(2, None);
    directory.tracker.handle_recovery();
    directory.start(3, None);
    directory.poll(CaughtUp::WithAll { has_joined_group: false });

    let mut replaced = directory.tracker.clone();
    replaced.handle_earlier_voter(0);
    assert!(replaced.has_loss_of(region("a")) && !replaced.evidence().has_amnesia);

    directory.poll(WITH_ALL);
    assert!(directory.tracker.is_idle());
}

#[test]
fn a_region_that_is_alone_removed_or_joining_has_nothing_to_record() {
    let mut alone = Directory { role: StartRole::Alone, ..Directory::used() };
    alone.start(2, None);
    assert!(alone.tracker.is_idle());

    let mut removed = Directory { role: StartRole::Removed, ..Directory::used() };
    removed.start(2, Some(LossCause::Outdated));
    assert!(removed.tracker.is_idle());

    let mut added = Directory::default();
    added.start(2, None);
    assert_eq!(added.apply(&[(1, 5)]), [LossCause::Empty]);
    let by = Dot::new(replica_id("b", 1), 1);
    added.catalog.update_members(founding(&["b"]).with_newcomer(region("a"), address("a"), by));
    assert_eq!(added.tracker.all(added.context()), LossRecords::default());
    assert_eq!(added.poll(CaughtUp::WithIntactPeer), LossStep::Wait);
    assert!(added.tracker.is_idle());
}

#[test]
fn a_removal_is_noted_once_and_recorded_when_it_is_agreed() {
    let mut directory = Directory::used();
    directory.start(1, None);
    let loss = directory.tracker.handle_removal(region("b"), 0).unwrap();
    assert_eq!(directory.tracker.handle_removal(region("b"), 1), None);
    assert_eq!(directory.poll(WITH_ALL), LossStep::Wait);

    let by = Dot::new(replica_id("a", 1), 6);
    directory.catalog.update_members(founding(&["a", "b"]).after(remove("b"), by));
    assert_eq!(directory.poll(WITH_ALL), LossStep::Record(vec![loss]));
}
