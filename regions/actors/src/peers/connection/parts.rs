//! A frame that holds whole items travels in parts, whatever the frame limit is.
//!
//! The handshake turns this on for the directions that carry items: state transfer, repair and forwarded
//! answers. Each end holds one such frame of a connection at a time. Large rows are encoded and decoded on the
//! blocking pool, because the links' thread also sends the heartbeats.

use core::num::NonZeroUsize;
use core::time::Duration;

use tombolo_protocol::limits::SPLIT_BYTES_MAX;
use tombolo_protocol::{
    FRAME_HEADER_BYTES, Frame, FrameAssembler, FramePart, encode_frame, split_frame,
};

use super::{ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX};
use crate::host;

/// The size of a part. It is below the smallest frame limit that a peer can set.
const PART_BYTES: NonZeroUsize = NonZeroUsize::new(256 << 10).unwrap();

/// The size of the largest row or answer that a connection carries. It leaves space for a key, headers, and
/// vectors as large as a hello's.
pub(crate) const ITEM_BYTES_MAX: usize = SPLIT_BYTES_MAX - HELLO_BYTES_MAX;

impl FrameReader {
    /// Assembles parts from now on.
    pub(crate) fn accept_parts(&mut self) {
        self.accepts_parts = true;
    }

    /// Reads the parts that follow `part`, and returns the whole frame or the refusal that interrupts it.
    pub(super) async fn read_parts(
        &mut self,
        mut part: FramePart,
        content_bytes_max: usize,
        silence_max: Duration,
    ) -> Result<Frame, ConnectionError> {
        let mut assembler = FrameAssembler::default();
        while !assembler.add(&part)? {
            part = match self.read_one(content_bytes_max, silence_max).await? {
                Frame::Part(next) => next,
                refusal @ Frame::Refused { .. } => return Ok(refusal),
                _ => {
                    return Err(ConnectionError::Unexpected {
                        what: "expected the rest of a frame",
                    });
                }
            };
        }
        let whole = host::blocking(move || assembler.finish()).await;
        Ok(whole.map_err(|_| ConnectionError::Stopped)??)
    }
}

impl FrameWriter {
    /// Splits large frames from now on.
    pub(crate) fn send_parts(&mut self) {
        let part_bytes = host::with_simulated(|host| host.part_bytes()).unwrap_or(PART_BYTES);
        self.part_bytes = Some(part_bytes);
    }

    /// Sends `frame`: in parts if its payload exceeds `part_bytes`.
    pub(super) async fn write_parts(
        &mut self,
        frame: &Frame,
        part_bytes: NonZeroUsize,
    ) -> Result<(), ConnectionError> {
        let encoded = if matches!(frame, Frame::Pulled(_) | Frame::Offer(_) | Frame::Offered(_)) {
            // The clone shares the items' states.
            let frame = frame.clone();
            let encoded = host::blocking(move || encode_frame(&frame)).await;
            encoded.map_err(|_| ConnectionError::Stopped)??
        } else {
            encode_frame(frame)?
        };
        if encoded.len() <= FRAME_HEADER_BYTES + part_bytes.get() {
            return self.write_one(&encoded).await;
        }
        for part in split_frame(&encoded, part_bytes)? {
            self.write_one(&encode_frame(&part)?).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tombolo_protocol::{Forwarded, RefusalCode};

    use super::*;

    const LIMIT_BYTES: usize = PART_BYTES.get();

    fn answer(bytes: usize) -> Frame {
        let body = (0..=250).cycle().take(bytes).collect();
        Frame::Forwarded(Forwarded { request: 1, status: 200, headers: Vec::new(), body })
    }

    /// Sends `frames` and reads one, with a frame limit of one part.
    async fn carry(frames: &[Frame]) -> Result<Frame, ConnectionError> {
        let (near, far) = tokio::io::duplex(4 * LIMIT_BYTES);
        let mut reader = FrameReader::new(Box::new(near));
        let mut writer = FrameWriter::new(Box::new(far));
        reader.accept_parts();
        writer.send_parts();
        for frame in frames {
            writer.write(frame).await.unwrap();
        }
        reader.read(LIMIT_BYTES, Duration::MAX).await
    }

    #[tokio::test]
    async fn a_frame_beyond_the_limit_passes_in_parts() {
        let large = [answer(2 * LIMIT_BYTES)];
        assert!(carry(&large).await.is_ok_and(|frame| frame == large[0]));
    }

    #[tokio::test]
    async fn only_a_refusal_may_interrupt_the_parts() {
        let encoded = encode_frame(&answer(10)).unwrap();
        let first = split_frame(&encoded, NonZeroUsize::MIN).unwrap().next().unwrap();
        let refusal = Frame::Refused { code: RefusalCode::Paused, detail: String::new() };
        assert_eq!(carry(&[first.clone(), refusal.clone()]).await.ok(), Some(refusal));
        let other = carry(&[first, answer(1)]).await;
        assert!(matches!(other, Err(ConnectionError::Unexpected { .. })), "{other:?}");
    }
}
