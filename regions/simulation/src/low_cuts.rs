//! These tests put regions back to snapshots, so that a failover cuts below writes that a region has committed.
//!
//! The home takes transfers between two tables of a group. Whatever is put back, the regions that serve must end with
//! equal data and whole transfers.

use std::sync::Arc;

use tombolo_causality::Session;
use tombolo_datatypes::{DataType, Operation};
use tombolo_region::{Client, ClientContext, Region, RequestError, SubmitError, VerifyError};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{
    Acks, ItemKey, Key, LeaderFollower, LossCause, SemiSync, Strategy, TableDefinition,
    TableGroupName,
};

use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, names};
use crate::{Bug, WorldPlan};

const HOME: RegionIndex = 0;
const FOLLOWER: RegionIndex = 1;
const THIRD: RegionIndex = 2;
const ALL: [RegionIndex; 3] = [HOME, FOLLOWER, THIRD];

const TABLES: [&str; 2] = ["checking", "savings"];
const TRANSFERS: usize = 5;
/// The balances before the transfers, and after them.
const OPENING: [i64; 2] = [100, 0];
const TRANSFERRED: [i64; 2] = [50, 50];

/// Three regions with one account in each table.
struct Bank {
    cluster: Cluster,
}

impl Bank {
    fn open() -> Self {
        let mut cluster = Cluster::start(3, 1);
        cluster.wait_until(|it| it.regions[HOME].cluster().agreement().voters.len() == 3);
        let strategy = Strategy::LeaderFollower(LeaderFollower {
            home: names(3)[HOME],
            acks: Acks::SemiSync(SemiSync { followers: 1 }),
            failover_after_ms: Some(1_500),
            group: Some(TableGroupName::new("bank").unwrap()),
        });
        for table in TABLES {
            cluster.define_as(table, DataType::Counter, strategy);
        }
        for at in ALL {
            cluster.answer_forwarded_calls(at);
        }
        let bank = Self { cluster };
        bank.add(HOME, &OPENING).unwrap();
        bank.cluster.wait_until(Cluster::has_converged);
        bank
    }

