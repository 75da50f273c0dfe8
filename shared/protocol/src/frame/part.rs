//! A frame that holds whole items travels in parts, since one item can exceed any frame limit.
//!
//! ```text
//! frame:  header │ payload ····························
//! parts:  header, 0, payl │ header, 4, oad · │ header, 9, ···
//! ```
//!
//! Concurrent writes can merge to a multiple of an item's limit. The item must still be joined whole, because half a
//! set would look as if the rest had been removed. So the connection splits the frame, and no message knows of it.
//!
//! Each part is a frame that repeats the header of the whole. So the reader refuses an oversized whole at its first
//! part, and a lost, repeated or foreign part at once. The parts of one frame are consecutive.

use core::num::NonZeroUsize;

use super::{FRAME_HEADER_BYTES, Frame, FrameError, FrameHeader, decode_frame};
use crate::envelope::{append, take};
use crate::limits::SPLIT_BYTES_MAX;
use crate::rules::{at_most, require};
use crate::{DecodeError, EncodeError};

const WHAT: &str = "part of a frame";
const WHOLE_BYTES: &str = "bytes of a frame in parts";
/// The assembler combines shorter parts.
const PIECE_BYTES: usize = 64 << 10;

/// A piece of a larger frame's payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FramePart {
    /// The length and checksum of the larger frame.
    pub header: [u8; FRAME_HEADER_BYTES],
    /// The place of `bytes` in its payload.
    pub offset: usize,
    /// The piece, which is not empty.
    pub bytes: Vec<u8>,
}

/// Splits the output of [`encode_frame`](crate::encode_frame) into parts that carry `part_bytes` of its
/// payload each. Fails if the payload exceeds [`SPLIT_BYTES_MAX`].
pub fn split_frame(
    encoded: &[u8],
    part_bytes: NonZeroUsize,
) -> Result<impl Iterator<Item = Frame>, EncodeError> {
    let (header, payload) =
        encoded.split_first_chunk().ok_or(EncodeError::Malformed { what: "frame" })?;
    at_most(WHOLE_BYTES, payload.len(), SPLIT_BYTES_MAX)?;
    let pieces = (0..).step_by(part_bytes.get()).zip(payload.chunks(part_bytes.get()));
    Ok(pieces.map(|(offset, bytes)| {
        Frame::Part(FramePart { header: *header, offset, bytes: bytes.to_vec() })
    }))
}

/// Collects the parts of one frame. Its memory grows with the parts, not with the announced size.
#[derive(Debug, Default)]
pub struct FrameAssembler {
    header: Option<[u8; FRAME_HEADER_BYTES]>,
    /// The pieces stay apart, because one growing buffer would be copied on the thread that reads the socket.
    pieces: Vec<Vec<u8>>,
    bytes: usize,
}

impl FrameAssembler {
    /// Adds the next part. Returns true if it was the last.
    pub fn add(&mut self, part: &FramePart) -> Result<bool, DecodeError> {
        let whole_bytes = FrameHeader::decode(part.header, usize::MAX)?.payload_bytes;
        at_most(WHOLE_BYTES, whole_bytes, SPLIT_BYTES_MAX)?;
        let is_next =
            *self.header.get_or_insert(part.header) == part.header && part.offset == self.bytes;
        require("sequence of parts", is_next)?;
        require(WHAT, self.bytes + part.bytes.len() <= whole_bytes)?;
        match self.pieces.last_mut().filter(|piece| piece.len() < PIECE_BYTES) {
            Some(piece) => piece.extend_from_slice(&part.bytes),
            None => self.pieces.push(part.bytes.clone()),
        }
        self.bytes += part.bytes.len();
        Ok(self.bytes == whole_bytes)
    }

    /// Checks and decodes the whole frame, which must not be a part itself.
    pub fn finish(self) -> Result<Frame, FrameError> {
        let header = self.header.ok_or(DecodeError::EndsEarly)?;
        let mut payload = Vec::with_capacity(self.bytes);
        for piece in self.pieces {
            payload.extend_from_slice(&piece);
        }
        match decode_frame(FrameHeader::decode(header, SPLIT_BYTES_MAX)?, &payload)? {
            Frame::Part(_) => Err(DecodeError::Malformed { what: WHAT }.into()),
            frame => Ok(frame),
        }
    }
}

