//! Regions join and leave a space under load, while links are cut and processes crash.
//!
//! The copies are real regions. The test keeps the list in the place of `default`, and tells it to each region late.
//! It erases a disk as soon as the list says so, without the search for unshipped writes that a server makes.

mod supervisor;

use core::cell::RefCell;
use std::env;
use std::rc::Rc;

use tombolo_causality::Session;
use tombolo_datatypes::{JsonText, Operation};
use tombolo_region::{Client, ClientContext};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};
use tombolo_replication::space::{CopyState, Outside, Space, SpaceCopy, SpaceId};
use tombolo_replication::{Acks, ItemKey, Key, LeaderFollower, Strategy};

use self::supervisor::Supervisor;
use crate::events::{Events, ObservedEvent};
use crate::log_lines::LogLines;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, TABLE, names};
use crate::{Random, WorldPlan};

const SEEDS: u64 = 2;
const REGIONS: usize = 3;
const HOMED: &str = "homed";
const TICK_MS: u64 = 100;
const FAULTY_TICKS: usize = 40;
const SETTLING_TICKS_MAX: usize = 1_200;

/// The first founder leaves. It returns beside a new region. Two leave at once. One joins while another leaves.
const GOALS: [&[RegionIndex]; 5] = [&[1], &[0, 1, 2], &[2], &[0, 2], &[0, 1]];

struct ChangingSpace {
    cluster: Cluster,
    events: Events,
    plan: WorldPlan,
    random: Random,
    space: Space,
    version: u64,
    supervisors: Vec<Supervisor>,
    acknowledged: Rc<RefCell<Vec<(&'static str, Key)>>>,
}

impl ChangingSpace {
    /// Founds the space in the first two regions.
    fn found(seed: u64, events: Events) -> Self {
        let plan = WorldPlan::single(seed, 1);
        let names = names(REGIONS);
        let copy = |&region| SpaceCopy { region, state: CopyState::Erased, since: 0 };
        let mut test = Self {
            cluster: Cluster::idle(REGIONS, &plan),
            events,
            plan,
            random: Random::new(!seed),
            space: Space {
                id: SpaceId(1),
                name: "eu".parse().unwrap(),
                founders: names[..2].to_vec(),
                copies: names.iter().map(copy).collect(),
                witness: None,
                outside: Outside::Relay,
                is_dropped: false,
            },
            version: 0,
            supervisors: (0..REGIONS).map(|at| Supervisor::new(at, &names)).collect(),
            acknowledged: Rc::default(),
        };
        test.set_state(0, CopyState::Founding);
        test.set_state(1, CopyState::Founding);
        test.settle();
        test.cluster.regions = test.supervisors.iter().filter_map(Supervisor::region).collect();
        test.cluster.wait_until(Cluster::is_linked);
        test.cluster.define(TABLE, Strategy::MultiLeader);
        let home = LeaderFollower {
            home: names[0],
            acks: Acks::Async,
            failover_after_ms: None,
            group: None,
        };
        test.cluster.define(HOMED, Strategy::LeaderFollower(home));
        test.cluster.regions.clear();
        test
    }

    fn set_state(&mut self, at: RegionIndex, state: CopyState) {
        self.version += 1;
        self.space.copies[at].state = state;
        self.space.copies[at].since = self.version;
    }

    fn change(&mut self, goal: &[RegionIndex]) {
        for at in 0..REGIONS {
            match (self.space.copies[at].state.runs(), goal.contains(&at)) {
                (false, true) => self.set_state(at, CopyState::Joining),
                (true, false) => self.set_state(at, CopyState::Leaving),
                _ => {}
            }
        }
        for _ in 0..FAULTY_TICKS {
            self.disturb();
            self.write();
            self.tick();
        }
        self.cluster.set_cuts(|_, _| false);
        self.settle();
    }

    fn disturb(&mut self) {
        let at = self.random.index(REGIONS);
        match self.random.below(24) {
            0 => self.supervisors[at].crash(&mut self.cluster, &self.plan),
            1 => self.cluster.set_cuts(|from, to| from == at && to != at),
            2 => self.cluster.set_cuts(|from, to| from == at && to == (at + 1) % REGIONS),
            3..=6 => self.cluster.set_cuts(|_, _| false),
            _ => {}
        }
    }

