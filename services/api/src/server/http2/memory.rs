//! A stream holds its head and its task, and then an answer that its client may never read.
//!
//! All of that counts in the [connection's memory](ConnectionMemory). A stream without room is refused before it
//! runs, because one that waited would hold its head meanwhile.

use core::task::Poll;
use std::rc::{Rc, Weak};

use actix_web::web::{Buf, Bytes};
use h2::RecvStream;
use http::header::CONTENT_LENGTH;
use http::{Method, Request};
use tombolo_region::memory::{NoMemory, Reservation};

use super::{STREAMS_MAX, WINDOW_BYTES};
use crate::server::connection_memory::{ConnectionMemory, Held};

/// The memory of a stream's task, and of its state in h2.
pub(super) const STREAM_BYTES: usize = 8 << 10;
/// The memory of a header, beside its text.
const HEADER_BYTES: usize = 256;
/// The memory of a stream in the tables of h2.
const SLOT_BYTES: usize = 1 << 10;
/// The tables of so many streams count as part of their connection.
const OWN_SLOTS: usize = 16;

/// The tables of h2. They grow before a stream can be refused, and never shrink.
#[derive(Default)]
pub(super) struct StreamTables {
    /// The number of streams that have arrived together.
    burst: usize,
    charge: Option<Reservation>,
}

/// The memory of a running request.
pub(super) struct StreamMemory {
    _head: Held,
    _window: Option<Rc<Held>>,
}

/// A part of an answer. h2 keeps it until the socket takes it, which may be after its request has ended.
#[derive(Default)]
pub(super) struct Chunk {
    pub(super) bytes: Bytes,
    pub(super) _held: Option<Held>,
}

/// Counts `request`. Bodies that no handler reads stay in the connection's `window`, which counts once for all of them.
pub(super) fn admit(
    memory: &Rc<ConnectionMemory>,
    window: &mut Weak<Held>,
    request: &Request<RecvStream>,
) -> Result<StreamMemory, NoMemory> {
    let mut bytes = STREAM_BYTES;
    bytes += request.uri().authority().map_or(0, |authority| authority.as_str().len());
    bytes += request.uri().path_and_query().map_or(0, |path| path.as_str().len());
    for (name, value) in request.headers() {
        bytes += HEADER_BYTES + name.as_str().len() + value.len();
    }
    let head = memory.try_hold(bytes)?;
    let is_empty = || request.headers().get(CONTENT_LENGTH).is_some_and(|length| length == "0");
    let ignores_body = matches!(*request.method(), Method::GET | Method::HEAD);
    if !ignores_body || request.body().is_end_stream() || is_empty() {
        return Ok(StreamMemory { _head: head, _window: None });
    }
    let shared = match window.upgrade() {
        Some(shared) => shared,
        None => Rc::new(memory.try_hold(WINDOW_BYTES as usize)?),
    };
    *window = Rc::downgrade(&shared);
    Ok(StreamMemory { _head: head, _window: Some(shared) })
}

impl StreamTables {
    /// Counts the result of accepting a stream, and returns it.
    pub(super) fn count<T>(&mut self, accepted: Poll<T>) -> Poll<T> {
        self.burst = if accepted.is_ready() { self.burst + 1 } else { 0 };
        accepted
    }

    /// Charges the tables for the most streams that have been open at once.
    pub(super) fn charge(&mut self, memory: &ConnectionMemory, running: usize) {
        let slots = self.burst.max(running).min(STREAMS_MAX as usize).next_power_of_two();
        let bytes = slots.saturating_sub(OWN_SLOTS) * SLOT_BYTES;
        if bytes > self.charge.as_ref().map_or(0, Reservation::bytes) {
            self.charge = Some(memory.budget().charge(bytes));
        }
    }
}

impl Buf for Chunk {
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.bytes
    }

    fn advance(&mut self, count: usize) {
        self.bytes.advance(count);
    }
}
