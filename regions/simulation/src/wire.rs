//! The wire gives regions byte streams and carries their frames over the simulated network.
//!
//! ```text
//! region ─ poll_write ─▶ Wire ─▶ Network (delay, queues, cuts, damage) ─▶ ReceiveBuffer ─ poll_read ─▶ region
//! ```
//!
//! When a process ends, the wire closes its connections, as a kernel does. After a power cut they just fall
//! silent.

mod halves;

use core::cell::{Cell, RefCell};
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;

use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, sleep_until};
use tombolo_causality::{Dot, RegionId};
use tombolo_protocol::{BaseVector, Protocols};
use tombolo_region::host::{Connection, Task};

use self::halves::ReceiveBuffer;
use crate::Random;
use crate::bug::Bug;
use crate::coverage::{Coverage, PathKind};
use crate::network::{ConnectionId, Delivery, Network, NetworkEvent, RegionIndex, site_of};
use crate::queue::TimedQueue;
use crate::trace::Trace;
use crate::versions;

/// The interval at which a dial checks whether a cut has ended.
const CONNECT_RETRY: Duration = Duration::from_millis(100);

/// The transport between all regions of a world.
#[derive(Debug)]
pub(crate) struct Wire {
    began: Instant,
    state: RefCell<WireState>,
    /// Signals a new earliest delivery.
    scheduled: Notify,
    /// The time of the earliest delivery, as last signalled.
    awaited_us: Cell<Option<u64>>,
    bug: Option<Bug>,
}

/// The state that all connections share.
#[derive(Debug)]
pub(crate) struct WireState {
    pub(crate) network: Network,
    pub(crate) names: Vec<RegionId>,
    /// The protocols of each region's present process.
    pub(crate) protocols: Vec<Protocols>,
    /// Changes that only newer processes know how to read.
    pub(crate) of_newer_kind: BTreeSet<Dot>,
    /// The base vector that each connection has stated last.
    bases: BTreeMap<ConnectionId, BaseVector>,
    pub(crate) coverage: Coverage,
    pub(crate) trace: Trace,
    random: Random,
    in_flight: TimedQueue<Delivery>,
    endpoints: BTreeMap<(ConnectionId, RegionIndex), Rc<ReceiveBuffer>>,
    listening: BTreeMap<RegionIndex, mpsc::UnboundedSender<(Connection, SocketAddr)>>,
    /// Regions whose machine has no power.
    powered_off: BTreeSet<RegionIndex>,
}

impl WireState {
    fn next_delivery_us(&self) -> Option<u64> {
        self.in_flight.next_at().into_iter().chain(self.network.next_narrowed_us()).min()
    }

    fn pop_due(&mut self, now_us: u64) -> Option<Delivery> {
        let due = self.in_flight.pop_due(now_us).map(|(_, delivery)| delivery);
        due.or_else(|| self.network.pop_narrowed(now_us))
    }
}

impl Wire {
    pub(crate) fn new(network: Network, names: Vec<RegionId>, seed: u64, bug: Option<Bug>) -> Self {
        let state = WireState {
            network,
            protocols: vec![Protocols::SUPPORTED; names.len()],
            names,
            of_newer_kind: BTreeSet::new(),
            bases: BTreeMap::new(),
            coverage: Coverage::default(),
            trace: Trace::default(),
            random: Random::new(seed),
            in_flight: TimedQueue::new(),
            endpoints: BTreeMap::new(),
            listening: BTreeMap::new(),
            powered_off: BTreeSet::new(),
        };
        let began = Instant::now();
        let state = RefCell::new(state);
        Self { began, state, scheduled: Notify::new(), awaited_us: Cell::default(), bug }
    }

