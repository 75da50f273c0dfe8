//! A cut undoes the writes after it, wherever their items are stored and however they arrived.

mod large_items;
mod low_cuts;

use tombolo_causality::ReplicaId;
use tombolo_datatypes::{Element, ItemState, JsonText};
use tombolo_replication::leader::{
    ItemCommand, Leader, MergeAuthority, TableCommand, TableOperation, WriteCommand,
};
use tombolo_replication::state_transfer::{Donor, PartContent};
use tombolo_replication::tentative::CommitPoint;
use tombolo_replication::{
    Acks, Catalog, Change, Consistency, Cut, LeaderFollower, Opening, Reconfiguration, Redundancy,
    Reign, ReignEnd, Strategy, TableName, TableShape, Takeover,
};
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::StateImporter;
use crate::test_store::replica;

/// A region with one `sync` table, and the item that the tests write.
struct Home {
    region: TestStore,
    item: ItemKey,
}

impl Home {
    fn new(options: OverlayOptions, data_type: DataType, resolver: ResolverKind) -> Self {
        Self::on(TestStore::new(options), data_type, resolver)
    }

    fn on(mut region: TestStore, data_type: DataType, resolver: ResolverKind) -> Self {
        let own = region.leader.replica();
        let led = LeaderFollower {
            home: own.region,
            acks: Acks::Sync,
            failover_after_ms: None,
            group: None,
        };
        let strategy = Strategy::LeaderFollower(led);
        let consistency = Consistency::Eventual;
        let shape =
            TableShape { data_type, resolver, strategy, consistency, schema: Arc::default() };
        let change = region.leader.define(1, &name(), &shape).unwrap().unwrap();
        let item = item(tombolo_replication::TableId(change.dot), "k");
        region.stage(change, None);
        let mut home = Self { region, item };
        home.open(own, None);
        home
    }

    fn counter() -> Self {
        Self::new(NEVER_SEALS, DataType::Counter, ResolverKind::Merge)
    }

    fn reign(&self) -> Reign {
        self.region.leader.catalog().by_id(&self.item.table).unwrap().reign.clone()
    }

    fn reconfigure(&mut self, step: Reconfiguration) {
        let operation = TableOperation::Reconfigure(Box::new(step));
        let command = TableCommand { name: name(), operation, condition: None, request: None };
        let change = self.region.leader.decide_table(1, command).unwrap().unwrap();
        self.region.stage(change, None);
        self.region.commit_and_install();
    }

    fn open(&mut self, replica: ReplicaId, end: Option<ReignEnd>) {
        let redundancy = Redundancy { copies: 3, members: 3 };
        let opening = Opening { replica, redundancy, deposed: [].into(), end };
        self.reconfigure(Reconfiguration::Open(opening));
    }

    /// Moves the home to `to`, which has the former home's changes up to `accepted`.
    fn fail_over(&mut self, to: &str, accepted: u64, cut: Option<Cut>) {
        let former = self.reign().holder.unwrap();
        self.reconfigure(Reconfiguration::Home(replica(to).region, Takeover::Unplanned));
        let table = self.region.leader.catalog().by_id(&self.item.table).unwrap();
        let epoch = former.epoch;
        let fenced_by = table.altered;
        let end = ReignEnd { epoch, replica: former.replica, accepted, fenced_by, cut };
        self.open(replica(to), Some(end));
    }

    fn seq(&self) -> u64 {
        self.region.leader.applied().get(&self.region.leader.replica())
    }

    fn command(&self, operation: Operation, committed: u64) -> WriteCommand {
        let commit_point = Some(CommitPoint { epoch: self.reign().epoch, seq: committed });
        WriteCommand {
            commit_point,
            ..WriteCommand::from(ItemCommand::new(self.item.clone(), operation))
        }
    }

    /// Returns false if the data type or the resolver refuses the operation.
    fn write(&mut self, command: WriteCommand) -> bool {
        let state = self.region.overlay.latest(&command.items[0].item).unwrap();
        let Ok(decided) =
            self.region.leader.decide(self.region.now_ms, command, &[state.as_deref()])
        else {
            return false;
        };
        let state = decided.states().pop();
        self.region.stage(decided.change, state);
        self.region.commit_and_install();
        true
    }

    fn add(&mut self, by: i64, committed: u64) {
        let request = Some(request(by).into());
        assert!(
            self.write(WriteCommand {
                request,
                ..self.command(Operation::Increment(by), committed)
            })
        );
    }

    fn state(&self) -> Option<Arc<ItemState>> {
        self.region.view().get(&self.item).unwrap()
    }

