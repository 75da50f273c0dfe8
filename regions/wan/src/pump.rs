//! The pump relays one direction of a connection along a path.
//!
//! Its loop wakes for a socket, a timer or a change of conditions, and sets no timer while idle. It reads
//! only as much as fits in the window, so a slow receiver or a cut applies backpressure.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Instant;

use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};

use crate::alarm::Agenda;
use crate::lane::{End, Lane};
use crate::path::{Contact, Path};

const SCRATCH_BYTES: usize = 64 * 1024;

thread_local! {
    /// The read buffer that all connections on the relay's thread share.
    static SCRATCH: RefCell<Box<[u8]>> = RefCell::new(vec![0; SCRATCH_BYTES].into_boxed_slice());
}

/// The outcome of a direction that ended without a reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivered {
    /// Everything was delivered, the sender's end of stream included.
    All,
    /// The receiver closed early. The other direction still delivers the bytes that it had sent.
    InVain,
}

/// The sender's reset has reached the receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ResetArrived;

/// Relays all data from `source` to `sink`, starting with the content of `lane`.
pub(crate) async fn pump(
    source: ReadHalf<'_>,
    mut sink: WriteHalf<'_>,
    path: &Path,
    mut lane: Lane,
    agenda: &Arc<Agenda>,
) -> Result<Delivered, ResetArrived> {
    let mut changes = path.condition();
    let mut edition = None;
    let mut bell = agenda.bell();
    loop {
        let now = Instant::now();
        let condition = *changes.borrow_and_update();
        if edition.replace(condition.edition) != Some(condition.edition) {
            lane.renew(|bytes| path.admit(now, bytes));
        }
        let room = lane.room(condition.shape.window_bytes()).min(condition.shape.piece_bytes());
        let open = condition.contact == Contact::Open;
        let ripe = open && lane.ripen(now) > 0;
        match lane.end_due(now).filter(|_| open) {
            None => {}
            Some(End::Reset) => return Err(ResetArrived),
            Some(End::Fin) => {
                let shut = sink.shutdown().await;
                return Ok(if shut.is_ok() { Delivered::All } else { Delivered::InVain });
            }
        }
        // Later bytes cannot overtake those that wait for the receiver, so no timer is needed.
        let next = lane.next_due().filter(|_| open && !ripe);
        tokio::select! {
            Ok(()) = changes.changed() => {}
            _ = source.readable(), if room > 0 => {
                take_in(source.as_ref(), &mut lane, room, |bytes| path.admit(Instant::now(), bytes));
            }
            _ = sink.writable(), if ripe => {
                let Ok(bytes) = hand_over(sink.as_ref(), &mut lane) else {
                    return Ok(Delivered::InVain);
                };
                path.count_carried(bytes);
            }
            () = bell.rings_at(next.unwrap_or(now)), if next.is_some() => {}
        }
    }
}

/// Reads up to `capacity` bytes, or the end of the stream, into the lane. `admit` maps a byte count to its
/// due time.
pub(crate) fn take_in(
    source: &TcpStream,
    lane: &mut Lane,
    room: usize,
    admit: impl FnOnce(usize) -> Instant,
) {
    SCRATCH.with_borrow_mut(|scratch| {
        let room = room.min(scratch.len());
        match source.try_read(&mut scratch[..room]) {
            Ok(0) => lane.finish(admit(0), End::Fin),
            Ok(bytes) => lane.push(admit(bytes), &scratch[..bytes]),
            Err(error) if is_passing(&error) => {}
            Err(_) => lane.finish(admit(0), End::Reset),
        }
    });
}

/// Writes as many arrived bytes as the receiver accepts.
fn hand_over(sink: &TcpStream, lane: &mut Lane) -> io::Result<usize> {
    match sink.try_write_vectored(&lane.ripe()) {
        Ok(bytes) => {
            lane.consume(bytes);
            Ok(bytes)
        }
        Err(error) if is_passing(&error) => Ok(0),
        Err(error) => Err(error),
    }
}

fn is_passing(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
