//! The tables of a group take every step together.

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::{DataType, Pointer};
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::fixtures::{region, replica};
use crate::leader::{Applier, Leader, ReignStep, TableCommand, TableOperation};
use crate::tentative::Fate;
use crate::{
    Acks, Body, Change, Consistency, Cut, IndexDefinition, LeaderFollower, Opening, Redundancy,
    ReignEnd, Schema, Strategy, TableName, TableShape,
};

const COPIES: Redundancy = Redundancy { copies: 3, members: 3 };

fn strategy(home: &str, acks: Acks, group: &str) -> Strategy {
    let home = region(home);
    let group = TableGroupName::new(group);
    Strategy::LeaderFollower(LeaderFollower { home, acks, failover_after_ms: None, group })
}

fn shape(strategy: Strategy) -> TableShape {
    TableShape {
        data_type: DataType::Register,
        resolver: ResolverKind::LastWriteWins,
        strategy,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    }
}

struct Cluster(Leader);

impl Cluster {
    /// Starts with `orders` and `stock` in the group `shop`, and `alone` in none. Region a serves them.
    fn new() -> Self {
        let mut catalog = Catalog::default();
        catalog.upgrade(4);
        let applier = Applier::resume(VersionVector::new(), HybridTimestamp::default(), catalog);
        let mut cluster = Self(Leader::resume(replica("z"), applier));
        for (name, group) in [("orders", "shop"), ("stock", "shop"), ("alone", "")] {
            cluster.define(name, shape(strategy("a", Acks::Sync, group))).unwrap();
        }
        cluster.open("orders", 0);
        cluster.open("alone", 0);
        cluster
    }

    fn table(&self, name: &str) -> &TableDefinition {
        self.0.catalog().by_name(name).unwrap()
    }

    fn call(&mut self, name: &str, operation: TableOperation) -> Result<Option<Change>, String> {
        let name = TableName::new(name).unwrap();
        let command = TableCommand { name, operation, condition: None, request: None };
        self.0.decide_table(1, command).map_err(|refusal| refusal.to_string())
    }

    fn define(&mut self, name: &str, shape: TableShape) -> Result<Option<Change>, String> {
        self.call(name, TableOperation::Define(shape))
    }

    fn alter(&mut self, name: &str, strategy: Strategy) -> Result<Option<Change>, String> {
        let change = Reconfiguration::Strategy(strategy, Some(Consistency::Session));
        self.call(name, TableOperation::Reconfigure(Box::new(change)))
    }

    fn step(&mut self, name: &str, change: Reconfiguration) -> Change {
        let step = ReignStep::after(self.table(name), change);
        self.0.decide_reigns(1, vec![step]).unwrap().unwrap()
    }

    /// Completes the takeover, and cuts the former reign after `accepted`.
    fn open(&mut self, name: &str, accepted: u64) -> Change {
        let table = self.table(name);
        let end = table.reign.holder.map(|former| ReignEnd {
            epoch: former.epoch,
            replica: former.replica,
            accepted,
            fenced_by: Some(table.last_changed_by()),
            cut: Some(Cut::Open),
        });
        let replica = replica(table.shape.strategy.home().unwrap().as_str());
        let opening = Opening { replica, redundancy: COPIES, deposed: [].into(), end };
        self.step(name, Reconfiguration::Open(opening))
    }

    fn fail_over(&mut self, name: &str, to: &str, accepted: u64) {
        self.step(name, Reconfiguration::Home(region(to), Takeover::Unplanned));
        self.open(name, accepted);
    }

    fn fate(&self, name: &str, epoch: u32, seq: u64) -> Fate {
        self.0.catalog().fate(self.table(name), epoch, Dot::new(replica("a"), seq))
    }

    fn shares(&self, one: &str, other: &str) -> bool {
        self.table(one).shares_reign_with(self.table(other))
    }
}

#[test]
fn a_step_of_one_table_is_one_change_of_its_whole_group() {
    let mut cluster = Cluster::new();
    let fewer = Redundancy { copies: 2, members: 3 };
    for step in [
        Reconfiguration::Depose([region("c")].into(), fewer),
        Reconfiguration::Readmit(region("c")),
        Reconfiguration::Replicated(COPIES),
        Reconfiguration::Home(region("b"), Takeover::Planned),
        Reconfiguration::Home(region("c"), Takeover::Forced),
    ] {
        let Body::RedefineMany(tables) = cluster.step("stock", step).body else { panic!() };
        assert_eq!(
            tables.iter().map(|it| it.name.as_str()).collect::<Vec<_>>(),
            ["stock", "orders"]
        );
        assert_eq!(cluster.table("orders").reign, cluster.table("stock").reign);
        assert!(cluster.shares("orders", "stock") && !cluster.shares("orders", "alone"));
    }
    cluster.open("orders", 7);
    for name in ["orders", "stock"] {
        assert_eq!([7, 8].map(|seq| cluster.fate(name, 1, seq)), [Fate::Committed, Fate::Void]);
    }
    assert_eq!(cluster.table("alone").reign.epoch, 1);
}

