//! The loss tracker decides whether a region's directory may lack writes that the region has acknowledged.
//!
//! Say that region `a` starts on an old snapshot while its peers are away. Nothing shows a loss yet, so the tracker holds
//! a *suspicion*: the region's own writes as the directory had them. Later a peer sends more of those. That proves the
//! loss, and has three effects:
//!
//! - The region has *amnesia*. Quorums and takeovers do not count it until it has caught up with every member.
//! - It inherits its earlier shares of bounded counters only with every member's report: see [`OwnWrites`].
//! - It writes a [record](super::LossRecord). The members refuse a write from behind their collection horizon, so it
//!   first catches up with one intact peer. Only then does it know whether it is merely joining.
//!
//! The region may crash between these steps, so its caller keeps the [evidence](LossEvidence) on disk. The losses that this
//! region notices of others, by a removal or a partial copy, wait for their record here too.
//!
//! Two other states of a directory are no question of lost writes. One that began empty [awaits its cluster's
//! data](crate::state_transfer::has_cluster_data), and a [forked](crate::fork) one has writes that its peers refuse.

use core::ops::RangeInclusive;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use super::{Loss, LossCause, LossRecord, LossRecords, writes_of};
use crate::Catalog;

/// The state machine of one run of a region.
#[derive(Clone, Debug)]
pub struct LossTracker {
    own: ReplicaId,
    /// The region's own writes that the directory had at the start.
    started_with: VersionVector,
    evidence: LossEvidence,
    /// True once this run has caught up with every member. A loss that shows later needs no amnesia.
    has_caught_up: bool,
}

/// The part of a [`LossTracker`] that must survive a crash.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct LossEvidence {
    /// True if the directory was new, restored or outdated, and has not caught up with every member since.
    pub has_amnesia: bool,
    /// The losses that await their record, in order. At most one is of the region's own directory.
    pub unrecorded: Vec<Loss>,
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
    /// True if the region must copy a peer's state before it writes.
    pub needs_transfer: bool,
    /// True if the directory holds the log of a Raft group.
    pub has_joined_group: bool,
    /// The region's place in its cluster.
    pub role: StartRole,
}

/// A starting region's place in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartRole {
    /// It has no peer that could know more than its directory.
    Alone,
    /// It is one of several members.
    Member,
    /// It writes nothing more, so it records no loss of its own.
    Removed,
}

/// A region's state at one moment.
#[derive(Clone, Copy, Debug)]
pub struct LossContext<'a> {
    /// The catalog of its current view.
    pub catalog: &'a Catalog,
    /// The changes of that view.
    pub applied: &'a VersionVector,
    /// The date of a loss that is noticed now, in ms since 1970.
    pub now_ms: u64,
}

/// The members whose changes a region has fetched since it last had nothing to record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaughtUp {
    /// None so far.
    WithNone,
    /// One peer that has lost nothing.
    WithIntactPeer,
    /// Every member.
    WithAll {
        /// True if the region has joined the Raft group. Until then, it may still learn of an earlier voter.
        has_joined_group: bool,
    },
}

/// The work that the tracker asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LossStep {
    /// Nothing can be recorded now.
    Wait,
    /// Catch up with an intact peer, because a record is due.
    CatchUp,
    /// Record these losses in order, and [withdraw](LossTracker::withdraw) each when its record is durable.
    Record(Vec<Loss>),
}

/// A region's knowledge of whether its directory has all writes of its earlier incarnations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnWrites {
    /// Nothing shows a loss. A region ships only durable changes, so no peer has a write that it lacks.
    Kept,
    /// The region has amnesia, or a peer has had more.
    Lost,
}

/// Returns the earlier incarnations of `own` that have more `applied` changes than the directory `started_with`. Those
/// came from a peer. The changes of another cluster's backup were never this region's, so they do not count.
fn returned_by_peers(
    own: ReplicaId,
    started_with: &VersionVector,
    records: &LossRecords,
    applied: &VersionVector,
) -> impl Iterator<Item = ReplicaId> {
    writes_of(own.region, applied).filter_map(move |(replica, seq)| {
        let known = started_with.get(&replica).max(records.imported().get(&replica));
        (replica != own && seq > known).then_some(replica)
    })
}

impl Suspicion {
    /// Returns true if the changes from peers show a loss that has no record yet.
    fn is_confirmed(&self, context: LossContext<'_>) -> bool {
        let records = context.catalog.losses();
        // A member that was away may bring more of an incarnation whose loss is on record already.
        let recorded = records.ended_before(&self.started_with);
        returned_by_peers(self.replica, &self.started_with, records, context.applied)
            .any(|replica| !recorded.contains(&replica))
    }
}

