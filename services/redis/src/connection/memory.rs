//! A thousand clients that each stay within their own limit could still exhaust the memory. So a connection reserves
//! its buffers from the region's budget, and reads nothing while it waits for them. RESP announces no total length, so
//! the reservation grows with the request.
//!
//! If the wait is too long, it refuses the request that is arriving. It closes only if no refusal would free its
//! memory, or if its client has stalled while others wait. A stalled client's unread reply would keep all other long
//! replies out.

use core::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};
use tombolo_redis_executor::REDIS_MEMORY_WAIT_MAX;
use tombolo_region::memory::{
    Account, MemoryBudget, NoMemory, Purpose, Reservation, SMALL_BYTES, UserId,
};
use tombolo_resp::{Reply, RespRequestError};

use super::{Closed, RedisConnection};
use crate::error::share_refusal;

/// The memory of a connection's requests, watched keys and subscriptions.
const REDIS_CONNECTION_BYTES_MAX: usize = 64 << 20;

/// The time that a client may pause within a long request or reply, while others wait for memory.
const REDIS_STALL_MAX: Duration = Duration::from_secs(8);

/// The time in which the client of a full connection must read. It may be unable to before it has sent everything.
const FULL_WAIT: Duration = Duration::from_secs(1);

/// The memory that requests may always have, even before `AUTH`. Replies have as much.
const OWN_BYTES: usize = 128 << 10;

/// A long request reserves memory in steps of this size. With small steps, many requests would each hold a part and
/// wait for the rest.
const STEP_BYTES: usize = 2 << 20;

pub(super) struct ConnectionMemory {
    requests: Reservation,
    replies: Reservation,
    /// The cause of the latest refusal.
    lack: NoMemory,
}

/// Whether a connection reads from its socket.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum InputState {
    Open,
    /// It first needs a reservation of this size.
    Awaits(usize),
    /// It has reached its own limit.
    Full,
}

/// The wait that has taken too long.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MemoryTimeout {
    ForBudget(NoMemory),
    ForClient,
    /// The client has not relieved a full connection.
    AtLimit,
}

impl ConnectionMemory {
    pub(super) fn new(account: &Account) -> Self {
        Self {
            requests: account.empty(Purpose::RedisBuffers),
            replies: account.empty(Purpose::RedisBuffers),
            lack: NoMemory::Full,
        }
    }

    pub(super) fn set_user(&mut self, user: Option<UserId>) {
        self.requests.set_user(user.clone());
        self.replies.set_user(user);
    }

    /// Returns the reply to a request that has found no memory.
    pub(super) fn refusal(&self) -> Reply {
        match self.lack {
            NoMemory::Full => Reply::error(format!("TRYAGAIN {}", RespRequestError::NoMemory)),
            NoMemory::Share(share) => share_refusal(share),
        }
    }

    pub(super) fn is_used(&self) -> bool {
        self.requests.bytes() + self.replies.bytes() > 0
    }

    /// Ends once the awaited memory is reserved, or a time is up. The caller drops it when bytes move.
    ///
    /// A stall counts from `stalled_since`, so that neither requests nor messages prolong it.
    pub(super) async fn watch(
        &mut self,
        input: InputState,
        stalled_since: Option<Instant>,
        budget: &MemoryBudget,
    ) -> Result<(), MemoryTimeout> {
        match input {
            InputState::Awaits(bytes) => {
                let resized = self.requests.resize_within(bytes, REDIS_MEMORY_WAIT_MAX).await;
                resized.map_err(MemoryTimeout::ForBudget)
            }
            InputState::Full => {
                sleep(FULL_WAIT).await;
                Err(MemoryTimeout::AtLimit)
            }
            InputState::Open => {
                sleep_until(stalled_since.unwrap_or_else(Instant::now) + REDIS_STALL_MAX).await;
                while !budget.has_waiters() {
                    sleep(FULL_WAIT).await;
                }
                Err(MemoryTimeout::ForClient)
            }
        }
    }
}

