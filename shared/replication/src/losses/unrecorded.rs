//! A region notices a loss before it may write the record, and may crash in between. So it stores what it has noticed.
//!
//! A start behind a cut proves nothing yet. The region then stores a suspicion: its own writes as the directory had them.
//! If a peer later sends more of those, the directory was empty or an old copy.

use core::ops::RangeInclusive;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::{Loss, LossCause, LossRecords, writes_of};

/// The losses that a region has yet to record, or to rule out.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct UnrecordedLosses {
    /// The noticed losses, in order. At most one is of the region's own directory.
    pub losses: Vec<Loss>,
    /// The open question about its own directory.
    pub suspicion: Option<Suspicion>,
}

/// A directory of which a member may still know more.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suspicion {
    /// The replica that runs on it.
    pub replica: ReplicaId,
    /// The cause, if it turns out to be a loss.
    pub cause: LossCause,
    /// The region's own writes that it had at the start.
    pub started_with: VersionVector,
}

/// The results of a start's checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartFindings {
    /// The replica that the directory named, unless the directory is new.
    pub stored: Option<ReplicaId>,
    /// The replica that runs now.
    pub running: ReplicaId,
    /// The loss that the checks have shown.
    pub cause: Option<LossCause>,
    /// True if the directory holds the log of a Raft group.
    pub has_joined_group: bool,
}

impl Suspicion {
    /// Returns true if the `applied` changes have writes of this region that came from a peer.
    fn is_confirmed(&self, records: &LossRecords, applied: &VersionVector) -> bool {
        // A member that was away may bring more of an incarnation whose loss is on record already.
        let ended = records.ended_before(&self.started_with);
        writes_of(self.replica.region, applied).any(|(replica, seq)| {
            let known = self.started_with.get(&replica).max(records.imported().get(&replica));
            replica != self.replica && seq > known && !ended.contains(&replica)
        })
    }
}

impl UnrecordedLosses {
    /// Returns true if nothing is left to record or to rule out.
    pub fn is_empty(&self) -> bool {
        self.losses.is_empty() && self.suspicion.is_none()
    }

    /// Continues the work of the last run at a start, on a directory with `records` and the `applied` changes.
    pub fn start(
        &mut self,
        StartFindings { stored, running, cause, has_joined_group }: StartFindings,
        records: &LossRecords,
        applied: &VersionVector,
        now_ms: u64,
    ) {
        let region = running.region;
        self.losses.retain(|loss| !records.covers(*loss));
        // The writes of a later replica would look like those from a peer.
        if self.suspicion.as_ref().is_some_and(|it| Some(it.replica) == stored) {
            self.notice_writes(records, applied, now_ms);
        }
        let earlier = self.suspicion.take();
        if self.has_loss_of(region) {
            return;
        }
        let founds_cluster =
            cause == Some(LossCause::Restored) && records.imported().descends(applied);
        if let Some(cause) = cause.filter(|_| !founds_cluster) {
            return self.add(Loss { at_ms: now_ms, region, cause });
        }
        // An incarnation with writes is kept only if its directory is known to be current.
        if earlier.is_none() && applied.get(&running) > 0 {
            return;
        }
        let started_with: VersionVector = writes_of(region, applied).collect();
        let looks_new = match earlier {
            Some(earlier) => earlier.cause == LossCause::Empty && started_with.is_empty(),
            None => applied.is_empty(),
        };
        // A directory that has replaced another notices that as it joins the group. One that has joined without a loss
        // can only be an old copy, even if it was copied before it could drop the suspicion of its first start.
        let is_empty = looks_new && !has_joined_group;
        let cause = if is_empty { LossCause::Empty } else { LossCause::Outdated };
        self.suspicion = Some(Suspicion { replica: running, cause, started_with });
    }

    /// Turns the suspicion into a loss if the `applied` changes confirm it.
    pub fn notice_writes(&mut self, records: &LossRecords, applied: &VersionVector, now_ms: u64) {
        self.confirm_if(|suspicion| suspicion.is_confirmed(records, applied), now_ms);
    }

    /// Takes note that another directory of this region has voted. An empty one has then replaced it, even if it
    /// shipped no write. A Raft group is founded only with all members, so a first start finds no other voter of its
    /// region.
    pub fn notice_earlier_voter(&mut self, now_ms: u64) {
        self.confirm_if(|suspicion| suspicion.cause == LossCause::Empty, now_ms);
    }

    fn confirm_if(&mut self, is_confirmed: impl FnOnce(&Suspicion) -> bool, now_ms: u64) {
        if let Some(Suspicion { replica, cause, .. }) =
            self.suspicion.take_if(|it| is_confirmed(it))
        {
            self.add(Loss { at_ms: now_ms, region: replica.region, cause });
        }
    }

