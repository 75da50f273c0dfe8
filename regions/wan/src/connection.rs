//! This module relays one connection from its handshake to its close.
//!
//! ```text
//!   accepted ─ SYN crosses ─ upstream connected ─ SYN-ACK crosses ─ both pumps ─ both ended
//!       └── client gone in a cut: forgotten          severed, reset at any time: both reset ──┘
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

use crate::alarm::Agenda;
use crate::lane::{End, Lane};
use crate::link::Link;
use crate::pump::{self, Delivered, ResetArrived};

/// Relays the connection until it closes or is severed.
pub(crate) async fn carry(
    mut client: TcpStream,
    link: &Link,
    mut severed: watch::Receiver<u64>,
    agenda: &Arc<Agenda>,
) {
    let mut early = Lane::default();
    let crossed = tokio::select! {
        _ = severed.changed() => false,
        () = given_up(&client, link, &mut early) => false,
        () = link.path.cross(agenda) => true,
    };
    if !crossed {
        return reset(&client);
    }
    // Never cancel the connect: the socket may already be connected, and would then close without a reset.
    let mut upstream = connect(link).await;
    let crossed = tokio::select! {
        _ = severed.changed() => false,
        () = given_up(&client, link, &mut early) => false,
        () = link.way_back.cross(agenda) => true,
    };
    let ended = match &mut upstream {
        Some(upstream) if crossed => tokio::select! {
            _ = severed.changed() => Err(ResetArrived),
            ended = exchange(&mut client, upstream, link, early, agenda) => ended,
        },
        _ => Err(ResetArrived),
    };
    if ended.is_err() {
        reset(&client);
        upstream.iter().for_each(reset);
    }
}

async fn connect(link: &Link) -> Option<TcpStream> {
    let connected = TcpStream::connect(link.upstream).await.and_then(|upstream| {
        upstream.set_nodelay(true)?;
        Ok(upstream)
    });
    connected
        .inspect_err(|error| tracing::debug!(upstream = %link.upstream, %error, "not connected"))
        .ok()
}

/// Completes if the client disconnects during the handshake. Buffers its data in `early`, because only
/// reading reveals the end of the stream.
async fn given_up(client: &TcpStream, link: &Link, early: &mut Lane) {
    let shape = link.path.condition().borrow().shape;
    loop {
        match early.end() {
            Some(End::Reset) => return,
            // An early half-close is legitimate unless the link is cut.
            Some(End::Fin) => {
                return tokio::select! {
                    () = link.path.until_cut() => {}
                    () = link.way_back.until_cut() => {}
                };
            }
            None => {}
        }
        let room = early.room(shape.window_bytes());
        if room == 0 {
            return pending().await;
        }
        match client.readable().await {
            Ok(()) => pump::take_in(client, early, room, |_| Instant::now()),
            Err(_) => return,
        }
    }
}

/// Relays both directions until both close or one is reset.
async fn exchange(
    client: &mut TcpStream,
    upstream: &mut TcpStream,
    link: &Link,
    early: Lane,
    agenda: &Arc<Agenda>,
) -> Result<(), ResetArrived> {
    let (client_read, client_write) = client.split();
    let (upstream_read, upstream_write) = upstream.split();
    let there = pump::pump(client_read, upstream_write, &link.path, early, agenda);
    let back = pump::pump(upstream_read, client_write, &link.way_back, Lane::default(), agenda);
    match tokio::try_join!(there, back)? {
        (Delivered::All, Delivered::All) => Ok(()),
        // The reset for a write to a closed peer takes the path's delay too.
        (Delivered::InVain, _) => {
            link.way_back.cross(agenda).await;
            Err(ResetArrived)
        }
        (_, Delivered::InVain) => {
            link.path.cross(agenda).await;
            Err(ResetArrived)
        }
    }
}

/// Makes the next close send a reset instead of an end of stream.
fn reset(stream: &TcpStream) {
    if let Err(error) = stream.set_zero_linger() {
        tracing::debug!(%error, "closed without a reset");
    }
}