    /// Runs `call` in the region `at`.
    fn ask<T: 'static>(&self, at: RegionIndex, call: impl AsyncFnOnce(Region) -> T + 'static) -> T {
        let region = self.cluster.regions[at].clone();
        self.cluster.run_all([(at, async move { call(region).await })]).remove(0)
    }

    /// Adds `amounts` to the first tables, in one transaction.
    fn add(&self, at: RegionIndex, amounts: &[i64]) -> Result<(), RequestError> {
        let write = |(table, amount): (&str, &i64)| ItemWrite {
            table: table.to_owned(),
            key: key(),
            operation: Operation::Increment(*amount),
            condition: None,
            ttl: Ttl::Unnamed,
        };
        let writes: Vec<_> = TABLES.into_iter().zip(amounts).map(write).collect();
        self.ask(at, async move |region| {
            let mut context = ClientContext::new(Hop::First, Session::new());
            let mut client = Client::new(&region, &mut context);
            client.write(&writes, &WriteOptions::default()).await.map(drop)
        })
    }

    /// Makes the transfers. A last write commits only one half of the last transfer.
    fn transfer(&self) {
        for _ in 0..TRANSFERS {
            self.add(HOME, &[-10, 10]).unwrap();
        }
        self.add(HOME, &[0]).unwrap();
    }

    fn crash(&mut self, at: RegionIndex) {
        self.cluster.crash(at, &WorldPlan::single(1, 1));
    }

    fn put_back(&mut self, at: RegionIndex, image: &SimulatedDisk) {
        self.crash(at);
        self.cluster.disks[at].restore(image);
    }

    /// Starts crashed regions at the same time.
    fn start(&mut self, regions: &[RegionIndex]) {
        let starts = regions.iter().map(|at| {
            let disk = Arc::new(self.cluster.disks[*at].for_this_process());
            let settings = self.cluster.regions[*at].settings().clone();
            (*at, Box::pin(async move { Region::start_on(disk, settings).await.unwrap() }))
        });
        for (at, region) in regions.iter().zip(self.cluster.run_all(starts)) {
            self.cluster.regions[*at] = region;
            self.cluster.answer_forwarded_calls(*at);
        }
    }

    /// Does what the doctor advises for a voided region.
    fn replace_directory(&mut self, at: RegionIndex) {
        self.crash(at);
        self.cluster.disks[at] = SimulatedDisk::new(1);
        self.start(&[at]);
        self.settle();
    }

    fn table(&self, at: RegionIndex, name: &str) -> Arc<TableDefinition> {
        Arc::clone(self.cluster.regions[at].data().view().catalog().by_name(name).unwrap())
    }

    /// Waits until the region `at` knows of a serving home other than `former`. Returns the time that passed, in ms.
    fn await_failover(&self, at: RegionIndex, former: RegionIndex) -> u64 {
        self.cluster.wait_until(|_| {
            let reign = &self.table(at, TABLES[0]).reign;
            reign.holder.is_some_and(|holder| holder.replica.region != names(3)[former])
        })
    }

    /// Waits until the tables take a write, all regions have it, and each is either ready or voided.
    fn settle(&self) {
        self.cluster.wait_until(Cluster::is_linked);
        self.cluster.wait_until(|_| ALL.into_iter().any(|at| self.add(at, &[0, 0]).is_ok()));
        // A voided region records its loss, and an empty one meets its peers.
        self.cluster.wait(2_000);
        self.cluster.wait_until(Cluster::has_converged);
        self.cluster.wait_until(|_| self.serving().len() + self.voided().len() == ALL.len());
    }

    fn serving(&self) -> Vec<RegionIndex> {
        let serves = async |it: Region| it.health().is_ready() && it.health().check_data().is_ok();
        ALL.into_iter().filter(|at| self.ask(*at, serves)).collect()
    }

    fn voided(&self) -> Vec<RegionIndex> {
        ALL.into_iter().filter(|at| self.cluster.regions[*at].health().is_voided()).collect()
    }

    fn balances(&self, at: RegionIndex) -> [i64; 2] {
        TABLES.map(|name| {
            let table = self.table(at, name);
            let item = ItemKey { table: table.id, key: key() };
            let state = self.cluster.regions[at].data().view().get(&item).unwrap().unwrap();
            match table.shape.resolver.resolver().visible(&state) {
                tombolo_resolvers::VisibleItem::Value(value, _) => {
                    value.to_json().as_str().parse().unwrap()
                }
                other => panic!("the account is {other:?}"),
            }
        })
    }

    /// Asserts that exactly the regions `serving` serve, with equal digests and these `balances`.
    #[track_caller]
    fn assert_served(&self, serving: &[RegionIndex], balances: [i64; 2]) {
        assert_eq!(self.serving(), serving);
        let digest = |at: usize| self.cluster.regions[at].data().view().digest(None).unwrap();
        for at in serving {
            assert_eq!(self.balances(*at), balances, "region {at}");
            assert_eq!(digest(*at), digest(serving[0]), "region {at}");
        }
    }

    /// Returns the amount of each void write to `savings` that `at` lists, and the writes of its change.
    fn listed(&self, at: RegionIndex) -> Vec<(Option<Operation>, usize)> {
        let table = self.table(at, TABLES[1]);
        let report = self.ask(at, async |it| it.cluster().homes().report(table).await.unwrap());
        let void = report.stranded.into_iter().filter(|write| write.is_void);
        void.map(|write| (write.operation, write.change_writes)).collect()
    }

    /// Returns the region of each loss with the cause `voided` that `at` has on record.
    fn recorded(&self, at: RegionIndex) -> Vec<RegionIndex> {
        let view = self.cluster.regions[at].data().view();
        let losses = view.catalog().losses().as_slice().iter().map(|record| record.loss);
        let voided = losses.filter(|loss| loss.cause == LossCause::Voided);
        voided.map(|loss| names(3).iter().position(|it| *it == loss.region).unwrap()).collect()
    }

    /// Asserts that only `voided` has stopped, and that the others have undone, listed and recorded the transfers.
    #[track_caller]
    fn assert_voided(&self, voided: RegionIndex) {
        let others: Vec<_> = ALL.into_iter().filter(|at| *at != voided).collect();
        self.assert_served(&others, OPENING);
        for at in ALL {
            assert_eq!(self.listed(at), vec![(Some(Operation::Increment(10)), 2); TRANSFERS]);
            assert_eq!(self.recorded(at), [voided]);
        }
        let refusal = self.add(voided, &[1]);
        assert!(matches!(refusal, Err(RequestError::Submit(SubmitError::Voided))), "{refusal:?}");
    }
}

