//! The intake requests missing dependencies, dropped changes and the changes of silent origins.
//!
//! Each stream has one outstanding request, until that times out or its response makes progress.

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::stream::Stream;
use super::{Intake, Output, PendingFetch, missing};
use crate::state_transfer::EndOfLog;

impl Intake {
    /// Requests the rest of a range if a response advanced the stream beyond `before`. A response is one
    /// batch, so a long range would otherwise take `retry_ms` per batch.
    pub(super) fn continue_request(
        &mut self,
        now_ms: u64,
        peer: RegionId,
        origin: ReplicaId,
        before: u64,
        out: &mut Vec<Output>,
    ) {
        let local_seq = self.stream_position(&origin).seq;
        let Some(pending) = self.pending.get(&origin).copied() else { return };
        if pending.up_to <= local_seq {
            self.pending.remove(&origin);
        } else if pending.peer == peer && local_seq > before {
            self.pending.remove(&origin);
            let next = self.holders.choose_for_rest(peer, origin, local_seq);
            self.request(now_ms, next, origin, pending.up_to, out);
        }
    }

    pub(super) fn drop_up_to(&mut self, peer: RegionId, origin: ReplicaId, up_to: u64) {
        let dropped = self.dropped.entry(origin).or_insert((peer, up_to));
        *dropped = (peer, up_to.max(dropped.1));
    }

    pub(super) fn prune_dropped(&mut self) {
        let streams = &self.streams;
        let local_seq = |origin: &ReplicaId| streams.get(origin).map_or(0, |s| s.accepted().seq);
        self.dropped.retain(|origin, (_, up_to)| local_seq(origin) < *up_to);
    }

    pub(super) fn request_all_dropped(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        self.prune_dropped();
        for (origin, (peer, up_to)) in self.dropped.clone() {
            self.pending.remove(&origin);
            self.request(now_ms, peer, origin, up_to, out);
        }
    }

    /// Requests the dropped changes that `peer` has. Their sender considers them delivered.
    pub(super) fn request_dropped_from(
        &mut self,
        now_ms: u64,
        peer: RegionId,
        vector: &VersionVector,
        out: &mut Vec<Output>,
    ) {
        self.prune_dropped();
        for (origin, (_, up_to)) in self.dropped.clone() {
            let up_to = up_to.min(vector.get(&origin));
            if up_to > self.stream_position(&origin).seq {
                self.request(now_ms, peer, origin, up_to, out);
            }
        }
    }

    /// Requests missing dependencies from the senders of held-back changes, which must have applied them.
    pub(super) fn request_dependencies(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        for (sender, origin, up_to) in self.missing_dependencies() {
            self.request(now_ms, sender, origin, up_to, out);
        }
    }

    /// Requests the missing dependencies that `peer` reports having. Changes that all peers have lost are not
    /// requested.
    pub(super) fn request_dependencies_from(
        &mut self,
        now_ms: u64,
        peer: RegionId,
        vector: &VersionVector,
        out: &mut Vec<Output>,
    ) {
        for (_, origin, up_to) in self.missing_dependencies() {
            let up_to = up_to.min(vector.get(&origin));
            if up_to > self.stream_position(&origin).seq {
                self.request(now_ms, peer, origin, up_to, out);
            }
        }
    }

    /// Returns the missing dependencies of each stream's first held-back change, with that change's sender.
    fn missing_dependencies(&self) -> Vec<(RegionId, ReplicaId, u64)> {
        let heads = self.streams.values().filter_map(Stream::head_with_sender);
        let wanted = heads.flat_map(|(sender, head)| {
            let missing = missing(self.own, &self.delivered, &head.change.deps);
            missing.map(move |(origin, up_to)| (sender, origin, up_to))
        });
        wanted.filter(|(_, origin, up_to)| *up_to > self.stream_position(origin).seq).collect()
    }

    /// Requests changes from `peer` whose origin is silent or has lost them.
    pub(super) fn request_relay(
        &mut self,
        now_ms: u64,
        peer: RegionId,
        vector: &VersionVector,
        out: &mut Vec<Output>,
    ) {
        for (origin, up_to) in vector.iter() {
            let direct = origin.region == peer || origin == self.own;
            let last_message = self.last_message_ms.get(&origin.region);
            let silence_ms_max = self.limits.silence_ms_max;
            let silent = last_message.is_none_or(|at| now_ms - at > silence_ms_max);
            let local_seq = self.stream_position(&origin).seq;
            let mut is_lost_at_origin = || {
                self.origin_losses.has_lost((now_ms, silence_ms_max), origin, (local_seq, up_to))
            };
            if !direct && (silent || is_lost_at_origin()) && up_to > local_seq {
                self.request(now_ms, peer, origin, up_to, out);
            }
        }
    }

    /// Redirects a request at once to another holder if the first peer's log is truncated.
    pub(super) fn redirect_request(&mut self, now_ms: u64, end: EndOfLog, out: &mut Vec<Output>) {
        let EndOfLog { peer, origin, after } = end;
        let pending = self.pending.get(&origin).copied().filter(|pending| pending.peer == peer);
        let Some(PendingFetch { up_to, .. }) = pending else { return };
        self.holders.record_truncation(peer, origin, after);
        let local_seq = self.stream_position(&origin).seq;
        if self.holders.choose(peer, origin, local_seq) != peer {
            self.pending.remove(&origin);
            self.request(now_ms, peer, origin, up_to, out);
        }
    }

    /// Returns the last sequence to request from `peer`. While the origin is shipping, a request would cause
    /// duplicates, so it may cover only dropped changes, which the origin considers delivered.
    fn request_limit(&self, now_ms: u64, peer: RegionId, origin: ReplicaId, up_to: u64) -> u64 {
        let shipped = self.shipped_at_ms.get(&origin);
        if shipped.is_none_or(|at_ms| now_ms - at_ms >= self.limits.retry_ms) {
            return up_to;
        }
        let dropped = self.dropped.get(&origin).filter(|_| peer == origin.region);
        dropped.map_or(0, |(_, dropped)| up_to.min(*dropped))
    }

    pub(super) fn request(
        &mut self,
        now_ms: u64,
        peer: RegionId,
        origin: ReplicaId,
        up_to: u64,
        out: &mut Vec<Output>,
    ) {
        let after = self.stream_position(&origin).seq;
        let up_to = self.request_limit(now_ms, peer, origin, up_to);
        if up_to <= after || self.is_refused(now_ms, &origin) {
            return;
        }
        if let Some(pending) = self.pending.get_mut(&origin)
            && now_ms - pending.at_ms < self.limits.retry_ms
        {
            // A second request would duplicate the range. Request the rest after the response arrives.
            pending.up_to = pending.up_to.max(up_to);
            return;
        }
        let peer = self.holders.choose(peer, origin, after);
        self.pending.insert(origin, PendingFetch { peer, up_to, at_ms: now_ms });
        out.push(Output::Request { peer, origin, after, up_to });
    }
}
