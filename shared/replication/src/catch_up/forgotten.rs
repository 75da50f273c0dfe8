//! A starting region checks its peers' collection horizons to detect that it lost acknowledged data.
//!
//! Every region has acknowledged all changes within a horizon. A region that lacks some may still hold
//! deleted items whose tombstones are collected. It therefore transfers a peer's whole state before it
//! rejoins, and drops the deleted data that this state omits.

use tombolo_causality::{RegionId, VersionVector};

/// The furthest collection horizon reported so far, and a peer that reported it.
#[derive(Clone, Debug, Default)]
pub struct Forgotten(Option<(RegionId, VersionVector)>);

impl Forgotten {
    /// Records the horizon of `peer`.
    pub fn says(&mut self, peer: RegionId, cut: &VersionVector) {
        match &mut self.0 {
            // Horizons are totally ordered.
            Some((_, furthest)) if furthest.descends(cut) => {}
            furthest => *furthest = (!cut.is_empty()).then(|| (peer, cut.clone())),
        }
    }

    /// Returns the donor for a region that has applied `visible`, or `None` if that covers the horizon.
    pub fn giver(&self, visible: &VersionVector) -> Option<RegionId> {
        let (from, cut) = self.0.as_ref()?;
        (!visible.descends(cut)).then_some(*from)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, ReplicaId};

    use super::*;

    #[test]
    fn who_lacks_something_within_the_furthest_cut_takes_the_state_of_who_has_it() {
        let [a, b, c] = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap());
        let up_to = |seq: u64| -> VersionVector {
            [(ReplicaId::new(a, Incarnation(1)), seq)]
                .into_iter()
                .filter(|(_, seq)| *seq > 0)
                .collect()
        };
        let mut forgotten = Forgotten::default();
        forgotten.says(a, &up_to(0));
        assert_eq!(forgotten.giver(&up_to(0)), None, "nobody has forgotten anything");
        forgotten.says(a, &up_to(3));
        forgotten.says(b, &up_to(5));
        forgotten.says(c, &up_to(4));
        assert_eq!(forgotten.giver(&up_to(4)), Some(b));
        assert_eq!(forgotten.giver(&up_to(5)), None);
    }
}