fn key() -> Key {
    Key::new("ann").unwrap()
}

/// Lets only the home and one follower hold the transfers. Then one of them crashes, and the other is put back.
fn after_one_copy_is_lost(crashed: RegionIndex, put_back: RegionIndex) -> Bank {
    let mut bank = Bank::open();
    let image = bank.cluster.disks[put_back].image();
    bank.cluster.set_cuts(|from, _| from == THIRD);
    bank.transfer();
    bank.crash(crashed);
    bank.put_back(put_back, &image);
    // The changes that wait at the cut are lost with their machines.
    bank.cluster.bar(HOME, THIRD);
    bank.cluster.bar(FOLLOWER, THIRD);
    bank.cluster.wait(5_000);
    bank.cluster.set_cuts(|_, _| false);
    bank
}

/// Puts back the follower that confirmed the transfers. The tables fail over before the home returns.
fn after_follower_is_put_back() -> Bank {
    let mut bank = after_one_copy_is_lost(HOME, FOLLOWER);
    bank.start(&[FOLLOWER]);
    bank.await_failover(THIRD, HOME);
    bank.start(&[HOME]);
    bank.settle();
    bank
}

/// Puts all regions back, and starts the followers. Only the home's snapshot has the transfers.
fn after_all_are_put_back() -> Bank {
    let mut bank = Bank::open();
    let [follower, third] = [FOLLOWER, THIRD].map(|at| bank.cluster.disks[at].image());
    bank.transfer();
    bank.cluster.wait_until(Cluster::has_converged);
    let home = bank.cluster.disks[HOME].image();
    for (at, image) in ALL.into_iter().zip([home, follower, third]) {
        bank.put_back(at, &image);
    }
    bank.start(&[FOLLOWER, THIRD]);
    bank
}

#[test]
fn a_home_stops_if_its_follower_is_put_back_and_takes_over() {
    let mut bank = after_follower_is_put_back();
    bank.assert_voided(HOME);

    bank.crash(HOME);
    bank.start(&[HOME]);
    assert_eq!(bank.voided(), [HOME]);
    bank.settle();
    bank.assert_voided(HOME);

    bank.replace_directory(HOME);
    bank.assert_served(&ALL, OPENING);
}

#[test]
fn a_region_that_ignores_a_cut_below_its_commits_is_found() {
    let _bug = Bug::LowCutIgnored.plant();
    let bank = after_follower_is_put_back();
    assert_eq!(bank.serving(), ALL);
    assert_eq!(ALL.map(|at| bank.balances(at)), [[50, 40], OPENING, OPENING]);
}

#[test]
fn a_voided_region_spreads_no_row() {
    let mut bank = after_follower_is_put_back();
    let own = bank.ask(HOME, async |region| region.cluster().verify().await);
    assert_eq!(own.unwrap_err(), VerifyError::Voided);
    let compared = bank.ask(THIRD, async |region| region.cluster().verify().await.unwrap());
    let [with_voided, with_follower] = &compared[..] else { panic!("{compared:?}") };
    assert!(with_voided.reason.as_ref().unwrap().contains("shares no data"), "{with_voided:?}");
    assert!(with_follower.is_identical());
    bank.assert_served(&[FOLLOWER, THIRD], OPENING);

    // An empty region reaches only the voided one at first.
    bank.crash(THIRD);
    bank.cluster.disks[THIRD] = SimulatedDisk::new(1);
    bank.cluster.set_cuts(|from, to| (from, to) == (FOLLOWER, THIRD));
    bank.start(&[THIRD]);
    bank.cluster.wait(10_000);
    assert_eq!(bank.cluster.regions[THIRD].cluster().state_copies(), 0);
    bank.cluster.set_cuts(|_, _| false);
    bank.settle();
    bank.assert_served(&[FOLLOWER, THIRD], OPENING);
}

