//! These tests check which definitions of an existing table are repetitions.

use super::*;
use crate::fixtures::region;
use crate::{Acks, LeaderFollower, Opening, Preset, Quorum, Reconfiguration, Redundancy, Takeover};

fn with(strategy: Strategy) -> TableShape {
    TableShape { strategy, ..shape(DataType::Register) }
}

fn home_at(name: &str) -> Strategy {
    let home = region(name);
    let acks = Acks::Sync;
    Strategy::LeaderFollower(LeaderFollower { home, acks, failover_after_ms: None, group: None })
}

fn balanced(n: usize) -> Strategy {
    Strategy::Quorum(Quorum::preset(Preset::Balanced, n))
}

fn call(leader: &mut Leader, operation: TableOperation) -> Result<Option<Change>, WriteRefusal> {
    let name = TableName::new("t").unwrap();
    leader.decide_table(1_000, TableCommand { name, operation, condition: None, request: None })
}

fn reconfigure(leader: &mut Leader, change: Reconfiguration) {
    call(leader, TableOperation::Reconfigure(Box::new(change))).unwrap().unwrap();
}

fn is_repetition(leader: &mut Leader, shape: TableShape) -> bool {
    let decided = call(leader, TableOperation::Define(shape));
    assert!(matches!(decided, Ok(None) | Err(WriteRefusal::TableExists)), "{decided:?}");
    decided.is_ok()
}

#[test]
fn the_first_definition_stays_a_repetition_through_every_change() {
    let mut a = leader("a");
    call(&mut a, TableOperation::Define(with(home_at("a")))).unwrap();
    call(&mut a, TableOperation::Alter(Some(Consistency::Session))).unwrap().unwrap();
    assert!(is_repetition(&mut a, with(home_at("a"))));
    for change in [
        Reconfiguration::Home(region("b"), Takeover::Unplanned),
        Reconfiguration::Strategy(balanced(3), None),
        Reconfiguration::Strategy(Strategy::MultiLeader, Some(Consistency::Eventual)),
    ] {
        reconfigure(&mut a, change);
        assert!(is_repetition(&mut a, with(home_at("a"))));
    }
    assert!(is_repetition(&mut a, with(Strategy::MultiLeader)));
    assert!(!is_repetition(&mut a, with(home_at("b"))));
    let counter = TableShape { strategy: home_at("a"), ..shape(DataType::Counter) };
    assert!(!is_repetition(&mut a, counter));
}

#[test]
fn without_a_record_the_oldest_reign_tells_the_first_home() {
    let mut a = leader("a");
    call(&mut a, TableOperation::Define(with(home_at("a")))).unwrap();
    let redundancy = Redundancy { copies: 3, members: 3 };
    let opening = Opening { replica: replica("a"), redundancy, deposed: [].into(), end: None };
    reconfigure(&mut a, Reconfiguration::Open(opening));
    reconfigure(&mut a, Reconfiguration::Home(region("b"), Takeover::Unplanned));
    // A change before protocol 4 left no record.
    let table = TableDefinition::clone(a.catalog().by_name("t").unwrap());
    let mut catalog = Catalog::default();
    catalog.define(TableDefinition { created_with: None, ..table });
    a.replace_catalog(Arc::new(catalog));
    let repeats = ["a", "b", "c"].map(|home| is_repetition(&mut a, with(home_at(home))));
    assert_eq!(repeats, [true, true, false]);
}

#[test]
fn a_preset_is_remembered() {
    let mut a = leader("a");
    call(&mut a, TableOperation::Define(with(balanced(3)))).unwrap();
    assert_eq!(a.catalog().by_name("t").unwrap().shape.strategy, balanced(3));
    for strategy in [balanced(3), balanced(3).without_preset(), balanced(5)] {
        assert!(is_repetition(&mut a, with(strategy)));
    }
}

#[test]
fn a_table_that_was_stored_without_its_preset_is_repeated_only_with_equal_quorums() {
    let mut a = leader("a");
    call(&mut a, TableOperation::Define(with(balanced(3).without_preset()))).unwrap();
    assert!(is_repetition(&mut a, with(balanced(3))));
    assert!(!is_repetition(&mut a, with(balanced(5))));
}

#[test]
fn no_volatile_cache_is_drafted_before_every_member_reads_it() {
    let eviction = crate::EvictionPolicy::Volatile;
    let schema = crate::Schema { bytes_max: Some(1_000), eviction, ..crate::Schema::default() };
    let cache = TableShape { schema: Arc::new(schema), ..shape(DataType::Redis) };
    let mut a = leader("a");
    let refused = functions::call(&mut a, TableOperation::Define(cache.clone()));
    assert_eq!(refused, Err(WriteRefusal::UpgradeNeeded { protocol_min: 6 }));

    let mut catalog = Catalog::default();
    catalog.upgrade(6);
    a.replace_catalog(Arc::new(catalog));
    assert!(matches!(functions::call(&mut a, TableOperation::Define(cache)), Ok(Some(_))));
}
