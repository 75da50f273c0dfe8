//! The director takes the steps of a scenario, in place of random faults.

use std::io;

use tombolo_datatypes::{JsonText, Operation};
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{ItemWrite, Returns};
use tombolo_replication::{Consistency, Strategy};

use super::World;
use crate::clients::PendingRequest;
use crate::clients::short_key;
use crate::coverage::FaultKind;
use crate::invariant::Invariant;
use crate::network::RegionIndex;
use crate::region::ProcessState;
use crate::request::ClientOperation;
use crate::scenario::{ItemCall, Step};
use crate::scheduled_event::{FaultFollowUp, ScheduledEvent};

/// The interval at which a step is tried again, in µs.
const RETRY_US: u64 = 20_000;

/// The number and the size of the values of [`Step::Fill`].
const FILL_VALUES: u64 = 12;
const FILL_BYTES: usize = 2_000;

/// The progress of a scenario.
#[derive(Debug, Default)]
pub(super) struct Director {
    /// The number of finished steps.
    done: usize,
    /// The time at which the present step began.
    since_us: u64,
    /// The requests that the present step has sent.
    sent: u64,
    /// The source of distinct values.
    values: u64,
    /// True if clients send no requests of their own.
    pub(super) is_quiet: bool,
}

impl World {
    /// Returns the step that the world has yet to finish, if it has a scenario.
    pub(super) fn next_step(&self) -> Option<Step> {
        self.env.plan.scenario?.steps.get(self.director.done).copied()
    }

    /// Takes the steps that are possible now. The world heals after the last, unless a workload still runs.
    pub(super) fn direct(&mut self) {
        if self.healed {
            return;
        }
        self.repair_joining_regions();
        while let Some(step) = self.next_step() {
            if !self.try_step(step) {
                return self.env.queue.schedule(self.env.now_us + RETRY_US, ScheduledEvent::Fault);
            }
            self.env.log(|| format!("step done: {step:?}"));
            let director = &mut self.director;
            (director.done, director.sent) = (director.done + 1, 0);
            director.since_us = self.env.now_us;
        }
        if self.workload.is_none() {
            self.env.plan.run_ms = self.env.now_ms();
            self.heal();
        }
    }

    /// Returns true if the step is finished.
    fn try_step(&mut self, step: Step) -> bool {
        match step {
            Step::Quiet => self.director.is_quiet = true,
            Step::Ready => return self.is_ready(),
            Step::Equal => return self.is_ready() && self.have_equal_vectors(),
            Step::Wait(ms) => return self.env.now_us >= self.director.since_us + ms * 1_000,
            Step::Until(paths) => {
                return paths.iter().all(|path| self.env.coverage.has_path(*path));
            }
            Step::Expect(..) => {}
            Step::Inject(fault, region) => return self.inject_and_count(fault, region),
            Step::Cut(one, other) => self.cut_both_ways(one, other),
            Step::CutOffHome => {
                let home = self.home_with_failover();
                return home
                    .is_some_and(|home| self.inject_and_count(FaultKind::RegionCutOff, home));
            }
            Step::PutBackWithoutHome => {
                let Some(home) = self.home_with_failover() else { return false };
                self.put_back_during_outage(home);
            }
            Step::Mend => self.mend(),
            Step::Truncate(is_on) => self.handles.wire.with(|state| {
                state.network.conditions.truncate_one_in = u64::from(is_on);
            }),
            Step::LoseAnswers => self.env.plan.faults.push(FaultKind::AnswerLost),
            Step::Kill(region) => self.keep_down(region, false),
            Step::Start(region) => self.let_start(region),
            Step::StartAndCrash(region) => {
                self.crash_in_recovery(region, 5);
                self.let_start(region);
            }
            Step::Open(region) => return self.regions[region].open().is_some(),
            Step::Corrupt(region) => {
                let corrupted = self.corrupt(region);
                self.env.check(corrupted.map_err(|e| Invariant::Alive.violated(e.to_string())));
            }
            Step::FillDisk(region) => {
                self.fill_disk(region, 0);
                self.env.coverage.fault(FaultKind::DiskFull);
            }
            Step::Copy(region) => self.copy_directory(region),
            Step::PutBack(region) => self.follow_up(FaultFollowUp::Image { region }),
            Step::Exchange(region) => self.follow_up(FaultFollowUp::Before { region }),
            Step::BackUp(region) => return self.back_up(region),
            Step::Restore(region) => self.follow_up(FaultFollowUp::Backup { region }),
            Step::Return(region) => {
                let name = self.regions[region].name;
                if self.has_member_command(name) || !self.add_back(name, true) {
                    return false;
                }
                self.env.coverage.fault(FaultKind::RegionReturned);
            }
            Step::Compare(region) => return self.compare(region),
            Step::Ask(client, region, call) => {
                return self.ask((client, region), 1, |value| operation(call, value));
            }
            Step::Fill(region) => {
                return self.ask((region, region), FILL_VALUES, |value| {
                    let text = JsonText::from_checked(&format!("\"{value:0FILL_BYTES$}\""));
                    request(vec![write("latest", &format!("large{value}"), Operation::Put(text))])
                });
            }
        }
        true
    }

