//! A scan of the journal finds the changes that the members will never apply under their present dots.
//!
//! Say that region `b` writes `b:1` on an old snapshot, and `c` takes it and then writes `c:8`. A member whose horizon
//! `b:1` had not seen refuses it, and holds `c:8` back for ever. So the stream of `b` ends at 0, and that of `c` at 7.
//!
//! The scan needs only the members' reports, and no stored refusal. So it also serves a region that only relayed such
//! changes.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use crate::Change;

/// One member's report.
#[derive(Clone, Debug)]
pub struct MemberProgress {
    /// The member.
    pub region: RegionId,
    /// The changes that it has applied.
    pub vector: VersionVector,
    /// Its collection horizon.
    pub horizon: VersionVector,
}

impl MemberProgress {
    fn refuses(&self, change: &Change) -> bool {
        // A member in a state transfer has its donor's horizon before it has the changes.
        self.vector.descends(&self.horizon)
            && !self.vector.contains(&change.dot)
            && change.is_behind(&self.horizon)
    }
}

/// The state of the scan. It must receive all of the region's retained changes, in order.
#[derive(Debug)]
pub struct RefusalScan {
    members: Vec<MemberProgress>,
    /// The last sequence that keeps its dot, of each stream that may lose its later ones.
    pub ends: BTreeMap<ReplicaId, u64>,
    /// True if a member refuses a change as behind its horizon.
    pub has_refusal: bool,
    /// A member that has applied a change which another refuses, and that change.
    pub split: Option<(RegionId, Dot)>,
}

impl RefusalScan {
    /// Begins a scan. `ends` has the last sequence that the members share of each of the region's own streams.
    pub fn new(members: Vec<MemberProgress>, ends: BTreeMap<ReplicaId, u64>) -> Self {
        Self { members, ends, has_refusal: false, split: None }
    }

    /// Examines the next change.
    pub fn visit(&mut self, change: &Change) {
        let dot = change.dot;
        let is_refused = self.members.iter().any(|member| member.refuses(change));
        self.has_refusal |= is_refused;
        if self.is_beyond_end(dot) {
            return;
        }
        match self.members.iter().find(|member| member.vector.contains(&dot)) {
            Some(holder) if is_refused => self.split = self.split.or(Some((holder.region, dot))),
            None if is_refused || change.deps.dots().any(|dep| self.is_beyond_end(dep)) => {
                self.ends.insert(dot.replica, dot.seq - 1);
            }
            Some(_) | None => {}
        }
    }

    fn is_beyond_end(&self, dot: Dot) -> bool {
        self.ends.get(&dot.replica).is_some_and(|end| dot.seq > *end)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_causality::HybridTimestamp;

    use super::*;
    use crate::Body;
    use crate::fixtures::{replica, vector};

    /// Returns a member whose horizon is `a:5`.
    fn member(name: &str, applied: &[(&str, u64)]) -> MemberProgress {
        let region = replica(name).region;
        MemberProgress { region, vector: vector(applied), horizon: vector(&[("a", 5)]) }
    }

    /// Scans the journal of `c`, whose change 8 a member holds back. `b:1` has seen `a` up to `seen`.
    fn scan(members: Vec<MemberProgress>, seen: u64) -> RefusalScan {
        let change = |author, seq, deps: &[(&str, u64)]| Change {
            dot: Dot::new(replica(author), seq),
            stamp: HybridTimestamp::ZERO,
            deps: Arc::new(vector(deps)),
            horizon: Arc::default(),
            body: Body::Stub(Vec::new()),
            idempotency: None,
            span: None,
            tentative: None,
        };
        let mut scan = RefusalScan::new(members, [(replica("c"), 8)].into());
        scan.visit(&change("c", 7, &[("a", 1)]));
        scan.visit(&change("b", 1, &[("a", seen)]));
        scan.visit(&change("c", 8, &[("a", 5), ("b", 1)]));
        scan
    }

    #[test]
    fn a_refused_change_ends_its_stream_and_those_that_depend_on_it() {
        let scan = scan(vec![member("a", &[("a", 6), ("c", 7)])], 4);
        assert_eq!(scan.ends, BTreeMap::from([(replica("b"), 0), (replica("c"), 7)]));
        assert_eq!((scan.has_refusal, scan.split), (true, None));
    }

    #[test]
    fn a_change_that_is_only_unshipped_keeps_its_dot() {
        let scan = scan(vec![member("a", &[("a", 6), ("c", 7)]), member("d", &[])], 5);
        assert_eq!(scan.ends, BTreeMap::from([(replica("c"), 8)]));
        assert_eq!((scan.has_refusal, scan.split), (false, None));
    }

    #[test]
    fn a_member_that_has_taken_a_refused_change_is_named() {
        let relay = member("d", &[("a", 6), ("b", 1), ("c", 7)]);
        let scan = scan(vec![member("a", &[("a", 6), ("c", 7)]), relay], 4);
        assert_eq!(scan.split, Some((replica("d").region, Dot::new(replica("b"), 1))));
    }
}
