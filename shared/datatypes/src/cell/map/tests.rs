//! A cell map behaves like a plain map, and its indexes and totals follow every change.

use proptest::prelude::*;
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};

use super::*;
use crate::{ConflictDecision, Outcome, WriteId};

#[derive(Clone, Debug)]
enum Step {
    /// Writes a path, and replaces its writes or not.
    Write(u8, Option<Presence>, bool),
    /// Settles the earliest write of a path.
    Settle(u8, Outcome),
    /// Collects all but this many steps of the first replica, and as many more of the second.
    Collect(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let content = proptest::sample::select(&[None, Some(Presence::Added), Some(Presence::Removed)]);
    let outcome = proptest::sample::select(&[Outcome::Open, Outcome::Dismissed, Outcome::Covered]);
    let step = prop_oneof![
        30 => (0..150u8, content, any::<bool>()).prop_map(|(at, content, all)| Step::Write(at, content, all)),
        3 => (0..150u8, outcome).prop_map(|(at, outcome)| Step::Settle(at, outcome)),
        1 => (0..50u64).prop_map(Step::Collect),
    ];
    proptest::collection::vec(step, 0..600)
}

fn replica(seq: u64) -> ReplicaId {
    ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1 + seq % 2))
}

fn path(at: u8) -> Path {
    Path::from_checked(&format!("\"{at}\""))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_map_equals_a_plain_one_and_leaves_its_clones_alone(steps in steps()) {
        let mut map = CellMap::default();
        let mut plain = BTreeMap::<Path, Live<Presence>>::new();
        let mut versions = Vec::new();
        for (seq, step) in (1u64..).zip(steps) {
            let dot = Dot::new(replica(seq), seq);
            let stamp = HybridTimestamp::new(seq, 0);
            match step {
                Step::Write(at, content, replaces) => {
                    let cell = plain.entry(path(at)).or_default();
                    let replaced = cell.dots(|_| replaces);
                    let header = DeltaHeader { dot, stamp, ctx: &replaced };
                    cell.write(&header, content);
                    let delta = CellDelta { replaced: replaced.clone(), content };
                    map.apply(&header, &[(path(at), delta)].into());
                }
                Step::Settle(at, outcome) => {
                    let settle = |cell: &mut Live<Presence>| {
                        let earliest = cell.all().next().map_or(dot, |entry| entry.dot);
                        cell.settle(&earliest, ConflictDecision { by: WriteId { stamp, dot }, outcome })
                    };
                    let is_settled = settle(plain.entry(path(at)).or_default());
                    prop_assert_eq!(map.update(&path(at), settle), is_settled);
                }
                Step::Collect(behind) => {
                    let upto = |n: u64| (replica(n), seq.saturating_sub(n * behind).max(1));
                    let horizon: VersionVector = [upto(1), upto(2)].into_iter().collect();
                    map.collect(&horizon, Portion::UpTo(usize::MAX), &|_, _| false);
                    plain.retain(|_, cell| {
                        tombstones::removed_by(cell).is_none()
                            || !cell.write_ids().all(|written| horizon.contains(&written.dot))
                    });
                }
            }
            plain.retain(|_, cell| cell.all().len() > 0);
            if seq % 100 == 0 {
                versions.push((map.clone(), plain.clone()));
            }
        }
        for (map, plain) in versions.into_iter().chain([(map, plain)]) {
            prop_assert!(map.iter().eq(&plain));
            prop_assert!(map.present().eq(plain.iter().filter(|(_, cell)| !cell.is_removed())));
            prop_assert!(map.decided().eq(plain.iter().filter(|(_, cell)| cell.has_decisions())));
            prop_assert!(map.seek(|it| *it < path(7)).eq(plain.range(path(7)..)));
            prop_assert!(map.marked().eq(plain.iter().filter(|(_, cell)| cell.is_marked())));
            for wins in [Presence::Added, Presence::Removed] {
                let present = plain.iter().filter(|(_, cell)| cell.is_present(wins));
                let bytes: usize = present.map(|(path, _)| path.bytes()).sum();
                prop_assert_eq!(map.present_bytes(wins), bytes);
            }
            let rebuilt: CellMap<_> = plain.into_iter().collect();
            prop_assert!(map.latest_stamp >= rebuilt.latest_stamp);
            prop_assert_eq!(map.totals, rebuilt.totals);
            prop_assert_eq!(map.removals, rebuilt.removals);
            prop_assert_eq!(map.removed, rebuilt.removed);
        }
    }
}
