//! A version that names a void write must never match again.
//!
//! An item at `{a:5}` gets the write `a:7`, and a client reads it. A failover voids the write, and the item is at `{a:5}`
//! again. Within the collection horizon, [`ItemState::has_version`] allows a version to name more than the item does,
//! because a region may have collected an earlier deletion of it. So that rule alone would accept `{a:7}`.
//!
//! The cuts tell the two apart. A collected deletion precedes the item's live writes, so every home since theirs has
//! accepted it. A void write follows them, and lies beyond a cut of their epoch or a later one. Marking the item
//! instead would also outdate the version from before the void write.

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::ItemState;

use super::Reign;

impl Reign {
    /// Returns true if `version` of the item with `state` may name a void write. The item's own version never does.
    ///
    /// If a cut that could tell is forgotten, it may. The client then reads the item at its home.
    pub fn may_name_void_write(&self, version: &VersionVector, state: &ItemState) -> bool {
        let context = state.context();
        let named = version.iter().map(|(replica, seq)| Dot::new(replica, seq));
        let suspects: Vec<Dot> = named
            .filter(|dot| dot.seq != context.get(&dot.replica) && self.may_have_voided(0, *dot))
            .collect();
        if suspects.is_empty() {
            return false;
        }
        let mut covered = state.write_ids();
        covered.retain(|write| version.contains(&write.dot));
        let Some(epoch) = covered.iter().map(|write| write.stamp.epoch().reign).max() else {
            // An outdated version replaces nothing, and a table with siblings accepts it.
            return suspects.iter().any(|dot| !context.contains(dot));
        };
        let is_live = |dot: Dot| covered.iter().any(|write| write.dot == dot);
        suspects.into_iter().any(|dot| !is_live(dot) && self.may_have_voided(epoch, dot))
    }

    /// Returns true if a cut of `first_epoch` or later may have voided `dot`.
    fn may_have_voided(&self, first_epoch: u32, dot: Dot) -> bool {
        let has_forgotten_cut = self.forgotten > 0 && self.forgotten >= first_epoch;
        let mut ends = self.ends.iter().filter(|end| end.epoch >= first_epoch);
        has_forgotten_cut || ends.any(|end| end.voids(dot))
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Epoch, HybridTimestamp};
    use tombolo_datatypes::{DataType, Delta, DeltaBody, JsonText, RegisterDelta};

    use super::*;
    use crate::fixtures::{replica, vector};
    use crate::reign::{Cut, ReignEnd};

    /// Region `a` lost epoch 1 to a home that had its writes up to 6.
    fn after_cut() -> Reign {
        let end = ReignEnd {
            epoch: 1,
            replica: replica("a"),
            accepted: 6,
            fenced_by: Some(Dot::new(replica("b"), 1)),
            cut: Some(Cut::Open),
        };
        Reign { epoch: 2, ends: vec![end], ..Reign::default() }
    }

    /// A register whose live writes have these regions, sequences and epochs.
    fn register(writes: &[(&str, u64, u32)]) -> ItemState {
        let mut state = ItemState::new(DataType::Register);
        let value = RegisterDelta(Some(Some(JsonText::from_checked("1")).into()));
        let delta = Delta::new(Vec::new(), DeltaBody::Register(value));
        for &(region, seq, reign) in writes {
            let stamp = HybridTimestamp::new(seq, 0).in_epoch(Epoch { reign, claim: 0 });
            state.apply(Dot::new(replica(region), seq), stamp, &delta);
        }
        state
    }

    fn is_void(reign: &Reign, version: &[(&str, u64)], writes: &[(&str, u64, u32)]) -> bool {
        reign.may_name_void_write(&vector(version), &register(writes))
    }

    #[test]
    fn a_write_beyond_the_cut_is_void_whoever_wrote_the_item_before() {
        let reign = after_cut();
        assert!(is_void(&reign, &[("a", 7)], &[("a", 5, 1)]));
        assert!(is_void(&reign, &[("a", 7), ("c", 3)], &[("c", 3, 0)]));
        assert!(is_void(&reign, &[("a", 7)], &[]));
        assert!(!is_void(&reign, &[("a", 5)], &[("a", 5, 1)]));
    }

    #[test]
    fn a_collected_deletion_is_not_void() {
        let reign = after_cut();
        assert!(!is_void(&reign, &[("a", 6), ("b", 9)], &[("b", 9, 2)]));
        // Region `a` was the home again when it deleted the item.
        assert!(!is_void(&reign, &[("a", 20), ("b", 30)], &[("b", 30, 4)]));
    }

    #[test]
    fn outdated_versions_of_a_returned_home_still_select_siblings() {
        let reign = after_cut();
        assert!(!is_void(&reign, &[("a", 20)], &[("a", 21, 3)]));
        assert!(!is_void(&reign, &[("a", 20)], &[("a", 20, 3), ("a", 21, 3)]));
        // The void write had replaced the first sibling, so its reader never saw that one.
        assert!(is_void(&reign, &[("a", 7)], &[("a", 5, 1), ("a", 21, 3)]));
    }

    #[test]
    fn a_forgotten_cut_leaves_only_the_own_version_of_an_older_item() {
        let reign = Reign { epoch: 30, forgotten: 1, ..Reign::default() };
        assert!(is_void(&reign, &[("a", 7)], &[("a", 5, 1)]));
        assert!(!is_void(&reign, &[("a", 5)], &[("a", 5, 1)]));
        assert!(!is_void(&reign, &[("a", 7), ("b", 9)], &[("b", 9, 2)]));
    }

    #[test]
    fn a_write_that_merges_is_not_void() {
        let mut reign = after_cut();
        reign.ends[0].cut = None;
        assert!(!is_void(&reign, &[("a", 7)], &[("a", 5, 1)]));
    }
}
