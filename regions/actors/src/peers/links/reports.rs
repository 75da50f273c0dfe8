//! A link records the changes that its peer holds, and wakes the requests that wait for them.

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_replication::acknowledgements::PeerContact;

use super::Link;
use crate::host::clock::monotonic_ms;

impl Link {
    pub(crate) fn record_quarantined(&self, replica: ReplicaId, dots: &[Dot]) {
        self.facts().known.record_quarantined(replica, dots);
    }

    /// Records that the peer holds `vector` durably.
    pub(crate) fn acknowledge(&self, vector: &VersionVector) {
        let has_grown = self.facts().known.record_ack(vector);
        if has_grown {
            self.acknowledged.send_modify(|count| *count += 1);
        }
    }

    pub(crate) fn record_vetted(&self, incarnations: Vec<ReplicaId>, applied: &VersionVector) {
        self.facts().known.record_vetted(incarnations, applied.clone());
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Records the peer's `vector` from its reply to a heartbeat sent `rtt_us` ago. `applied` is local.
    pub(crate) fn record_heartbeat_reply(
        &self,
        rtt_us: u64,
        vector: VersionVector,
        applied: &VersionVector,
    ) {
        let (now_ms, ago_ms) = (monotonic_ms(), rtt_us.div_ceil(1_000));
        self.facts().staleness.record_heartbeat(now_ms, ago_ms, vector, applied);
        self.acknowledged.send_modify(|count| *count += 1);
    }

    /// Records another region's report that this peer is `replica` and holds `vector` durably. Returns true
    /// if that is a new incarnation of an unreachable peer.
    pub(super) fn record_relayed_vector(&self, replica: ReplicaId, vector: &VersionVector) -> bool {
        let (has_grown, is_new_incarnation) = {
            let mut facts = self.facts();
            let contact = facts.contact();
            let has_grown = facts.known.record_relayed(contact, replica, vector);
            (has_grown, contact == PeerContact::Cut && facts.announced.record_replica(replica))
        };
        if has_grown {
            self.acknowledged.send_modify(|count| *count += 1);
        }
        is_new_incarnation
    }
}
