//! A node has one pool for a database. `storage.connections_max` bounds it, and the server may allow fewer sessions still.
//!
//! For example, two nodes share a role that may open ten. A call that gets no new session then waits for one of the
//! node's own, and sessions that stay idle are closed for the other node's sake.

mod occupancy;
mod sessions;

use std::ops::Deref;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tombolo_settings::Storage;
use tombolo_storage::database::{ConnectionCounts, DatabaseError};

pub(crate) use self::occupancy::Lane;
use self::occupancy::PoolStep;
use self::sessions::{PoolCall, PoolSessions, RefusedLogin};
use crate::connection::{STATEMENT_TIME_MAX, SqlConnection};
use crate::dialect::Dialect;
use crate::dialer::{DialError, Dialer, PrimarySession};
use crate::pin::SqlSnapshot;
use crate::schema::SqlSchema;
use crate::warnings;

/// A candidate takes pins while it watches the lease, so a longer wait would delay a takeover.
pub(crate) const PIN_WAIT_MAX: Duration = Duration::from_secs(1);
/// A holder cannot commit the state with fewer: one for the lease, one for a pin, and one for the commit.
const HOLDER_SESSIONS: usize = 3;
/// The pause after a failed login.
const LOGIN_PAUSE: Duration = Duration::from_secs(1);
/// The pause if the server has no room and the node has the sessions that it needs.
const CROWDED_PAUSE: Duration = Duration::from_secs(5);
/// A waiting call looks again after this time, because no event ends a pause between logins.
const WAIT_STEP: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct Pool {
    sessions: Mutex<PoolSessions>,
    dialer: Dialer,
    /// The latest snapshot of the shared pins.
    pub(crate) snapshot: Mutex<Weak<SqlSnapshot>>,
}

/// The end of a call's wait.
enum PoolGrant {
    Session(Box<PrimarySession>),
    Login,
    Nothing,
}

impl Pool {
    pub(crate) fn new(dialer: Dialer, connections_max: usize) -> Arc<Self> {
        let sessions = Mutex::new(PoolSessions::new(connections_max));
        Arc::new(Self { sessions, dialer, snapshot: Mutex::default() })
    }

    /// Notes that several spaces use the pool.
    pub(crate) fn share(&self) {
        self.sessions.lock().is_shared = true;
    }

    /// Returns a connection outside any transaction.
    pub(crate) fn take(
        self: &Arc<Self>,
        schema: &SqlSchema,
        lane: Lane,
    ) -> Result<Pooled, DatabaseError> {
        let call = PoolCall { schema: schema.key(), lane };
        let wait = if lane == Lane::Pin { PIN_WAIT_MAX } else { STATEMENT_TIME_MAX };
        let deadline = Instant::now() + wait;
        let mut logins = 0;
        // One login can outlast the deadline, if it passes dead addresses.
        while logins <= Storage::CONNECTIONS_MIN || Instant::now() < deadline {
            match self.wait(call, deadline) {
                PoolGrant::Session(session) => {
                    let mut pooled =
                        Pooled { session: Some(session), call, pool: Arc::clone(self) };
                    if pooled.prepare()? {
                        pooled.set_schema(schema);
                        return Ok(pooled);
                    }
                }
                PoolGrant::Login => {
                    self.log_in(call)?;
                    logins += 1;
                }
                PoolGrant::Nothing => break,
            }
        }
        Err(self.exhausted())
    }

    /// Keeps a session free for renewals during the next `lease`.
    pub(crate) fn reserve_for(&self, lease: Duration) {
        let mut sessions = self.sessions.lock();
        sessions.holder_until = sessions.holder_until.max(Some(Instant::now() + lease));
    }

    /// Closes the sessions that have expired. A node with too few opens more, before other clients take their places.
    /// It follows each announcement, which is regular and delays no client.
    pub(crate) fn resize(&self) {
        for idle in self.change(PoolSessions::take_expired) {
            idle.session.connection.close();
        }
        let begin_login = |sessions: &mut PoolSessions| {
            let is_due = sessions.has_too_few() && sessions.occupancy().can_grow();
            if is_due {
                sessions.logins.push(PoolCall::SPARE);
            }
            is_due
        };
        for _ in 0..Storage::CONNECTIONS_MIN {
            if self.change(begin_login)
                && let Err(cause) = self.log_in(PoolCall::SPARE)
            {
                tracing::debug!(%cause, "cannot open a spare connection to the database");
                return;
            }
        }
    }

