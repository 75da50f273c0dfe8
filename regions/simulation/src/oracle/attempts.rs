//! The oracle knows which attempts of a request took effect, and which of them a state transfer may have carried.

use core::ops::Range;

use tombolo_causality::{Dot, VersionVector};
use tombolo_replication::{IdempotencyRecord, ItemKey};

use super::Oracle;
use super::authors::requested_by;
use crate::network::RegionIndex;

/// The write of one attempt to one item. It is durable and not void.
#[derive(Clone, Debug)]
pub(crate) struct CountedWrite {
    /// The number in its request's span.
    pub(crate) request: u64,
    pub(crate) item: ItemKey,
    pub(crate) dot: Dot,
    /// The time of its change.
    pub(crate) stamp_ms: u64,
    /// The epoch of the table's home, if it has one.
    pub(crate) epoch: u32,
    /// The cluster's protocol, as its author knew it.
    pub(crate) protocol: u8,
    /// The entries of the request that its change answers.
    pub(crate) entries: Option<Range<usize>>,
    /// The regions that may have got its effect by a state transfer.
    pub(crate) transferred_to: Vec<RegionIndex>,
}

impl Oracle {
    /// Records that `region` is in a state transfer. A part may hold the effect of any change that the region lacks,
    /// even if the log brings that change afterwards.
    pub(crate) fn note_transfer(&mut self, region: RegionIndex) {
        let applied = &self.promised[region].vector;
        for (replica, stream) in &self.streams {
            let lacking = applied.get(replica) + 1..=stream.len() as u64;
            self.transferred.extend(lacking.map(|seq| (region, Dot::new(*replica, seq))));
        }
    }

    /// Returns the writes of clients that have an effect in a region with `vector`.
    pub(crate) fn counted_within(&self, vector: &VersionVector) -> Vec<CountedWrite> {
        let mut counted = Vec::new();
        for change in self.known_changes() {
            let dot = change.dot;
            let Some((_, request)) = requested_by(change) else { continue };
            if !vector.contains(&dot) || self.cuts.voided_by(change).is_some() {
                continue;
            }
            let is_transferred = |region: &RegionIndex| self.transferred.contains(&(*region, dot));
            counted.extend(change.deltas().iter().map(|delta| CountedWrite {
                request,
                item: ItemKey { table: delta.table, key: delta.key.clone() },
                dot,
                stamp_ms: change.stamp.millis(),
                epoch: change.stamp.epoch().reign,
                protocol: self.protocol_at(&change.deps),
                entries: change.idempotency.as_ref().map(IdempotencyRecord::entries),
                transferred_to: (0..self.names.len()).filter(is_transferred).collect(),
            }));
        }
        counted
    }
}
