//! Only a write of a value moves a deadline. Prunings, dismissals and undos keep it.

use proptest::prelude::*;
use proptest::strategy::Strategy;
use proptest::test_runner::RngSeed;
use tombolo_datatypes::{Outcome, SettleAction, Settlement};

use super::laws::{Step, check, operation, run};
use super::pruning::{contested, newest_sites, tables, upgrade};
use super::*;

impl Site {
    /// Settles the `nth` of the conflicts that `action` fits, if there is one.
    fn settle_nth(&mut self, clock_ms: u64, action: SettleAction, nth: u8) {
        let Some(state) = self.state.clone() else { return };
        let table = self.leader.catalog().by_id(&self.item.table).unwrap();
        let mut conflicts = table.shape.resolver.resolver().all_conflicts(&state);
        let fitting = if action == SettleAction::Undo { Outcome::Dismissed } else { Outcome::Open };
        conflicts.retain(|lost| lost.outcome == fitting);
        let Some(lost) = conflicts.iter().cycle().nth(nth.into()) else { return };
        let element = lost.element.cloned();
        let settlement = Settlement { element, dot: lost.lost.written.dot, action };
        // The conflicts of an expired item cannot be settled.
        self.write(clock_ms, Operation::Settle(settlement), Ttl::Unnamed).ok();
    }

    /// Prunes, dismisses, or undoes a dismissal. It leaves out the prunings that wait for all members.
    fn tidy(&mut self, clock_ms: u64, choice: u8) {
        match choice % 5 {
            0 | 1 => self.settle_nth(clock_ms, SettleAction::Dismiss, choice / 5),
            2 => self.settle_nth(clock_ms, SettleAction::Undo, choice / 5),
            _ => {
                let planned = self.plan(self.leader.applied());
                if let Some(pruning) = planned.filter(|it| !it.needs_all_members()) {
                    self.commit(pruning);
                }
            }
        }
    }

    fn collectable_at(&self) -> Option<u64> {
        self.state.as_ref()?.collectable_at()
    }
}

/// The choices of [`Site::tidy`].
const DISMISS: u8 = 0;
const UNDO: u8 = 2;
const PRUNE: u8 = 3;

/// Returns regions whose flag is on by a write with `winning`, while a write with `losing` has switched it off.
fn flag(winning: Ttl, losing: Ttl) -> [Site; 3] {
    contested(&shape(DataType::Flag), [(put("true"), winning), (put("false"), losing)])
}

#[test]
fn a_flag_does_not_expire_after_its_conflict_is_dismissed() {
    let mut all = flag(Ttl::After(5), Ttl::Never);
    for (at, choice) in [(0, DISMISS), (1, UNDO), (2, DISMISS)] {
        all[at].tidy(200, choice);
        assert!(all[at].log.last().unwrap().deltas()[0].delta.keeps_deadlines());
        exchange(&mut all);
        assert!(all.iter().all(|site| site.shows(999) == Some(("true".into(), None))));
    }
    assert_eq!(all[1].prune(), None);
    all[2].write(300, put("true"), Ttl::After(5)).unwrap();
    assert_eq!(all[2].collectable_at(), Some(305));
}

#[test]
fn a_concurrent_write_sets_or_shortens_the_deadline() {
    for ttl in [Ttl::Never, Ttl::After(500)] {
        for choice in [DISMISS, PRUNE] {
            let mut all = flag(ttl, ttl);
            all[0].tidy(200, choice);
            all[2].write(200, put("true"), Ttl::After(10)).unwrap();
            exchange(&mut all);
            for site in &all {
                assert_eq!(site.shows(200), Some(("true".into(), Some(210))));
                assert_eq!(site.collectable_at(), Some(210));
            }
        }
    }
}

#[test]
fn a_pruned_loser_does_not_keep_an_expired_register_from_being_collected() {
    let mut all = newest_sites(&shape(DataType::Register));
    all[0].write(100, put("1"), Ttl::Never).unwrap();
    let log = all[0].log.clone();
    all[2].receive(&log, usize::MAX);
    all[2].write(101, put("2"), Ttl::Never).unwrap();
    all[1].write(102, put("3"), Ttl::After(8)).unwrap();
    exchange(&mut all);
    assert_eq!(all[0].collectable_at(), None);
    all[0].tidy(200, PRUNE);
    exchange(&mut all);
    assert!(all.iter().all(|site| site.collectable_at() == Some(110)));
}

#[test]
fn a_pruning_leaves_the_deadlines_of_a_set_with_a_concurrent_deletion() {
    let mut all = newest_sites(&shape(DataType::Set));
    all[0].write(90, put("[1]"), Ttl::Never).unwrap();
    exchange(&mut all);
    all[0].write(100, Operation::Delete, Ttl::Unnamed).unwrap();
    all[1].write(101, put("[1]"), Ttl::After(9)).unwrap();
    exchange(&mut all);
    assert_eq!(all[2].collectable_at(), None);
    assert_eq!(all[2].prune(), Some(1));
    assert_eq!(all[2].shows(109), Some(("[1]".into(), Some(110))));
    assert_eq!(all[2].collectable_at(), None);
}

