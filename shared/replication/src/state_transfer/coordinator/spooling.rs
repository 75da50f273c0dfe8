//! The recipient spools the donor's log while it copies, so that a transfer may outlast every journal.
//!
//! A copy of ten hours ends ten hours behind, and the peers' journals may reach back only one. So the donor sends
//! all streams from the first part on, whoever wrote them, and the recipient keeps them on its disk. It goes on
//! spooling while it applies them. Once the region has caught up with the donor in this way, ordinary
//! shipping takes over. Until then, reports of truncated logs start no transfer.
//!
//! The spool only saves copies. If it closes early or is lost, the transfer ends as it would without one.

use tombolo_causality::{ReplicaId, VersionVector};

use super::attempt::TransferAttempt;
use super::{TransferAction, TransferContext, TransferCoordinator};
use crate::{StreamPosition, Streams};

/// The extent of an attempt's spool.
#[derive(Debug)]
pub(super) struct SpoolExtent {
    /// The changes that are spooled, or need not be.
    covered: VersionVector,
    /// The positions of the spooled streams. Their changes will be applied, so no region may reuse their dots.
    pub(super) ends: Streams,
    /// False once the spool takes no more.
    is_open: bool,
}

impl TransferAttempt {
    /// Asks the donor for its log after its first part. This region has applied `visible`.
    pub(super) fn begin_spool(&mut self, visible: &VersionVector, out: &mut Vec<TransferAction>) {
        let mut covered = self.donor.visible.clone();
        covered.join(visible);
        out.push(TransferAction::Follow { from: self.donor.region, after: covered.clone() });
        self.spool = Some(SpoolExtent { covered, ends: Streams::default(), is_open: true });
    }

    /// Asks for the rest of the log, if the connection was lost and the spool is open.
    pub(super) fn resume_spool(&mut self, starts: u64, out: &mut Vec<TransferAction>) {
        let Some(spool) = self.spool.as_ref().filter(|spool| spool.is_open) else { return };
        if self.starts_at_request.is_none() {
            self.starts_at_request = Some(starts);
            out.push(TransferAction::Follow {
                from: self.donor.region,
                after: spool.covered.clone(),
            });
        }
    }

    pub(super) fn discard_spool(&mut self, out: &mut Vec<TransferAction>) {
        if self.spool.take().is_some() {
            out.push(TransferAction::DiscardSpool);
        }
    }
}

impl TransferCoordinator {
    /// Spools the changes of `origin` from `after` to `end`, if they continue their stream.
    pub(super) fn handle_logged(
        &mut self,
        context: &TransferContext<'_>,
        origin: ReplicaId,
        after: u64,
        end: StreamPosition,
        out: &mut Vec<TransferAction>,
    ) {
        if !self.accepts_frame(context, out) {
            return;
        }
        let streams_max = self.streams_max;
        let Some(spool) = self.connected().and_then(|attempt| attempt.spool.as_mut()) else {
            return;
        };
        if after != spool.covered.get(&origin) {
            return self.lost(context, out);
        }
        if after == 0 && spool.covered.len() >= streams_max {
            return self.handle_spool_closed(context, out);
        }
        spool.covered.raise(origin, end.seq);
        spool.ends.set(origin, end);
        out.push(TransferAction::Spool);
    }

    /// Goes on without the log. Only a new connection stops the donor from sending it.
    pub(super) fn handle_spool_closed(
        &mut self,
        context: &TransferContext<'_>,
        out: &mut Vec<TransferAction>,
    ) {
        if let Some(spool) = self.attempt.as_mut().and_then(|attempt| attempt.spool.as_mut()) {
            spool.is_open = false;
            self.lost(context, out);
        }
    }

    pub(super) fn handle_replayed(&mut self, out: &mut Vec<TransferAction>) {
        if let Some(attempt) = self.attempt.as_mut().filter(|attempt| attempt.spool.is_some()) {
            attempt.discard_spool(out);
            attempt.await_goal(attempt.transfer.persisted().seen.streams.vector(), out);
        }
    }
}
