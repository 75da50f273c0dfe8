//! Few sessions serve many kinds of call. For example, slow scans must leave a session for the renewal of the lease,
//! and pins must leave one for the calls that end them.
//!
//! So a call takes an idle session only if enough others stay. The rules count open sessions, because the server may
//! refuse a new one at any time.

/// Each kind of call may use a tenth of the pool, or else this many sessions. Pins may use more.
const LANE_SESSIONS: usize = 3;
/// The sessions that a pool of several spaces keeps open.
pub(super) const SHARED_SESSIONS: usize = 8;

/// A kind of call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// The lease, and reads of the small table of nodes.
    Lease,
    Append,
    Write,
    Read,
    StateWrite,
    StateRead,
    Pin,
}

/// A number for each lane.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ByLane([usize; Lane::Pin as usize + 1]);

impl ByLane {
    pub(super) fn of(&self, lane: Lane) -> usize {
        self.0[lane as usize]
    }

    pub(super) fn count(lanes: impl Iterator<Item = Lane>) -> Self {
        let mut counts = Self::default();
        for lane in lanes {
            counts.0[lane as usize] += 1;
        }
        counts
    }

    pub(super) fn total(&self) -> usize {
        self.0.iter().sum()
    }
}

/// The next step of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PoolStep {
    TakeIdle,
    LogIn,
    Wait,
}

/// The state of a pool, as one call finds it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Occupancy {
    pub(super) connections_max: usize,
    pub(super) idle: usize,
    pub(super) busy: ByLane,
    /// The logins that are under way.
    pub(super) logins: ByLane,
    /// The sessions and logins that other spaces have in the call's lane.
    pub(super) of_other_spaces: usize,
    /// True if several spaces use the pool.
    pub(super) is_shared: bool,
    /// True if this node renews the lease. Only then are sessions reserved for that, and for appends.
    pub(super) is_holder: bool,
    /// False after a failed login.
    pub(super) may_log_in: bool,
}

impl Occupancy {
    pub(super) fn open(&self) -> usize {
        self.idle + self.busy.total()
    }

    pub(super) fn can_grow(&self) -> bool {
        self.may_log_in && self.open() + self.logins.total() < self.connections_max
    }

    pub(super) fn admit(&self, lane: Lane) -> PoolStep {
        if self.has_used_share(lane) {
            PoolStep::Wait
        } else if self.idle > self.reserved(lane) && (lane != Lane::Pin || self.has_room_for_pin())
        {
            PoolStep::TakeIdle
        } else if self.can_grow() && !self.awaits_lease_call(lane) {
            PoolStep::LogIn
        } else {
            PoolStep::Wait
        }
    }

    /// All spaces together get one session more than each alone, so that one with a locked table stops no other.
    fn has_used_share(&self, lane: Lane) -> bool {
        let share = LANE_SESSIONS.max(self.connections_max / 10);
        let used = self.busy.of(lane) + self.logins.of(lane);
        match lane {
            // A space makes one append at a time.
            Lane::Pin | Lane::Append => false,
            _ => used > share || used - self.of_other_spaces >= share,
        }
    }

    /// Returns the number of sessions that only leases may use. One space's call may wait for a lock.
    pub(super) fn lease_sessions(&self) -> usize {
        if self.is_shared && self.open() >= SHARED_SESSIONS { 2 } else { 1 }
    }

    fn kept_for_leases(&self) -> usize {
        if self.is_holder { self.lease_sessions() } else { 0 }
    }

    /// Returns the number of idle sessions that a call in `lane` must leave.
    fn reserved(&self, lane: Lane) -> usize {
        let for_lease = self.kept_for_leases().saturating_sub(self.busy.of(Lane::Lease));
        let state_calls = self.busy.of(Lane::StateRead) + self.busy.of(Lane::StateWrite);
        let for_append = usize::from(self.busy.of(Lane::Append) == 0);
        match lane {
            Lane::Lease => 0,
            Lane::Append => for_lease,
            // Calls on the state can take seconds, so only the first may take the last session.
            Lane::StateRead | Lane::StateWrite if state_calls > 0 => for_lease + for_append,
            // Clients wait for appends, so the other calls do the logins.
            _ if self.is_holder && self.can_grow() => for_lease + for_append,
            _ => for_lease,
        }
    }