#[test]
fn a_dismissal_from_before_the_upgrade_keeps_its_meaning() {
    let mut all = sites(&shape(DataType::Flag));
    all[0].write(100, put("true"), Ttl::After(5)).unwrap();
    all[1].write(101, put("false"), Ttl::Never).unwrap();
    exchange(&mut all);
    all[2].tidy(102, DISMISS);
    assert_eq!(all[2].log.last().unwrap().protocol_min(), crate::Gate::OLDEST);
    exchange(&mut all);
    upgrade(&mut all);
    assert_eq!(all[2].shows(104), Some(("true".into(), Some(105))));
}

#[test]
fn the_pruning_of_an_item_with_a_deadline_waits_for_the_upgrade() {
    let mut all = sites(&shape(DataType::Register));
    all[0].write(100, put("1"), Ttl::After(50)).unwrap();
    all[1].write(101, put("2"), Ttl::After(4)).unwrap();
    exchange(&mut all);
    assert_eq!(all[2].prune(), None);
    upgrade(&mut all);
    assert_eq!(all[2].prune(), Some(1));
    assert_eq!(all[2].log.last().unwrap().protocol_min(), 6);
    assert_eq!(all[2].shows(104), Some(("2".into(), Some(105))));
}

/// The regions that have a losing write when one of them prunes or dismisses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Spread {
    Everywhere,
    /// A region that lacks it may remove the winner, and only a loser that is left would then show. So these
    /// histories delete nothing.
    Anywhere,
}

/// Takes `steps` in two clusters, of which only one prunes and dismisses. Readers must see no difference.
fn compare(table: &TableShape, steps: &[Step], spread: Spread) -> Result<(), TestCaseError> {
    let mut tidied = newest_sites(table);
    let mut plain = newest_sites(table);
    for (now_ms, &(kind, at, one, other)) in (100..).zip(steps) {
        for all in [&mut tidied, &mut plain] {
            match kind {
                0..5 => write((all, at), table, now_ms, (one, other), spread),
                5..8 => deliver(all, usize::from(one % 3), at),
                _ if spread == Spread::Everywhere => (0..3).for_each(|to| deliver(all, at, to)),
                _ => {}
            }
        }
        if kind >= 8 {
            tidied[at].tidy(now_ms, one);
        }
        let shown = |all: &[Site; 3]| all.each_ref().map(|site| site.shows(now_ms));
        prop_assert_eq!(shown(&tidied), shown(&plain), "{:?} {:?} at {}", table, spread, now_ms);
    }
    check(table, &mut tidied)?;
    exchange(&mut plain);
    let now_ms = 100 + steps.len() as u64;
    prop_assert_eq!(tidied[0].shows(now_ms), plain[0].shows(now_ms), "{:?} {:?}", table, spread);
    Ok(())
}

/// Writes a value in the region `at`, and settles nothing.
fn write(
    (all, at): (&mut [Site; 3], usize),
    table: &TableShape,
    now_ms: u64,
    (one, other): (u8, u8),
    spread: Spread,
) {
    let may_delete = spread == Spread::Everywhere;
    let plain = one | 6;
    let choice = match one % 8 {
        0 if !may_delete => plain,
        1 => plain,
        // The members of a lost object bear on the next write of an object in its place.
        3..6 if table.data_type == DataType::Document => plain,
        _ => one,
    };
    let ttl = match other % 4 {
        0 => Ttl::Never,
        1 => Ttl::Unnamed,
        2 if may_delete => Ttl::After(1 + u64::from(other / 16)),
        _ => Ttl::After(100 + u64::from(other)),
    };
    // Beside a concurrent deletion, a flag's superseded loser counts as a write that never expires.
    let is_sequential = table.data_type == DataType::Flag && choice % 8 == 0;
    if is_sequential {
        exchange(all);
    }
    let operation = operation(&all[at], table, choice, now_ms);
    // Some operations do not fit the item, and leave no trace.
    all[at].write(now_ms, operation, ttl).ok();
    if is_sequential {
        exchange(all);
    }
}

fn deliver(all: &mut [Site; 3], from: usize, to: usize) {
    let log = all[from].log.clone();
    all[to].receive(&log, usize::MAX);
}

fn steps(count_max: usize) -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec((0..11_u8, 0..3_usize, any::<u8>(), any::<u8>()), 1..count_max)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, rng_seed: RngSeed::Fixed(43), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn prunings_and_dismissals_change_no_value_and_no_deadline(steps in steps(40)) {
        for table in tables().filter(TableShape::allows_expiry) {
            compare(&table, &steps, Spread::Everywhere)?;
            // Most commands of Redis can delete.
            if table.data_type != DataType::Redis {
                compare(&table, &steps, Spread::Anywhere)?;
            }
        }
    }

    /// These histories also have restores, nested fields, wrong clocks, collections, and the changes of an earlier protocol.
    #[test]
    fn regions_converge_across_the_upgrade_and_no_pruning_or_dismissal_shows(
        before in steps(12),
        rounds in prop::collection::vec((steps(8), 0..3_usize, any::<u8>()), 1..6),
    ) {
        for table in tables().filter(TableShape::allows_expiry) {
            let mut all = run(sites(&table), &table, &before, 100);
            upgrade(&mut all);
            for (from_ms, (steps, at, choice)) in (112..).step_by(8).zip(&rounds) {
                all = run(all, &table, steps, from_ms);
                let site = &mut all[*at];
                let now_ms = site.leader.catalog().expiry_ms(0);
                let shown = site.shows(now_ms);
                site.tidy(now_ms, *choice);
                prop_assert_eq!(site.shows(now_ms), shown, "{:?}", table);
            }
            check(&table, &mut all)?;
        }
    }
}
