//! The pruning of an idle item ends its conflicts, and changes nothing that a reader or a writer relies on.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tombolo_datatypes::redis::{Draft, Kind};
use tombolo_datatypes::{Element, Outcome, SettleAction, Settlement};

use super::laws::{check, operation, run};
use super::*;
use crate::{Gate, Schema};

impl Site {
    pub(super) fn plan(&self, expired: &VersionVector) -> Option<Pruning> {
        let catalog = self.leader.catalog();
        Pruning::plan(catalog, &self.item, self.state.as_ref()?, expired, catalog.expiry_ms(0))
    }

    pub(super) fn commit(&mut self, pruning: Pruning) -> Option<usize> {
        let states = [self.state.clone()];
        let pruned = self.leader.prune(1, &WriteCommand::default(), vec![pruning], &states);
        let Pruned { decided, conflicts } = pruned.unwrap()?;
        self.state = Some(Arc::clone(&decided.items[0].state));
        self.log.push(decided.change);
        Some(conflicts)
    }

    /// Prunes the item as if all changes had expired. Returns the number of ended conflicts, if there is a change.
    pub(super) fn prune(&mut self) -> Option<usize> {
        let pruning = self.plan(self.leader.applied())?;
        self.commit(pruning)
    }

    fn outcomes(&self) -> Vec<Outcome> {
        let table = self.leader.catalog().by_id(&self.item.table).unwrap();
        let states = self.state.iter();
        let lost = states.flat_map(|state| table.shape.resolver.resolver().all_conflicts(state));
        lost.map(|lost| lost.outcome).collect()
    }

    fn settle_first(&mut self, action: SettleAction) {
        let state = self.state.clone().unwrap();
        let lost = ResolverKind::LastWriteWins.resolver().all_conflicts(&state)[0].lost.written;
        let settlement = Settlement { element: None, dot: lost.dot, action };
        self.write(200, Operation::Settle(settlement), Ttl::Unnamed).unwrap();
    }
}

pub(super) fn upgrade(all: &mut [Site; 3]) {
    for Site { leader, .. } in all {
        let mut catalog = Catalog::clone(leader.catalog());
        catalog.upgrade(Gate::NEWEST);
        leader.replace_catalog(Arc::new(catalog));
    }
}

pub(super) fn newest_sites(table: &TableShape) -> [Site; 3] {
    let mut all = sites(table);
    upgrade(&mut all);
    all
}

/// Returns regions that have made these writes concurrently, in this order of time.
pub(super) fn contested(table: &TableShape, writes: [(Operation, Ttl); 2]) -> [Site; 3] {
    let mut all = newest_sites(table);
    for ((site, clock_ms), (operation, ttl)) in all.iter_mut().zip(100..).zip(writes) {
        site.write(clock_ms, operation, ttl).unwrap();
    }
    exchange(&mut all);
    all
}

fn contested_register(resolver: ResolverKind) -> [Site; 3] {
    let table = TableShape { resolver, ..shape(DataType::Register) };
    contested(&table, [(put("1"), Ttl::Never), (put("2"), Ttl::Never)])
}

