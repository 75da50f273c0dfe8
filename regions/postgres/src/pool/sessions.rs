//! A pool's lock guards its idle sessions, the counts of the others, and the queue of calls that wait for one.

use std::collections::VecDeque;
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use tombolo_settings::Storage;

use super::occupancy::{ByLane, Lane, Occupancy, PoolStep, SHARED_SESSIONS};
use crate::dialer::PrimarySession;

/// The time after which an idle session is closed, so that other nodes can have its place.
const IDLE_TIME: Duration = Duration::from_secs(10);

/// A call of one space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PoolCall {
    /// The key of the space's schema.
    pub(super) schema: usize,
    pub(super) lane: Lane,
}

impl PoolCall {
    /// The login of a spare session.
    pub(super) const SPARE: Self = Self { schema: 0, lane: Lane::Write };

    pub(super) fn remove_from(self, calls: &mut Vec<Self>) {
        if let Some(place) = calls.iter().position(|call| *call == self) {
            calls.swap_remove(place);
        }
    }
}

#[derive(Debug)]
pub(super) struct IdleSession {
    pub(super) session: Box<PrimarySession>,
    since: Instant,
}

/// A failed login, after which all logins pause.
#[derive(Debug)]
pub(super) struct RefusedLogin {
    pub(super) cause: String,
    pub(super) at: Instant,
    pub(super) pause: Duration,
}

#[derive(Debug, Default)]
pub(super) struct PoolSessions {
    connections_max: usize,
    pub(super) is_shared: bool,
    /// The last one is used first, so that the others can expire.
    pub(super) idle: Vec<IdleSession>,
    pub(super) busy: Vec<PoolCall>,
    pub(super) logins: Vec<PoolCall>,
    pub(super) queue: VecDeque<(Thread, PoolCall)>,
    /// The end of the lease that this node has last tried to renew.
    pub(super) holder_until: Option<Instant>,
    /// The last login, if it was refused.
    pub(super) refused: Option<RefusedLogin>,
}

impl PoolSessions {
    pub(super) fn new(connections_max: usize) -> Self {
        Self { connections_max, ..Self::default() }
    }

    pub(super) fn occupancy(&self) -> Occupancy {
        let now = Instant::now();
        Occupancy {
            connections_max: self.connections_max,
            idle: self.idle.len(),
            busy: ByLane::count(self.busy.iter().map(|call| call.lane)),
            logins: ByLane::count(self.logins.iter().map(|call| call.lane)),
            of_other_spaces: 0,
            is_shared: self.is_shared,
            is_holder: self.holder_until.is_some_and(|until| now < until),
            may_log_in: self
                .refused
                .as_ref()
                .is_none_or(|refused| now >= refused.at + refused.pause),
        }
    }

    pub(super) fn has_too_few(&self) -> bool {
        self.idle.len() + self.busy.len() + self.logins.len() < self.kept_open()
    }

    /// Returns the number of sessions that the node keeps, so that other clients cannot take their places.
    fn kept_open(&self) -> usize {
        if self.is_shared {
            SHARED_SESSIONS.min(self.connections_max)
        } else {
            Storage::CONNECTIONS_MIN
        }
    }

    /// Returns true if a call can hope for an open session. A pin can last for hours.
    pub(super) fn has_unpinned(&self) -> bool {
        !self.idle.is_empty() || self.busy.iter().any(|call| call.lane != Lane::Pin)
    }

    /// Decides this thread's call. In a pool that cannot grow, calls take turns, and only the lease goes ahead.
    pub(super) fn admit(&self, call: PoolCall) -> PoolStep {
        let occupancy = self.occupancy();
        let is_behind = call.lane != Lane::Lease
            && !occupancy.can_grow()
            && self.next().is_some_and(|next| next.id() != thread::current().id());
        if is_behind { PoolStep::Wait } else { self.step(occupancy, call) }
    }

    fn step(&self, occupancy: Occupancy, call: PoolCall) -> PoolStep {
        let granted = self.busy.iter().chain(&self.logins);
        let of_other_spaces =
            granted.filter(|other| other.lane == call.lane && other.schema != call.schema).count();
        Occupancy { of_other_spaces, ..occupancy }.admit(call.lane)
    }

    /// Queues this thread's call, unless it has a place.
    pub(super) fn enqueue(&mut self, call: PoolCall) {
        let own = thread::current();
        if self.queue.iter().all(|(thread, _)| thread.id() != own.id()) {
            let place = match call.lane {
                Lane::Lease => self.queue.partition_point(|(_, queued)| queued.lane == Lane::Lease),
                _ => self.queue.len(),
            };
            self.queue.insert(place, (own, call));
        }
    }

    pub(super) fn dequeue(&mut self) {
        let own = thread::current().id();
        self.queue.retain(|(thread, _)| thread.id() != own);
    }

    /// Returns the first queued call that can go on.
    pub(super) fn next(&self) -> Option<&Thread> {
        let occupancy = self.occupancy();
        let found =
            self.queue.iter().find(|(_, call)| self.step(occupancy, *call) != PoolStep::Wait);
        found.map(|(thread, _)| thread)
    }

    pub(super) fn add_idle(&mut self, session: Box<PrimarySession>) {
        self.idle.push(IdleSession { session, since: Instant::now() });
    }

    /// Removes the sessions that have been idle for long, but keeps as many as a node needs.
    pub(super) fn take_expired(&mut self) -> Vec<IdleSession> {
        let surplus = self.occupancy().open().saturating_sub(self.kept_open());
        let expired = self.idle.partition_point(|idle| idle.since.elapsed() >= IDLE_TIME);
        // The last ones are reserved for the lease and for appends.
        let reserved = self.occupancy().lease_sessions() + 1;
        let count = expired.min(surplus).min(self.idle.len().saturating_sub(reserved));
        self.idle.drain(..count).collect()
    }
}