    /// A renewal rather waits for a short read of the lease, because a login at a full pooler takes seconds to fail.
    fn awaits_lease_call(&self, lane: Lane) -> bool {
        self.is_holder && lane == Lane::Lease && self.busy.of(Lane::Lease) > 0
    }

    /// Returns true if one more pin leaves a session for ordinary calls.
    fn has_room_for_pin(&self) -> bool {
        self.open() - self.busy.of(Lane::Pin) > 1 + self.kept_for_leases()
    }
}

#[cfg(test)]
mod tests {
    use super::Lane::{Append, Lease, Pin, Read, StateRead, StateWrite};
    use super::PoolStep::{LogIn, TakeIdle, Wait};
    use super::*;

    /// Returns a holder's pool of four open sessions.
    fn full(lanes: &[Lane]) -> Occupancy {
        Occupancy {
            connections_max: 4,
            idle: 4 - lanes.len(),
            busy: ByLane::count(lanes.iter().copied()),
            of_other_spaces: 0,
            is_shared: false,
            logins: ByLane::default(),
            is_holder: true,
            may_log_in: true,
        }
    }

    #[test]
    fn only_the_lease_takes_the_last_session_of_a_holder() {
        let pool = full(&[Pin, StateWrite, Read]);
        assert_eq!([Lease, Append, Read].map(|lane| pool.admit(lane)), [TakeIdle, Wait, Wait]);
        assert_eq!(Occupancy { is_holder: false, ..pool }.admit(Read), TakeIdle);
    }

    #[test]
    fn pins_leave_a_session_for_the_commit_that_follows() {
        assert_eq!(full(&[Pin]).admit(Pin), TakeIdle);
        let pool = full(&[Pin, Pin]);
        assert_eq!([Pin, StateWrite].map(|lane| pool.admit(lane)), [Wait, TakeIdle]);
        assert_eq!(Occupancy { is_holder: false, ..pool }.admit(Pin), TakeIdle);
    }

    #[test]
    fn scans_leave_a_session_for_appends_and_keep_to_their_share() {
        let pool = full(&[StateRead, StateRead]);
        assert_eq!([StateRead, Append].map(|lane| pool.admit(lane)), [Wait, TakeIdle]);
        let within = |connections_max| Occupancy { connections_max, ..full(&[StateRead; 3]) };
        assert_eq!([30, 40].map(|bound| within(bound).admit(StateRead)), [Wait, LogIn]);
    }

    #[test]
    fn a_space_whose_calls_hang_leaves_the_others_a_session_of_each_kind() {
        let shared =
            Occupancy { connections_max: 8, idle: 5, is_shared: true, ..full(&[StateRead; 3]) };
        assert_eq!(shared.admit(StateRead), Wait);
        assert_eq!(Occupancy { of_other_spaces: 3, ..shared }.admit(StateRead), TakeIdle);
        let busy = ByLane::count([Append; 6].into_iter().chain([Lease]));
        let pool = Occupancy { busy, idle: 1, ..shared };
        assert_eq!([Append, Lease].map(|lane| pool.admit(lane)), [Wait, TakeIdle]);
    }

    #[test]
    fn a_refused_pool_makes_do_with_its_open_sessions() {
        let pool = Occupancy { connections_max: 30, ..full(&[Pin, StateWrite]) };
        assert_eq!(pool.admit(Read), LogIn);
        assert_eq!(Occupancy { may_log_in: false, ..pool }.admit(Read), TakeIdle);
    }
}
