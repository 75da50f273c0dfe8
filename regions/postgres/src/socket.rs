//! A thread between the caller and the socket would add two wake-ups to each commit.
//!
//! So the calling thread reads and writes the socket itself, and sleeps in `poll` until the server answers.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::task::coop::unconstrained;
use tombolo_settings::PeerAddress;

const KEEPALIVE: Duration = Duration::from_secs(5);
/// Each read first zeroes this much of the buffer, even if nothing has arrived.
const READ_BYTES: usize = 32 << 10;

/// A socket without a runtime. It wakes no task, so its futures need [`PolledSocket::block_on`].
#[derive(Clone, Debug)]
pub(crate) struct PolledSocket(Arc<SocketState>);

#[derive(Debug)]
struct SocketState {
    stream: TcpStream,
    is_write_blocked: AtomicBool,
}

/// A flag that is set when a future wants another poll at once.
#[derive(Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn time_left(deadline: Instant) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(ErrorKind::TimedOut.into()) } else { Ok(left) }
}

/// Returns the addresses of `host`. The system's lookup has no timeout, so it runs on a thread of its own.
fn resolve(host: &PeerAddress, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
    let name = (host.host().to_owned(), host.port());
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new()
        .name("dns".to_owned())
        .spawn(move || sender.send(name.to_socket_addrs()))?;
    match receiver.recv_timeout(time_left(deadline)?) {
        Ok(addresses) => Ok(addresses?.collect()),
        Err(cause) => Err(io::Error::new(ErrorKind::TimedOut, cause)),
    }
}

fn connect_to_first(addresses: Vec<SocketAddr>, deadline: Instant) -> io::Result<TcpStream> {
    let mut last_error = io::Error::other("the name has no address");
    for address in addresses {
        match TcpStream::connect_timeout(&address, time_left(deadline)?) {
            Ok(stream) => return Ok(stream),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

impl PolledSocket {
    /// Connects to the first address of `host` that accepts.
    pub(crate) fn connect(host: &PeerAddress, deadline: Instant) -> io::Result<Self> {
        let stream = connect_to_first(resolve(host, deadline)?, deadline)?;
        stream.set_nonblocking(true)?;
        stream.set_nodelay(true)?;
        let keepalive = TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE);
        SockRef::from(&stream).set_tcp_keepalive(&keepalive)?;
        Ok(Self(Arc::new(SocketState { stream, is_write_blocked: false.into() })))
    }

    /// Runs a future that waits only for this socket. Unlike tokio's `block_on`, it works within a runtime.
    pub(crate) fn block_on<T>(
        &self,
        future: Pin<&mut dyn Future<Output = T>>,
        deadline: Instant,
    ) -> io::Result<T> {
        let mut future = unconstrained(future);
        let woken = Arc::<Woken>::default();
        let waker = Waker::from(Arc::clone(&woken));
        loop {
            self.0.is_write_blocked.store(false, Ordering::Relaxed);
            if let Poll::Ready(output) = future.poll_unpin(&mut Context::from_waker(&waker)) {
                return Ok(output);
            }
            let timeout = time_left(deadline)?;
            if !woken.0.swap(false, Ordering::Relaxed) {
                self.wait(timeout)?;
            }
        }
    }

    /// Waits for bytes to read, or for room if a write was blocked.
    fn wait(&self, timeout: Duration) -> io::Result<()> {
        let mut events = PollFlags::IN;
        events.set(PollFlags::OUT, self.0.is_write_blocked.load(Ordering::Relaxed));
        let timeout = Timespec::try_from(timeout).map_err(io::Error::other)?;
        match poll(&mut [PollFd::new(&self.0.stream, events)], Some(&timeout)) {
            Ok(_) | Err(Errno::INTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

fn unless_blocked(result: io::Result<usize>) -> Poll<io::Result<usize>> {
    match result {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Poll::Pending,
        result => Poll::Ready(result),
    }
}

impl AsyncRead for PolledSocket {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let part = buffer.initialize_unfilled_to(buffer.remaining().min(READ_BYTES));
        unless_blocked((&self.0.stream).read(part)).map_ok(|bytes| buffer.advance(bytes))
    }
}

impl AsyncWrite for PolledSocket {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = unless_blocked((&self.0.stream).write(bytes));
        self.0.is_write_blocked.fetch_or(written.is_pending(), Ordering::Relaxed);
        written
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.0.stream.shutdown(Shutdown::Write))
    }
}
