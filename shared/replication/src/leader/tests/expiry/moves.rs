//! Every region gives a function the same inputs, whenever it learns that the table has moved to `custom`.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tombolo_datatypes::{SettleAction, Settlement, WriteId};
use tombolo_resolvers::Siblings;

use super::super::functions::{call, install, moving_to};
use super::*;

impl Site {
    fn move_to_custom(&mut self) {
        self.log.extend(install(&mut self.leader, "f", "x").unwrap());
        self.log.extend(call(&mut self.leader, moving_to("f", None)).unwrap());
    }

    fn put(&mut self, clock_ms: u64, text: &str) {
        let operation = if text == "-" { Operation::Delete } else { put(text) };
        self.write(clock_ms, operation, Ttl::Never).unwrap();
    }

    fn settle(&mut self, clock_ms: u64, action: SettleAction) {
        let lost =
            ResolverKind::LastWriteWins.resolver().all_conflicts(self.state.as_ref().unwrap());
        let settlement = Settlement { element: None, dot: lost[0].lost.written.dot, action };
        self.write(clock_ms, Operation::Settle(settlement), Ttl::Unnamed).unwrap();
    }

    fn inputs(&self) -> Vec<(Option<&JsonText>, WriteId)> {
        self.state.iter().flat_map(|state| Siblings::inputs(state)).collect()
    }
}

/// Returns three regions whose item has these concurrent writes. `-` is a deletion.
fn contested(writes: [&str; 3]) -> [Site; 3] {
    let mut all = sites(&shape(DataType::Register));
    all[0].put(100, "0");
    exchange(&mut all);
    for ((site, text), clock_ms) in all.iter_mut().zip(writes).zip(101..) {
        site.put(clock_ms, text);
    }
    exchange(&mut all);
    all
}

/// Agrees on a horizon that has all changes. Only the first region collects.
fn collect(all: &mut [Site; 3]) {
    for _ in 0..2 {
        exchange(all);
        let horizon = all[0].leader.applied().clone();
        all[0].agree(horizon, Some(200));
    }
    exchange(all);
    all[0].sweep();
}

/// Moves the table, collects, and returns the inputs that every region has.
#[track_caller]
fn moved(all: &mut [Site; 3]) -> String {
    all[0].move_to_custom();
    collect(all);
    assert!(all.iter().all(|site| site.inputs() == all[0].inputs()));
    all[0].inputs().iter().map(|(value, _)| value.map_or("-", JsonText::as_str)).collect()
}

#[test]
fn open_conflicts_become_inputs_and_outlast_collection_and_retention() {
    for writes in [["1", "2", "3"], ["1", "2", "-"], ["-", "-", "3"]] {
        let mut all = contested(writes);
        let conflicts = all[1].leader.applied().clone();
        let conflicts = ExpiredConflicts::new(conflicts, [].into());
        all[1].leader.expire(conflicts);
        assert_eq!(moved(&mut all), writes.concat());
        let item = all[1].read(999);
        assert_eq!((item.value.is_some(), item.conflicts), (true, 0));
    }
}

#[test]
fn settled_writes_are_no_inputs_and_the_next_write_removes_them() {
    for (action, expected) in [(SettleAction::Dismiss, "23"), (SettleAction::Restore, "21")] {
        let mut all = contested(["1", "2", "3"]);
        all[1].settle(110, action);
        assert_eq!(moved(&mut all), expected);
        all[2].put(300, "-");
        assert!(!all[2].state.as_ref().unwrap().is_contested());
        collect(&mut all);
        assert_eq!(all[0].state, None);
    }
}

#[test]
fn a_restored_write_is_no_input_although_a_concurrent_undo_has_reopened_it() {
    let mut all = contested(["1", "2", "3"]);
    all[0].settle(110, SettleAction::Restore);
    all[1].settle(111, SettleAction::Dismiss);
    all[1].settle(112, SettleAction::Undo);
    assert_eq!(moved(&mut all), "21");
}

#[test]
fn a_write_under_the_former_resolver_replaces_only_the_winner_that_it_saw() {
    let mut all = contested(["1", "2", "3"]);
    all[0].move_to_custom();
    all[1].put(110, "4");
    assert_eq!(moved(&mut all), "124");
    all[1].put(300, "5");
    assert_eq!(moved(&mut all), "5");
}

#[test]
fn a_version_names_the_inputs_that_a_write_replaces() {
    let mut all = contested(["1", "2", "3"]);
    moved(&mut all);
    let version = all[0].read(0).version;
    all[1].put(300, "4");
    exchange(&mut all);
    let Site { leader, item, state, .. } = &mut all[0];
    let condition = Some(Condition::version(version));
    let command = ItemCommand { condition, ..ItemCommand::new(item.clone(), put("5")) };
    let decided = leader.decide(301, command, &[state.as_deref()]).unwrap();
    let values = Siblings::inputs(&decided.items[0].state).map(|(it, _)| it.unwrap().as_str());
    assert_eq!(values.collect::<String>(), "45");
}

#[test]
fn an_expired_value_stays_an_input_until_the_last_one_expires() {
    let mut all = sites(&shape(DataType::Register));
    all[0].write(100, put("1"), Ttl::After(400)).unwrap();
    all[1].write(101, put("2"), Ttl::After(10)).unwrap();
    assert_eq!(moved(&mut all), "12");
    assert_eq!([499, 500].map(|now_ms| all[0].read(now_ms).value.is_some()), [true, false]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(38), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_move_commutes_with_writes_settlements_expiry_and_collection(
        steps in prop::collection::vec((0..10_u8, 0..3_usize, any::<u8>(), any::<u8>()), 2..50),
        mover in 0..3_usize,
    ) {
        let (before, after) = steps.split_at(steps.len() / 2);
        for resolver in [ResolverKind::LastWriteWins, ResolverKind::Siblings] {
            let shape = TableShape { resolver, ..shape(DataType::Register) };
            let mut all = laws::run(sites(&shape), &shape, before, 100);
            all[mover].move_to_custom();
            let mut all = laws::run(all, &shape, after, 100 + before.len() as u64);
            laws::check(&shape, &mut all)?;
            let now_ms = all[0].leader.catalog().expiry_ms(0);
            let [a, b, c] = all.each_ref().map(|it| it.read(now_ms).value.map(|_| it.inputs()));
            prop_assert_eq!((&a, &a), (&b, &c));
        }
    }
}