pub(super) fn encode_part(out: Vec<u8>, part: &FramePart) -> Result<Vec<u8>, EncodeError> {
    require(WHAT, !part.bytes.is_empty())?;
    let mut out = append(WHAT, out, &(part.header, part.offset))?;
    out.extend_from_slice(&part.bytes);
    Ok(out)
}

pub(super) fn decode_part(body: &[u8]) -> Result<FramePart, DecodeError> {
    let ((header, offset), bytes) = take(WHAT, body)?;
    require(WHAT, !bytes.is_empty())?;
    Ok(FramePart { header, offset, bytes: bytes.to_vec() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{RefusalCode, encode_frame};

    fn frame(detail: &str) -> Frame {
        Frame::Refused { code: RefusalCode::Paused, detail: detail.to_owned() }
    }

    fn parts(frame: &Frame, part_bytes: usize) -> Vec<FramePart> {
        let encoded = encode_frame(frame).unwrap();
        let parts = split_frame(&encoded, part_bytes.try_into().unwrap()).unwrap();
        parts.map(|part| if let Frame::Part(part) = part { part } else { panic!() }).collect()
    }

    fn assemble<'a>(parts: impl IntoIterator<Item = &'a FramePart>) -> Result<Frame, FrameError> {
        let mut assembler = FrameAssembler::default();
        for part in parts {
            if assembler.add(part)? {
                break;
            }
        }
        assembler.finish()
    }

    #[test]
    fn parts_of_any_size_give_the_frame_back() {
        // The payload has 14 bytes.
        let whole = frame("0123456789");
        for (part_bytes, count) in [(1, 14), (5, 3), (7, 2), (13, 2), (14, 1), (15, 1)] {
            let parts = parts(&whole, part_bytes);
            assert_eq!((parts.len(), assemble(&parts)), (count, Ok(whole.clone())));
        }
    }

    #[test]
    fn a_lost_repeated_or_foreign_part_is_refused() {
        let (ours, foreign) = (parts(&frame("0123456789"), 5), parts(&frame("9876543210"), 5));
        let refused = Err(DecodeError::Malformed { what: "sequence of parts" }.into());
        assert_eq!(assemble([&ours[1]]), refused);
        assert_eq!(assemble([&ours[0], &ours[2]]), refused);
        assert_eq!(assemble([&ours[0], &ours[0]]), refused);
        assert_eq!(assemble([&ours[0], &foreign[1]]), refused);
    }

    #[test]
    fn parts_must_fit_the_length_and_the_checksum_of_the_whole() {
        let mut parts = parts(&frame("0123456789"), 7);
        assert_eq!(assemble(&parts[..1]), Err(FrameError::Checksum));
        parts[1].bytes[0] ^= 1;
        assert_eq!(assemble(&parts), Err(FrameError::Checksum));
        parts[1].bytes.push(0);
        assert_eq!(assemble(&parts), Err(DecodeError::Malformed { what: WHAT }.into()));
    }

    #[test]
    fn a_part_cannot_be_split_again() {
        let part = Frame::Part(parts(&frame("0123456789"), 7).remove(0));
        assert_eq!(assemble(&parts(&part, 7)), Err(DecodeError::Malformed { what: WHAT }.into()));
    }

    #[test]
    fn an_oversized_frame_is_neither_split_nor_assembled() {
        let what = WHOLE_BYTES;
        let max = SPLIT_BYTES_MAX;
        let first = |bytes: usize| {
            let mut header = [0; FRAME_HEADER_BYTES];
            header[..4].copy_from_slice(&u32::try_from(bytes).unwrap().to_le_bytes());
            FrameAssembler::default().add(&FramePart { header, offset: 0, bytes: vec![1] })
        };
        assert_eq!(first(max), Ok(false));
        assert_eq!(first(max + 1), Err(DecodeError::TooLarge { what, actual: max + 1, max }));
        // Untouched zeros take no memory.
        let encoded = vec![0; FRAME_HEADER_BYTES + max + 1];
        assert!(split_frame(&encoded[1..], NonZeroUsize::MIN).is_ok());
        let refused = split_frame(&encoded, NonZeroUsize::MIN).err();
        assert_eq!(refused, Some(EncodeError::TooLarge { what, actual: max + 1, max }));
    }
}
