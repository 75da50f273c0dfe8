//! A connection takes the requests that have arrived, executes them in order, and then waits for more.

mod client;
mod command_info;
mod commands;
mod config;
mod copy;
mod discovery;
mod dispatch;
mod flush;
mod handshake;
mod info;
mod memory;
mod multi;
mod other_clients;
#[cfg(test)]
mod page_tests;
mod pipeline;
mod scripts;
mod stream_reads;
mod subscriptions;
mod tracking;
mod usage;
mod waits;

use core::cell::RefCell;
use core::future::{pending, poll_fn};
use core::pin::{Pin, pin};
use core::task::Poll;
use core::time::Duration;
use std::borrow::Cow;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::{Instant, sleep_until, timeout};
use tombolo_api::mount::{Admission, Socket};
use tombolo_redis_executor::RedisClient;
use tombolo_resp::{Reply, RespLimits, RespRequestError};

use self::client::ReplyMode;
use self::memory::{ConnectionMemory, InputState};
use self::multi::Multi;
use self::pipeline::PendingCommands;
use self::subscriptions::Subscriptions;
use self::tracking::ClientTracking;
use crate::ServerState;
use crate::clients::{ClientEntry, ClientSocket};
use crate::frontend::ConnectionFrontend;
use crate::metrics::GaugeShare;
use crate::statistics::CallTally;
use crate::stream::BufferedSocket;

/// The memory of one command or transaction, unless two of the longest values take more.
const REDIS_REQUEST_BYTES_MAX: usize = 16 << 20;

/// The time in which a closing connection sends its last replies.
const LINGER: Duration = Duration::from_secs(1);

/// The requests that a connection takes before it lets others run.
const TURN_REQUESTS: usize = 1_024;

struct RedisConnection<'a> {
    server: Arc<ServerState>,
    admission: &'a Admission,
    /// A future that is ready once the token has ended or the server stops.
    ended: Pin<&'a mut dyn Future<Output = ()>>,
    stream: BufferedSocket,
    memory: ConnectionMemory,
    entry: Arc<ClientEntry>,
    /// The full name of the last command.
    command: &'static str,
    tally: CallTally,
    /// The time for which the running command has been blocked.
    blocked_time: Duration,
    reply_mode: ReplyMode,
    /// The time by which a client without a token must have sent one.
    login_deadline: Instant,
    client: RedisClient<ConnectionFrontend<'a>>,
    /// The memory of the request that is being dispatched.
    request_bytes: usize,
    /// While `INFO` runs: the sizes under the token's key prefix.
    sizes_under_prefix: Vec<tombolo_region::RedisTableSize>,
    pending: PendingCommands,
    multi: Option<Multi>,
    subscriptions: Subscriptions,
    tracking: Option<ClientTracking>,
}

/// The connection must close.
struct Closed;

/// The reason why a wait has ended.
enum Wakeup {
    /// The awaited event has come.
    Event,
    /// Bytes, messages or memory have moved.
    Traffic,
}

pub(crate) async fn serve(server: Arc<ServerState>, socket: Socket, admission: Admission) {
    let registration = match ClientSocket::of(admission.listener(), &socket) {
        Ok(facts) => server.clients.register(facts),
        Err(error) => return tracing::debug!(%error, "a Redis connection broke"),
    };
    let _open = GaugeShare::new(&server.metrics.connections);
    let ended = pin!(async {
        // The set polls its future only when that was woken, so requests do not pay for its timer.
        FuturesUnordered::from_iter([admission.ended()]).next().await;
    });
    let id = registration.entry.id;
    let combiner = server.combiner_of_this_worker();
    let socket = Rc::new(RefCell::new(socket));
    let frontend = ConnectionFrontend {
        server: Arc::clone(&server),
        admission: &admission,
        id,
        socket: Rc::clone(&socket),
    };
    let mut client = RedisClient::new(Arc::clone(&server.executor), combiner, frontend);
    let mut connection = RedisConnection {
        admission: &admission,
        ended,
        stream: BufferedSocket::new(socket),
        memory: ConnectionMemory::new(&client.context.account(server.region.memory())),
        entry: Arc::clone(&registration.entry),
        command: "",
        tally: server.statistics.tally(),
        blocked_time: Duration::ZERO,
        reply_mode: ReplyMode::On,
        login_deadline: Instant::now() + server.region.settings().http.keep_alive,
        client,
        request_bytes: 0,
        sizes_under_prefix: Vec::new(),
        pending: PendingCommands::default(),
        multi: None,
        tracking: None,
        subscriptions: Subscriptions::new(&server, &registration.entry),
        server: Arc::clone(&server),
    };
    while connection.turn().await.is_ok() {}
    connection.share_facts();
    drop(connection.subscriptions);
    drop(connection.tracking);
    drop(registration);
    if let Ok(Err(error)) = timeout(LINGER, poll_fn(|cx| connection.stream.poll_close(cx))).await {
        tracing::debug!(%error, "a Redis connection broke");
    }
}

