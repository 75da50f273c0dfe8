//! No kind of call may wait for another. For example, slow scans must not delay the renewal of the lease.
//!
//! So the pool bounds the sessions of each kind separately. It opens them on demand.

use std::ops::Deref;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use tombolo_storage::database::DatabaseError;

use crate::connection::{STATEMENT_TIME_MAX, SqlConnection, lock};
use crate::dialer::{Dialer, PrimarySession};

const LANE_SESSIONS_MAX: usize = 3;
const PINS_MAX: usize = 12;

/// A kind of call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    Lease,
    Append,
    Write,
    Read,
    StateWrite,
    StateRead,
    Pin,
}

const LANES: usize = Lane::Pin as usize + 1;

#[derive(Debug, Default)]
struct PooledSessions {
    busy: [usize; LANES],
    idle: IdleSessions,
}

/// The lease and the appends keep their sessions, and the other lanes share theirs.
#[derive(Debug, Default)]
struct IdleSessions {
    lease: Vec<PrimarySession>,
    append: Vec<PrimarySession>,
    shared: Vec<PrimarySession>,
}

impl IdleSessions {
    fn of(&mut self, lane: Lane) -> &mut Vec<PrimarySession> {
        match lane {
            Lane::Lease => &mut self.lease,
            Lane::Append => &mut self.append,
            _ => &mut self.shared,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Pool {
    sessions: Mutex<PooledSessions>,
    freed: [Condvar; LANES],
    dialer: Dialer,
}

impl Pool {
    pub(crate) fn new(dialer: Dialer) -> Arc<Self> {
        Arc::new(Self { sessions: Mutex::default(), freed: Default::default(), dialer })
    }

    /// Returns a connection outside any transaction.
    pub(crate) fn take(self: &Arc<Self>, lane: Lane) -> Result<Pooled, DatabaseError> {
        let mut pooled = self.reserve(lane)?;
        // The server may have ended the session while it was idle.
        if let Some(session) = &pooled.session {
            session.connection.exchange();
            if !session.connection.is_reusable() {
                pooled.session = None;
            }
        }
        match &mut pooled.session {
            Some(session) => self.dialer.recheck(session)?,
            None => pooled.session = Some(self.dialer.dial()?),
        }
        pooled.reset();
        Ok(pooled)
    }

    /// Waits for room in `lane`. The result has a session only if one was idle.
    fn reserve(self: &Arc<Self>, lane: Lane) -> Result<Pooled, DatabaseError> {
        let limit = if lane == Lane::Pin { PINS_MAX } else { LANE_SESSIONS_MAX };
        let is_full = |sessions: &mut PooledSessions| sessions.busy[lane as usize] == limit;
        let waited = self.freed[lane as usize].wait_timeout_while(
            lock(&self.sessions),
            STATEMENT_TIME_MAX,
            is_full,
        );
        let (mut sessions, wait) = waited.unwrap_or_else(PoisonError::into_inner);
        if wait.timed_out() {
            return Err(DatabaseError::Unavailable(format!(
                "all {limit} connections for this kind of call are busy"
            )));
        }
        sessions.busy[lane as usize] += 1;
        let idle = sessions.idle.of(lane);
        idle.retain(|session| self.dialer.is_current(session));
        Ok(Pooled { session: idle.pop(), lane, pool: Arc::clone(self) })
    }
}

/// A connection that returns to the pool, unless a statement has failed.
#[derive(Debug)]
pub(crate) struct Pooled {
    session: Option<PrimarySession>,
    lane: Lane,
    pool: Arc<Pool>,
}

impl Deref for Pooled {
    type Target = SqlConnection;

    fn deref(&self) -> &SqlConnection {
        let Some(session) = &self.session else {
            unreachable!("the pool hands out only open sessions")
        };
        &session.connection
    }
}

impl Drop for Pooled {
    fn drop(&mut self) {
        let mut sessions = lock(&self.pool.sessions);
        match self.session.take() {
            // Each idle session with a silent host would cost another timeout.
            Some(session) if session.connection.has_timed_out() => {
                self.pool.dialer.avoid(&session);
                sessions.idle = IdleSessions::default();
            }
            Some(session) if session.connection.is_reusable() => {
                sessions.idle.of(self.lane).push(session);
            }
            _ => {}
        }
        sessions.busy[self.lane as usize] -= 1;
        self.pool.freed[self.lane as usize].notify_one();
    }
}