    fn compared(&self) -> Option<ItemState> {
        self.state()?.normalized(&tombolo_causality::VersionVector::new())
    }

    fn value(&self) -> Option<i64> {
        visible(&self.region.view(), &self.item)
    }

    fn void_increments(&self) -> Vec<i64> {
        let view = self.region.view();
        view.void_writes(&self.item.table).unwrap().map(|it| it.unwrap().write.increment).collect()
    }

    fn remembers(&mut self, by: i64) -> bool {
        self.region.repeated(request(by)).is_some()
    }

    fn reopen(self, options: OverlayOptions) -> Self {
        Self { region: self.region.reopen(options), ..self }
    }

    fn repair_from(&mut self, theirs: Arc<ItemState>) -> u64 {
        let TestStore { leader, overlay, .. } = &mut self.region;
        let items = vec![(self.item.key.clone(), theirs)];
        let read_at = leader.applied().clone();
        let repaired = StateImporter { leader, overlay }
            .repair(self.item.table, items, &MergeAuthority::default(), &read_at)
            .unwrap();
        assert!(repaired.skipped.is_empty(), "{repaired:?}");
        repaired.changed
    }
}

fn name() -> TableName {
    TableName::new("t").unwrap()
}

/// The request that increments by `by`.
fn request(by: i64) -> IdempotentRequest {
    let name = i128::from(by).to_le_bytes();
    IdempotentRequest { key: IdempotencyKeyHash(name), hash: RequestHash(name) }
}

