//! This module relays one connection from its handshake to its close.
//!
//! ```text
//!   accepted ─ SYN crosses ─ upstream connected ─ SYN-ACK crosses ─ both pumps ─ both ended
//!       └── client gone in a cut: discarded          severed, reset at any time: both reset ──┘
//! ```
//!
//! The kernel accepts the client before the relay sees it, so the client's first bytes pay for the
//! handshake's round trip. If a client disconnects while a cut blocks its handshake, the relay discards it
//! and its data. The server never sees it, even after the cut heals.

use std::future::pending;
use std::sync::Arc;
use std::time::Instant;

use tokio::net::TcpStream;
use tokio::sync::watch;

use crate::lane::{Lane, StreamEnd};
use crate::link::WanLink;
use crate::pump::{self, PumpOutcome, ResetArrived};
use crate::timer::TimerQueue;

/// Relays the connection until it closes or is severed.
pub(crate) async fn relay(
    mut client: TcpStream,
    link: &WanLink,
    mut severed: watch::Receiver<u64>,
    timers: &Arc<TimerQueue>,
) {
    let pumps_severed = severed.clone();
    let mut early = Lane::default();
    let crossed = tokio::select! {
        _ = severed.changed() => false,
        () = client_gone(&mut client, link, &mut early) => false,
        () = link.path.cross(timers) => true,
    };
    if !crossed {
        return reset(&client);
    }
    // Never cancel the connect: the socket may already be connected, and would then close without a reset.
    let mut upstream = connect(link).await;
    let crossed = tokio::select! {
        _ = severed.changed() => false,
        () = client_gone(&mut client, link, &mut early) => false,
        () = link.return_path.cross(timers) => true,
    };
    let ended = match &mut upstream {
        Some(upstream) if crossed => tokio::select! {
            _ = severed.changed() => Err(ResetArrived),
            ended = exchange(&mut client, upstream, link, &pumps_severed, early, timers) => ended,
        },
        _ => Err(ResetArrived),
    };
    if ended.is_err() {
        reset(&client);
        upstream.iter().for_each(reset);
    }
}

async fn connect(link: &WanLink) -> Option<TcpStream> {
    let connected = TcpStream::connect(link.upstream).await.and_then(|upstream| {
        upstream.set_nodelay(true)?;
        Ok(upstream)
    });
    connected
        .inspect_err(|error| tracing::debug!(upstream = %link.upstream, %error, "cannot connect"))
        .ok()
}

/// Completes if the client disconnects during the handshake. Buffers its data in `early`, because only
/// reading reveals the end of the stream.
async fn client_gone(client: &mut TcpStream, link: &WanLink, early: &mut Lane) {
    let shape = link.path.condition().borrow().shape;
    loop {
        match early.end() {
            Some(StreamEnd::Reset) => return,
            // An early half-close is legitimate unless the link is cut.
            Some(StreamEnd::Fin) => {
                return tokio::select! {
                    () = link.path.until_cut() => {}
                    () = link.return_path.until_cut() => {}
                };
            }
            None => {}
        }
        let capacity = early.free_bytes(shape.window_bytes());
        if capacity == 0 {
            return pending().await;
        }
        pump::fill_lane(client, early, capacity, |_| Instant::now()).await;
    }
}

/// Relays both directions until both close or one is reset.
async fn exchange(
    client: &mut TcpStream,
    upstream: &mut TcpStream,
    link: &WanLink,
    severed: &watch::Receiver<u64>,
    early: Lane,
    timers: &Arc<TimerQueue>,
) -> Result<(), ResetArrived> {
    let (client_read, client_write) = client.split();
    let (upstream_read, upstream_write) = upstream.split();
    let forward = pump::pump(client_read, upstream_write, &link.path, severed, early, timers);
    let back = pump::pump(
        upstream_read,
        client_write,
        &link.return_path,
        severed,
        Lane::default(),
        timers,
    );
    match tokio::try_join!(forward, back)? {
        (PumpOutcome::Delivered, PumpOutcome::Delivered) => Ok(()),
        // The reset for a write to a closed peer takes the path's delay too.
        (PumpOutcome::ReceiverGone, _) => {
            link.return_path.cross(timers).await;
            Err(ResetArrived)
        }
        (_, PumpOutcome::ReceiverGone) => {
            link.path.cross(timers).await;
            Err(ResetArrived)
        }
    }
}

/// Makes the next close send a reset instead of an end of stream.
fn reset(stream: &TcpStream) {
    if let Err(error) = stream.set_zero_linger() {
        tracing::debug!(%error, "cannot reset the connection; closing it normally");
    }
}
