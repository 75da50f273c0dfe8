//! The pump relays one direction of a connection along a path.
//!
//! Its loop wakes for a socket, a timer or a change of conditions, and sets no timer while idle. It reads
//! only as much as fits in the window, so a slow receiver or a cut applies backpressure.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Instant;

use tokio::io::{AsyncRead, AsyncWriteExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::watch;

use crate::lane::{Lane, StreamEnd};
use crate::path::{Connectivity, WanPath};
use crate::timer::TimerQueue;

const SCRATCH_BYTES: usize = 64 * 1024;

thread_local! {
    /// The read buffer that all connections on the relay's thread share.
    static SCRATCH: RefCell<Box<[u8]>> = RefCell::new(vec![0; SCRATCH_BYTES].into_boxed_slice());
}

/// The outcome of a direction that ended without a reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PumpOutcome {
    /// Everything was delivered, the sender's end of stream included.
    Delivered,
    /// The receiver closed early. The other direction still delivers the bytes that it had sent.
    ReceiverGone,
}

/// The sender's reset has reached the receiver, or the connection is severed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResetArrived;

/// Relays all data from `source` to `sink`, starting with the content of `lane`.
pub(crate) async fn pump(
    mut source: ReadHalf<'_>,
    mut sink: WriteHalf<'_>,
    path: &WanPath,
    severed: &watch::Receiver<u64>,
    mut lane: Lane,
    timers: &Arc<TimerQueue>,
) -> Result<PumpOutcome, ResetArrived> {
    let mut changes = path.condition();
    let mut revision = None;
    let mut timer = timers.timer();
    let admit = |bytes| path.admit(Instant::now(), bytes);
    loop {
        let now = Instant::now();
        let condition = *changes.borrow_and_update();
        // This follows the read of the condition, so a later healing delivers nothing of a severed connection.
        if severed.borrow().has_changed() {
            return Err(ResetArrived);
        }
        if revision.replace(condition.revision) != Some(condition.revision) {
            lane.reschedule(|bytes| path.admit(now, bytes));
        }
        let capacity =
            lane.free_bytes(condition.shape.window_bytes()).min(condition.shape.chunk_bytes());
        let open = condition.connectivity == Connectivity::Open;
        let ready = open && lane.advance(now) > 0;
        match lane.end_due(now).filter(|_| open) {
            None => {}
            Some(StreamEnd::Reset) => return Err(ResetArrived),
            Some(StreamEnd::Fin) => {
                let shut = sink.shutdown().await;
                return Ok(if shut.is_ok() {
                    PumpOutcome::Delivered
                } else {
                    PumpOutcome::ReceiverGone
                });
            }
        }
        // Later bytes cannot overtake those that wait for the receiver, so no timer is needed.
        let next = lane.next_due().filter(|_| open && !ready);
        tokio::select! {
            Ok(()) = changes.changed() => {}
            () = fill_lane(&mut source, &mut lane, capacity, admit), if capacity > 0 => {}
            _ = sink.writable(), if ready => {
                let Ok(bytes) = drain_lane(sink.as_ref(), &mut lane) else {
                    return Ok(PumpOutcome::ReceiverGone);
                };
                path.count_carried(bytes);
            }
            () = timer.sleep_until(next.unwrap_or(now)), if next.is_some() => {}
        }
    }
}

/// Reads up to `capacity` bytes, or the end of the stream, into the lane. `admit` maps a byte count to its
/// due time. Cancel safe.
pub(crate) async fn fill_lane(
    source: &mut (impl AsyncRead + Unpin),
    lane: &mut Lane,
    capacity: usize,
    admit: impl Fn(usize) -> Instant,
) {
    poll_fn(|context| {
        SCRATCH.with_borrow_mut(|scratch| {
            let mut buffer = ReadBuf::new(&mut scratch[..capacity.min(SCRATCH_BYTES)]);
            // Unlike `try_read`, this takes a short read for an empty socket, which saves a system call.
            match (ready!(Pin::new(&mut *source).poll_read(context, &mut buffer)), buffer.filled())
            {
                (Ok(()), []) => lane.finish(admit(0), StreamEnd::Fin),
                (Ok(()), bytes) => lane.push(admit(bytes.len()), bytes),
                (Err(error), _) if is_transient(&error) => {}
                (Err(_), _) => lane.finish(admit(0), StreamEnd::Reset),
            }
            Poll::Ready(())
        })
    })
    .await;
}

/// Writes as many arrived bytes as the receiver accepts.
fn drain_lane(sink: &TcpStream, lane: &mut Lane) -> io::Result<usize> {
    match sink.try_write_vectored(&lane.ready()) {
        Ok(bytes) => {
            lane.consume(bytes);
            Ok(bytes)
        }
        Err(error) if is_transient(&error) => Ok(0),
        Err(error) => Err(error),
    }
}

fn is_transient(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
