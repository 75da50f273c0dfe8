//! A connection runs statements for a thread that blocks, and keeps them prepared.
//!
//! `tokio_postgres` expects a background task to move its messages. Here the caller moves them while it waits. For
//! example, [`SqlConnection::query`] queues a statement, and then polls the driver until the rows have arrived.

use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::io::ErrorKind;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::task::coop::unconstrained;
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::types::{FromSql, ToSql};
use tokio_postgres::{AsyncMessage, Client, Row, Statement};
use tombolo_storage::database::DatabaseError;
use tombolo_storage::with_causes;

use crate::dialer::{Login, Messages};
use crate::failure::{self, STANDBY_HINT};
use crate::schema::SqlSchema;
use crate::socket::PolledSocket;
use crate::warnings;

/// The time that the server has for one statement.
pub(crate) const STATEMENT_TIME_MAX: Duration = Duration::from_secs(10);
/// The time for which a call waits for a table under maintenance.
pub(crate) const LOCK_WAIT: Duration = Duration::from_secs(4);
/// A session forgets its statements at this number, because those of dropped spaces would pile up.
const PREPARED_STATEMENTS: usize = 1_024;

/// Moves the messages of a session, as long as a caller polls it.
struct Driver {
    socket: PolledSocket,
    messages: Messages,
}

impl fmt::Debug for Driver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.socket.fmt(f)
    }
}

/// A session with the server. Dropping it closes the socket, which rolls an open transaction back.
#[derive(Debug)]
pub(crate) struct SqlConnection {
    /// The schema of the current call.
    pub(crate) schema: SqlSchema,
    client: Client,
    /// `None` once the session has ended.
    driver: Mutex<Option<Driver>>,
    statements: Mutex<BTreeMap<String, Statement>>,
    /// The warning of an unconfirmed commit, or the cause of the session's end.
    warning: Mutex<Option<String>>,
    has_failed: AtomicBool,
    has_timed_out: AtomicBool,
    has_missed_lock: AtomicBool,
    is_read_only: AtomicBool,
}

impl SqlConnection {
    pub(crate) fn open(login: Login, schema: SqlSchema) -> Self {
        let Login { socket, client, messages } = login;
        Self {
            schema,
            client,
            driver: Mutex::new(Some(Driver { socket, messages })),
            statements: Mutex::default(),
            warning: Mutex::default(),
            has_failed: AtomicBool::new(false),
            has_timed_out: AtomicBool::new(false),
            has_missed_lock: AtomicBool::new(false),
            is_read_only: AtomicBool::new(false),
        }
    }

    /// Runs statements without parameters. They travel as one message, and the first failure ends them.
    pub(crate) fn run(&self, sql: &str) -> Result<(), DatabaseError> {
        let sql = self.schema.resolve(sql);
        self.wait(pin!(self.client.batch_execute(&sql)))
    }

    /// Runs one statement, which it prepares at the first use.
    pub(crate) fn query(
        &self,
        sql: &str,
        parameters: &[&(dyn ToSql + Sync)],
    ) -> Result<Vec<Row>, DatabaseError> {
        let statement = self.prepare(sql)?;
        self.wait(pin!(self.client.query(&statement, parameters)))
    }

    /// Runs a query that must have a row, and returns the first.
    pub(crate) fn query_row(&self, sql: &str) -> Result<Row, DatabaseError> {
        self.query(sql, &[])?.into_iter().next().ok_or_else(failure::missing_row)
    }

    /// Repeats `attempt` for `time` while a table is locked. Each ends at `lock_timeout`, and must free its own locks.
    pub(crate) fn outwait_locks<T>(
        &self,
        time: Duration,
        attempt: impl Fn() -> Result<T, DatabaseError>,
    ) -> Result<T, DatabaseError> {
        let began = Instant::now();
        loop {
            let result = attempt();
            if !self.has_missed_lock.swap(false, Ordering::Relaxed) || began.elapsed() >= time {
                return result;
            }
            self.reset();
        }
    }

    fn prepare(&self, sql: &str) -> Result<Statement, DatabaseError> {
        if let Some(statement) = self.statements.lock().get(sql) {
            return Ok(statement.clone());
        }
        let resolved = self.schema.resolve(sql);
        let statement = self.wait(pin!(self.client.prepare(&resolved)))?;
        let mut statements = self.statements.lock();
        if statements.len() >= PREPARED_STATEMENTS {
            statements.clear();
        }
        statements.insert(sql.to_owned(), statement.clone());
        Ok(statement)
    }

    /// Fails if the server has warned of a commit that no standby has confirmed.
    pub(crate) fn confirm(&self) -> Result<(), DatabaseError> {
        match self.warning.lock().take() {
            Some(warning) => Err(DatabaseError::Unavailable(warning)),
            None => Ok(()),
        }
    }

    /// Sends a rollback, without waiting for its answer.
    pub(crate) fn send(&self, sql: &str) {
        if let Some(Err(_)) = self.client.batch_execute(sql).now_or_never() {
            self.retire();
        }
        self.exchange();
    }

