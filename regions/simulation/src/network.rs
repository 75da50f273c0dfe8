//! The simulated network delays, narrows, cuts and corrupts the connections between regions.
//!
//! Like TCP, an open connection delivers in order and without loss. Frames sent into a cut wait until it
//! heals, or are lost if the connection closes first. Unlike TCP, it sometimes corrupts, duplicates, replays
//! and reorders frames, as a bad middlebox or an attacker would.

mod bottleneck;

use std::collections::{BTreeMap, BTreeSet};

use self::bottleneck::Bottleneck;
pub(crate) use self::bottleneck::Narrowing;
use crate::Random;
use crate::coverage::{Coverage, FaultKind};

pub(crate) type ConnectionId = u64;

pub(crate) type RegionIndex = usize;

/// More regions than any world has.
const REGIONS_MAX: RegionIndex = 64;

/// Returns a secondary machine at the site of `region`. It shares the region's delays and cuts.
pub(crate) fn secondary_of(region: RegionIndex) -> RegionIndex {
    region + REGIONS_MAX
}

/// Returns the region at whose site a machine is.
pub(crate) fn site_of(machine: RegionIndex) -> RegionIndex {
    machine % REGIONS_MAX
}

/// An event at the receiving end of a connection.
#[derive(Clone, Debug)]
pub(crate) enum NetworkEvent {
    /// A frame, of which the last `withheld` bytes are still on their way.
    Frame { bytes: Vec<u8>, withheld: usize },
    /// More of the last frame.
    Packet { withheld: usize },
    /// The end of the connection.
    Closed,
}

/// A frame or a close in flight.
#[derive(Clone, Debug)]
pub(crate) struct Delivery {
    pub(crate) connection: ConnectionId,
    pub(crate) to: RegionIndex,
    pub(crate) arrival: NetworkEvent,
}

#[derive(Clone, Copy, Debug)]
struct SimulatedConnection {
    /// The dialling region and the accepting one.
    ends: [RegionIndex; 2],
    /// The latest arrival time at each end, which keeps frames in order.
    last_us: [u64; 2],
    /// The negotiated protocol version.
    protocol: u8,
}

/// The network's fault rates. Each fault hits once in that many frames; 0 means never.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NetworkConditions {
    pub(crate) duplicate_one_in: u64,
    pub(crate) reorder_one_in: u64,
    pub(crate) truncate_one_in: u64,
    pub(crate) flip_one_in: u64,
    pub(crate) unknown_one_in: u64,
    pub(crate) replay_one_in: u64,
    pub(crate) jitter_us_max: u64,
}

