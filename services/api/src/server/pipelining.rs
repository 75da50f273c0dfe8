//! actix-http parses all requests that it has read, and each takes kilobytes. One connection could so take megabytes
//! that no budget counts.
//!
//! So the library gets a pipelined request only if there is memory for it, and if the socket takes the answers.
//! Otherwise the request waits for those before it. None is refused.

use core::cell::Cell;
use core::task::Context;
use std::rc::Rc;

use tokio::io::ReadBuf;

use super::connection_memory::{ConnectionMemory, Held};
use super::framing::Framing;

/// The memory of a parsed request, most of which is its table of headers.
const REQUEST_BYTES: usize = 8 << 10;
/// So many requests are enough to share a write to the socket.
const QUEUED_REQUESTS: usize = 8;

/// The state that an HTTP/1 connection's stream shares with its requests.
pub(super) struct Progress {
    pub(super) memory: Rc<ConnectionMemory>,
    /// The number of requests whose handlers have ended.
    pub(super) answered: Cell<u64>,
    /// The number of the last request whose body has wholly arrived, if its head declares the length.
    arrived: Cell<u64>,
    /// Set once the connection has left HTTP. It then has no heads.
    pub(super) is_upgraded: Cell<bool>,
    /// Set once the library has all of the last response, until the stream has closed its direction.
    pub(super) closes_after_flush: Cell<bool>,
}

impl Progress {
    /// Returns true if the library is known to have read the whole body of the request that it has begun.
    pub(super) fn has_body(&self) -> bool {
        self.arrived.get() == self.answered.get() + 1
    }
}

pub(super) struct Pipelining {
    pub(super) progress: Rc<Progress>,
    pub(super) framing: Framing,
    /// The bytes that were read, and that the library does not have yet.
    withheld: Vec<u8>,
    /// The memory of the requests that the library has got behind another.
    queued: Vec<Held>,
    /// True while the socket takes no more of the answers.
    pub(super) is_stalled: bool,
    /// True until the library has begun all its requests, and the socket has taken the answers so far.
    is_paused: bool,
}

impl Pipelining {
    pub(super) fn new(memory: Rc<ConnectionMemory>) -> Self {
        let progress = Progress {
            memory,
            answered: Cell::new(0),
            arrived: Cell::new(0),
            is_upgraded: Cell::new(false),
            closes_after_flush: Cell::new(false),
        };
        Self {
            progress: Rc::new(progress),
            framing: Framing::default(),
            withheld: Vec::new(),
            queued: Vec::new(),
            is_stalled: false,
            is_paused: false,
        }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.is_paused
    }

    /// Moves withheld bytes into `buffer`. Returns false if there are none.
    pub(super) fn read_withheld(&mut self, buffer: &mut ReadBuf<'_>) -> bool {
        if self.withheld.is_empty() {
            return false;
        }
        let rest = self.withheld.split_off(self.withheld.len().min(buffer.remaining()));
        buffer.put_slice(&self.withheld);
        self.withheld = rest;
        true
    }

    /// Takes the requests that must wait out of `buffer`, whose bytes from `start` on are new.
    /// Returns whether a head began or ended in the rest.
    pub(super) fn admit(&mut self, buffer: &mut ReadBuf<'_>, start: usize) -> bool {
        let answered = self.progress.answered.get();
        let mut rest = &buffer.filled()[start..];
        let has_changed = self.framing.advance_while(&mut rest, |heads| {
            if self.is_stalled || self.queued.len() >= QUEUED_REQUESTS {
                return false;
            }
            let memory = &self.progress.memory;
            heads <= answered
                || memory.try_hold(REQUEST_BYTES).map(|held| self.queued.push(held)).is_ok()
        });
        if self.framing.has_whole_body() {
            self.progress.arrived.set(self.framing.heads());
        }
        let admitted_bytes = buffer.filled().len() - start - rest.len();
        if admitted_bytes > 0 && self.has_queue() {
            // A body must go on arriving: the library closes a connection that it answers within one.
            self.queued.push(self.progress.memory.charge(admitted_bytes + size_of::<Held>()));
        }
        self.is_paused = !rest.is_empty();
        if self.is_paused {
            self.withheld = [rest, &self.withheld].concat();
            buffer.set_filled(buffer.filled().len() - rest.len());
        }
        has_changed
    }

    /// Returns true if the library has a request that waits behind another.
    fn has_queue(&self) -> bool {
        self.framing.heads() > self.progress.answered.get() + 1
    }

    /// Records that the socket has taken all answers so far. The library flushes at the end of each turn.
    pub(super) fn flushed(&mut self, task: &Context<'_>) {
        self.is_stalled = false;
        if self.has_queue() {
            return;
        }
        self.queued.clear();
        if self.is_paused {
            self.is_paused = false;
            task.waker().wake_by_ref();
        }
    }
}
