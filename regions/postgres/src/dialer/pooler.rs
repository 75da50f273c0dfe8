//! A pooler in transaction mode lends one session to many clients. It would lose our settings, and give them to others.
//!
//! No pooler announces its mode. A test setting would change a shared session, and newer poolers track prepared
//! statements. So we watch it with queries that change nothing. A direct connection is served by the process that its
//! login has announced. Otherwise two connections take turns, and each asks twice who serves it:
//!
//! ```text
//! the pooler lends                first   second
//! the session it got back last    7 7     7         shared
//! its sessions in turn            7 8               shared
//! a session for good              7 7     8 8       not shared
//! ```
//!
//! A pooler could pass if it returns each client's previous session whenever that is free. So could one that changes
//! its mode later, because only new connections are checked.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tombolo_storage::database::DatabaseError::Refused;

use super::addresses::Endpoint;
use super::login::TextRow;
use super::{DialError, Login};

const PROCESS: &str = "SELECT pg_catalog.pg_backend_pid()";
/// Two servers behind one proxy may use the same process id.
const SESSION: &str = "SELECT pg_catalog.pg_backend_pid(), pg_catalog.inet_server_addr(), \
    pg_catalog.inet_client_port()";
/// A pool that lends its sessions at random passes a round with a chance of at most 1 in 16.
const ROUNDS: usize = 6;
/// After this time, a query is taken to wait in the pooler's queue.
const QUEUE_TIME: Duration = Duration::from_millis(500);
/// A pooler's mode can change while it runs, so a verdict expires.
const VERDICT_LIFETIME: Duration = Duration::from_mins(1);
/// RDS Proxy is safe, because it pins a session to the client that sets something. It also pins one for a statement
/// above this size, which should let it pass the check. This is untested.
const PINNING_BYTES: usize = 16 << 10;

#[derive(Debug)]
pub(super) struct PoolerCheck {
    /// The time that a known proxy has to find a session.
    timeout: Duration,
    /// The latest proxy that shares no sessions, and the time of that verdict.
    passed: Mutex<Option<(Endpoint, Instant)>>,
}

impl PoolerCheck {
    pub(super) fn new(timeout: Duration) -> Self {
        Self { timeout, passed: Mutex::default() }
    }

    /// Returns a connection that has a session of its own.
    pub(super) fn admit(
        &self,
        endpoint: &Endpoint,
        connect: impl Fn() -> Result<Login, DialError>,
    ) -> Result<Login, DialError> {
        let mut login = connect()?;
        let passed = self.passed.lock().clone().filter(|(proxy, _)| proxy == endpoint);
        let verdict_age = passed.map(|(_, time)| time.elapsed());
        let process = if verdict_age.is_some() {
            // A full pooler in session mode accepts the login, and holds the first statement back.
            let full = || DialError::TooManyConnections("the pooler has no free session".into());
            login.ask(PROCESS).wait(self.timeout)?.ok_or_else(full)?
        } else {
            login.row(PROCESS)?
        };
        let is_direct = login.announced_process().is_some_and(|id| process == [id.to_string()]);
        // An engine without processes answers -1 to all, which proves nothing.
        if is_direct || process == ["-1"] || verdict_age.is_some_and(|age| age < VERDICT_LIFETIME) {
            return Ok(login);
        }
        match shares_sessions(&mut login, connect) {
            Ok(false) => *self.passed.lock() = Some((endpoint.clone(), Instant::now())),
            Ok(true) => {
                self.passed.lock().take_if(|(proxy, _)| proxy == endpoint);
                let cause = "this is a connection pooler in transaction or statement mode, such as PgBouncer; \
                    connect to the database directly, or use pool_mode = session";
                return Err(Refused(cause.into()).into());
            }
            // This is the last connection, so the earlier verdict must do.
            Err(DialError::TooManyConnections(_)) if verdict_age.is_some() => {}
            Err(error @ DialError::TooManyConnections(_)) => {
                let cause =
                    format!("{}; the check of a pooler needs two connections", error.cause());
                return Err(error.with_cause(cause));
            }
            Err(error) => return Err(error),
        }
        Ok(login)
    }
}

fn shares_sessions(
    first: &mut Login,
    connect: impl Fn() -> Result<Login, DialError>,
) -> Result<bool, DialError> {
    let pinning = format!("{SESSION}{};", " ".repeat(PINNING_BYTES));
    let first_session = first.row(&pinning)?;
    if has_moved(first, &first_session)? {
        return Ok(true);
    }
    let mut second = connect()?;
    let mut pending = second.ask(&pinning);
    let mut answer = pending.wait(QUEUE_TIME)?;
    if answer.is_none() {
        // The pool is full. Only a client that owns its session can overtake the one that waits.
        if has_moved(first, &first_session)? {
            return Ok(true);
        }
        answer = pending.wait(QUEUE_TIME)?;
    }
    drop(pending);
    let Some(second_session) = answer else { return Ok(false) };
    if second_session == first_session {
        return Ok(true);
    }
    for _ in 0..ROUNDS {
        if has_moved(first, &first_session)? || has_moved(&mut second, &second_session)? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn has_moved(login: &mut Login, session: &TextRow) -> Result<bool, DialError> {
    Ok(login.row(SESSION)? != *session || login.row(SESSION)? != *session)
}
