//! A reader can report silence and go on reading, so that the frame in transit survives it.

use core::pin::pin;
use core::time::Duration;
use std::io;

use tokio::time::timeout;
use tombolo_replication::timeouts::CONNECTION_STALL_MS_MAX;

use super::FrameReader;
use crate::host::watch;

/// Tells whether a connection is silent.
pub(crate) type Silence = watch::Receiver<bool>;

pub(super) struct SilenceReporter {
    silence_max: Duration,
    is_silent: watch::Sender<bool>,
}

impl SilenceReporter {
    /// Awaits `read`. Reports a silence while it takes too long.
    pub(super) async fn observe(
        &self,
        read: impl Future<Output = io::Result<usize>>,
    ) -> io::Result<usize> {
        let mut read = pin!(read);
        if let Ok(read) = timeout(self.silence_max, &mut read).await {
            return read;
        }
        self.is_silent.send_replace(true);
        let read = read.await;
        if matches!(read, Ok(1..)) {
            self.is_silent.send_replace(false);
        }
        read
    }
}

impl FrameReader {
    /// Reports each wait of more than `silence_max` for a byte, and its end.
    pub(crate) fn watch_silence(&mut self, silence_max: Duration) -> Silence {
        let (is_silent, silence) = watch::channel(false);
        self.silence = Some(SilenceReporter { silence_max, is_silent });
        silence
    }
}

/// Waits until a silence begins or ends. Returns true if the connection is silent.
pub(crate) async fn silence_changed(silence: &mut Silence) -> bool {
    if silence.changed().await.is_err() {
        // The reader is gone, and its error ends the connection.
        core::future::pending::<()>().await;
    }
    *silence.borrow()
}

/// Returns the time without progress that closes a replication connection.
pub(crate) fn stall_max(silence_max: Duration) -> Duration {
    silence_max.max(Duration::from_millis(CONNECTION_STALL_MS_MAX))
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use tokio::time::sleep;
    use tombolo_protocol::{Frame, encode_frame};
    use tombolo_replication::timeouts::PROGRESS_BYTES;

    use super::*;

    const SILENCE_MAX: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_frame_survives_the_silences_of_a_path_with_16_kib_in_30_s() {
        let (near, mut far) = tokio::io::duplex(1 << 20);
        let mut reader = FrameReader::new(Box::new(near));
        let mut silence = reader.watch_silence(SILENCE_MAX);
        let frame = Frame::Padding { bytes: u16::MAX };
        let encoded = encode_frame(&frame).unwrap();
        let send = async {
            for chunk in encoded.chunks(PROGRESS_BYTES) {
                sleep(Duration::from_secs(30)).await;
                assert!(silence_changed(&mut silence).await);
                far.write_all(chunk).await.unwrap();
                assert!(!silence_changed(&mut silence).await);
            }
        };
        let (read, ()) = tokio::join!(reader.read(1 << 20, stall_max(SILENCE_MAX)), send);
        assert_eq!(read.ok(), Some(frame));
    }
}