    /// Ends an idle session. The server would log the mere closing of its socket as a fault.
    pub(crate) fn close(self) {
        drop(self.client);
        if let Some(driver) = &mut *self.driver.lock() {
            let context = &mut Context::from_waker(Waker::noop());
            while let Poll::Ready(Some(Ok(_))) = driver.messages.poll_message(context) {}
        }
    }

    /// Keeps the session from serving another call.
    pub(crate) fn retire(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
    }

    /// Forgets earlier warnings and failures. No failed transaction may be open.
    pub(crate) fn reset(&self) {
        *self.warning.lock() = None;
        self.has_failed.store(false, Ordering::Relaxed);
    }

    /// Sends what is queued, and notices if the server has ended the session. It does not wait.
    pub(crate) fn exchange(&self) {
        // A spent budget of tokio's would leave the queue unsent, and a pin's locks held.
        let drive = poll_fn(|context| {
            self.drive(&mut self.driver.lock(), context);
            Poll::Ready(())
        });
        unconstrained(drive).now_or_never();
    }

    pub(crate) fn is_reusable(&self) -> bool {
        !self.has_failed.load(Ordering::Relaxed) && !self.is_read_only() && !self.client.is_closed()
    }

    /// Returns true once the server has refused a write as read-only, or has said that it would.
    pub(crate) fn is_read_only(&self) -> bool {
        self.is_read_only.load(Ordering::Relaxed)
    }

    pub(crate) fn set_read_only(&self) {
        self.is_read_only.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_timed_out(&self) -> bool {
        self.has_timed_out.load(Ordering::Relaxed)
    }

    /// Blocks until `answer` is ready. A timeout or a failure of the socket ends the session.
    fn wait<T>(
        &self,
        mut answer: Pin<&mut dyn Future<Output = Result<T, tokio_postgres::Error>>>,
    ) -> Result<T, DatabaseError> {
        let mut driver = self.driver.lock();
        let Some(socket) = driver.as_ref().map(|driver| driver.socket.clone()) else {
            self.confirm()?;
            return Err(DatabaseError::Unavailable("connection closed".into()));
        };
        let statement = poll_fn(|context| {
            // The first poll queues the statement.
            if let ready @ Poll::Ready(_) = answer.poll_unpin(context) {
                return ready;
            }
            self.drive(&mut driver, context);
            answer.poll_unpin(context)
        });
        match socket.block_on(pin!(statement), Instant::now() + STATEMENT_TIME_MAX) {
            Ok(answer) => answer.map_err(|error| self.fail(&error)),
            Err(error) => {
                *driver = None;
                match error.kind() {
                    ErrorKind::TimedOut => Err(self.time_out()),
                    _ => Err(failure::of_socket(&error)),
                }
            }
        }
    }

    /// Moves all messages that need no wait. It clears `driver` if the session has ended.
    fn drive(&self, driver: &mut Option<Driver>, context: &mut Context<'_>) {
        while let Some(open) = driver
            && let Poll::Ready(message) = open.messages.poll_message(context)
        {
            match message {
                Some(Ok(AsyncMessage::Notice(notice)))
                    if notice.parsed_severity() == Some(Severity::Warning) =>
                {
                    if warnings::is_unconfirmed_commit(&notice) {
                        *self.warning.lock() = Some(notice.message().to_owned());
                    } else {
                        warnings::of_server(&notice);
                    }
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => {
                    self.warning.lock().get_or_insert_with(|| with_causes(&error));
                    *driver = None;
                }
                None => *driver = None,
            }
        }
        // From version 14 on, the server reports a change of this setting with its next answer.
        if let Some(open) = driver
            && open.messages.parameter("default_transaction_read_only") == Some("on")
        {
            self.set_read_only();
        }
    }

    fn time_out(&self) -> DatabaseError {
        self.retire();
        self.has_timed_out.store(true, Ordering::Relaxed);
        DatabaseError::Unavailable(format!(
            "no answer in {} s; {STANDBY_HINT}",
            STATEMENT_TIME_MAX.as_secs()
        ))
    }

    fn fail(&self, error: &tokio_postgres::Error) -> DatabaseError {
        self.retire();
        if error.code() == Some(&SqlState::READ_ONLY_SQL_TRANSACTION) {
            self.set_read_only();
        }
        let has_missed_lock = error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE);
        self.has_missed_lock.store(has_missed_lock, Ordering::Relaxed);
        // The driver says only that the session has ended. The warning has the cause.
        match self.confirm() {
            Err(cause) if error.is_closed() => cause,
            _ => failure::of_statement(error),
        }
    }
}

/// Returns the value in a column, counting from 0.
pub(crate) fn column<'a, T: FromSql<'a>>(row: &'a Row, index: usize) -> Result<T, DatabaseError> {
    row.try_get(index).map_err(|error| DatabaseError::Refused(with_causes(&error)))
}
