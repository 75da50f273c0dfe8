//! The leader commits groups on its own thread.
//!
//! Messages queue in the mailbox during a sync and form the next group. A separate journal thread would let
//! the leader decide meanwhile, but its two extra wake-ups per group take longer than deciding does.
//!
//! Saving further wake-ups and system calls gains little. On two cores, neither a single HTTP worker nor `SCHED_BATCH`
//! raises the rate of `SET` commands by 5 %, and `O_DSYNC` in place of fdatasync saves 3 % of a sync.

use core::mem::take;
use core::time::Duration;
use std::time::Instant;

use actix::prelude::*;
use tokio::time::sleep;
use tombolo_datatypes::Work;
use tombolo_replication::leader::TurnLimits;
use tombolo_storage::journal::JournalPosition;
use tombolo_storage::{CommitGroup, Exhausted, SPACE_RETRY_INTERVAL};

use super::{LeaderActor, Waiters};
use crate::host;
use crate::host::clock::instant;
use crate::status::metrics::RegionMetrics;

/// A group closes once deciding its batches has taken as long as this many syncs. Otherwise it would gather all clients,
/// and the workers and the leader would wait for each other in turn.
const SYNC_TIMES_PER_GROUP: u32 = 5;

/// A group closes at this work. Layers are sealed only between groups, and cells take far more memory than their encoding.
const GROUP_WORK: Work = TurnLimits::DEFAULT.slice;

/// The group that new changes join.
#[derive(Default)]
pub(super) struct OpenGroup {
    pub(super) waiters: Waiters,
    pub(super) work: Work,
    /// The time that its batches took to decide.
    batch_time: Duration,
    /// True if a turn has asked for a commit, and none is scheduled.
    pub(super) awaits_end_of_turn: bool,
    /// The start of the turn that the metric has yet to count.
    turn_began: Option<Instant>,
}

impl OpenGroup {
    pub(super) fn add_turn_work(&mut self, work: Work, now: Instant) {
        self.turn_began.get_or_insert(now);
        self.work += work;
    }

    /// Records the length of a turn. A commit ends one too.
    pub(super) fn end_turn(&mut self, metrics: &RegionMetrics) {
        if let Some(began) = self.turn_began.take() {
            metrics.turn.observe((instant() - began).as_secs_f64());
        }
    }
}

/// A group that accepts no more changes, with its waiters.
pub(super) struct PendingGroup {
    group: CommitGroup,
    pub(super) waiters: Waiters,
}

#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct ReleaseSegments {
    pub(crate) before: u64,
}

impl LeaderActor {
    /// Flushes once the mailbox is empty, or at once if the group is full.
    pub(super) fn schedule_flush(&mut self, ctx: &mut Context<Self>) {
        if self.group_is_full() {
            self.flush(ctx);
            self.yield_thread(ctx);
        } else if self.scheduler.is_in_turn() {
            self.group.awaits_end_of_turn = true;
        } else if !self.is_flush_scheduled {
            self.is_flush_scheduled = true;
            // actix polls this future once it has emptied the mailbox.
            ctx.spawn(fut::ready(()).map(|(), actor: &mut Self, ctx| {
                actor.is_flush_scheduled = false;
                actor.flush(ctx);
            }));
        }
    }

    pub(super) fn group_is_full(&self) -> bool {
        self.overlay.staged_records() >= self.limits.group_changes
            || self.overlay.staged_bytes() >= self.limits.group_bytes
            || self.group.work >= GROUP_WORK
    }

    /// Adds `time` to that of the group's batches and procedures. If they have taken too long, it commits the
    /// group and [yields](super::continuation).
    pub(super) fn flush_if_slow(&mut self, time: Duration, ctx: &mut Context<Self>) {
        self.group.batch_time += time;
        if self.group.batch_time > SYNC_TIMES_PER_GROUP * self.journal.last_sync {
            self.flush(ctx);
            self.yield_thread(ctx);
        }
    }

    /// Closes and commits the current group, unless the previous one still waits for the disk.
    pub(super) fn flush(&mut self, ctx: &mut Context<Self>) {
        self.load_rows(ctx);
        if self.pending_group.is_some() || self.is_failed {
            return;
        }
        self.group.end_turn(&self.metrics);
        self.group = OpenGroup { waiters: take(&mut self.group.waiters), ..OpenGroup::default() };
        self.overlay.set_uptime(instant() - self.started);
        let staged = self.stage_start_record().and_then(|()| self.announce(ctx));
        match staged.and_then(|()| self.overlay.close_group(self.machine.catalog())) {
            Ok(None) => {
                assert!(self.group.waiters.is_empty(), "no caller waits for an empty group");
                self.stop_if_done(ctx);
            }
            Ok(Some(group)) => {
                #[expect(clippy::cast_precision_loss, reason = "groups are small")]
                self.metrics.group_changes.observe(group.changes as f64);
                let waiters = take(&mut self.group.waiters);
                self.commit_after_latency(PendingGroup { group, waiters }, ctx);
            }
            Err(error) => self.fail(&error),
        }
    }

