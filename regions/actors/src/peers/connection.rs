//! The frame reader and writer carry frames over a TCP connection.
//!
//! Silence is measured in bytes, not frames, because a large frame on a slow link can outlast any timeout. A
//! partial frame must still make progress: otherwise a peer that trickles bytes would hold its buffer for ever.
//!
//! A frame that holds whole items may travel in [`parts`]. Callers see only the whole.

mod parts;
mod silence;

use core::cell::Cell;
use core::num::NonZeroUsize;
use core::time::Duration;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{sleep, timeout};
use tombolo_protocol::{
    DecodeError, EncodeError, FRAME_HEADER_BYTES, Frame, FrameError, FrameHeader, HandshakeRefusal,
    RefusalCode, ReleaseTooOld, decode_frame, encode_frame,
};
use tombolo_replication::timeouts::PROGRESS_BYTES;
use tombolo_storage::Lease;
use tombolo_tls::HandshakeError;

pub(crate) use self::parts::ITEM_BYTES_MAX;
use self::silence::SilenceReporter;
pub(crate) use self::silence::{Silence, silence_changed, stall_max};
use crate::host::Task;
use crate::peers::endpoint::DialError;

/// The allowance for a frame's size beyond its content.
const OVERHEAD_BYTES: usize = 1 << 10;

/// The most buffer space reserved ahead of arriving bytes.
const RESERVE_BYTES_MAX: usize = 64 << 10;

/// The frame size limit during the handshake. A hello or a welcome holds up to two vectors.
pub(crate) const HELLO_BYTES_MAX: usize = 128 << 10;