impl LossTracker {
    /// Returns the tracker of a directory that no start has examined, such as a standby node's. It has amnesia.
    pub fn unexamined(own: ReplicaId) -> Self {
        let evidence = LossEvidence { has_amnesia: true, ..LossEvidence::default() };
        Self { own, started_with: VersionVector::new(), evidence, has_caught_up: false }
    }

    /// Begins a run, with the `evidence` that the last run has left.
    pub fn start(
        evidence: LossEvidence,
        findings: StartFindings,
        context: LossContext<'_>,
    ) -> Self {
        let StartFindings { stored, running: own, cause, needs_transfer, .. } = findings;
        let started_with = writes_of(own.region, context.applied).collect();
        let mut tracker = Self { own, started_with, evidence, has_caught_up: false };
        tracker.evidence.has_amnesia |= stored.is_none() || cause.is_some() || needs_transfer;
        tracker.evidence.unrecorded.retain(|loss| !context.catalog.losses().covers(*loss));
        if findings.role == StartRole::Removed {
            tracker.excuse();
        } else {
            tracker.weigh_findings(findings, context);
        }
        tracker
    }

    /// Notes the loss that a start has shown, or else a suspicion.
    fn weigh_findings(&mut self, findings: StartFindings, context: LossContext<'_>) {
        // The writes of a later replica would look like those from a peer.
        if self.evidence.suspicion.as_ref().is_some_and(|it| Some(it.replica) == findings.stored) {
            self.handle_changes(context);
        }
        let earlier = self.evidence.suspicion.take();
        let region = self.own.region;
        if self.has_loss_of(region) {
            return;
        }
        let founds_cluster = findings.cause == Some(LossCause::Restored)
            && context.catalog.losses().imported().descends(context.applied);
        if let Some(cause) = findings.cause.filter(|_| !founds_cluster) {
            return self.add(Loss { at_ms: context.now_ms, region, cause });
        }
        // An incarnation with writes is kept only if its directory is known to be current.
        let is_current = earlier.is_none() && context.applied.get(&self.own) > 0;
        if is_current || findings.role == StartRole::Alone {
            return;
        }
        let started_with = self.started_with.clone();
        let looks_new = match earlier {
            Some(earlier) => earlier.cause == LossCause::Empty && started_with.is_empty(),
            None => context.applied.is_empty(),
        };
        // A directory that has replaced another notices that as it joins the group. One that has joined without a loss
        // can only be an old copy, even if it was copied before it could drop the suspicion of its first start.
        let is_empty = looks_new && !findings.has_joined_group;
        let cause = if is_empty { LossCause::Empty } else { LossCause::Outdated };
        self.evidence.suspicion = Some(Suspicion { replica: self.own, cause, started_with });
    }

    /// Weighs the region's state, and returns the next work.
    pub fn poll(&mut self, context: LossContext<'_>, caught_up: CaughtUp) -> LossStep {
        let LossContext { catalog, now_ms, .. } = context;
        // An added region begins empty, and finds the writes of any removed member of its name.
        if caught_up != CaughtUp::WithNone && self.is_joining(catalog) {
            self.excuse();
        }
        self.handle_changes(context);
        if let CaughtUp::WithAll { has_joined_group } = caught_up {
            self.has_caught_up = true;
            self.evidence.suspicion.take_if(|it| has_joined_group || it.cause != LossCause::Empty);
        }
        let unrecorded = &mut self.evidence.unrecorded;
        unrecorded.retain(|it| !it.has_lapsed(catalog, now_ms) && !catalog.losses().covers(*it));
        let mut due = unrecorded.clone();
        due.retain(|it| it.has_happened(catalog) && catalog.gate().allows(it.cause.protocol_min()));
        if due.is_empty() {
            LossStep::Wait
        } else if caught_up == CaughtUp::WithNone {
            LossStep::CatchUp
        } else {
            LossStep::Record(due)
        }
    }

    /// Turns the suspicion into a loss if the applied changes confirm it.
    pub fn handle_changes(&mut self, context: LossContext<'_>) {
        self.confirm_if(|suspicion| suspicion.is_confirmed(context), context.now_ms);
    }

    /// Takes note that another directory of this region has voted. An empty one has then replaced it, even if it
    /// shipped no write. A Raft group is founded only with all members, so a first start finds no other voter of its
    /// region.
    pub fn handle_earlier_voter(&mut self, now_ms: u64) {
        self.confirm_if(|suspicion| suspicion.cause == LossCause::Empty, now_ms);
    }

    fn confirm_if(&mut self, is_confirmed: impl FnOnce(&Suspicion) -> bool, now_ms: u64) {
        if let Some(Suspicion { cause, .. }) =
            self.evidence.suspicion.take_if(|it| is_confirmed(it))
        {
            self.evidence.has_amnesia |= !self.has_caught_up;
            self.add(Loss { at_ms: now_ms, region: self.own.region, cause });
        }
    }

