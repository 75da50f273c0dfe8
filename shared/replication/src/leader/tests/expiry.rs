//! These tests check deadlines, writes to expired items, and their collection.

mod documents;
mod keeping;
mod laws;
mod moves;
mod pruning;

use super::*;
use crate::request::{Item, ItemValue, Ttl};
use crate::tentative::CommitPoint;
use crate::{ExpiryTimes, Holder, Redundancy};

/// A leader with the state of one item, and the changes that it has applied.
struct Site {
    leader: Leader,
    item: ItemKey,
    state: Option<Arc<ItemState>>,
    log: Vec<Change>,
}

fn sites(shape: &TableShape) -> [Site; 3] {
    let mut a = leader("a");
    let defined = a.define(1, &TableName::new("t").unwrap(), shape).unwrap().unwrap();
    let item = ItemKey { table: TableId(defined.dot), key: Key::new("k").unwrap() };
    [a, leader("b"), leader("c")].map(|mut leader| {
        leader.apply(&defined, no_state).unwrap();
        Site { leader, item: item.clone(), state: None, log: Vec::new() }
    })
}

impl Site {
    fn write(&mut self, clock_ms: u64, operation: Operation, ttl: Ttl) -> Result<(), WriteRefusal> {
        let item = ItemCommand { ttl, ..ItemCommand::new(self.item.clone(), operation) };
        let commit_point = Some(CommitPoint { epoch: 1, seq: 0 });
        let command = WriteCommand { commit_point, clock_ms, ..item.into() };
        let mut states = [self.state.clone()];
        let mut decided = Vec::new();
        self.leader.delete_expired(clock_ms, &command, &mut states, &mut decided).unwrap();
        let written = self.leader.decide(clock_ms, command, &[states[0].as_deref()]);
        assert!(written.is_ok() || decided.is_empty(), "a refused write has deleted the item");
        decided.push(written?);
        for Decided { change, items, .. } in decided {
            self.state = Some(Arc::clone(&items[0].state));
            self.log.push(change);
        }
        Ok(())
    }

    /// Applies the first `max` changes that it lacks of `log`.
    fn receive(&mut self, log: &[Change], max: usize) {
        let applied = self.leader.applied().clone();
        for change in log.iter().filter(|it| !applied.contains(&it.dot)).take(max) {
            let state = self.state.clone();
            let applied =
                self.leader.apply(change, |_| Ok::<_, Infallible>(state.clone())).unwrap();
            assert_eq!(applied.quarantined, None);
            self.state = applied.states.into_iter().map(|it| Arc::new(it.1)).next().or(state);
            self.log.push(change.clone());
        }
    }

    fn agree(&mut self, horizon: VersionVector, due_ms: Option<u64>) {
        self.log.extend(self.leader.decide_horizon(1, horizon, due_ms).unwrap());
    }

    fn sweep(&mut self) {
        let horizon = self.leader.catalog().horizon_in(&self.item.table);
        self.state = self.state.take().and_then(|state| state.without_tombstones(horizon));
    }

    fn read(&self, now_ms: u64) -> Item {
        let resolver = self.leader.catalog().by_id(&self.item.table).unwrap().shape.resolver;
        let at = |state: &ItemState| Item::at(self.item.clone(), state, resolver, now_ms);
        self.state.as_deref().map_or(Item::absent(self.item.clone()), at)
    }

    /// Returns the value and the deadline.
    fn shows(&self, now_ms: u64) -> Option<(String, Option<u64>)> {
        let item = self.read(now_ms);
        let ItemValue::Json(text, _) = item.value? else { panic!("no single value") };
        Some((text.as_str().to_owned(), item.expires_at_ms))
    }
}

fn exchange(sites: &mut [Site; 3]) {
    for from in 0..3 {
        let log = sites[from].log.clone();
        for site in &mut *sites {
            site.receive(&log, usize::MAX);
        }
    }
}

#[test]
fn a_put_sets_the_deadline_and_other_writes_keep_it() {
    let [mut a, ..] = sites(&shape(DataType::Flag));
    a.write(100, put("true"), Ttl::After(50)).unwrap();
    a.write(110, Operation::Switch(false), Ttl::Unnamed).unwrap();
    assert_eq!((a.shows(149), a.shows(150)), (Some(("false".into(), Some(150))), None));
    a.write(120, Operation::Switch(true), Ttl::After(10)).unwrap();
    assert_eq!(a.shows(120), Some(("true".into(), Some(130))));
    a.write(125, put("true"), Ttl::Unnamed).unwrap();
    assert_eq!(a.shows(999), Some(("true".into(), None)));
}

