//! The sequencer proposes the collection horizon, up to which tombstones may be garbage collected.
//!
//! ```text
//!  heartbeats ─▶ Said (one for each peer) ─▶ cut() ─▶ leader ─▶ Body::Collect ─▶ every catalog
//! ```
//!
//! The horizon is the minimum of the members' watermarks. A watermark counts only once all of it is visible
//! here, so the author of any change still missing here had applied the whole horizon. The change that
//! announces the horizon depends on everything visible here. Causal delivery thus ensures that a region that
//! applies it has every change concurrent with a removal within the horizon.
//!
//! Collection never reduces availability: an unreachable member only delays the horizon.

use std::collections::BTreeSet;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use crate::Membership;
use crate::exceptions::before;

/// An agreed collection horizon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Collected {
    /// The vector up to which tombstones are collected.
    pub cut: VersionVector,
    /// The change that announced the horizon.
    pub by: Dot,
}

impl Collected {
    /// Returns true if `cut` adds nothing to this horizon except the change that announced it.
    pub(crate) fn covers(&self, cut: &VersionVector) -> bool {
        let mut covered = self.cut.clone();
        if covered.get(&self.by.replica) + 1 == self.by.seq {
            covered.learn(self.by);
        }
        covered.descends(cut)
    }
}

/// The latest watermark of one peer that is fully visible here.
///
/// Only one watermark is pending at a time, so memory stays constant however long its changes take to arrive.
#[derive(Clone, Debug, Default)]
pub struct Said {
    replica: Option<ReplicaId>,
    waited_for: Option<VersionVector>,
    shown: Option<VersionVector>,
}

impl Said {
    /// Records a heartbeat from `replica` while this region has applied `visible`.
    ///
    /// Returns true if the incarnation changed. The peer may then have lost acknowledged data, and others may
    /// still relay writes of its earlier incarnation.
    pub fn heard(
        &mut self,
        replica: ReplicaId,
        watermark: &VersionVector,
        visible: &VersionVector,
    ) -> bool {
        let begins_anew = self.lives_as(replica);
        let waited_for = self.waited_for.get_or_insert_with(|| watermark.clone());
        if visible.descends(waited_for) {
            self.shown = self.waited_for.take();
        }
        begins_anew
    }

    /// Records the peer's current replica, from a direct or relayed report. Returns true if it changed.
    pub fn lives_as(&mut self, replica: ReplicaId) -> bool {
        let begins_anew = self.replica.is_some_and(|before| before != replica);
        if begins_anew {
            self.forget();
        }
        self.replica = Some(replica);
        begins_anew
    }

    /// Discards the watermarks, because a region's start invalidates them.
    pub fn forget(&mut self) {
        (self.waited_for, self.shown) = (None, None);
    }

    /// Returns the latest watermark that is fully visible here.
    pub fn shown(&self) -> Option<&VersionVector> {
        self.shown.as_ref()
    }
}

/// Returns the horizon that `own` may propose: the changes that all `members` have applied.
///
/// Returns `None` if a member has not reported, or has not applied the removal of a region and might still
/// accept its changes.
pub fn cut(
    own: RegionId,
    visible: &VersionVector,
    members: &Membership,
    said: impl Fn(RegionId) -> Option<VersionVector>,
) -> Option<VersionVector> {
    let mut cut = visible.clone();
    for member in members.members().iter().filter(|member| member.region != own) {
        let shown = said(member.region)?;
        if members.removed().iter().any(|removed| !shown.contains(&removed.by)) {
            return None;
        }
        cut.meet(&shown);
    }
    Some(cut)
}

