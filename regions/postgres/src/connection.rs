//! A connection runs statements for a thread that blocks, and keeps them prepared.

use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::io::ErrorKind;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_postgres::error::Severity;
use tokio_postgres::tls::NoTlsStream;
use tokio_postgres::types::{FromSql, ToSql};
use tokio_postgres::{AsyncMessage, Client, Config, NoTls, Row, Statement};
use tombolo_storage::database::DatabaseError;

use crate::failure::{self, STANDBY_HINT};
use crate::schema::Schema;
use crate::socket::Socket;

/// The time that the server has for one statement.
pub(crate) const STATEMENT_TIME_MAX: Duration = Duration::from_secs(10);

/// A socket, with or without TLS.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

/// Locks a mutex whose value is valid at every step.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Moves the messages of a session, as long as a caller polls it.
struct Driver {
    socket: Socket,
    messages: tokio_postgres::Connection<Box<dyn Stream>, NoTlsStream>,
}

impl fmt::Debug for Driver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.socket.fmt(f)
    }
}

/// A session with the server. Dropping it closes the socket, which rolls an open transaction back.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) schema: Schema,
    client: Client,
    /// `None` once the session has ended. Threads that share a pin take turns.
    driver: Mutex<Option<Driver>>,
    statements: Mutex<BTreeMap<String, Statement>>,
    /// The server's latest warning, or the cause of the session's end.
    complaint: Mutex<Option<String>>,
    has_failed: AtomicBool,
    has_timed_out: AtomicBool,
}

impl Connection {
    /// Logs in over `stream`, which wraps `socket`.
    pub(crate) async fn open(
        config: &Config,
        socket: Socket,
        stream: Box<dyn Stream>,
        schema: Schema,
    ) -> Result<Self, DatabaseError> {
        let opened = config.connect_raw(stream, NoTls).await;
        let (client, messages) = opened.map_err(|error| failure::of_login(&error))?;
        let driver = Mutex::new(Some(Driver { socket, messages }));
        let (statements, complaint, has_failed, has_timed_out) = Default::default();
        Ok(Self { schema, client, driver, statements, complaint, has_failed, has_timed_out })
    }

    /// Runs statements without parameters. They travel as one message, and the first failure ends them.
    pub(crate) fn run(&self, sql: &str) -> Result<(), DatabaseError> {
        self.wait(pin!(self.client.batch_execute(sql)))
    }

    /// Runs one statement, which it prepares at the first use.
    pub(crate) fn query(
        &self,
        sql: &str,
        parameters: &[&(dyn ToSql + Sync)],
    ) -> Result<Vec<Row>, DatabaseError> {
        let prepared = lock(&self.statements).get(sql).cloned();
        let statement = if let Some(statement) = prepared {
            statement
        } else {
            let statement = self.wait(pin!(self.client.prepare(sql)))?;
            lock(&self.statements).insert(sql.to_owned(), statement.clone());
            statement
        };
        self.wait(pin!(self.client.query(&statement, parameters)))
    }

    /// Fails if the server has warned. That is how it reports a commit that no standby has confirmed.
    pub(crate) fn confirm(&self) -> Result<(), DatabaseError> {
        lock(&self.complaint).take().map_or(Ok(()), |text| Err(DatabaseError::Unavailable(text)))
    }

    /// Ends the transaction before the next statement, without waiting.
    pub(crate) fn roll_back(&self) {
        if let Some(Err(_)) = self.client.batch_execute("ROLLBACK").now_or_never() {
            self.has_failed.store(true, Ordering::Relaxed);
        }
        self.exchange();
    }

    /// Forgets earlier warnings and failures. No transaction may be open.
    pub(crate) fn reset(&self) {
        *lock(&self.complaint) = None;
        self.has_failed.store(false, Ordering::Relaxed);
    }

    /// Sends what is queued, and notices if the server has ended the session. It does not wait.
    pub(crate) fn exchange(&self) {
        self.drive(&mut lock(&self.driver), &mut Context::from_waker(Waker::noop()));
    }

    pub(crate) fn is_reusable(&self) -> bool {
        !self.has_failed.load(Ordering::Relaxed) && !self.client.is_closed()
    }

    pub(crate) fn has_timed_out(&self) -> bool {
        self.has_timed_out.load(Ordering::Relaxed)
    }

    fn wait<T>(
        &self,
        mut answer: Pin<&mut dyn Future<Output = Result<T, tokio_postgres::Error>>>,
    ) -> Result<T, DatabaseError> {
        let mut driver = lock(&self.driver);
        let Some(socket) = driver.as_ref().map(|driver| driver.socket.clone()) else {
            return self.confirm().and(Err(DatabaseError::Unavailable("connection closed".into())));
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
                Err(if error.kind() == ErrorKind::TimedOut {
                    self.time_out()
                } else {
                    failure::of_socket(&error)
                })
            }
        }
    }

    fn drive(&self, driver: &mut Option<Driver>, context: &mut Context<'_>) {
        while let Some(Poll::Ready(message)) =
            driver.as_mut().map(|it| it.messages.poll_message(context))
        {
            match message {
                Some(Ok(AsyncMessage::Notice(notice)))
                    if notice.parsed_severity() == Some(Severity::Warning) =>
                {
                    *lock(&self.complaint) = Some(notice.message().to_owned());
                }
                Some(Ok(_)) => {}
                Some(Err(error)) => {
                    lock(&self.complaint)
                        .get_or_insert_with(|| tombolo_storage::with_causes(&error));
                    *driver = None;
                }
                None => *driver = None,
            }
        }
    }

    fn time_out(&self) -> DatabaseError {
        self.has_failed.store(true, Ordering::Relaxed);
        self.has_timed_out.store(true, Ordering::Relaxed);
        DatabaseError::Unavailable(format!(
            "no answer in {} s; {STANDBY_HINT}",
            STATEMENT_TIME_MAX.as_secs()
        ))
    }

    fn fail(&self, error: &tokio_postgres::Error) -> DatabaseError {
        self.has_failed.store(true, Ordering::Relaxed);
        self.confirm()
            .err()
            .filter(|_| error.is_closed())
            .unwrap_or_else(|| failure::of_statement(error))
    }
}

/// Returns a column of a row that must exist.
pub(crate) fn column<'a, T: FromSql<'a>>(
    row: Option<&'a Row>,
    nth: usize,
) -> Result<T, DatabaseError> {
    let row = row.ok_or_else(|| DatabaseError::Refused("a row of the schema is missing".into()))?;
    row.try_get(nth).map_err(|error| DatabaseError::Refused(tombolo_storage::with_causes(&error)))
}
