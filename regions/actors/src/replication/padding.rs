//! A replication connection counts only once a large packet has passed it.
//!
//! A tunnel may drop large packets without a word. Handshakes and heartbeats are small, so the link would look healthy
//! although no change of ordinary size arrives. The dialler therefore sends padding after the welcome, and the listener
//! answers it. The peer's own connection tests the other direction.
//!
//! The hello cannot carry the padding, because released regions refuse a longer one. An open connection needs no
//! further test: its first large change stalls it, and the next connection then fails here.

use core::time::Duration;

use tokio::time::{sleep, timeout};
use tombolo_protocol::{Frame, RefusalCode};

use crate::host::watch;
use crate::peers::connection::{
    ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX, malformed, stall_max,
};
use crate::peers::links::Link;

/// The padding fills a packet of any usual size, also a jumbo frame.
const PADDING_BYTES: u16 = 9 << 10;

/// Sends the padding, and waits up to `wait` for its answer.
pub(super) async fn send(
    reader: &mut FrameReader,
    writer: &mut FrameWriter,
    wait: Duration,
) -> Result<(), ConnectionError> {
    let answer = timeout(wait, async {
        writer.write(&Frame::Padding { bytes: PADDING_BYTES }).await?;
        reader.read(HELLO_BYTES_MAX, Duration::MAX).await
    });
    let answer = answer.await.map_err(|_| ConnectionError::LargePacketsLost)?;
    match answer.map_err(|error| ConnectionError::Handshake(Box::new(error)))? {
        Frame::Padding { .. } => Ok(()),
        Frame::Refused { code, detail } => Err(ConnectionError::Refused { code, detail }),
        _ => Err(ConnectionError::Unexpected { what: "expected the answer to the padding" }),
    }
}

/// Reads the dialler's padding and answers it, unless a later connection has `replaced` this one.
pub(super) async fn answer(
    reader: &mut FrameReader,
    writer: &mut FrameWriter,
    link: &Link,
    mut replaced: watch::Receiver<u64>,
    silence_max: Duration,
) -> Result<(), ConnectionError> {
    let record_delay = async {
        sleep(link.with_queue_allowance(silence_max)).await;
        link.health().is_padding_overdue = true;
        link.closed().await
    };
    let read = tokio::select! {
        biased;
        _ = replaced.changed() => Err(ConnectionError::Replaced),
        read = reader.read(HELLO_BYTES_MAX, stall_max(silence_max)) => read,
        closed = record_delay => Err(closed),
    };
    let error = match read {
        Ok(Frame::Padding { .. }) => {
            return writer.write(&Frame::Padding { bytes: 0 }).await.map(drop);
        }
        Ok(_) => ConnectionError::Refusing {
            code: RefusalCode::Malformed,
            detail: "expected padding after the handshake".to_owned(),
        },
        Err(ConnectionError::Frame(error)) => malformed(&error),
        Err(error) => error,
    };
    Err(writer.end(error, silence_max).await)
}