/// The reason of a link whose padding does not arrive. The findings look for the word `MTU`.
pub(crate) const LARGE_PACKETS_LOST: &str =
    "small packets pass, but large ones do not arrive in time; the path's MTU may be too small";

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub(crate) enum ConnectionError {
    #[error(transparent)]
    Dial(#[from] DialError),
    #[error("handshake failed: {0}")]
    Handshake(#[source] Box<Self>),
    #[error("connection closed by peer")]
    Closed,
    #[error("connection failed: {0}")]
    Io(#[source] io::Error),
    #[error("invalid frame: {0}")]
    Frame(#[from] FrameError),
    #[error("cannot encode a frame: {0}")]
    Encode(#[from] EncodeError),
    #[error("timed out waiting for the peer")]
    Silent,
    #[error("{LARGE_PACKETS_LOST}")]
    LargePacketsLost,
    #[error("refused by peer: {detail}")]
    Refused { code: RefusalCode, detail: String },
    #[error("refused by this region: {detail}")]
    Refusing { code: RefusalCode, detail: String },
    #[error("refused by this region: {0}")]
    TooOld(#[from] ReleaseTooOld),
    #[error("protocol violation: {what}")]
    Unexpected { what: &'static str },
    #[error("cannot read local data: {0}")]
    Storage(#[from] tombolo_storage::StorageError),
    #[error("this region is stopping")]
    Stopped,
    #[error("replaced by a newer connection from the same peer")]
    Replaced,
}

impl ConnectionError {
    /// Returns true if the peer, or its name server, did not answer in time.
    pub(crate) fn is_silence(&self) -> bool {
        match self {
            Self::Dial(error) => error.is_timeout(),
            Self::Handshake(error) => error.is_silence(),
            error => matches!(error, Self::Silent | Self::LargePacketsLost),
        }
    }

    /// Returns true if the peer's machine has accepted a connection, but its handshake timed out.
    pub(crate) fn is_handshake_timeout(&self) -> bool {
        self.is_silence()
            && !matches!(self, Self::Dial(DialError::Resolve { .. } | DialError::Connect { .. }))
    }

    /// Returns true if a slow path alone can explain a failed dial: one of the two ends has given it up.
    pub(crate) fn may_be_slowness(&self) -> bool {
        match self {
            Self::Handshake(error) => error.may_be_slowness(),
            Self::Closed | Self::Dial(DialError::Tls(HandshakeError::Closed)) => true,
            error => error.is_silence(),
        }
    }

    /// Returns true if the connection did not open or broke, as it does while the peer starts.
    pub(crate) fn is_unreachable(&self) -> bool {
        match self {
            Self::Handshake(error) => error.is_unreachable(),
            error => matches!(error, Self::Dial(_) | Self::Closed | Self::Io(_)),
        }
    }
}

impl From<io::Error> for ConnectionError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::BrokenPipe => Self::Closed,
            _ => Self::Io(error),
        }
    }
}

impl From<HandshakeRefusal> for ConnectionError {
    fn from((code, detail): HandshakeRefusal) -> Self {
        Self::Refusing { code, detail }
    }
}

impl From<DecodeError> for ConnectionError {
    fn from(error: DecodeError) -> Self {
        Self::Frame(error.into())
    }
}

pub(crate) struct FrameReader {
    half: Box<dyn AsyncRead + Unpin>,
    payload: Vec<u8>,
    bytes_read: Rc<Cell<u64>>,
    accepts_parts: bool,
    silence: Option<SilenceReporter>,
}

impl FrameReader {
    pub(crate) fn new(half: Box<dyn AsyncRead + Unpin>) -> Self {
        Self {
            half,
            payload: Vec::new(),
            bytes_read: Rc::default(),
            accepts_parts: false,
            silence: None,
        }
    }

    /// Reads a frame of at most `content_bytes_max` plus overhead, or one in parts of that size. Fails if it
    /// stalls for `silence_max`. Not cancel safe.
    pub(crate) async fn read(
        &mut self,
        content_bytes_max: usize,
        silence_max: Duration,
    ) -> Result<Frame, ConnectionError> {
        match self.read_one(content_bytes_max, silence_max).await? {
            Frame::Part(first) if self.accepts_parts => {
                self.read_parts(first, content_bytes_max, silence_max).await
            }
            frame => Ok(frame),
        }
    }

    async fn read_one(
        &mut self,
        content_bytes_max: usize,
        silence_max: Duration,
    ) -> Result<Frame, ConnectionError> {
        self.fill(FRAME_HEADER_BYTES, silence_max).await?;
        let mut header = [0; FRAME_HEADER_BYTES];
        header.copy_from_slice(&self.payload);
        let header = FrameHeader::decode(header, content_bytes_max + OVERHEAD_BYTES)?;
        self.fill(header.payload_bytes, silence_max).await?;
        let frame = decode_frame(header, &self.payload)?;
        if self.payload.capacity() > 4 * OVERHEAD_BYTES.max(self.payload.len()) {
            self.payload.shrink_to(self.payload.len());
        }
        Ok(frame)
    }

    /// Reads a frame, but tolerates silence before its first byte while `is_awaited` returns true.
    pub(crate) async fn read_awaited(
        &mut self,
        content_bytes_max: usize,
        silence_max: Duration,
        is_awaited: impl Fn() -> bool,
    ) -> Result<Frame, ConnectionError> {
        loop {
            let before = self.bytes_read.get();
            match self.read(content_bytes_max, silence_max).await {
                Err(ConnectionError::Silent) if self.bytes_read.get() == before && is_awaited() => {
                }
                read => return read,
            }
        }
    }

    /// Replaces the buffer with the next `bytes` bytes. The buffer grows with the data, not with the
    /// announced size.
    async fn fill(&mut self, bytes: usize, silence_max: Duration) -> Result<(), ConnectionError> {
        self.payload.clear();
        while self.payload.len() < bytes {
            let goal = bytes.min(self.payload.len() + PROGRESS_BYTES);
            let read = timeout(silence_max, self.fill_to(goal, bytes)).await;
            read.map_err(|_| ConnectionError::Silent)??;
        }
        Ok(())
    }

    /// Reads until the buffer holds at least `goal` bytes, and at most `bytes`.
    async fn fill_to(&mut self, goal: usize, bytes: usize) -> Result<(), ConnectionError> {
        while self.payload.len() < goal {
            let missing = bytes - self.payload.len();
            self.payload.reserve(missing.min(RESERVE_BYTES_MAX));
            let mut half = (&mut self.half).take(missing as u64);
            let read = half.read_buf(&mut self.payload);
            let read = match &self.silence {
                Some(silence) => silence.observe(read).await,
                None => read.await,
            };
            match read? {
                0 => return Err(ConnectionError::Closed),
                read => self.bytes_read.set(self.bytes_read.get() + read as u64),
            }
        }
        Ok(())
    }

    /// Returns the counter of bytes read, including partial frames.
    pub(crate) fn bytes_read(&self) -> Rc<Cell<u64>> {
        Rc::clone(&self.bytes_read)
    }
}

pub(crate) struct FrameWriter {
    half: Box<dyn AsyncWrite + Unpin>,
    bytes_written: Rc<Cell<u64>>,
    /// The size above which a frame is split, if this direction carries items.
    part_bytes: Option<NonZeroUsize>,
    /// The source of [`Self::outdated`], on a real connection that this region has dialled.
    pub(super) outdated: Option<Task>,
    /// A frame waits while this is lapsed. Another node may speak for the region by then.
    pub(crate) lease: Option<Arc<Lease>>,
}

impl FrameWriter {
    pub(crate) fn new(half: Box<dyn AsyncWrite + Unpin>) -> Self {
        Self { half, bytes_written: Rc::default(), part_bytes: None, outdated: None, lease: None }
    }

    /// Returns, once, a future that ends when the connection should be replaced, because TLS has been turned on
    /// or certificates have changed. The connection goes on working meanwhile.
    pub(crate) fn outdated(&mut self) -> Task {
        self.outdated.take().unwrap_or_else(|| Box::pin(core::future::pending()))
    }

    /// Sends a frame and returns its size on the wire.
    pub(crate) async fn write(&mut self, frame: &Frame) -> Result<u64, ConnectionError> {
        while let Some(lease) = self.lease.as_ref().filter(|lease| lease.check().is_err()) {
            if lease.has_ended() {
                return Err(ConnectionError::Stopped);
            }
            sleep(lease.options().interval()).await;
        }
        let before = self.bytes_written.get();
        match self.part_bytes {
            Some(part_bytes) => self.write_parts(frame, part_bytes).await?,
            None => self.write_one(&encode_frame(frame)?).await?,
        }
        Ok(self.bytes_written.get() - before)
    }

    async fn write_one(&mut self, encoded: &[u8]) -> Result<(), ConnectionError> {
        self.half.write_all(encoded).await?;
        self.half.flush().await?;
        self.bytes_written.set(self.bytes_written.get() + encoded.len() as u64);
        Ok(())
    }

    /// Returns the counter of bytes sent. It grows with each frame and each part.
    pub(crate) fn bytes_written(&self) -> Rc<Cell<u64>> {
        Rc::clone(&self.bytes_written)
    }

    /// Sends the reason to the peer if `ended` is this region's refusal, waiting at most `wait`. Returns
    /// `ended`.
    pub(crate) async fn end(&mut self, ended: ConnectionError, wait: Duration) -> ConnectionError {
        if let ConnectionError::Refusing { code, detail } = &ended {
            let refusal = Frame::Refused { code: *code, detail: detail.clone() };
            if !matches!(timeout(wait, self.write(&refusal)).await, Ok(Ok(_))) {
                tracing::debug!(reason = %ended, "cannot tell the peer why the connection closes");
            }
        }
        ended
    }
}

/// Converts an invalid frame into the refusal that closes the connection.
pub(crate) fn malformed(error: &FrameError) -> ConnectionError {
    let code = match error {
        FrameError::Decode(
            DecodeError::UnknownKind { .. }
            | DecodeError::UnknownName { .. }
            | DecodeError::UnknownVersion { .. },
        ) => RefusalCode::UnknownKind,
        _ => RefusalCode::Malformed,
    };
    ConnectionError::Refusing { code, detail: error.to_string() }
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpStream};
    use tokio::sync::Notify;

    use super::*;

    #[tokio::test]
    async fn silence_ends_a_connection_unless_a_frame_is_awaited() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let dialled = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (accepted, _) = listener.accept().await.unwrap();
        let ((read, _kept_open), (_, write)) = (dialled.into_split(), accepted.into_split());
        let mut reader = FrameReader::new(Box::new(read));
        let mut writer = FrameWriter::new(Box::new(write));
        let silence_max = Duration::from_millis(1);
        let frame = Frame::Quarantined { dots: Vec::new() };
        let was_silent = Notify::new();
        let late = async {
            was_silent.notified().await;
            writer.write(&frame).await
        };
        let is_awaited = || {
            was_silent.notify_one();
            true
        };
        let read = reader.read_awaited(OVERHEAD_BYTES, silence_max, is_awaited);
        let (read, written) = tokio::join!(read, late);
        assert!(written.is_ok());
        assert_eq!(read.ok(), Some(frame));
        let read = reader.read_awaited(OVERHEAD_BYTES, silence_max, || false).await;
        assert!(matches!(read, Err(ConnectionError::Silent)), "{read:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_frame_does_not_stay_in_a_buffered_transport() {
        let (near, far) = tokio::io::duplex(1 << 10);
        let mut writer = FrameWriter::new(Box::new(tokio::io::BufWriter::new(near)));
        let frame = Frame::Quarantined { dots: Vec::new() };
        writer.write(&frame).await.unwrap();
        let read = FrameReader::new(Box::new(far)).read(0, Duration::from_secs(1)).await;
        assert_eq!(read.ok(), Some(frame));
    }

    #[tokio::test(start_paused = true)]
    async fn a_trickling_frame_ends_the_connection() {
        let (near, mut far) = tokio::io::duplex(1 << 20);
        let (read, _kept_open) = tokio::io::split(near);
        let mut reader = FrameReader::new(Box::new(read));
        let mut bytes = encode_frame(&Frame::Quarantined { dots: Vec::new() }).unwrap();
        bytes[..4].copy_from_slice(&(1_u32 << 20).to_le_bytes());
        let drip = async {
            loop {
                far.write_all(&bytes).await.unwrap();
                sleep(Duration::from_millis(100)).await;
            }
        };
        tokio::select! {
            read = reader.read(1 << 20, stall_max(Duration::from_secs(1))) => {
                assert!(matches!(read, Err(ConnectionError::Silent)), "{read:?}");
            }
            () = drip => {}
        }
        assert!(reader.payload.capacity() <= 4 * RESERVE_BYTES_MAX);
    }
}