    /// Writes also in a leaving region, as a request does that has passed the gate earlier.
    fn write(&mut self) {
        for (at, supervisor) in self.supervisors.iter().enumerate() {
            let has_joined = self.space.copies[at].state != CopyState::Joining;
            let Some(region) = supervisor.region().filter(|_| has_joined) else { continue };
            let table = self.random.pick([TABLE, HOMED]);
            let key = Key::new(&self.random.next_u64().to_string()).unwrap();
            let write = ItemWrite {
                table: table.to_owned(),
                key: key.clone(),
                operation: Operation::Put(JsonText::from_checked("1")),
                condition: None,
                ttl: Ttl::Unnamed,
            };
            let acknowledged = Rc::clone(&self.acknowledged);
            self.cluster.spawn(at, async move {
                let mut context = ClientContext::new(Hop::First, Session::new());
                let written = Client::new(&region, &mut context)
                    .write(&[write], &WriteOptions::default())
                    .await;
                if written.is_ok() {
                    acknowledged.borrow_mut().push((table, key));
                }
            });
        }
    }

    /// Lets some regions report and learn the list, and then lets time pass.
    fn tick(&mut self) {
        for at in 0..REGIONS {
            if !self.random.one_in(3) {
                continue;
            }
            for finished in self.supervisors[at].follow(&self.space, &mut self.cluster, &self.plan)
            {
                if let Some(listed) = self.space.copies.iter().position(|copy| *copy == finished) {
                    self.set_state(listed, finished.state.after_report().unwrap());
                }
            }
        }
        self.cluster.wait(TICK_MS);
    }

    /// Waits until the change has ended, and every member has every acknowledged write.
    fn settle(&mut self) {
        for _ in 0..SETTLING_TICKS_MAX {
            if !self.space.is_settled() {
                self.write();
            } else if (0..REGIONS).all(|at| self.fault_of(at).is_none()) {
                return;
            }
            self.tick();
        }
        let faults: Vec<_> = (0..REGIONS).map(|at| self.fault_of(at)).collect();
        let mut lines = Vec::new();
        while let Some(event) = self.events.next() {
            if let ObservedEvent::Logged(at, line) = event {
                lines.push(format!("{at}: {line}"));
            }
        }
        lines.extend(self.supervisors.iter().map(Supervisor::describe));
        panic!(
            "TOMBOLO_SEED={}: {:?}\n{faults:?}\n{}",
            self.plan.seed,
            self.space.copies,
            lines.join("\n")
        );
    }

    fn fault_of(&self, at: RegionIndex) -> Option<String> {
        if !self.space.copies[at].state.runs() {
            return None;
        }
        let Some(region) = self.supervisors[at].region() else {
            return Some("it does not run".to_owned());
        };
        let members = region.cluster().members();
        if self.space.copies.iter().any(|copy| members.contains(copy.region) != copy.state.runs()) {
            return Some("its members are not the listed ones".to_owned());
        }
        let view = region.data().view();
        let home = view.catalog().by_name(HOMED).and_then(|table| table.shape.strategy.home());
        if home.is_some_and(|home| !members.contains(home)) {
            return Some("the home has left".to_owned());
        }
        for (table, key) in self.acknowledged.borrow().iter() {
            let item = view
                .catalog()
                .by_name(table)
                .map(|table| ItemKey { table: table.id, key: key.clone() });
            if item.is_none_or(|item| view.get(&item).unwrap().is_none()) {
                return Some(format!("it lacks {key:?} of {table}"));
            }
        }
        None
    }
}

#[test]
fn no_change_of_regions_loses_an_acknowledged_write() {
    let chosen = env::var("TOMBOLO_SEED").map(|seed| seed.parse::<u64>().unwrap());
    for seed in chosen.map_or(1..=SEEDS, |seed| seed..=seed) {
        let events = Events::default();
        let lines = LogLines { events: events.clone(), logs_events: true };
        let _logging = tracing::subscriber::set_default(lines);
        let mut test = ChangingSpace::found(seed, events);
        for goal in GOALS {
            test.change(goal);
        }
        for table in [TABLE, HOMED] {
            assert!(test.acknowledged.borrow().iter().any(|(written, _)| *written == table));
        }
    }
}