    /// Commits at once, or after a simulated disk's latency. During that delay only the leader's mailbox
    /// waits.
    fn commit_after_latency(&mut self, closed: PendingGroup, ctx: &mut Context<Self>) {
        let Some(latency) = host::with_simulated(|host| host.commit_time()) else {
            return self.commit(closed, ctx);
        };
        self.journal.health.begin_commit();
        self.pending_group = Some(closed);
        let waited = sleep(latency).into_actor(self);
        ctx.wait(waited.map(|(), leader, ctx| leader.commit_pending(ctx)));
    }

    fn commit(&mut self, closed: PendingGroup, ctx: &mut Context<Self>) {
        assert!(self.pending_group.is_none(), "no group passes one that waits for the disk");
        assert!(!self.is_failed, "a leader that has failed writes nothing");
        match self.journal.append(&closed.group) {
            Ok(Ok(end)) => {
                self.publish(closed, end, ctx);
                self.prepare_segment(ctx);
                self.flush(ctx);
            }
            Ok(Err(exhausted)) => {
                self.pending_group = Some(closed);
                self.begin_shortage(exhausted, ctx);
            }
            Err(error) => {
                self.group.waiters.extend(closed.waiters);
                self.fail(&error);
            }
        }
    }

    /// Makes a durable group visible and notifies its waiters and the listeners.
    fn publish(&mut self, closed: PendingGroup, end: JournalPosition, ctx: &mut Context<Self>) {
        assert!(self.journal.is_synced(), "a view holds only durable changes");
        let PendingGroup { mut group, waiters } = closed;
        let now = instant();
        let mut sealed = None;
        self.listeners.publishing(&group, &mut || sealed = self.overlay.publish(&group, end));
        self.metrics.largest_item_bytes.set(self.overlay.largest_item_bytes() as u64);
        self.metrics.needs_collection.set(self.overlay.needs_collection().into());
        self.metrics.tentative_bytes.set(self.overlay.tentative_bytes() as u64);
        if let writes @ 1.. = group.void_writes {
            self.metrics.void_writes.inc_by(writes);
            tracing::warn!(
                writes,
                "a failover discarded unconfirmed writes; `tombolo failover TABLE` lists them"
            );
        }
        self.overlay.report_transitions(take(&mut group.transitions));
        for waiter in waiters {
            waiter.notify(Ok(now), &self.metrics);
        }
        self.listeners.committed(&group);
        self.published.send_modify(|published| *published += 1);
        self.membership.notify_watchers();
        if let Some(sealed) = sealed {
            self.materialize(sealed, ctx);
        }
    }

    /// Prepares the next segment on another thread, so that a rollover need not wait.
    pub(super) fn prepare_segment(&mut self, ctx: &mut Context<Self>) {
        let Some(recycler) = self.journal.begin_recycling() else { return };
        let work = host::blocking(move || recycler.run());
        Self::spawn_then(ctx, work, |leader, result, ctx| {
            leader.journal.end_recycling();
            let Ok(Err(error)) = result else { return leader.resume_commits(ctx) };
            if let Some(exhausted) = error.exhausted() {
                return leader.begin_shortage(exhausted, ctx);
            }
            tracing::warn!(
                error = &error as &dyn std::error::Error,
                "cannot create the next journal segment"
            );
            // If the error persists, the append that needs the segment reports it.
            leader.journal.end_shortage();
            leader.commit_pending(ctx);
        });
    }

    /// Refuses new writes and schedules a retry.
    fn begin_shortage(&mut self, resource: Exhausted, ctx: &mut Context<Self>) {
        if self.journal.begin_shortage(resource) {
            ctx.run_later(SPACE_RETRY_INTERVAL, Self::poll_for_space);
        }
    }

    fn poll_for_space(&mut self, ctx: &mut Context<Self>) {
        if !self.journal.has_shortage() {
            return;
        }
        self.commit_pending(ctx);
        self.prepare_segment(ctx);
        if !self.journal.is_recycling() {
            self.resume_commits(ctx);
        }
        ctx.run_later(SPACE_RETRY_INTERVAL, Self::poll_for_space);
    }

    fn resume_commits(&mut self, ctx: &mut Context<Self>) {
        self.commit_pending(ctx);
        if self.pending_group.is_none() {
            self.journal.end_shortage();
        }
        self.prepare_segment(ctx);
    }

    fn commit_pending(&mut self, ctx: &mut Context<Self>) {
        if let Some(pending) = self.pending_group.take() {
            self.commit(pending, ctx);
        }
    }
}

impl Handler<ReleaseSegments> for LeaderActor {
    type Result = ();

    fn handle(&mut self, release: ReleaseSegments, ctx: &mut Self::Context) {
        self.journal.release_before(release.before);
        self.prepare_segment(ctx);
    }
}