impl RedisConnection<'_> {
    /// Executes the requests that have arrived, and waits for more.
    async fn turn(&mut self) -> Result<(), Closed> {
        if self.tracking.is_some() {
            // A client sends `PING` to learn that it has all earlier invalidations.
            self.send_messages()?;
        }
        for _ in 0..TURN_REQUESTS {
            if self.entry.is_killed() {
                return Err(Closed);
            }
            match self.stream.request(self.limits()) {
                Ok(Some(request)) => self.dispatch(request).await?,
                Ok(None) => break,
                Err(error @ RespRequestError::Framing(_)) => {
                    self.execute_pending().await?;
                    self.server.metrics.closed_invalid.inc();
                    self.send(Reply::error(format!("ERR {error}")));
                    return Err(Closed);
                }
                Err(RespRequestError::NoMemory) => self.refuse(self.memory.refusal()),
                Err(error @ RespRequestError::ArgumentTooLarge(_)) => {
                    self.refuse(Reply::error(format!("ERR {error}; see redis.string_bytes_max")));
                }
                Err(error) => self.refuse(Reply::error(format!("ERR {error}"))),
            }
            if self.pending.is_full() || self.stream.is_congested() {
                break;
            }
        }
        self.execute_pending().await?;
        if self.stream.has_input {
            // A long request that has arrived takes more memory once it is parsed.
            while self.is_queueing() && self.lacks_memory() {
                self.wait(pin!(pending())).await?;
            }
            self.pause().await
        } else if self.stream.has_ended {
            Err(Closed)
        } else {
            self.wait(pin!(pending())).await.map(drop)
        }
    }

    /// Sends what it can and lets others run, but reads no more.
    async fn pause(&mut self) -> Result<(), Closed> {
        self.count_replies();
        self.share_facts();
        tokio::task::yield_now().await;
        poll_fn(|cx| {
            let is_closed = self.ended.as_mut().poll(cx).is_ready()
                || matches!(self.stream.poll_send(cx), Poll::Ready(Err(_)));
            Poll::Ready(if is_closed { Err(Closed) } else { Ok(()) })
        })
        .await
    }

    /// True within a request or a transaction.
    fn is_queueing(&self) -> bool {
        self.stream.parser.name().is_some()
            || self.multi.as_ref().is_some_and(|multi| multi.bytes > 0)
    }

    fn needs_token(&self) -> bool {
        self.client.context.principal.is_none() && self.server.region.settings().security.tokens
    }

    fn limits(&self) -> RespLimits {
        let argument_bytes_max = self.server.executor.string_bytes_max();
        RespLimits {
            argument_bytes_max,
            request_bytes_max: REDIS_REQUEST_BYTES_MAX.max(2 * argument_bytes_max),
        }
    }

    /// Buffers a reply. The socket gets it when the connection next waits or pauses.
    fn send(&mut self, reply: Reply) {
        if let Reply::Error(line) = &reply {
            self.server.metrics.errors.inc();
            self.server.statistics.record_error(line);
            // The rest of the line stays out of the log, because a script can choose it.
            if let Some((code @ ("NOAUTH" | "NOPERM"), _)) = line.split_once(' ') {
                self.admission.record_denial(code);
            }
        }
        if self.reply_mode.advance() || matches!(reply, Reply::Push(_)) {
            self.stream.push(Cow::Owned(reply), self.client.protocol);
        }
    }

    /// Sends the reply to a command that has run for `time`.
    fn answer(&mut self, command: &'static str, time: Duration, reply: Reply) {
        let calls = self.tally.of(command);
        calls.time += time;
        calls.failed += u64::from(matches!(reply, Reply::Error(_)));
        self.send(reply);
    }

    /// Moves bytes and messages, until there is progress or `event` comes.
    async fn wait(
        &mut self,
        mut event: Pin<&mut dyn Future<Output = ()>>,
    ) -> Result<Wakeup, Closed> {
        self.send_messages()?;
        self.share_facts();
        let lacked_memory = self.lacks_memory();
        let input = self.reserve_memory()?;
        if self.memory.is_used() {
            // A fast client with a long request or reply never has to wait, and would keep the worker to itself.
            tokio::task::yield_now().await;
        }
        if lacked_memory && input == InputState::Open {
            return Ok(Wakeup::Traffic);
        }
        let mut login_timer =
            self.needs_token().then(|| Box::pin(sleep_until(self.login_deadline)));
        let budget = self.server.region.memory();
        let is_in_transfer = self.stream.is_congested() || self.is_queueing();
        let stalled_since = self.stream.stalled_since();
        let holds_messages = stalled_since.is_some() && !self.subscriptions.outbox.is_empty();
        let has_deadline =
            input != InputState::Open || holds_messages || is_in_transfer && self.memory.is_used();
        let mut memory =
            has_deadline.then(|| Box::pin(self.memory.watch(input, stalled_since, budget)));
        let mut timeout = None;

        let wakeup = poll_fn(|cx| {
            let is_late =
                login_timer.as_mut().is_some_and(|timer| timer.as_mut().poll(cx).is_ready());
            if is_late || self.entry.is_killed() || self.ended.as_mut().poll(cx).is_ready() {
                return Poll::Ready(Err(Closed));
            }
            let mut traffic = self.stream.poll_relief(cx);
            // The deadline comes before requests and messages, or a steady flow of them would hide it.
            if traffic.is_pending()
                && let Some(watch) = &mut memory
                && let Poll::Ready(watched) = watch.as_mut().poll(cx)
            {
                timeout = watched.err();
                return Poll::Ready(Ok(Wakeup::Traffic));
            }
            if traffic.is_pending() && input == InputState::Open {
                traffic = self.stream.poll_receive(cx);
            }
            match traffic {
                Poll::Ready(Ok(())) => return Poll::Ready(Ok(Wakeup::Traffic)),
                Poll::Ready(Err(_broken)) => return Poll::Ready(Err(Closed)),
                Poll::Pending => {}
            }
            if self.subscriptions.outbox.poll_woken(cx).is_ready() {
                return Poll::Ready(Ok(Wakeup::Traffic));
            }
            event.as_mut().poll(cx).map(|()| Ok(Wakeup::Event))
        })
        .await;
        drop(memory);
        if let Some(timeout) = timeout {
            self.give_up_memory(timeout)?;
        }
        wakeup
    }
}