#[test]
fn a_follower_stops_if_the_home_is_put_back_and_resumes_without_it() {
    let mut bank = after_one_copy_is_lost(FOLLOWER, HOME);
    let before = bank.table(THIRD, TABLES[0]).reign.holder.map(|holder| holder.epoch);
    bank.start(&[HOME]);
    bank.cluster
        .wait_until(|_| bank.table(THIRD, TABLES[0]).reign.holder.map(|it| it.epoch) > before);
    bank.start(&[FOLLOWER]);
    bank.settle();
    bank.assert_voided(FOLLOWER);

    bank.replace_directory(FOLLOWER);
    bank.assert_served(&ALL, OPENING);
}

/// Lets the transfers reach the new home `delay_ms` after its fence. The region that had confirmed them is put back.
fn after_late_transfers(delay_ms: u64) -> Bank {
    let mut bank = Bank::open();
    let image = bank.cluster.disks[THIRD].image();
    bank.cluster.set_cuts(|from, _| from == FOLLOWER);
    bank.transfer();
    bank.put_back(THIRD, &image);
    bank.cluster.bar(THIRD, FOLLOWER);
    bank.cluster.wait(1_000);
    bank.cluster.set_cuts(|from, _| from == HOME);
    bank.start(&[THIRD]);
    bank.cluster.wait_until(|_| bank.table(FOLLOWER, TABLES[0]).reign.takeover.is_some());
    bank.cluster.wait(delay_ms);
    bank.cluster.set_cuts(|from, to| (from, to) == (HOME, THIRD));
    bank.await_failover(THIRD, HOME);
    bank.cluster.wait(2_000);
    bank
}

#[test]
fn a_new_home_stops_if_it_commits_late_writes_before_its_opening_is_agreed() {
    let mut banks = (0..2_000).step_by(50).map(after_late_transfers);
    let mut bank = banks.find(|bank| bank.voided() == [HOME, FOLLOWER]).expect("no delay fits");
    let holder = bank.table(THIRD, TABLES[0]).reign.holder.unwrap();
    assert_eq!(holder.replica.region, names(3)[FOLLOWER]);

    bank.cluster.set_cuts(|_, _| false);
    bank.assert_served(&[THIRD], OPENING);
    bank.replace_directory(HOME);
    bank.assert_served(&[HOME, THIRD], OPENING);
    bank.replace_directory(FOLLOWER);
    bank.assert_served(&ALL, OPENING);
}

#[test]
fn regions_that_are_put_back_wait_for_a_home_that_boots_a_little_later() {
    for late_ms in [0, 5_000, 10_000] {
        let mut bank = after_all_are_put_back();
        bank.cluster.wait(late_ms);
        bank.start(&[HOME]);
        bank.settle();
        bank.assert_served(&ALL, TRANSFERRED);
        assert_eq!(bank.listed(THIRD), []);
    }
}

#[test]
fn a_home_stops_if_all_are_put_back_and_it_boots_after_the_wait() {
    let mut bank = after_all_are_put_back();
    bank.await_failover(THIRD, HOME);
    bank.start(&[HOME]);
    bank.settle();
    bank.assert_voided(HOME);

    bank.replace_directory(HOME);
    bank.assert_served(&ALL, OPENING);
}

#[test]
fn a_majority_fails_over_after_a_power_cut_and_no_region_stops() {
    let mut bank = Bank::open();
    bank.transfer();
    for at in ALL {
        bank.crash(at);
    }
    bank.start(&[FOLLOWER, THIRD]);
    bank.await_failover(THIRD, HOME);
    bank.start(&[HOME]);
    bank.settle();
    bank.assert_served(&ALL, TRANSFERRED);
    assert_eq!(ALL.map(|at| bank.recorded(at).len()), [0; 3]);
}

/// The times are simulated, so they compare exactly.
#[test]
fn a_home_that_was_heard_after_a_restart_is_not_awaited() {
    let pauses_ms = [false, true].map(|restarts| {
        let mut bank = Bank::open();
        if restarts {
            for at in ALL {
                bank.crash(at);
            }
            bank.start(&ALL);
            bank.settle();
        }
        let home = bank.table(THIRD, TABLES[0]).shape.strategy.home();
        assert_eq!(home, Some(names(3)[HOME]));
        bank.crash(HOME);
        bank.await_failover(THIRD, HOME)
    });
    assert!(pauses_ms.iter().all(|pause_ms| *pause_ms < 5_000), "{pauses_ms:?}");
}