    fn is_ready(&self) -> bool {
        let is_defined = if self.workload.is_some() {
            self.env.now_us >= super::workload::SETUP_US
        } else {
            self.tables_left.is_empty()
        };
        is_defined && self.is_whole()
    }

    pub(super) fn home_with_failover(&self) -> Option<RegionIndex> {
        let view = self.regions[0].view()?;
        view.catalog().iter().find_map(|table| match &table.shape.strategy {
            Strategy::LeaderFollower(led) => led.failover_after_ms.and(self.env.index_of(led.home)),
            _ => None,
        })
    }

    /// Sends `count` requests, one after the other. Returns true once the last is answered.
    fn ask(
        &mut self,
        (client, region): (usize, RegionIndex),
        count: u64,
        kind: impl Fn(u64) -> ClientOperation,
    ) -> bool {
        if self.clients[client].pending.is_some() {
            return false;
        }
        let director = &mut self.director;
        if director.sent == count {
            return true;
        }
        (director.sent, director.values) = (director.sent + 1, director.values + 1);
        let kind = kind(director.values);
        let consistency = Consistency::Session;
        self.clients[client].region = region;
        let request = self.clients[client].request(PendingRequest {
            number: 0,
            kind,
            consistency,
            retries: 0,
        });
        self.send(client, request);
        false
    }

    fn corrupt(&mut self, region: RegionIndex) -> io::Result<()> {
        let damaged = &mut self.regions[region];
        assert!(matches!(damaged.state, ProcessState::Down), "only a killed region is corrupted");
        damaged.disk_may_be_damaged = true;
        damaged.disk().open("state.redb")?.write_all_at(&[0xff; 512], 0)
    }
}

fn operation(call: ItemCall, value: u64) -> ClientOperation {
    let table = "latest";
    let name = "k0";
    let put = || Operation::Put(JsonText::from_checked(&format!("\"directed{value}\"")));
    let writes = match call {
        ItemCall::Read => return ClientOperation::Read { table, key: short_key(name) },
        ItemCall::Settle(verdict) => {
            return ClientOperation::Settle { table, key: short_key(name), verdict };
        }
        ItemCall::Put => vec![write(table, name, put())],
        ItemCall::Create => {
            vec![ItemWrite { condition: Some(Condition::Absent), ..write(table, name, put()) }]
        }
        ItemCall::Delete => vec![write(table, name, Operation::Delete)],
        ItemCall::Pair => vec![write(table, "m0", put()), write("siblings", "m1", put())],
        ItemCall::Enable(table, name) => vec![write(table, name, Operation::Switch(true))],
        ItemCall::Disable(table, name) => vec![write(table, name, Operation::Switch(false))],
    };
    request(writes)
}

fn write(table: &str, name: &str, operation: Operation) -> ItemWrite {
    ItemWrite {
        table: table.to_owned(),
        key: short_key(name),
        operation,
        condition: None,
        ttl: tombolo_replication::request::Ttl::Unnamed,
    }
}

fn request(writes: Vec<ItemWrite>) -> ClientOperation {
    ClientOperation::Write { writes, returns: Returns::Value, named: None, is_global: false }
}
