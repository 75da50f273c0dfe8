//! A starting region checks its peers' collection horizons to detect that it lost acknowledged data.
//!
//! Every region has acknowledged all changes within a horizon. A region that lacks some may still hold
//! deleted items whose tombstones are collected. It therefore transfers a peer's whole state before it
//! rejoins, and drops the deleted data that this state omits.

use tombolo_causality::{RegionId, VersionVector};

/// The furthest collection horizon reported so far, and a peer that reported it.
#[derive(Clone, Debug, Default)]
pub struct HorizonCheck(Option<(RegionId, VersionVector)>);

impl HorizonCheck {
    /// Records the horizon of `peer`.
    pub fn record(&mut self, peer: RegionId, horizon: &VersionVector) {
        match &mut self.0 {
            // Horizons are totally ordered.
            Some((_, furthest)) if furthest.descends(horizon) => {}
            furthest => *furthest = (!horizon.is_empty()).then(|| (peer, horizon.clone())),
        }
    }

    /// Returns the donor for a region that has applied `visible`, or `None` if that covers the horizon.
    pub fn donor(&self, visible: &VersionVector) -> Option<RegionId> {
        let (from, horizon) = self.0.as_ref()?;
        (!visible.descends(horizon)).then_some(*from)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, ReplicaId};

    use super::*;

    #[test]
    fn a_region_behind_the_furthest_horizon_needs_a_donor() {
        let [a, b, c] = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap());
        let up_to = |seq: u64| -> VersionVector {
            [(ReplicaId::new(a, Incarnation(1)), seq)]
                .into_iter()
                .filter(|(_, seq)| *seq > 0)
                .collect()
        };
        let mut check = HorizonCheck::default();
        check.record(a, &up_to(0));
        assert_eq!(check.donor(&up_to(0)), None, "nobody has forgotten anything");
        check.record(a, &up_to(3));
        check.record(b, &up_to(5));
        check.record(c, &up_to(4));
        assert_eq!(check.donor(&up_to(4)), Some(b));
        assert_eq!(check.donor(&up_to(5)), None);
    }
}