impl RedisConnection<'_> {
    /// Takes over the memory of the replies from the executor. They exist already, so it never fails.
    pub(super) fn count_replies(&mut self) {
        self.memory.replies.set(self.stream.output_bytes().saturating_sub(OWN_BYTES));
        self.client.release_memory();
    }

    /// True if the connection must not parse more before it has waited.
    pub(super) fn lacks_memory(&self) -> bool {
        self.held_bytes() > self.memory.requests.bytes() + OWN_BYTES
    }

    /// Brings the reservations up to date, as far as that needs no wait.
    pub(super) fn reserve_memory(&mut self) -> Result<InputState, Closed> {
        self.count_replies();
        let held = self.held_bytes();
        if held <= OWN_BYTES {
            self.memory.requests.set(0);
            return Ok(InputState::Open);
        }
        if self.needs_token() {
            return Err(self.close_for_memory());
        }
        let needed = held - OWN_BYTES;
        let is_growing = self.stream.input_bytes() > 0 || self.multi.is_some();
        let step = if is_growing && needed > OWN_BYTES { STEP_BYTES } else { SMALL_BYTES };
        let wanted = needed.next_multiple_of(step);
        if self.memory.requests.try_resize(wanted).is_err() && self.lacks_memory() {
            return Ok(InputState::Awaits(wanted));
        }
        Ok(if held > self.bytes_max() { InputState::Full } else { InputState::Open })
    }

    /// Refuses the long request or transaction that is arriving, or else closes.
    pub(super) fn give_up_memory(&mut self, timeout: MemoryTimeout) -> Result<(), Closed> {
        if timeout == MemoryTimeout::ForClient
            && let Some(since) = self.stream.stalled_since()
        {
            // The client may have read a little during the wait.
            let is_reading = since.elapsed() < REDIS_STALL_MAX;
            return if is_reading { Ok(()) } else { Err(self.close_for_memory()) };
        }
        if timeout == MemoryTimeout::AtLimit {
            return Err(self.close_for_memory());
        }
        self.memory.lack = match timeout {
            MemoryTimeout::ForBudget(lack) => lack,
            _ => NoMemory::Full,
        };
        let parser = &self.stream.parser;
        // Without its `WATCH`, the rest of a pipeline would run unguarded.
        let can_skip = parser.name().is_some_and(|name| !name.eq_ignore_ascii_case(b"watch"));
        if let Some(multi) = self.multi.as_mut().filter(|multi| multi.bytes > SMALL_BYTES) {
            multi.fail(self.memory.refusal());
        } else if can_skip && parser.bytes() + parser.awaited_bytes() > SMALL_BYTES {
            self.stream.skip_request();
        } else {
            return Err(self.close_for_memory());
        }
        let code = if self.memory.lack == NoMemory::Full { "overloaded" } else { "rate_limited" };
        self.admission.record_shortage(code, 1);
        Ok(())
    }

    /// Returns the memory of everything but replies.
    pub(super) fn held_bytes(&self) -> usize {
        let queued = self.request_bytes
            + self.pending.bytes
            + self.multi.as_ref().map_or(0, |multi| multi.bytes);
        self.stream.input_bytes() + queued + self.client.watched.bytes() + self.subscriptions.bytes
    }

    /// Returns the limit of this connection. The longest request always fits.
    fn bytes_max(&self) -> usize {
        let limits = self.limits();
        let of_all = self.server.region.settings().memory_shares().redis_bytes;
        of_all
            .min(REDIS_CONNECTION_BYTES_MAX)
            .max(limits.request_bytes_max + limits.argument_bytes_max)
            + OWN_BYTES
    }

    fn close_for_memory(&mut self) -> Closed {
        self.server.metrics.closed_memory.inc();
        self.send(Reply::error(
            "ERR the connection takes too much memory; send less before you read the replies",
        ));
        Closed
    }
}