impl NetworkConditions {
    /// Returns the rate of `fault`, if it is a frame fault.
    pub(crate) fn one_in(&mut self, fault: FaultKind) -> Option<&mut u64> {
        match fault {
            FaultKind::FrameDuplicated => Some(&mut self.duplicate_one_in),
            FaultKind::FrameReordered => Some(&mut self.reorder_one_in),
            FaultKind::FrameTruncated => Some(&mut self.truncate_one_in),
            FaultKind::FrameFlipped => Some(&mut self.flip_one_in),
            FaultKind::FrameUnknown => Some(&mut self.unknown_one_in),
            FaultKind::FrameReplayed => Some(&mut self.replay_one_in),
            _ => None,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Network {
    /// One-way delays by sender and receiver, in µs.
    delays_us: Vec<Vec<u64>>,
    pub(crate) conditions: NetworkConditions,
    connections: BTreeMap<ConnectionId, SimulatedConnection>,
    next: ConnectionId,
    /// The cut directions, as sender and receiver.
    cut: BTreeSet<(RegionIndex, RegionIndex)>,
    /// The directions in which dials are refused, as dialler and listener.
    barred: BTreeSet<(RegionIndex, RegionIndex)>,
    /// The delay multipliers by sender and receiver.
    slow: BTreeMap<(RegionIndex, RegionIndex), u64>,
    /// The bottlenecks by sender and receiver.
    bottlenecks: BTreeMap<(RegionIndex, RegionIndex), Bottleneck>,
    waiting: Vec<(RegionIndex, Delivery)>,
    /// Old frames, to be replayed.
    captured: Vec<(RegionIndex, RegionIndex, Vec<u8>)>,
    /// The counts of replication and agreement frames, by sender and receiver.
    frames: Vec<Vec<[u64; 2]>>,
    /// The time of the last frame fault, by sender and receiver.
    damaged_us: BTreeMap<(RegionIndex, RegionIndex), u64>,
    #[cfg(test)]
    pub(crate) traffic: crate::test_cluster::Traffic,
}

const CAPTURED_MAX: usize = 32;

/// Builds a frame of an unknown kind with a valid checksum.
fn unknown_frame() -> Vec<u8> {
    let payload = [1u8, 250, 0];
    let mut frame = Vec::new();
    frame.extend_from_slice(&3u32.to_le_bytes());
    frame.extend_from_slice(&crc32c::crc32c(&payload).to_le_bytes());
    frame.extend_from_slice(&payload);
    frame
}

impl Network {
    pub(crate) fn new(delays_us: Vec<Vec<u64>>, conditions: NetworkConditions) -> Self {
        let frames = vec![vec![[0; 2]; delays_us.len()]; delays_us.len()];
        Self {
            delays_us,
            conditions,
            connections: BTreeMap::new(),
            next: 1,
            cut: BTreeSet::new(),
            barred: BTreeSet::new(),
            slow: BTreeMap::new(),
            bottlenecks: BTreeMap::new(),
            waiting: Vec::new(),
            captured: Vec::new(),
            frames,
            damaged_us: BTreeMap::new(),
            #[cfg(test)]
            traffic: crate::test_cluster::Traffic::default(),
        }
    }

    /// Returns the one-way delay without jitter.
    pub(crate) fn delay_us(&self, from: RegionIndex, to: RegionIndex) -> u64 {
        let (from, to) = (site_of(from), site_of(to));
        self.delays_us[from][to] * self.slow.get(&(from, to)).copied().unwrap_or(1)
    }

    /// Returns the counts of replication and agreement frames sent so far.
    pub(crate) fn frames(&self, from: RegionIndex, to: RegionIndex) -> [u64; 2] {
        self.frames[from][to]
    }

    /// Returns true if a frame between the two sites has met a fault since that time.
    pub(crate) fn is_damaged_since(&self, one: RegionIndex, other: RegionIndex, us: u64) -> bool {
        let is_damaged = |way| self.damaged_us.get(&way).is_some_and(|at_us| *at_us >= us);
        is_damaged((one, other)) || is_damaged((other, one))
    }

    pub(crate) fn is_cut(&self, from: RegionIndex, to: RegionIndex) -> bool {
        self.cut.contains(&(site_of(from), site_of(to)))
    }

    pub(crate) fn cut(&mut self, from: RegionIndex, to: RegionIndex) {
        self.cut.insert((from, to));
        self.hold_back_bottleneck(from, to);
    }

    /// Lets the deliveries in a bottleneck wait for a repair.
    fn hold_back_bottleneck(&mut self, from: RegionIndex, to: RegionIndex) {
        let in_transit = self.bottlenecks.get_mut(&(from, to)).map(Bottleneck::drain);
        self.waiting.extend(in_transit.into_iter().flatten());
    }

    /// Puts a bottleneck into one direction, or changes it. Packets in transit keep their times.
    pub(crate) fn narrow(&mut self, from: RegionIndex, to: RegionIndex, narrowing: Narrowing) {
        let bottleneck = self.bottlenecks.entry((from, to));
        bottleneck.or_insert_with(|| Bottleneck::new(narrowing)).narrowing = narrowing;
    }

    /// Returns the time in which a small packet gets from one site to the other, or `None` if it is lost.
    pub(crate) fn transit_us(
        &self,
        now_us: u64,
        from: RegionIndex,
        to: RegionIndex,
    ) -> Option<u64> {
        let bottleneck = self.bottlenecks.get(&(site_of(from), site_of(to)));
        if bottleneck.is_some_and(|it| matches!(it.narrowing, Narrowing::Mtu { bytes: 0 })) {
            return None;
        }
        let queue_us = bottleneck.map_or(0, |it| it.queue_us(now_us));
        (!self.is_cut(from, to)).then(|| self.delay_us(from, to) + queue_us)
    }

    /// Returns the time at which the next delivery leaves a bottleneck.
    pub(crate) fn next_narrowed_us(&self) -> Option<u64> {
        let next = self.bottlenecks.values().filter_map(|it| it.in_transit.next_at());
        next.filter(|at_us| *at_us < u64::MAX).min()
    }

    /// Pops a delivery that has left its bottleneck by `now_us`.
    pub(crate) fn pop_narrowed(&mut self, now_us: u64) -> Option<Delivery> {
        let due = self.bottlenecks.values_mut().find_map(|it| it.in_transit.pop_due(now_us));
        due.map(|(_, (_, delivery))| delivery)
    }

    pub(crate) fn is_barred(&self, from: RegionIndex, to: RegionIndex) -> bool {
        self.barred.contains(&(site_of(from), site_of(to)))
    }

    /// Refuses the dials of `from` to `to`. Returns the connections that it has dialled so far.
    pub(crate) fn bar(&mut self, from: RegionIndex, to: RegionIndex) -> Vec<ConnectionId> {
        self.barred.insert((from, to));
        self.connections.iter().filter(|(_, it)| it.ends == [from, to]).map(|(id, _)| *id).collect()
    }

    pub(crate) fn slow_down(&mut self, from: RegionIndex, to: RegionIndex, times: u64) {
        self.slow.insert((from, to), times);
    }

    /// Ends a cut, a bar, a slowdown or a bottleneck, and returns the waiting deliveries.
    pub(crate) fn repair(
        &mut self,
        now_us: u64,
        from: RegionIndex,
        to: RegionIndex,
    ) -> Vec<(u64, Delivery)> {
        self.cut.remove(&(from, to));
        self.barred.remove(&(from, to));
        self.slow.remove(&(from, to));
        self.hold_back_bottleneck(from, to);
        self.bottlenecks.remove(&(from, to));
        let (due, rest) = core::mem::take(&mut self.waiting)
            .into_iter()
            .partition(|(sender, delivery)| (site_of(*sender), site_of(delivery.to)) == (from, to));
        self.waiting = rest;
        let at_us = now_us + self.delay_us(from, to);
        due.into_iter().map(|(_, delivery)| (at_us, delivery)).collect()
    }

    pub(crate) fn dial(&mut self, from: RegionIndex, to: RegionIndex) -> ConnectionId {
        let id = self.next;
        self.next += 1;
        self.connections
            .insert(id, SimulatedConnection { ends: [from, to], last_us: [0; 2], protocol: 1 });
        id
    }

    /// Returns a connection's protocol version, initially the oldest.
    pub(crate) fn protocol(&self, id: ConnectionId) -> u8 {
        self.connections.get(&id).map_or(1, |connection| connection.protocol)
    }

    pub(crate) fn set_protocol(&mut self, id: ConnectionId, protocol: u8) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.protocol = protocol;
        }
    }

    /// Returns the arrival time of the last frame in flight. A bottleneck may hold one for any time.
    pub(crate) fn last_arrival_us(&self) -> u64 {
        if self.bottlenecks.keys().any(|way| !self.cut.contains(way)) {
            return u64::MAX;
        }
        self.connections.values().flat_map(|connection| connection.last_us).max().unwrap_or(0)
    }

    pub(crate) fn other_end(&self, id: ConnectionId, of: RegionIndex) -> Option<RegionIndex> {
        let [from, to] = self.connections.get(&id)?.ends;
        Some(if of == from { to } else { from })
    }

    /// Picks a random connection, if any exists.
    pub(crate) fn any(&self, random: &mut Random) -> Option<(ConnectionId, [RegionIndex; 2])> {
        let nth = random.index(self.connections.len());
        self.connections.iter().nth(nth).map(|(id, connection)| (*id, connection.ends))
    }

    /// Sends `frame` and returns the resulting deliveries with their times.
    pub(crate) fn send(
        &mut self,
        now_us: u64,
        id: ConnectionId,
        from: RegionIndex,
        mut frame: Vec<u8>,
        random: &mut Random,
        coverage: &mut Coverage,
    ) -> Vec<(u64, Delivery)> {
        let Some(to) = self.other_end(id, from) else { return Vec::new() };
        self.frames[site_of(from)][site_of(to)]
            [usize::from(crate::versions::is_agreement_frame(&frame))] += 1;
        #[cfg(test)]
        self.traffic.record(&frame);
        let conditions = self.conditions;
        let mut strikes = |one_in: u64, random: &mut Random| {
            let strikes = one_in > 0 && random.one_in(one_in);
            self.damaged_us.extend(strikes.then_some(((site_of(from), site_of(to)), now_us)));
            strikes
        };
        let mut frames = Vec::new();
        if strikes(conditions.unknown_one_in, random) {
            coverage.fault(FaultKind::FrameUnknown);
            frames.push(unknown_frame());
        }
        if strikes(conditions.replay_one_in, random) {
            let is_on_link = |(f, t, _): &&(_, _, _)| (*f, *t) == (from, to);
            let nth = random.index(CAPTURED_MAX);
            if let Some((_, _, old)) = self.captured.iter().filter(is_on_link).nth(nth) {
                coverage.fault(FaultKind::FrameReplayed);
                frames.push(old.clone());
            }
        }
        if conditions.replay_one_in > 0 && random.one_in(4) {
            if self.captured.len() >= CAPTURED_MAX {
                let nth = random.index(CAPTURED_MAX);
                self.captured.swap_remove(nth);
            }
            self.captured.push((from, to, frame.clone()));
        }
        if strikes(conditions.flip_one_in, random) {
            coverage.fault(FaultKind::FrameFlipped);
            let at = random.index(frame.len());
            frame[at] ^= 1 << random.below(8);
        } else if strikes(conditions.truncate_one_in, random) {
            coverage.fault(FaultKind::FrameTruncated);
            frame.truncate(random.index(frame.len()));
        }
        if strikes(conditions.duplicate_one_in, random) {
            coverage.fault(FaultKind::FrameDuplicated);
            frames.push(frame.clone());
        }
        frames.push(frame);
        let reordered = strikes(conditions.reorder_one_in, random);
        if reordered {
            coverage.fault(FaultKind::FrameReordered);
        }
        let arrivals = frames.into_iter().map(|bytes| NetworkEvent::Frame { bytes, withheld: 0 });
        arrivals
            .filter_map(|arrival| self.schedule(now_us, id, from, arrival, reordered, random))
            .collect()
    }

    /// Returns a delivery with its time, or `None` if it waits at a cut or in a bottleneck.
    fn schedule(
        &mut self,
        now_us: u64,
        id: ConnectionId,
        from: RegionIndex,
        arrival: NetworkEvent,
        may_overtake: bool,
        random: &mut Random,
    ) -> Option<(u64, Delivery)> {
        let to = self.other_end(id, from)?;
        let delivery = Delivery { connection: id, to, arrival };
        if self.is_cut(from, to) {
            self.waiting.push((from, delivery));
            return None;
        }
        let jitter_us = random.below(self.conditions.jitter_us_max + 1);
        let mut at_us = now_us + self.delay_us(from, to) + jitter_us;
        let connection = self.connections.get_mut(&id)?;
        let direction = usize::from(connection.ends[1] == to);
        if may_overtake {
            at_us = at_us.saturating_sub(random.below(20_000)).max(now_us + 1);
        } else {
            at_us = at_us.max(connection.last_us[direction] + 1);
            connection.last_us[direction] = at_us;
        }
        if let Some(bottleneck) = self.bottlenecks.get_mut(&(site_of(from), site_of(to))) {
            bottleneck.send((now_us, at_us), from, delivery, random);
            return None;
        }
        Some((at_us, delivery))
    }

    /// Closes a connection. Returns the notice to the other end, which follows all frames, unless a cut holds
    /// it.
    pub(crate) fn close(
        &mut self,
        now_us: u64,
        id: ConnectionId,
        by: RegionIndex,
        random: &mut Random,
    ) -> Option<(u64, Delivery)> {
        let notice = self.schedule(now_us, id, by, NetworkEvent::Closed, false, random);
        // Drop the frames that wait at a cut for the closing end.
        self.waiting.retain(|(_, delivery)| delivery.connection != id || delivery.to != by);
        notice
    }

    /// Removes a connection and its waiting frames.
    pub(crate) fn remove(&mut self, id: ConnectionId) {
        self.connections.remove(&id);
        self.waiting.retain(|(_, delivery)| delivery.connection != id);
    }
}