#[test]
fn a_group_takes_only_the_first_of_its_steps() {
    let mut cluster = Cluster::new();
    let steps = [("orders", "b"), ("stock", "c")].map(|(name, to)| {
        let moved = Reconfiguration::Home(region(to), Takeover::Planned);
        ReignStep::after(cluster.table(name), moved)
    });
    cluster.0.decide_reigns(1, steps.to_vec()).unwrap().unwrap();
    let stock = cluster.table("stock");
    assert_eq!((stock.shape.strategy.home(), stock.reign.epoch), (Some(region("b")), 2));
    assert_eq!(cluster.0.decide_reigns(1, steps.to_vec()), Ok(None));
}

#[test]
fn a_strategy_changes_for_the_group_and_a_consistency_for_one_table() {
    let mut cluster = Cluster::new();
    cluster.alter("orders", strategy("b", Acks::Async, "shop")).unwrap();
    let stock = &cluster.table("stock").shape;
    assert_eq!(*stock, shape(strategy("b", Acks::Async, "shop")));
    assert!(cluster.shares("orders", "stock"));
    assert_eq!(cluster.define("stock", shape(strategy("a", Acks::Sync, "shop"))), Ok(None));
}

#[test]
fn a_new_table_adopts_the_reign_of_its_group() {
    let mut cluster = Cluster::new();
    cluster.fail_over("orders", "b", 0);
    for (name, home) in [("present", "b"), ("first", "a")] {
        let requested = shape(strategy(home, Acks::Sync, "shop"));
        cluster.define(name, requested.clone()).unwrap().unwrap();
        assert!(cluster.shares(name, "orders") && cluster.table(name).is_writable_by(replica("b")));
        assert_eq!(cluster.table(name).original(), requested);
    }
    let refused = [("c", Acks::Sync), ("b", Acks::Async)]
        .map(|(home, acks)| cluster.define("other", shape(strategy(home, acks, "shop"))));
    let expected = ["`home` b", "`acks` sync"].map(|setting| {
        Err(format!("group \"shop\" has {setting}; all its tables must have the same strategy"))
    });
    assert_eq!(refused, expected);
}

#[test]
fn a_joining_table_keeps_its_cuts_and_no_epoch_goes_back() {
    let mut cluster = Cluster::new();
    cluster.fail_over("alone", "b", 5);
    let joined = strategy("a", Acks::Sync, "shop");
    assert!(cluster.alter("alone", joined).unwrap_err().contains("only while both serve"));
    cluster.fail_over("alone", "a", 0);
    cluster.alter("alone", joined).unwrap();
    for name in ["alone", "orders", "stock"] {
        let reign = &cluster.table(name).reign;
        assert_eq!((reign.epoch, reign.takeover), (4, Some(Takeover::Planned)));
    }
    // The home fails before it has opened the common epoch.
    cluster.fail_over("stock", "c", 20);
    assert!(cluster.shares("alone", "orders"));
    let fates = |name, epoch| [6, 21].map(|seq| cluster.fate(name, epoch, seq));
    assert_eq!(fates("alone", 1), [Fate::Void, Fate::Void]);
    assert_eq!(fates("alone", 3), [Fate::Committed, Fate::Void]);
    assert_eq!(fates("orders", 1), [Fate::Committed, Fate::Void]);
}

#[test]
fn only_the_last_table_leaves_a_group() {
    let mut cluster = Cluster::new();
    let elsewhere = ["", "other"].map(|group| strategy("a", Acks::Sync, group));
    for left in elsewhere.into_iter().chain([Strategy::MultiLeader]) {
        assert!(cluster.alter("orders", left).unwrap_err().contains("cannot leave"));
    }
    cluster.call("stock", TableOperation::Drop).unwrap();
    cluster.alter("orders", elsewhere[0]).unwrap();
    assert_eq!(cluster.table("orders").group(), None);
}

#[test]
fn a_group_has_few_tables_and_small_schemas() {
    let mut cluster = Cluster::new();
    let plain = shape(strategy("a", Acks::Sync, "shop"));
    let fields = vec![Pointer::parse(&format!("/{}", "x".repeat(200))).unwrap(); 30];
    let indexes = [("large".to_owned(), IndexDefinition { fields })].into();
    let large =
        TableShape { schema: Arc::new(Schema { indexes, ..Schema::default() }), ..plain.clone() };
    let defined = ["l1", "l2", "l3"].map(|name| cluster.define(name, large.clone()).is_ok());
    assert_eq!(defined, [true, true, false]);
    for nth in 4..GROUP_TABLES_MAX {
        cluster.define(&format!("t{nth}"), plain.clone()).unwrap();
    }
    let full = Err("group \"shop\" cannot have more than 16 tables".to_owned());
    assert_eq!(cluster.define("last", plain.clone()), full);
    assert_eq!(cluster.alter("alone", plain.strategy), full);
}

#[test]
fn a_group_with_too_many_cuts_merges_in_all_its_tables() {
    let mut cluster = Cluster::new();
    for _ in 0..=GROUP_CUTS_MAX / 2 {
        cluster.fail_over("orders", "a", 0);
    }
    for name in ["orders", "stock"] {
        let cuts: Vec<_> = cluster.table(name).reign.ends.iter().map(|end| end.cut).collect();
        assert_eq!(cuts[GROUP_CUTS_MAX / 2 - 1..], [Some(Cut::Open), None]);
    }
}