    /// Corrects the dates of the losses, once the region's clock is known to read `now_ms`.
    ///
    /// A start dates by its machine's clock. `run` is the time of this run by that clock, up to the present.
    pub fn correct_dates(&mut self, run: RangeInclusive<u64>, now_ms: u64) {
        for Loss { at_ms, .. } in &mut self.losses {
            if run.contains(at_ms) {
                *at_ms = now_ms.saturating_sub(run.end() - *at_ms);
            }
            *at_ms = now_ms.min(*at_ms);
        }
    }

    /// Adds a loss to record.
    pub fn add(&mut self, loss: Loss) {
        self.losses.push(loss);
        if self.losses.len() > LossRecords::RECORDS_MAX {
            self.losses.remove(0);
        }
    }

    /// Returns true if a loss of the directory or the membership of `region` waits for its record.
    pub fn has_loss_of(&self, region: RegionId) -> bool {
        self.losses.iter().any(|loss| loss.has_ended(region))
    }

    /// Drops all that concerns the directory of the region `own`, because that is joining or removed.
    pub fn excuse(&mut self, own: RegionId) {
        self.losses.retain(|loss| !loss.has_ended(own));
        self.suspicion = None;
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Dot;

    use super::*;
    use crate::LossRecord;
    use crate::fixtures::{region, replica_id};

    /// Returns a vector of incarnations of region `a`.
    fn own(entries: &[(u64, u64)]) -> VersionVector {
        entries.iter().map(|(nth, seq)| (replica_id("a", *nth), *seq)).collect()
    }

    /// The directory of region `a`.
    #[derive(Default)]
    struct Directory {
        unrecorded: UnrecordedLosses,
        records: LossRecords,
        applied: VersionVector,
        stored: Option<ReplicaId>,
        has_joined_group: bool,
    }

    impl Directory {
        /// Returns one in which incarnation 1 has written 5 changes.
        fn used() -> Self {
            Self { applied: own(&[(1, 5)]), stored: Some(replica_id("a", 1)), ..Self::default() }
        }

        fn start(&mut self, incarnation: u64, cause: Option<LossCause>) {
            let running = replica_id("a", incarnation);
            let stored = self.stored.replace(running);
            let has_joined_group = self.has_joined_group;
            let findings = StartFindings { stored, running, cause, has_joined_group };
            self.unrecorded.start(findings, &self.records, &self.applied, incarnation);
        }

        /// Applies `changes`, and returns the causes of the noticed losses.
        fn apply(&mut self, changes: &[(u64, u64)]) -> Vec<LossCause> {
            self.applied.join(&own(changes));
            self.unrecorded.notice_writes(&self.records, &self.applied, 0);
            self.unrecorded.losses.iter().map(|loss| loss.cause).collect()
        }
    }

    #[test]
    fn a_correction_moves_the_losses_of_this_run_and_leaves_none_in_the_future() {
        let corrected = |run, now_ms| {
            let loss = |at_ms| Loss { at_ms, region: region("a"), cause: LossCause::Empty };
            let losses = [10, 1_000, 1_020, 9_000].map(loss).into();
            let mut unrecorded = UnrecordedLosses { losses, suspicion: None };
            unrecorded.correct_dates(run, now_ms);
            unrecorded.losses.iter().map(|loss| loss.at_ms).collect::<Vec<_>>()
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
        assert!(confirmed.unrecorded.is_empty());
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
            directory.unrecorded.notice_earlier_voter(0);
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
                    copy.unrecorded.suspicion = None;
                }

                copy.start(2, None);
                // The peers know later votes, so the copy gives up its voter id and its log.
                copy.has_joined_group = false;
                copy.start(3, None);
                copy.unrecorded.notice_earlier_voter(0);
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
        assert_eq!(directory.unrecorded.losses, [loss]);

        let dot = Dot::new(replica_id("a", 3), 1);
        directory.records.add(LossRecord::new(loss, dot, &directory.applied));
        directory.applied.learn(dot);
        directory.start(4, None);
        assert_eq!(directory.apply(&[(1, 9)]), []);
        // The directory was put back a second time.
        assert_eq!(directory.apply(&[(3, 2)]), [LossCause::Outdated]);
    }

    #[test]
    fn the_backup_of_another_cluster_is_no_loss() {
        let records = LossRecords::after_import(own(&[(1, 5)]));
        let mut restored = Directory { records: records.clone(), ..Directory::used() };
        restored.start(2, Some(LossCause::Restored));
        assert_eq!(restored.apply(&[(2, 1)]), []);
        restored.start(3, Some(LossCause::Restored));
        assert_eq!(restored.apply(&[]), [LossCause::Restored]);

        let mut empty = Directory { records, ..Directory::default() };
        empty.start(2, None);
        assert_eq!(empty.apply(&[(1, 5)]), []);
    }
}
