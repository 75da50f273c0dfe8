//! The acceptor reads the preambles on a thread of its own, so that no space delays the connections of another.

use core::convert::Infallible;
use core::time::Duration;
use std::net::SocketAddr;
use std::sync::Arc;
use std::{io, thread};

use socket2::SockRef;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout_at};
use tombolo_protocol::Preamble;
use tombolo_settings::{Listener, TlsMode};
use tombolo_tls::HandshakeError;

use super::{Arrival, PendingHandshake, Router};
use crate::host::transport::configure;

/// The connections that can wait to be accepted, if `net.core.somaxconn` allows it.
const BACKLOG: i32 = 4_096;
/// The pause between two looks at a connection's first bytes. Peeking does not wait for further ones.
const PEEK_INTERVAL: Duration = Duration::from_millis(10);

/// A bound port. Dropping it ends its thread.
#[derive(Debug)]
pub(super) struct Acceptor {
    pub(super) address: SocketAddr,
    stop: Option<(oneshot::Sender<Infallible>, thread::JoinHandle<()>)>,
}

impl Acceptor {
    pub(super) fn start(address: SocketAddr, router: Arc<Router>) -> io::Result<Self> {
        let listener = std::net::TcpListener::bind(address)?;
        listener.set_nonblocking(true)?;
        SockRef::from(&listener).listen(BACKLOG)?;
        let address = listener.local_addr()?;
        let (stop, stopped) = oneshot::channel();
        let (failure, failed) = std::sync::mpsc::sync_channel(1);
        let thread = thread::Builder::new().name("port".to_owned()).spawn(move || {
            let opened = runtime::Builder::new_current_thread().enable_all().build();
            let opened = opened.and_then(|runtime| {
                Ok((runtime.block_on(async { TcpListener::from_std(listener) })?, runtime))
            });
            match opened {
                Ok((listener, runtime)) => {
                    drop(failure);
                    runtime.spawn(accept(listener, router));
                    runtime.block_on(stopped).ok();
                }
                // The caller waits for this below.
                Err(error) => drop(failure.send(error)),
            }
        })?;
        if let Ok(error) = failed.recv() {
            return Err(error);
        }
        Ok(Self { address, stop: Some((stop, thread)) })
    }
}

impl Drop for Acceptor {
    /// Returns once the address is free.
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.stop.take() {
            drop(stop);
            // A panic has been logged.
            thread.join().ok();
        }
    }
}

async fn accept(listener: TcpListener, router: Arc<Router>) {
    let permits = Arc::new(Semaphore::new(router.pending_max));
    loop {
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                // File descriptors have probably run out. Wait for some to close.
                tracing::warn!(%error, "cannot accept a connection");
                sleep(router.hello_timeout / 10).await;
                continue;
            }
        };
        let permit = if router.has_spaces() {
            // A peer that starts dials for all its spaces at once.
            Arc::clone(&permits).acquire_owned().await.ok()
        } else {
            Arc::clone(&permits).try_acquire_owned().ok()
        };
        if permit.is_none() {
            tracing::warn!(%from, "too many pending handshakes; closed a new connection");
            continue;
        }
        let pending = PendingHandshake { deadline: Instant::now() + router.hello_timeout, permit };
        let router = Arc::clone(&router);
        tokio::spawn(async move {
            if let Err(reason) = hand_over(&router, stream, from, pending).await {
                tracing::debug!(%from, %reason, "peer connection closed");
            }
        });
    }
}

async fn hand_over(
    router: &Router,
    stream: TcpStream,
    from: SocketAddr,
    mut pending: PendingHandshake,
) -> io::Result<()> {
    let mut stream = configure(stream)?;
    let read = timeout_at(pending.deadline, read_preamble(&mut stream)).await;
    if read.is_err() && router.tls.mode(Listener::Replication) != TlsMode::Off {
        router.tls.record(Listener::Replication, Some(from), &HandshakeError::Timeout);
    }
    let preamble = read??;
    let absent = || io::Error::other("its space does not run here");
    let queue = router.queue(preamble).ok_or_else(absent)?;
    let place = timeout_at(pending.deadline, queue.reserve()).await?.map_err(|_| absent())?;
    if preamble.is_some() {
        pending.permit = None;
    }
    place.send(Arrival { stream: stream.into_std()?, from, preamble, pending });
    Ok(())
}

/// Consumes the preamble, or nothing if there is none.
async fn read_preamble(stream: &mut TcpStream) -> io::Result<Option<Preamble>> {
    let mut first = [0; Preamble::MAGIC.len()];
    loop {
        let length = stream.peek(&mut first).await?;
        if length == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if !Preamble::MAGIC.starts_with(&first[..length]) {
            return Ok(None);
        }
        if length == first.len() {
            break;
        }
        sleep(PEEK_INTERVAL).await;
    }
    let mut bytes = [0; Preamble::BYTES];
    stream.read_exact(&mut bytes).await?;
    Preamble::decode(&bytes).map(Some).map_err(io::Error::other)
}