fn operations(data_type: DataType) -> [Operation; 5] {
    let json = |text: &str| JsonText::parse(text.as_bytes()).unwrap();
    let one = |text| vec![Element::new(&json(text)).unwrap()];
    let [first, second, third, fourth] = match data_type {
        DataType::Register => ["2", "3", "1", "4"].map(|text| Operation::Put(json(text))),
        DataType::Counter => [2, -3, 1, 4].map(Operation::Increment),
        DataType::Flag => [true, false, true, false].map(Operation::Switch),
        DataType::Redis => {
            [r#""2""#, r#""b""#, r#""1""#, r#""d""#].map(|text| Operation::Put(json(text)))
        }
        DataType::BoundedCounter | DataType::Revisions | DataType::Text => {
            unreachable!("it has no home")
        }
        DataType::Document => [r#"{"a":{"b":1}}"#, r#"{"a":2}"#, r#"{"c":3}"#, "{}"]
            .map(|it| Operation::Put(json(it))),
        DataType::Set => {
            [("1", "9"), ("2", "1"), ("1", "2"), ("3", "9")].map(|(added, removed)| {
                Operation::Elements { added: one(added), removed: one(removed) }
            })
        }
    };
    [first, second, Operation::Delete, third, fourth]
}

#[test]
fn tentative_writes_count_until_they_are_committed() {
    let mut home = Home::counter();
    assert_eq!(home.region.overlay.tentative_bytes(), 0);
    home.add(1, 0);
    assert!(home.region.overlay.tentative_bytes() > 0);
    let point = CommitPoint { epoch: home.reign().epoch, seq: home.seq() };
    home.region.overlay.commit_tentative(&home.item.table, point).unwrap();
    assert_eq!(home.region.overlay.tentative_bytes(), 0);
}

#[test]
fn a_cut_restores_the_state_before_it_under_every_type_and_resolver() {
    for data_type in DataType::ALL.into_iter().filter(|it| !it.has_floor() && !it.is_synced()) {
        for (resolver, kept) in ResolverKind::for_type(data_type)
            .iter()
            // It shares the implementation of `siblings`.
            .filter(|it| **it != ResolverKind::Custom)
            .flat_map(|it| (0..5).map(move |kept| (*it, kept)))
        {
            let options = if kept % 2 == 0 { NEVER_SEALS } else { SEALS_EACH_GROUP };
            let mut home = Home::new(options, data_type, resolver);
            let mut accepted = home.seq();
            let mut expected = None;
            let mut void = 0;
            for (nth, operation) in operations(data_type).into_iter().enumerate() {
                // The commit point lags by one write, so some accepted writes are still tentative.
                let is_written = home.write(home.command(operation, accepted - 1));
                if nth < kept {
                    (accepted, expected) = (home.seq(), home.compared());
                } else {
                    void += usize::from(is_written);
                }
            }
            let mut home = home.reopen(options);
            home.fail_over("next", accepted, Some(Cut::Open));
            for _ in 0..2 {
                let case = format!("{resolver:?} with {kept} writes kept");
                assert_eq!(
                    (home.compared(), home.void_increments().len()),
                    (expected.clone(), void),
                    "{case}"
                );
                assert_eq!(home.state().unwrap().undo_log(), None, "{case}");
                home = home.reopen(options);
            }
        }
    }
}

#[test]
fn a_void_increment_frees_its_key_and_stays_out_of_later_totals() {
    for options in [NEVER_SEALS, SEALS_EACH_GROUP] {
        let mut home = Home::new(options, DataType::Counter, ResolverKind::Merge);
        home.add(1, 0);
        let accepted = home.seq();
        home.add(10, 0);
        home.fail_over("next", accepted, Some(Cut::Open));
        assert_eq!([home.remembers(1), home.remembers(10)], [true, false]);
        let mut home = home.reopen(options);
        assert_eq!([home.remembers(1), home.remembers(10)], [true, false]);
        home.fail_over("here", 0, Some(Cut::Open));
        home.add(10, 0);
        let mut home = home.reopen(options);
        assert_eq!((home.value(), home.void_increments()), (Some(11), vec![10]));
        assert!(home.remembers(10));
    }
}

#[test]
fn a_void_write_to_an_item_that_is_ahead_leaves_no_record() {
    for options in [NEVER_SEALS, SEALS_EACH_GROUP] {
        let mut home = Home::new(options, DataType::Counter, ResolverKind::Merge);
        let mut catalog = Catalog::clone(home.region.leader.catalog());
        catalog.upgrade(tombolo_datatypes::Delta::OWN_TIME_PROTOCOL_MIN);
        home.region.leader.replace_catalog(Arc::new(catalog));
        home.region.overlay.stage_catalog(home.region.leader.catalog()).unwrap();
        home.region.now_ms = 86_400_000;
        home.add(1, 0);
        let accepted = home.seq();
        home.region.now_ms = 2;
        home.add(10, 0);

        let mut home = home.reopen(options);
        let state = home.state().unwrap();
        let write = state.undo_log().unwrap().writes.last().unwrap();
        assert!(write.change_time < write.written.stamp.time());
        assert_eq!(home.region.view().stamp_floor(), write.written.stamp.time());
        home.fail_over("next", accepted, Some(Cut::Open));
        let home = home.reopen(options);
        let records = |by| home.region.overlay.look_up(&request(by).into()).unwrap().records.len();
        assert_eq!([1, 10].map(records), [1, 0]);
    }
}

#[test]
fn without_a_cut_a_stranded_write_stays() {
    let mut home = Home::counter();
    home.add(1, 0);
    home.fail_over("next", 0, None);
    assert_eq!((home.value(), home.remembers(1)), (Some(1), true));
    assert_eq!(home.state().unwrap().undo_log(), None);
}

/// Returns the home's change that increments by `by`, on an item that it has never written.
fn stranded_increment(former: &mut Leader, command: WriteCommand, by: i64) -> Change {
    let command = WriteCommand { request: Some(request(by).into()), ..command };
    former.decide(1, command, &[None]).unwrap().change
}

#[test]
fn a_write_that_arrives_after_its_cut_has_no_effect_and_is_listed() {
    let mut follower = Home::counter();
    follower.fail_over("former", follower.seq(), None);
    let mut former = follower.region.other_region("former");
    let change = stranded_increment(&mut former, follower.command(Operation::Increment(7), 0), 7);
    follower.fail_over("here", 0, Some(Cut::Open));
    follower.region.apply_remote(change);
    follower.region.commit();
    follower.region.install_active();
    let mut follower = follower.reopen(NEVER_SEALS);
    assert_eq!((follower.state(), follower.void_increments()), (None, vec![7]));
    assert!(!follower.remembers(7));
}

#[test]
fn a_repair_neither_revives_a_void_write_nor_commits_a_tentative_one() {
    let mut home = Home::counter();
    home.add(1, 0);
    let accepted = home.seq();
    let lost = home.state().unwrap();
    home.add(10, 0);
    let with_void = home.state().unwrap();
    // The row loses its latest write, and gets it back from a peer.
    home.region.overlay.stage_joined(&home.item, lost).unwrap();
    assert_eq!(home.repair_from(Arc::clone(&with_void)), 1);
    home.region.commit();
    assert_eq!(home.value(), Some(11));
    home.fail_over("next", accepted, Some(Cut::Open));
    assert_eq!((home.repair_from(with_void), home.value()), (0, Some(1)));
}

#[test]
fn a_transfer_revives_no_deletion_that_the_donor_has_collected() {
    for is_committed_here in [false, true] {
        let mut home = Home::new(NEVER_SEALS, DataType::Register, ResolverKind::LastWriteWins);
        let [first, later, delete, ..] = operations(DataType::Register);
        for operation in [first, delete] {
            assert!(home.write(home.command(operation, 0)));
        }
        let table = home.item.table;
        let horizon = home.region.leader.applied().clone();
        let command = home.command(later, home.seq());
        if let Some(point) = command.commit_point.filter(|_| is_committed_here) {
            home.region.overlay.commit_tentative(&table, point).unwrap();
        }
        // The donor's tentative write does not name the deletion.
        let theirs = home.region.leader.decide(2, command, &[None]).unwrap().items.remove(0).state;

        let items = vec![(home.item.key.clone(), Arc::clone(&theirs))];
        let part = PartContent::Items { table, horizon, items };
        let donor = replica("next").region;
        let TestStore { leader, overlay, .. } = &mut home.region;
        StateImporter { leader, overlay }.import(part, &Donor::new(donor)).unwrap();
        home.region.commit();
        assert_eq!(home.state().unwrap().write_ids(), theirs.write_ids(), "{is_committed_here}");
    }
}

#[test]
fn the_commit_point_keeps_undo_logs_short() {
    let mut home = Home::counter();
    for by in 1..=20 {
        home.add(by, home.seq() - 2);
    }
    assert_eq!(home.state().unwrap().undo_log().unwrap().writes.len(), 3);
    let mut other = home.command(Operation::Increment(1), home.seq());
    other.items[0].item = item(home.item.table, "other");
    assert!(home.write(other));
    assert_eq!((home.state().unwrap().undo_log(), home.value()), (None, Some(210)));
}

#[test]
fn a_cut_outlasts_any_number_of_failovers_until_all_members_have_applied_it() {
    let mut home = Home::new(SEALS_EACH_GROUP, DataType::Counter, ResolverKind::Merge);
    home.add(1, 0);
    let old_copy = home.state().unwrap();
    home.fail_over("next", 0, Some(Cut::Open));
    for to in ["here", "next"].repeat(Reign::ENDS_MAX) {
        home.fail_over(to, u64::MAX, None);
    }
    for to in ["here", "next"] {
        assert_eq!(
            (home.reign().ends.len(), home.void_increments()),
            (Reign::ENDS_MAX + 1, vec![1])
        );
        home.region.advance_horizon();
        home.fail_over(to, u64::MAX, None);
    }
    let reign = home.reign();
    assert_eq!(
        (reign.ends.len(), reign.forgotten, home.void_increments()),
        (Reign::ENDS_MAX, 1, vec![])
    );
    assert_eq!((home.repair_from(old_copy), home.value()), (0, None));
}

#[test]
fn an_item_is_full_until_its_writes_are_committed() {
    let mut home = Home::new(NEVER_SEALS, DataType::Register, ResolverKind::LastWriteWins);
    let value = JsonText::from_checked(&format!("\"{}\"", "x".repeat(1 << 19)));
    let point = |seq| CommitPoint { epoch: 1, seq };
    for _ in 0..16 {
        assert!(home.state().is_none_or(|state| !point(0).is_full(&state)));
        home.region.submit(home.command(Operation::Put(value.clone()), 0));
        let group = home.region.group();
        home.region.overlay.publish(&group, home.region.journal.end());
    }
    let state = home.state().unwrap();
    assert!(point(0).is_full(&state) && !point(home.seq() - 1).is_full(&state));
}

#[test]
fn an_index_follows_an_undone_write() {
    for options in [NEVER_SEALS, SEALS_EACH_GROUP] {
        let mut home = Home::new(options, DataType::Register, ResolverKind::LastWriteWins);
        home.region.set_index("t", &["/n"]);
        home.region.commit_and_install();
        let listed = |home: &Home| {
            let rows = home.region.view().examined(home.item.table, &crate::KeyRange::all());
            rows.into_iter().flatten().count()
        };
        let put = |text: &str| Operation::Put(JsonText::parse(text.as_bytes()).unwrap());
        assert!(home.write(home.command(put(r#"{"n":1}"#), 0)));
        let accepted = home.seq();
        assert!(home.write(home.command(put("{}"), 0)));
        assert_eq!(listed(&home), 0);
        home.fail_over("next", accepted, Some(Cut::Open));
        assert_eq!(listed(&home), 1);
        assert_eq!(listed(&home.reopen(options)), 1);
    }
}
