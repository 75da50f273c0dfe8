//! A connection runs statements for a thread that blocks, and keeps them prepared.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;
use tokio::task::coop::unconstrained;
use tokio_postgres::error::Severity;
use tokio_postgres::types::{FromSql, ToSql};
use tokio_postgres::{AsyncMessage, Client, Config, NoTls, Row, Statement};
use tombolo_storage::database::DatabaseError;

use crate::failure::{self, STANDBY_HINT};
use crate::schema::Schema;

/// The time that the server has for one statement.
pub(crate) const STATEMENT_TIME_MAX: Duration = Duration::from_secs(10);

/// A socket, with or without TLS.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

/// Locks a mutex whose value is valid at every step.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Polls `future` on this thread, for at most `timeout`. Unlike tokio's `block_on`, it works within a runtime.
pub(crate) fn block_on<T>(
    future: Pin<&mut dyn Future<Output = T>>,
    timeout: Duration,
) -> Option<T> {
    let deadline = Instant::now() + timeout;
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut future = unconstrained(future);
    loop {
        if let Poll::Ready(output) = future.poll_unpin(&mut Context::from_waker(&waker)) {
            return Some(output);
        }
        thread::park_timeout(deadline.checked_duration_since(Instant::now())?);
    }
}

/// A session with the server. Dropping it closes the socket, which rolls an open transaction back.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) schema: Schema,
    client: Client,
    task: JoinHandle<()>,
    statements: Mutex<BTreeMap<String, Statement>>,
    /// The server's latest warning, or the cause of the session's end.
    complaint: Arc<Mutex<Option<String>>>,
    has_failed: AtomicBool,
    has_timed_out: AtomicBool,
}

impl Connection {
    /// Logs in over `stream`, and hands it to a task of the current runtime.
    pub(crate) async fn open(
        config: &Config,
        stream: Box<dyn Stream>,
        schema: Schema,
    ) -> Result<Self, DatabaseError> {
        let opened = config.connect_raw(stream, NoTls).await;
        let (client, mut driver) = opened.map_err(|error| failure::of_login(&error))?;
        let complaint = Arc::<Mutex<_>>::default();
        let latest = Arc::clone(&complaint);
        let task = tokio::spawn(async move {
            while let Some(message) = poll_fn(|context| driver.poll_message(context)).await {
                match message {
                    Ok(AsyncMessage::Notice(notice))
                        if notice.parsed_severity() == Some(Severity::Warning) =>
                    {
                        *lock(&latest) = Some(notice.message().to_owned());
                    }
                    Ok(_) => {}
                    Err(error) => {
                        lock(&latest).get_or_insert_with(|| tombolo_storage::with_causes(&error));
                        break;
                    }
                }
            }
        });
        let (statements, has_failed, has_timed_out) = Default::default();
        Ok(Self { schema, client, task, statements, complaint, has_failed, has_timed_out })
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
    }

    /// Forgets earlier warnings and failures. No transaction may be open.
    pub(crate) fn reset(&self) {
        *lock(&self.complaint) = None;
        self.has_failed.store(false, Ordering::Relaxed);
    }

    pub(crate) fn is_reusable(&self) -> bool {
        !self.has_failed.load(Ordering::Relaxed) && !self.client.is_closed()
    }

    pub(crate) fn has_timed_out(&self) -> bool {
        self.has_timed_out.load(Ordering::Relaxed)
    }

    fn wait<T>(
        &self,
        answer: Pin<&mut dyn Future<Output = Result<T, tokio_postgres::Error>>>,
    ) -> Result<T, DatabaseError> {
        let answer = block_on(answer, STATEMENT_TIME_MAX).ok_or_else(|| self.time_out())?;
        answer.map_err(|error| self.fail(&error))
    }

    fn time_out(&self) -> DatabaseError {
        self.task.abort();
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

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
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
