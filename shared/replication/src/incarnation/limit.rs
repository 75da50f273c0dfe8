//! A crash loop during an outage must not fill the version vectors.
//!
//! While a member is unreachable, each start begins an incarnation, and its first write adds an entry to every vector
//! for good. The horizon waits for that member too. So the incarnations beyond the horizon count the restarts of this
//! outage, and the count needs no record of its own.
//!
//! Writes resume as soon as every member is reachable. They cannot wait for the horizon to advance, because a new
//! horizon is itself a write of the sequencer, which may be the stopped region.

use std::collections::BTreeSet;

use tombolo_causality::{CollectFew as _, ReplicaId, VersionVector};

/// The most incarnations of one region that write during one outage.
pub const OUTAGE_INCARNATIONS_MAX: usize = 64;

/// Returns true if `own` must not write while a member is unreachable.
///
/// An incarnation that has written may go on, because its further writes add no entry.
pub fn exceeds_outage_limit(
    own: ReplicaId,
    applied: &VersionVector,
    horizon: &VersionVector,
) -> bool {
    if applied.len() < OUTAGE_INCARNATIONS_MAX || applied.get(&own) > 0 {
        return false;
    }
    let of_region = applied.iter().filter(|(replica, _)| replica.region == own.region);
    let beyond = of_region.filter(|(replica, seq)| *seq > horizon.get(replica));
    let incarnations: BTreeSet<_> = beyond.map(|(replica, _)| replica.incarnation).collect_few();
    incarnations.len() >= OUTAGE_INCARNATIONS_MAX
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Partition;

    use super::*;
    use crate::fixtures::replica_id;

    /// Returns a vector in which the first `count` incarnations of `a` are at `seq`.
    fn incarnations(count: u64, seq: u64) -> VersionVector {
        (1..=count).map(|nth| (replica_id("a", nth), seq)).collect()
    }

    #[test]
    fn only_a_new_incarnation_of_the_restarting_region_exceeds_the_limit() {
        let exceeds =
            |own, count| exceeds_outage_limit(own, &incarnations(count, 1), &VersionVector::new());
        assert!(!exceeds(replica_id("a", 64), 63));
        assert!(!exceeds(replica_id("a", 64), 64));
        assert!(exceeds(replica_id("a", 65), 64));
        assert!(!exceeds(replica_id("b", 65), 64));
    }

    #[test]
    fn an_incarnation_counts_until_the_horizon_has_all_its_changes() {
        let exceeds =
            |horizon| exceeds_outage_limit(replica_id("a", 65), &incarnations(64, 2), &horizon);
        assert!(exceeds(incarnations(64, 1)));
        assert!(!exceeds(incarnations(1, 2)));
    }

    #[test]
    fn an_incarnation_that_has_also_led_the_agreement_counts_once() {
        let written = incarnations(63, 1);
        let agreed = written
            .iter()
            .map(|(replica, seq)| (ReplicaId { partition: Partition::AGREED, ..replica }, seq));
        let applied = written.iter().chain(agreed).collect();
        assert!(!exceeds_outage_limit(replica_id("a", 64), &applied, &VersionVector::new()));
    }
}
