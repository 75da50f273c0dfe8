//! These tests drive the scheduler as the leader does, and compare the whole trace of what happens.

mod loads;
mod turns;

use tombolo_causality::Dot;
use tombolo_datatypes::Work;

use super::*;
use crate::{Key, TableId};

const CACHE_BYTES: usize = 1_000;
const LIMITS: Limits = Limits {
    waiting_max: 4,
    group_changes: 3,
    turns: TurnLimits { small: Work(16), turn: Work(100), slice: Work(400) },
};

/// A message that writes one item.
#[derive(Clone, Copy, Debug)]
struct Write {
    name: &'static str,
    key: &'static str,
    work: usize,
    sender: Sender,
}

fn write(name: &'static str, key: &'static str) -> Write {
    Write { name, key, work: 1, sender: Sender::Writer }
}

/// The place of an item that is not both small and in memory.
#[derive(Clone, Copy, Debug)]
enum Item {
    InDatabase,
    OnDisk(usize),
    Pinned,
}

/// A leader without storage. It records each step.
struct Driver {
    scheduler: Scheduler<Write>,
    pressure: Pressure,
    items: Vec<(&'static str, Item)>,
    preparing: Option<Held<Write>>,
    /// True if the next prepared changes turn out to be outdated.
    outdates: bool,
    trace: Vec<String>,
}

fn table() -> TableId {
    TableId(Dot::new("a:0000000000000001:0".parse().unwrap(), 1))
}

impl Driver {
    fn new(items: &[(&'static str, Item)]) -> Self {
        Self {
            scheduler: Scheduler::new(LIMITS),
            pressure: Pressure {
                status: LeaderStatus::Open,
                backlog: Backlog::None,
                is_disk_short: false,
                pinned: PinnedBytes::default(),
                cache_bytes_max: CACHE_BYTES,
            },
            items: items.to_vec(),
            preparing: None,
            outdates: false,
            trace: Vec::new(),
        }
    }

    fn send(&mut self, writes: &[Write]) -> String {
        for message in writes {
            self.start(Held { ticket: Ticket::new(message.sender), message: *message });
            self.perform_outputs();
        }
        self.poll()
    }

    /// Performs the outputs, and returns the trace since the last call.
    fn poll(&mut self) -> String {
        self.perform_outputs();
        core::mem::take(&mut self.trace).join("; ")
    }

    fn perform_outputs(&mut self) {
        while let Some(output) = self.scheduler.poll(&self.pressure) {
            match output {
                Output::Resume(held) => self.start(held),
                Output::Refuse(message, cause) => {
                    self.trace.push(format!("{} refused {cause:?}", message.name));
                }
                other => self.trace.push(format!("{other:?}")),
            }
        }
        self.scheduler.check_invariants();
    }

    fn needs(&self, held: &Held<Write>) -> Needs {
        let large = |unloaded: &[&str], bytes| {
            Needs::LargeItems(LargeItems {
                unloaded: unloaded.iter().map(|key| key.as_bytes().to_vec()).collect(),
                unpinned: PinnedBytes::of(bytes),
                is_below_pin_size: (1..10).contains(&bytes),
            })
        };
        match self.items.iter().find(|(key, _)| *key == held.message.key) {
            Some((_, Item::InDatabase)) if held.ticket.may_wait_for_rows() => Needs::Rows,
            Some((key, Item::OnDisk(bytes))) => large(&[key], *bytes),
            Some((_, Item::Pinned)) => large(&[], 0),
            _ => Needs::Nothing,
        }
    }

    fn start(&mut self, held: Held<Write>) {
        match self.scheduler.start(&held.ticket, self.needs(&held), &self.pressure) {
            Start::Now => self.run(held),
            Start::After(wait) => self.hold(held, wait),
        }
    }

    fn run(&mut self, mut held: Held<Write>) {
        let Write { name, key, work, .. } = held.message;
        if self.pressure.status == LeaderStatus::Ending {
            return self.trace.push(format!("{name} fails"));
        }
        if held.ticket.is_prepared() && !self.outdates {
            self.scheduler.stage_prepared(&mut held.ticket);
            return self.trace.push(format!("{name} staged"));
        }
        let table = table();
        let key = Key::new(key).unwrap();
        let mut items = [(&table, &key)].into_iter();
        match self.scheduler.pace(&mut held.ticket, Work(work), &mut items, &self.pressure) {
            Pace::After(wait) => self.hold(held, wait),
            pace => {
                self.trace.push(format!("{name} {pace:?}"));
                if pace == Pace::Prepare {
                    self.preparing = Some(held);
                }
            }
        }
    }

    fn hold(&mut self, Held { ticket, message }: Held<Write>, wait: Wait) {
        let reason = format!("{wait:?}").replace("(LoadId", "").replace("))", ")");
        self.trace.push(format!("{} waits {reason}", message.name));
        self.scheduler.hold(ticket, message, wait);
    }

    /// Ends a load, after which the items of `keys` are in memory.
    fn end_load(&mut self, id: u64, keys: &[&str]) -> String {
        self.items.retain(|(key, _)| !keys.contains(key));
        let EndedLoad { owner, sharers } = self.scheduler.end_load(LoadId(id));
        owner.into_iter().chain(sharers).for_each(|held| self.start(held));
        self.poll()
    }

    fn store_layer(&mut self, backlog: Backlog) -> String {
        self.pressure.backlog = backlog;
        self.pressure.pinned = PinnedBytes::default();
        self.scheduler.handle_layer_stored();
        self.poll()
    }

    fn timer(&mut self, now_ms: u64) -> String {
        self.scheduler.handle_timer(now_ms, &self.pressure);
        self.poll()
    }
}

#[test]
fn a_small_write_causes_no_output() {
    assert_eq!(Driver::new(&[]).send(&[write("a", "k"), write("b", "k")]), "a AtOnce; b AtOnce");
}

#[test]
fn a_backlog_delays_large_writes_first_then_peers_and_small_writes_last() {
    let delayed = |backlog, is_disk_short| {
        let pressure = Pressure { backlog, is_disk_short, ..Driver::new(&[]).pressure };
        WriteClass::ALL.map(|class| !pressure.has_room_for(class))
    };
    assert_eq!(delayed(Backlog::None, false), [false, false, false]);
    assert_eq!(delayed(Backlog::Low, false), [true, false, false]);
    assert_eq!(delayed(Backlog::High, false), [true, true, false]);
    assert_eq!(delayed(Backlog::Full, false), [true, true, true]);
    assert_eq!(delayed(Backlog::None, true), [false, true, false]);
}

#[test]
fn writes_leave_the_layers_in_their_order_as_far_as_their_classes_have_room() {
    let mut driver = Driver::new(&[("large", Item::Pinned)]);
    driver.pressure.backlog = Backlog::Full;
    assert_eq!(
        driver.send(&[write("a", "large"), write("b", "k"), write("c", "k")]),
        "a waits Layers(Small); SetTimer; b waits Layers(Small); c waits Layers(Small)"
    );
    assert_eq!(driver.scheduler.waiting_for_storage(), 3);
    assert_eq!(driver.store_layer(Backlog::High), "a waits Layers(Large); b AtOnce; c AtOnce");
    driver.pressure.backlog = Backlog::Full;
    driver.send(&[write("d", "k")]);
    assert_eq!(driver.store_layer(Backlog::None), "a AtOnce; d AtOnce");
    assert_eq!(driver.timer(100), "");
}

#[test]
fn only_a_new_message_of_a_client_is_refused_while_too_many_wait() {
    let mut driver = Driver::new(&[("large", Item::Pinned), ("cold", Item::InDatabase)]);
    driver.pressure.backlog = Backlog::Low;
    driver.send(&[write("waiting", "large"); LIMITS.waiting_max]);
    let peer = Write { sender: Sender::Region, ..write("peer", "cold") };
    assert_eq!(
        driver.send(&[write("a", "large"), write("b", "k"), peer]),
        "a waits Layers(Large); a refused TooManyWaiting; b AtOnce; peer waits Rows; ScheduleCommit"
    );
}

#[test]
fn clients_are_refused_after_thirty_seconds_without_progress() {
    let mut driver = Driver::new(&[]);
    driver.pressure.backlog = Backlog::Full;
    driver.send(&[write("a", "k")]);
    driver.timer(0);
    assert_eq!(driver.timer(29_999), "SetTimer");
    driver.store_layer(Backlog::Full);
    assert_eq!(driver.timer(30_000), "SetTimer");
    assert_eq!(driver.timer(59_999), "SetTimer");
    assert_eq!(driver.timer(60_000), "a refused Stalled");
}

#[test]
fn a_leader_that_refuses_writes_answers_the_clients_that_wait_for_room() {
    let mut driver = Driver::new(&[]);
    driver.pressure.backlog = Backlog::Full;
    driver.send(&[write("a", "k")]);
    driver.pressure.status = LeaderStatus::RefusingWrites;
    assert_eq!(driver.timer(100), "a refused NotWritable");
}

#[test]
fn a_reader_needs_no_room() {
    let mut driver = Driver::new(&[]);
    driver.pressure.backlog = Backlog::Full;
    assert_eq!(driver.send(&[Write { sender: Sender::Reader, ..write("a", "k") }]), "a AtOnce");
}

#[test]
fn an_ending_leader_answers_all_messages_but_asks_no_peer_for_more() {
    let mut driver = Driver::new(&[("large", Item::OnDisk(500)), ("cold", Item::InDatabase)]);
    driver.send(&[write("a", "large"), write("b", "cold")]);
    driver.pressure.backlog = Backlog::High;
    driver.send(&[Write { work: 50, ..write("c", "k") }]);
    let peer = write("peer", "k");
    driver.scheduler.hold(Ticket::new(Sender::Region), peer, Wait::Layers(WriteClass::Remote));
    driver.poll();
    driver.pressure.status = LeaderStatus::Ending;
    assert_eq!(driver.poll(), "b fails; a fails; c fails");
    assert_eq!(driver.end_load(1, &["large"]), "");
}
