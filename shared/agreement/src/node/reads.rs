//! Raft's read index makes reads linearizable (Ongaro's dissertation, section 6.4).
//!
//! The caller numbers its reads. One round confirms all reads up to a number. Each round has a unique
//! context, so a late response cannot confirm a later read.

use super::RaftParticipant;
use crate::status::{ConfirmedRead, Leadership};

#[derive(Debug, Default)]
pub(super) struct ReadTracker {
    wanted: u64,
    /// The read, the leader and the applied term of the last round.
    requested: Option<(u64, Leadership, u64)>,
    rounds: u64,
    /// A confirmed read that waits until the log is applied up to an index.
    unapplied: Option<(u64, Leadership, u64)>,
    pub(super) confirmed: Option<ConfirmedRead>,
}

impl ReadTracker {
    /// Schedules a new round, because the last one may be lost.
    pub(super) fn retry(&mut self) {
        self.requested = None;
    }

    /// Discards pending rounds, whose indexes mean nothing in another group.
    pub(super) fn restart(&mut self) {
        (self.requested, self.unapplied) = (None, None);
    }

    fn is_unconfirmed(&self, read: u64) -> bool {
        read > self.confirmed.as_ref().map_or(0, |confirmed| confirmed.read)
    }
}

impl RaftParticipant {
    /// Asks a majority to confirm the leader, for all reads up to number `read`.
    pub fn read(&mut self, read: u64) {
        self.reads.wanted = self.reads.wanted.max(read);
    }

    pub(super) fn request_read(&mut self) {
        let (Some(leadership), Some(group)) = (self.leadership(), &mut self.group) else { return };
        let reads = &mut self.reads;
        // A leader drops reads until it has committed in its term, so retry when the applied term changes.
        let round = Some((reads.wanted, leadership, group.snapshot().term));
        if reads.is_unconfirmed(reads.wanted) && reads.requested != round {
            reads.requested = round;
            reads.rounds += 1;
            let context = [self.own.process, reads.wanted, reads.rounds];
            group.read(context.map(u64::to_le_bytes).concat());
        }
    }

    pub(super) fn confirm_reads(&mut self) {
        for (context, index) in core::mem::take(&mut self.effects.reads) {
            if let ([process, read, _], []) = context.as_chunks()
                && u64::from_le_bytes(*process) == self.own.process
                && let Some(leadership) = self.leadership()
            {
                let read = u64::from_le_bytes(*read);
                if self.reads.is_unconfirmed(read) && read <= self.reads.wanted {
                    self.reads.unapplied = Some((read, leadership, index));
                }
            }
        }
        let Some(applied) = self.group.as_ref().map(crate::group::RaftGroup::snapshot) else {
            return;
        };
        let done = self.reads.unapplied.take_if(|(_, _, index)| *index <= applied.index);
        if let Some((read, leadership, _)) = done {
            let frontier = applied.frontier.clone();
            self.reads.confirmed = Some(ConfirmedRead { read, leadership, frontier });
        }
    }
}