    /// Returns the time since the world began, in µs.
    pub(crate) fn now_us(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Converts µs since the world began to an instant.
    pub(crate) fn at(&self, us: u64) -> Instant {
        self.began + Duration::from_micros(us)
    }

    /// Runs `work` on the shared state. No region code runs meanwhile.
    pub(crate) fn with<T>(&self, work: impl FnOnce(&mut WireState) -> T) -> T {
        work(&mut self.state.borrow_mut())
    }

    /// Delivers frames until the world ends.
    pub(crate) async fn run(self: Rc<Self>) {
        loop {
            let now_us = self.now_us();
            while let Some(delivery) = self.with(|state| state.pop_due(now_us)) {
                self.deliver(delivery);
            }
            let next_us = self.with(|state| state.next_delivery_us());
            self.awaited_us.set(next_us);
            let next = async {
                match next_us {
                    Some(next_us) => sleep_until(self.at(next_us)).await,
                    None => core::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                () = self.scheduled.notified() => {}
                () = next => {}
            }
        }
    }

    pub(crate) fn schedule(&self, deliveries: impl IntoIterator<Item = (u64, Delivery)>) {
        let next_us = self.with(|state| {
            for (at_us, delivery) in deliveries {
                state.in_flight.schedule(at_us, delivery);
            }
            state.next_delivery_us()
        });
        if self.awaited_us.replace(next_us) != next_us {
            self.scheduled.notify_one();
        }
    }

    fn deliver(&self, delivery: Delivery) {
        let Delivery { connection, to, arrival } = delivery;
        let (end, protocols) = self.with(|state| {
            (
                state.endpoints.get(&(connection, to)).cloned(),
                state.protocols.get(site_of(to)).copied(),
            )
        });
        let Some(end) = end else {
            // The kernel resets the connection of an ended process, unless it has no power.
            if matches!(arrival, NetworkEvent::Frame { .. })
                && !self.with(|s| s.powered_off.contains(&to))
            {
                self.close(connection, to);
            }
            return;
        };
        match arrival {
            NetworkEvent::Frame { bytes: frame, withheld } => {
                let protocols = protocols.unwrap_or(Protocols::SUPPORTED);
                let (frame, agreed) = versions::translate_incoming(frame, protocols);
                if self.bug == Some(Bug::UnknownPassedOver) && !versions::is_known(&frame) {
                    return;
                }
                if let Some(agreed) = agreed {
                    self.with(|state| state.network.set_protocol(connection, agreed));
                }
                end.push(frame);
                end.withhold(withheld);
            }
            NetworkEvent::Packet { withheld } => end.withhold(withheld),
            NetworkEvent::Closed => end.close(),
        }
    }

    fn send(&self, connection: ConnectionId, from: RegionIndex, frame: &[u8]) {
        let now_us = self.now_us();
        let deliveries = self.with(|state| {
            let agreed = state.network.protocol(connection);
            let protocols = state.protocols[site_of(from)];
            let base = state.bases.entry(connection).or_default();
            let frame =
                versions::translate_outgoing(frame, protocols, agreed, &state.of_newer_kind, base);
            if versions::is_part(&frame) {
                state.coverage.path(PathKind::FrameSplit);
            }
            state.trace.word(now_us);
            state.trace.word(from as u64);
            state.trace.bytes(&frame);
            let WireState { network, random, coverage, .. } = state;
            network.send(now_us, connection, from, frame, random, coverage)
        });
        self.schedule(deliveries);
    }

    /// Notifies the other end that this one is closed.
    fn close(&self, connection: ConnectionId, by: RegionIndex) {
        let now_us = self.now_us();
        let notice = self.with(|WireState { network, random, .. }| {
            network.close(now_us, connection, by, random)
        });
        self.schedule(notice);
    }

    /// Removes an endpoint and its received data.
    fn remove_endpoint(&self, connection: ConnectionId, of: RegionIndex) {
        self.with(|state| {
            state.endpoints.remove(&(connection, of));
            let other = state.network.other_end(connection, of);
            if other.is_none_or(|other| !state.endpoints.contains_key(&(connection, other))) {
                state.network.remove(connection);
                state.bases.remove(&connection);
            }
        });
    }

    /// Opens the end of `region`. It knows the region of the machine at the `other` end.
    fn open(
        self: &Rc<Self>,
        connection: ConnectionId,
        region: RegionIndex,
        other: RegionIndex,
    ) -> Connection {
        let end = Rc::new(ReceiveBuffer::default());
        self.with(|state| state.endpoints.insert((connection, region), Rc::clone(&end)));
        let peer = self.with(|state| state.names.get(site_of(other)).copied());
        halves::split(self, &end, connection, region, peer)
    }

    /// Connects to a region by its name.
    pub(crate) fn connect(
        self: &Rc<Self>,
        from: RegionIndex,
        name: &str,
    ) -> Task<io::Result<Connection>> {
        let wire = Rc::clone(self);
        let to = self.with(|state| state.names.iter().position(|other| other.as_str() == name));
        Box::pin(async move {
            let to = to.ok_or(io::ErrorKind::NotFound)?;
            let round_trip_us = loop {
                let now_us = wire.now_us();
                let transit_us = |from, to| wire.with(|it| it.network.transit_us(now_us, from, to));
                match transit_us(from, to).zip(transit_us(to, from)) {
                    Some((there_us, back_us)) => break there_us + back_us,
                    None => sleep(CONNECT_RETRY).await,
                }
            };
            sleep(Duration::from_micros(round_trip_us)).await;
            if wire.with(|state| state.powered_off.contains(&to)) {
                core::future::pending::<()>().await;
            }
            let listening = wire.with(|state| state.listening.get(&to).cloned());
            let listening = listening.filter(|_| !wire.with(|it| it.network.is_barred(from, to)));
            let listening = listening.ok_or(io::ErrorKind::ConnectionRefused)?;
            let connection = wire.with(|state| state.network.dial(from, to));
            let near = wire.open(connection, from, to);
            let address = SocketAddr::from(([127, 0, 0, 1], 1));
            let accepted = listening.send((wire.open(connection, to, from), address));
            accepted.map_err(|_| io::ErrorKind::ConnectionRefused)?;
            Ok(near)
        })
    }

    pub(crate) fn listen(
        &self,
        region: RegionIndex,
    ) -> mpsc::UnboundedReceiver<(Connection, SocketAddr)> {
        let (to_listener, accepted) = mpsc::unbounded_channel();
        self.with(|state| state.listening.insert(region, to_listener));
        accepted
    }

    /// Registers a new process that supports `protocols`.
    pub(crate) fn on_process_start(&self, region: RegionIndex, protocols: Protocols) {
        self.with(|state| {
            state.powered_off.remove(&region);
            state.protocols[region] = protocols;
        });
    }

    /// Unregisters a process that is about to end.
    pub(crate) fn on_process_end(&self, region: RegionIndex, is_power_cut: bool) {
        // Drop the listener last, because it may hold unaccepted connections.
        let listening = self.with(|state| state.listening.remove(&region));
        if is_power_cut {
            let own_endpoints = self.with(|state| {
                state.powered_off.insert(region);
                state.endpoints.keys().filter(|(_, of)| *of == region).copied().collect::<Vec<_>>()
            });
            for (connection, of) in own_endpoints {
                self.remove_endpoint(connection, of);
            }
        }
        drop(listening);
    }

    /// Ends a cut or slowdown in one direction and releases the waiting frames.
    pub(crate) fn repair(&self, from: RegionIndex, to: RegionIndex) {
        let now_us = self.now_us();
        let due = self.with(|state| state.network.repair(now_us, from, to));
        self.schedule(due);
    }

    /// Resets the connections that `from` has dialled to `to`, and refuses new ones, as a firewall does.
    pub(crate) fn bar(&self, from: RegionIndex, to: RegionIndex) {
        for connection in self.with(|state| state.network.bar(from, to)) {
            for to in [from, to] {
                self.deliver(Delivery { connection, to, arrival: NetworkEvent::Closed });
            }
        }
    }

    /// Resets a random connection. Returns false if there is none.
    pub(crate) fn reset_any(&self) -> bool {
        let any = self.with(|WireState { network, random, .. }| network.any(random));
        let Some((connection, ends)) = any else { return false };
        for to in ends {
            self.deliver(Delivery { connection, to, arrival: NetworkEvent::Closed });
        }
        true
    }
}