    /// Fails if the server leaves this node too few sessions to work as the holder. Another node may have enough.
    pub(crate) fn check_enough_for_holder(&self) -> Result<(), DatabaseError> {
        let sessions = self.sessions.lock();
        let open = sessions.occupancy().open();
        match &sessions.refused {
            Some(RefusedLogin { cause, .. }) if open < HOLDER_SESSIONS => {
                Err(DatabaseError::Unavailable(format!(
                    "this node has only {open} of the {} connections that it needs: {cause}",
                    Storage::CONNECTIONS_MIN
                )))
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn counts(&self) -> ConnectionCounts {
        let sessions = self.sessions.lock();
        let pinned = sessions.occupancy().busy.of(Lane::Pin);
        ConnectionCounts {
            idle: sessions.idle.len(),
            busy: sessions.busy.len() - pinned,
            pinned,
            waiting_calls: sessions.queue.len(),
        }
    }

    /// Waits until a call may take a session or open one. The grant counts for its lane.
    fn wait(&self, call: PoolCall, deadline: Instant) -> PoolGrant {
        let decide = |sessions: &mut PoolSessions| {
            sessions.idle.retain(|idle| self.dialer.is_current(&idle.session));
            let grant = match sessions.admit(call) {
                PoolStep::TakeIdle => {
                    let idle = sessions.idle.pop()?;
                    sessions.busy.push(call);
                    PoolGrant::Session(idle.session)
                }
                PoolStep::LogIn => {
                    sessions.logins.push(call);
                    // One login finds out whether they succeed again.
                    if let Some(refused) = &mut sessions.refused {
                        refused.at = Instant::now();
                    }
                    PoolGrant::Login
                }
                PoolStep::Wait if Instant::now() >= deadline => PoolGrant::Nothing,
                PoolStep::Wait => {
                    sessions.enqueue(call);
                    return None;
                }
            };
            sessions.dequeue();
            Some(grant)
        };
        loop {
            match self.change(decide) {
                Some(grant) => return grant,
                None => thread::park_timeout(WAIT_STEP),
            }
        }
    }

    /// Ends a granted login with one more idle session, or with a pause. It fails if waiting would not help.
    fn log_in(&self, call: PoolCall) -> Result<(), DatabaseError> {
        let dialed = self.dialer.dial();
        self.change(|sessions| {
            call.remove_from(&mut sessions.logins);
            sessions.refused = None;
            let (cause, pause) = match dialed {
                Ok(session) => {
                    sessions.add_idle(Box::new(session));
                    return Ok(());
                }
                Err(DialError::TooManyConnections(cause)) => {
                    let pause = if sessions.has_too_few() { LOGIN_PAUSE } else { CROWDED_PAUSE };
                    (format!("{cause}; set storage.connections_max to each node's share"), pause)
                }
                Err(DialError::Failed(error)) if sessions.has_unpinned() => {
                    (error.to_string(), LOGIN_PAUSE)
                }
                Err(DialError::Failed(error)) => return Err(error),
            };
            warnings::of_refused_login(&cause, sessions.occupancy().open());
            sessions.refused = Some(RefusedLogin { cause, at: Instant::now(), pause });
            Ok(())
        })
    }

    /// Runs `change` under the lock, and wakes the call that can go on afterwards.
    fn change<T>(&self, change: impl FnOnce(&mut PoolSessions) -> T) -> T {
        let mut sessions = self.sessions.lock();
        let result = change(&mut sessions);
        if let Some(next) = sessions.next() {
            next.unpark();
        }
        result
    }

    fn exhausted(&self) -> DatabaseError {
        let sessions = self.sessions.lock();
        let open = sessions.occupancy().open();
        DatabaseError::Unavailable(match &sessions.refused {
            Some(RefusedLogin { cause, .. }) if open == 0 => cause.clone(),
            Some(RefusedLogin { cause, .. }) => {
                format!("all {open} connections are busy or reserved, and a new one fails: {cause}")
            }
            None => format!(
                "all {open} connections are busy or reserved; if the server is not slow, raise storage.connections_max"
            ),
        })
    }
}

/// A connection that returns to the pool, unless a statement has failed.
#[derive(Debug)]
pub(crate) struct Pooled {
    session: Option<Box<PrimarySession>>,
    call: PoolCall,
    pool: Arc<Pool>,
}

impl Pooled {
    pub(crate) fn dialect(&self) -> Dialect {
        self.session().dialect
    }

    pub(crate) fn set_schema(&mut self, schema: &SqlSchema) {
        if let Some(session) = &mut self.session {
            schema.set_dialect(session.dialect);
            session.connection.schema = schema.clone();
        }
    }

    /// Returns true if no statement has failed, and new calls go to the same server.
    pub(crate) fn is_current(&self) -> bool {
        self.exchange();
        self.pool.dialer.is_current(self.session())
    }

    /// Readies an idle session for a call. Returns false if the server has ended it, or has turned read-only.
    fn prepare(&mut self) -> Result<bool, DatabaseError> {
        let Some(session) = &mut self.session else { return Ok(false) };
        session.connection.exchange();
        if !session.connection.is_reusable() {
            return Ok(false);
        }
        // A new login may reach another server under the same name.
        self.pool.dialer.recheck(session).inspect_err(|_| session.connection.retire())?;
        session.connection.reset();
        Ok(session.connection.is_reusable())
    }

    fn session(&self) -> &PrimarySession {
        let Some(session) = &self.session else {
            unreachable!("the pool hands out only open sessions")
        };
        session
    }
}

impl Deref for Pooled {
    type Target = SqlConnection;

    fn deref(&self) -> &SqlConnection {
        &self.session().connection
    }
}

impl Drop for Pooled {
    fn drop(&mut self) {
        let Some(session) = self.session.take() else { return };
        self.pool.change(|sessions| {
            self.call.remove_from(&mut sessions.busy);
            let connection = &session.connection;
            if connection.has_timed_out() || connection.is_read_only() {
                // Each idle session with that server would cost another failure.
                self.pool.dialer.avoid(&session);
                sessions.idle.clear();
            } else if connection.is_reusable() {
                sessions.add_idle(session);
                return;
            }
            // The closed session has made room on the server, or that server is gone.
            sessions.refused = None;
        });
    }
}