#[test]
fn a_write_that_creates_an_item_takes_the_tables_default() {
    let schema = Arc::new(crate::Schema { ttl_ms: Some(30), ..crate::Schema::default() });
    let [mut a, ..] = sites(&TableShape { schema, ..shape(DataType::Counter) });
    a.write(100, Operation::Increment(5), Ttl::Unnamed).unwrap();
    a.write(129, Operation::Increment(1), Ttl::Unnamed).unwrap();
    assert_eq!(a.shows(129), Some(("6".into(), Some(130))));
    assert_eq!(
        a.write(130, Operation::Delete, Ttl::Unnamed),
        Err(OperationError::NoSuchItem.into())
    );
    assert_eq!(a.log.len(), 2);
    a.write(130, Operation::Increment(1), Ttl::Unnamed).unwrap();
    assert_eq!(a.shows(130), Some(("1".into(), Some(160))));
    a.write(131, Operation::Increment(1), Ttl::Never).unwrap();
    assert_eq!(a.shows(999), Some(("2".into(), None)));
}

#[test]
fn a_merged_item_has_the_latest_of_concurrent_deadlines() {
    for (other, expected) in
        [(Ttl::After(20), Some(150)), (Ttl::After(90), Some(190)), (Ttl::Never, None)]
    {
        let mut all = sites(&shape(DataType::Counter));
        all[0].write(100, Operation::Increment(1), Ttl::After(50)).unwrap();
        all[1].write(100, Operation::Increment(2), other).unwrap();
        exchange(&mut all);
        assert!(all.iter().all(|site| site.shows(100) == Some(("3".into(), expected))));
        all[2].write(101, Operation::Increment(0), Ttl::After(4)).unwrap();
        exchange(&mut all);
        assert!(all.iter().all(|site| site.shows(101) == Some(("3".into(), Some(105)))));
    }
}

#[test]
fn a_concurrent_deletion_does_not_keep_an_item() {
    let mut all = sites(&shape(DataType::Counter));
    all[0].write(90, Operation::Increment(5), Ttl::Never).unwrap();
    exchange(&mut all);
    all[0].write(100, Operation::Delete, Ttl::Unnamed).unwrap();
    all[1].write(100, Operation::Increment(2), Ttl::After(10)).unwrap();
    exchange(&mut all);
    let c = &mut all[2];
    assert_eq!((c.shows(109), c.shows(110)), (Some(("2".into(), Some(110))), None));
    c.write(110, Operation::Increment(1), Ttl::Unnamed).unwrap();
    assert_eq!(c.shows(999), Some(("1".into(), None)));
}

#[test]
fn a_registers_winner_keeps_its_own_deadline_and_its_loser_outlives_it() {
    let mut all = sites(&shape(DataType::Register));
    all[0].write(100, put("1"), Ttl::Never).unwrap();
    all[1].write(101, put("2"), Ttl::After(9)).unwrap();
    exchange(&mut all);
    let c = &mut all[2];
    assert_eq!((c.shows(109), c.shows(110)), (Some(("2".into(), Some(110))), None));
    c.write(120, put("3"), Ttl::Unnamed).unwrap();
    assert_eq!((c.shows(999), c.read(999).conflicts), (Some(("3".into(), None)), 1));
}

#[test]
fn permanent_winners_refuse_a_lifetime() {
    for resolver in [ResolverKind::FirstWriteWins, ResolverKind::Max, ResolverKind::Min] {
        let [mut a, ..] = sites(&TableShape { resolver, ..shape(DataType::Register) });
        let refused = a.write(1, put("1"), Ttl::After(1));
        assert_eq!(refused, Err(WriteRefusal::ExpiryUnsupported { kind: resolver.name() }));
    }
}