#[test]
fn a_deleted_item_is_collected_once_its_conflicts_are_pruned() {
    for (data_type, values) in [
        (DataType::Register, ["1", "2"]),
        (DataType::Redis, [r#""1""#, r#""2""#]),
        (DataType::Document, [r#"{"a":{"b":{"c":1}}}"#, r#"{"a":2}"#]),
    ] {
        let mut all = newest_sites(&shape(data_type));
        all[0].write(100, put(values[0]), Ttl::Never).unwrap();
        all[1].write(101, put(values[1]), Ttl::Never).unwrap();
        all[1].write(102, Operation::Delete, Ttl::Never).unwrap();
        exchange(&mut all);
        assert_eq!(all[2].prune(), Some(1), "{data_type}");
        exchange(&mut all);
        let horizon = all[0].leader.applied().clone();
        all[0].agree(horizon, None);
        exchange(&mut all);
        for site in &mut all {
            site.sweep();
            assert_eq!(site.state, None, "{data_type}");
        }
    }
}

#[test]
fn only_an_item_whose_changes_have_all_expired_is_pruned() {
    let mut all = contested_register(ResolverKind::LastWriteWins);
    let expired = all[0].leader.applied().clone();
    let planned = all[0].plan(&expired).unwrap();
    all[0].write(200, put("3"), Ttl::Never).unwrap();
    assert_eq!(all[0].plan(&expired), None);
    assert_eq!(all[0].commit(planned), None);
    assert_eq!(all[0].prune(), Some(1));
    assert_eq!(all[0].prune(), None);
}

#[test]
fn siblings_and_restored_values_stay_and_dismissed_ones_go() {
    assert_eq!(contested_register(ResolverKind::Siblings)[0].prune(), None);
    let [mut restoring, mut dismissing, _] = contested_register(ResolverKind::LastWriteWins);
    restoring.settle_first(SettleAction::Restore);
    assert_eq!(restoring.prune(), None);
    restoring.settle_first(SettleAction::Undo);
    assert_eq!(restoring.shows(200), Some(("2".into(), None)));
    dismissing.settle_first(SettleAction::Dismiss);
    assert_eq!(dismissing.prune(), Some(1));
}

#[test]
fn a_version_of_a_register_outlasts_a_pruning_but_no_write() {
    let [mut site, ..] = contested_register(ResolverKind::LastWriteWins);
    let version = site.read(0).version;
    let matches = |site: &Site| {
        site.state.as_ref().unwrap().has_version(&version, site.leader.catalog().horizon())
    };
    site.prune().unwrap();
    assert!(site.read(0).version != version && matches(&site));
    site.write(200, put("2"), Ttl::Never).unwrap();
    assert!(!matches(&site));
}

#[test]
fn a_pruning_is_not_mistaken_for_a_deletion() {
    let element = || vec![Element::new(&JsonText::from(1)).unwrap()];
    let add = Operation::Elements { added: element(), removed: Vec::new() };
    let remove = Operation::Elements { added: Vec::new(), removed: element() };
    for (data_type, [one, other]) in [
        (DataType::Flag, [put("true"), put("false")]),
        (DataType::Set, [add, remove]),
        (DataType::Document, [put(r#"{"a":1}"#), put(r#"{"a":2}"#)]),
    ] {
        let [mut site, ..] = contested(&shape(data_type), [(one, Ttl::Never), (other, Ttl::Never)]);
        assert!(site.log.iter().flat_map(Change::deltas).all(|item| !item.delta.is_pruning()));
        site.prune().unwrap();
        let delta = &site.log.last().unwrap().deltas()[0].delta;
        assert!(delta.is_pruning());
        assert_eq!(delta.operation(None), None, "{data_type}");
    }
}

#[test]
fn a_flag_that_only_its_losing_write_keeps_from_expiring_stays() {
    let table = TableShape { resolver: ResolverKind::DisableWins, ..shape(DataType::Flag) };
    for mut site in contested(&table, [(put("false"), Ttl::After(5)), (put("true"), Ttl::Never)]) {
        site.prune();
        assert_eq!(site.shows(200), Some(("false".into(), None)));
    }
}

#[test]
fn a_register_keeps_the_deadline_of_its_winner_and_of_a_concurrent_write() {
    let writes = [(put("1"), Ttl::Never), (put("2"), Ttl::After(500))];
    let mut all = contested(&shape(DataType::Register), writes);
    assert!(!all[1].plan(all[1].leader.applied()).unwrap().needs_all_members());
    all[1].prune().unwrap();
    assert_eq!(all[1].shows(200), Some(("2".into(), Some(601))));
    all[2].write(200, put("3"), Ttl::After(10)).unwrap();
    exchange(&mut all);
    assert!(all.iter().all(|site| site.shows(200) == Some(("3".into(), Some(210)))));
}

#[test]
fn only_a_hidden_kind_waits_for_all_members() {
    let writes = [r#"{"a":1}"#, r#"{"a":2}"#].map(|value| (put(value), Ttl::After(500)));
    let [document, ..] = contested(&shape(DataType::Document), writes);
    assert!(!document.plan(document.leader.applied()).unwrap().needs_all_members());

    let mut hash = Draft::new(None, 0);
    hash.insert(Kind::Hash, b"field"[..].into(), b"secret"[..].into());
    let writes = [(hash.into_operation().unwrap(), Ttl::Never), (put(r#""2""#), Ttl::Never)];
    let [mut key, ..] = contested(&shape(DataType::Redis), writes);
    assert!(key.plan(key.leader.applied()).unwrap().needs_all_members());
    assert_eq!(key.prune(), Some(1));
    assert!(!key.state.unwrap().is_contested());
}

#[test]
fn a_pruning_of_many_conflicts_is_bounded_and_the_next_one_continues() {
    let names = (0..1_500).map(|nth| JsonText::string(&format!("{nth:0400}")));
    let elements: Vec<_> = names.map(|name| Element::new(&name).unwrap()).collect();
    let add = Operation::Elements { added: elements.clone(), removed: Vec::new() };
    let remove = Operation::Elements { added: Vec::new(), removed: elements };
    let [mut site, ..] =
        contested(&shape(DataType::Set), [(add, Ttl::Never), (remove, Ttl::Never)]);
    let first = site.prune().unwrap();
    assert!((1_000..1_500).contains(&first), "{first}");
    assert_eq!(site.prune(), Some(1_500 - first));
}

#[test]
fn a_table_s_own_retention_replaces_the_region_s() {
    let schema = Arc::new(Schema { conflict_retention_s: Some(60), ..Schema::default() });
    let table = TableShape { schema, ..shape(DataType::Register) };
    let [mut site, ..] = contested(&table, [(put("1"), Ttl::Never), (put("2"), Ttl::Never)]);
    let all = site.leader.applied().clone();
    for (conflicts, left) in [
        (ExpiredConflicts::new(all.clone(), [(30, all.clone())].into()), 1),
        (ExpiredConflicts::new(VersionVector::new(), [(60, all)].into()), 0),
    ] {
        site.leader.expire(conflicts);
        site.write(200, put("3"), Ttl::Never).unwrap();
        assert_eq!(site.outcomes().len(), left);
    }
}

/// Returns the value and the deadline that a reader gets.
fn shown(site: &Site) -> Option<(ItemValue, Option<u64>)> {
    let item = site.read(site.leader.catalog().expiry_ms(0));
    Some((item.value?, item.expires_at_ms))
}

pub(super) fn tables() -> impl Iterator<Item = TableShape> {
    let tables = DataType::ALL.into_iter().flat_map(|data_type| {
        let resolvers = ResolverKind::for_type(data_type).iter();
        resolvers.map(move |resolver| TableShape { resolver: *resolver, ..shape(data_type) })
    });
    tables.filter(Pruning::covers)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, rng_seed: RngSeed::Fixed(41), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_pruning_alters_no_value_and_no_concurrent_write(
        steps in prop::collection::vec((0..10_u8, 0..3_usize, any::<u8>(), any::<u8>()), 1..25),
        choice in any::<u8>(),
    ) {
        for table in tables() {
            let [mut pruned, mut kept] = [(); 2].map(|()| run(newest_sites(&table), &table, &steps, 100));
            exchange(&mut pruned);
            exchange(&mut kept);
            let Some(pruning) = pruned[0].plan(pruned[0].leader.applied()) else { continue };
            let may_race = !pruning.needs_all_members();
            pruned[0].commit(pruning);
            prop_assert_eq!(shown(&pruned[0]), shown(&kept[0]), "{:?}", table);
            prop_assert!(!pruned[0].outcomes().contains(&Outcome::Dismissed), "{:?}", table);
            prop_assert_eq!(pruned[0].prune(), None, "{:?}", table);
            for all in [&mut pruned, &mut kept] {
                let concurrent = operation(&all[1], &table, choice, 100);
                // Some operations do not fit the item, and leave no trace.
                all[1].write(100, concurrent, Ttl::Unnamed).ok();
                check(&table, all)?;
            }
            // A restoration in a document also uncovers the losing writes beside it.
            let restores_field = table.data_type == DataType::Document && choice % 8 == 1;
            if may_race && !restores_field {
                let value = |site: &Site| shown(site).map(|_| site.shows(site.leader.catalog().expiry_ms(0)));
                prop_assert_eq!(value(&pruned[2]), value(&kept[2]), "{:?}", table);
                prop_assert!(pruned[2].outcomes().len() <= kept[2].outcomes().len(), "{:?}", table);
            }
        }
    }
}