    /// Notes that `region` is about to be removed as lost. Returns `None` if that is noted already.
    pub fn handle_removal(&mut self, region: RegionId, now_ms: u64) -> Option<Loss> {
        let loss = Loss { at_ms: now_ms, region, cause: LossCause::Removed };
        (!self.has_loss_of(region)).then_some(loss).inspect(|loss| self.add(*loss))
    }

    /// Notes that changes of `region` are about to be given up, unless that is noted already.
    pub fn handle_partial_copy(&mut self, region: RegionId, now_ms: u64) {
        let cause = LossCause::Partial;
        if !self.evidence.unrecorded.iter().any(|it| it.region == region && it.cause == cause) {
            self.add(Loss { at_ms: now_ms, region, cause });
        }
    }

    /// Ends the amnesia, once the region has caught up with every member and is no longer joining.
    pub fn handle_recovery(&mut self) {
        self.has_caught_up = true;
        self.evidence.has_amnesia = false;
    }

    /// Forgets a loss that is recorded, or that has not happened.
    pub fn withdraw(&mut self, loss: Loss) {
        self.evidence.unrecorded.retain(|other| *other != loss);
    }

    /// Corrects the dates of the losses, if the region's clock disputes them by more than `skew_ms_max`. Returns true then.
    ///
    /// A start dates by its machine's clock. `run` is the time of this run by that clock, up to the present, when the
    /// region's clock reads `now_ms`.
    pub fn correct_dates(
        &mut self,
        run: RangeInclusive<u64>,
        now_ms: u64,
        skew_ms_max: u64,
    ) -> bool {
        let losses = &mut self.evidence.unrecorded;
        let latest_ms = losses.iter().map(|loss| loss.at_ms).max().unwrap_or(0);
        if run.end().abs_diff(now_ms).max(latest_ms.saturating_sub(now_ms)) <= skew_ms_max {
            return false;
        }
        for Loss { at_ms, .. } in losses {
            if run.contains(at_ms) {
                *at_ms = now_ms.saturating_sub(run.end() - *at_ms);
            }
            *at_ms = now_ms.min(*at_ms);
        }
        true
    }

    /// Returns what the caller must keep on disk.
    pub fn evidence(&self) -> &LossEvidence {
        &self.evidence
    }

    /// Returns true if nothing is left to record or to rule out.
    pub fn is_idle(&self) -> bool {
        self.evidence.unrecorded.is_empty() && self.evidence.suspicion.is_none()
    }

    /// Returns true if the region may count for a peer's quorum: it has no amnesia, and owes no record that it could write.
    pub fn counts(&self, catalog: &Catalog) -> bool {
        let owes_record =
            catalog.gate().allows(Loss::PROTOCOL_MIN) && self.has_loss_of(self.own.region);
        !self.evidence.has_amnesia && !owes_record
    }

    /// Tells whether the directory began with all writes of the region's earlier incarnations. A peer that was silent
    /// at the start may show otherwise later.
    pub fn own_writes(&self, context: LossContext<'_>) -> OwnWrites {
        let records = context.catalog.losses();
        let mut returned =
            returned_by_peers(self.own, &self.started_with, records, context.applied);
        if self.evidence.has_amnesia || returned.next().is_some() {
            OwnWrites::Lost
        } else {
            OwnWrites::Kept
        }
    }

    /// Returns the recorded losses, and those that the region is about to record.
    pub fn all(&self, LossContext { catalog, applied, .. }: LossContext<'_>) -> LossRecords {
        let mut all = catalog.losses().clone();
        let next = Dot::new(self.own, applied.get(&self.own) + 1);
        for loss in self.evidence.unrecorded.iter().copied() {
            let is_excused = self.is_joining(catalog) && loss.has_ended(self.own.region);
            if !is_excused && loss.has_happened(catalog) && !all.covers(loss) {
                all.add(LossRecord::new(loss, next, applied));
            }
        }
        all
    }

    fn add(&mut self, loss: Loss) {
        let unrecorded = &mut self.evidence.unrecorded;
        unrecorded.push(loss);
        if unrecorded.len() > LossRecords::RECORDS_MAX {
            unrecorded.remove(0);
        }
    }

    /// Returns true if a loss of the directory or the membership of `region` waits for its record.
    fn has_loss_of(&self, region: RegionId) -> bool {
        self.evidence.unrecorded.iter().any(|loss| loss.has_ended(region))
    }

    fn is_joining(&self, catalog: &Catalog) -> bool {
        catalog.members().is_some_and(|members| members.is_joining(self.own.region))
    }

    /// Drops the loss and the suspicion of the region's own directory, because the region is joining or removed.
    pub fn excuse(&mut self) {
        self.evidence.unrecorded.retain(|loss| !loss.has_ended(self.own.region));
        self.evidence.suspicion = None;
    }
}

#[cfg(test)]
mod tests;