#[test]
fn an_item_is_collected_once_every_region_has_applied_the_announced_time() {
    let mut all = sites(&shape(DataType::Counter));
    all[1].write(100, Operation::Increment(5), Ttl::After(10)).unwrap();
    exchange(&mut all);
    let times = |site: &Site| site.leader.catalog().expiry_times();
    let seen = all[0].leader.applied().clone();
    all[0].agree(seen.clone(), Some(200));
    all[0].agree(seen, Some(300));
    all[0].sweep();
    assert_eq!(times(&all[0]), ExpiryTimes { announced_ms: 200, expired_ms: 0 });
    assert!(all[0].state.is_some());
    exchange(&mut all);
    all[0].agree(all[0].leader.applied().clone(), None);
    all[0].sweep();
    assert_eq!((times(&all[0]).expired_ms, &all[0].state), (200, &None));
    // This region has not collected the item, and its clock says that the item lives.
    all[2].write(105, Operation::Increment(1), Ttl::After(10)).unwrap();
    exchange(&mut all);
    assert!(all.iter().all(|site| site.shows(200) == Some(("1".into(), Some(210)))));
}

#[test]
fn a_state_join_keeps_an_item_whose_deadline_a_tentative_write_has_extended() {
    let mut all = sites(&shape(DataType::Document));
    let replica = replica("b");
    let redundancy = Redundancy { copies: 2, members: 3 };
    for Site { leader, item, .. } in &mut all {
        let mut catalog = Catalog::clone(leader.catalog());
        let mut table = TableDefinition::clone(catalog.by_id(&item.table).unwrap());
        table.reign.epoch = 1;
        table.reign.holder =
            Some(Holder { replica, epoch: 1, redundancy, survives_failover: true });
        catalog.redefine(&table);
        leader.replace_catalog(Arc::new(catalog));
    }
    all[1].write(100, put(r#"{"a":1}"#), Ttl::After(10)).unwrap();
    exchange(&mut all);
    all[0].agree(all[0].leader.applied().clone(), None);
    exchange(&mut all);
    all[0].agree(all[0].leader.applied().clone(), Some(200));
    let announced = all[0].leader.applied().clone();
    all[1].write(105, put(r#"{"a":1,"b":2}"#), Ttl::After(895)).unwrap();
    exchange(&mut all);
    all[0].agree(announced, None);

    let Site { leader, item, state, .. } = &all[0];
    let state = state.as_deref().unwrap();
    assert_eq!(leader.catalog().expiry_times().expired_ms, 200);
    assert_eq!(state.committed().collectable_at(), Some(110));
    let join = |ours, theirs| {
        leader.join(item, ours, theirs, &MergeAuthority::default(), JoinScope::Applied).unwrap()
    };
    assert_eq!(join(None, state).as_ref(), Some(state));
    assert_eq!(join(Some(state), &ItemState::new(DataType::Document)), None);
}

/// A change that fits in no frame would block its stream.
#[test]
fn an_expired_item_that_no_change_can_delete_refuses_writes_until_it_is_collected() {
    let limits = ItemLimits { change_bytes_max: 1 << 20, ..Default::default() };
    let mut sites = sites(&shape(DataType::Document));
    sites = sites.map(|site| Site { leader: site.leader.with_limits(limits), ..site });
    sites[0].write(100, put("{}"), Ttl::After(50)).unwrap();
    exchange(&mut sites);
    sites[0].write(110, Operation::Delete, Ttl::Unnamed).unwrap();
    // Each write adds a member, and the deletion hides them all.
    for nth in 0..4 {
        let merge = format!(r#"{{"merge":{{"{nth}{}":1}}}}"#, "n".repeat(300_000));
        let value = Operation::Patch(JsonText::from_checked(&merge));
        sites[1].write(110, value, Ttl::After(40)).unwrap();
    }
    exchange(&mut sites);
    let [a, ..] = &mut sites;
    let item = ItemCommand::new(a.item.clone(), put("{}"));
    let command = WriteCommand { clock_ms: 150, ..item.into() };
    let mut deletions = Vec::new();
    let deleted = a.leader.delete_expired(150, &command, &mut [a.state.clone()], &mut deletions);
    assert_eq!((deleted, deletions.len()), (Err(OperationError::ExpiredTooLarge.into()), 0));
    for _ in 0..2 {
        a.agree(a.leader.applied().clone(), Some(150));
    }
    a.write(160, put("{}"), Ttl::Unnamed).unwrap();
    assert_eq!(a.shows(160), Some(("{}".into(), None)));
}