/// Truncates `cut` before the first change that only some regions have quarantined, because those regions
/// still hold the data that it removed. `set_aside` has one entry per region.
pub fn undisputed(cut: &VersionVector, set_aside: &[BTreeSet<Dot>]) -> VersionVector {
    let is_disputed = |dot: &&Dot| !set_aside.iter().all(|of_one| of_one.contains(*dot));
    before(cut, set_aside.iter().flatten().filter(is_disputed))
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Incarnation;

    use super::*;
    use crate::{MemberAddress, MemberCommand};

    fn region(name: &str) -> RegionId {
        RegionId::new(name).unwrap()
    }

    fn replica(name: &str, life: u64) -> ReplicaId {
        ReplicaId::new(region(name), Incarnation(life))
    }

    fn vector(entries: &[(&str, u64)]) -> VersionVector {
        entries.iter().map(|(name, seq)| (replica(name, 1), *seq)).collect()
    }

    fn members(names: &[&str]) -> Membership {
        let address = MemberAddress::new("host:1").unwrap();
        Membership::founding(names.iter().map(|name| (region(name), address.clone())))
    }

    /// A partitioned peer that loses its directory no longer has the changes that it reported.
    #[test]
    fn what_an_earlier_life_has_said_counts_no_more_once_others_tell_of_another() {
        let mut said = Said::default();
        said.heard(replica("b", 1), &vector(&[("a", 5)]), &vector(&[("a", 5)]));
        assert!(!said.lives_as(replica("b", 1)) && said.shown().is_some());
        assert!(said.lives_as(replica("b", 2)) && said.shown().is_none());
    }

    #[test]
    fn a_heartbeat_counts_once_all_that_it_names_is_shown_here() {
        let mut said = Said::default();
        let b = replica("b", 1);
        assert!(!said.heard(b, &vector(&[("b", 5)]), &vector(&[("b", 4)])));
        assert_eq!(said.shown(), None);
        // Later watermarks are skipped while one is pending.
        said.heard(b, &vector(&[("b", 9)]), &vector(&[("b", 6)]));
        assert_eq!(said.shown(), Some(&vector(&[("b", 5)])));
        said.heard(b, &vector(&[("b", 10)]), &vector(&[("b", 9)]));
        assert_eq!(said.shown(), Some(&vector(&[("b", 5)])));
        said.heard(b, &vector(&[("b", 11)]), &vector(&[("b", 10)]));
        assert_eq!(said.shown(), Some(&vector(&[("b", 10)])));
    }

    #[test]
    fn of_another_life_nothing_is_taken_for_said() {
        let mut said = Said::default();
        said.heard(replica("b", 1), &vector(&[("a", 5)]), &vector(&[("a", 5)]));
        assert!(said.heard(replica("b", 2), &vector(&[("a", 2)]), &vector(&[("a", 1)])));
        assert_eq!(said.shown(), None);
    }

    #[test]
    fn the_cut_is_what_all_members_show_and_whoever_is_away_holds_it_back() {
        let list = members(&["a", "b", "c"]);
        let visible = vector(&[("a", 9), ("b", 9), ("c", 9)]);
        let said = |c: Option<VersionVector>| {
            move |of: RegionId| {
                if of == region("b") { Some(vector(&[("a", 4), ("b", 8)])) } else { c.clone() }
            }
        };
        let away = cut(region("a"), &visible, &list, said(Some(vector(&[("a", 7), ("b", 2)]))));
        assert_eq!(away, Some(vector(&[("a", 4), ("b", 2)])));
        assert_eq!(cut(region("a"), &visible, &list, said(None)), None);
        assert_eq!(cut(region("a"), &visible, &members(&["a"]), |_| None), Some(visible));
    }

    #[test]
    fn who_was_removed_holds_nothing_back_once_all_know_of_it() {
        let by = Dot::new(replica("a", 1), 5);
        let list = members(&["a", "b", "c"])
            .after(MemberCommand::Remove { region: region("c"), is_lost: false }, by);
        let visible = vector(&[("a", 9)]);
        let of_b = |seq| cut(region("a"), &visible, &list, |_| Some(vector(&[("a", seq)])));
        assert_eq!(of_b(4), None);
        assert_eq!(of_b(6), Some(vector(&[("a", 6)])));
    }

    #[test]
    fn what_only_some_have_set_aside_holds_the_cut_back_and_what_all_have_does_not() {
        let cut = vector(&[("a", 9), ("b", 9)]);
        let dots = |seqs: &[u64]| -> BTreeSet<Dot> {
            seqs.iter().map(|seq| Dot::new(replica("b", 1), *seq)).collect()
        };
        assert_eq!(undisputed(&cut, &[dots(&[3, 7]), dots(&[3])]), vector(&[("a", 9), ("b", 6)]));
        assert_eq!(undisputed(&cut, &[dots(&[3, 7]), dots(&[3, 7])]), cut);
        assert_eq!(undisputed(&cut, &[dots(&[]), dots(&[1])]), vector(&[("a", 9)]));
    }

    #[test]
    fn a_cut_that_lets_go_of_nothing_but_the_last_one_is_none() {
        let by = Dot::new(replica("a", 1), 10);
        let collected = Collected { cut: vector(&[("a", 9), ("b", 3)]), by };
        assert!(collected.covers(&vector(&[("a", 10), ("b", 3)])));
        assert!(!collected.covers(&vector(&[("a", 11)])));
        assert!(!collected.covers(&vector(&[("b", 4)])));
        let behind = Collected { cut: vector(&[("a", 7)]), by };
        assert!(!behind.covers(&vector(&[("a", 10)])));
    }
}
