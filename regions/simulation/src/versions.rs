//! Older and newer versions of the program beside each other, as while regions are upgraded one after the
//! other.
//!
//! The newer one is made up, and sits on the wire: all regions run the same code. Between processes that are
//! taken for newer, greetings agree on another protocol, and some changes travel in a batch of a kind that
//! the older version does not know. Newer processes have both translated back before they read them. Older
//! ones read them as they are, and refuse them.

use std::collections::BTreeSet;

use tombolo_causality::Dot;
use tombolo_protocol::{
    FRAME_HEADER_BYTES, Frame, FrameHeader, Hello, Protocols, Welcome, decode_frame, encode_frame,
};

/// What the older version speaks.
pub(crate) const OLDER: Protocols = Protocols::SPOKEN;
/// What a newer one speaks while there are older ones, and when there are none.
pub(crate) const BOTH: Protocols = Protocols { min: 1, max: NEWER };
pub(crate) const NEWER_ONLY: Protocols = Protocols { min: NEWER, max: NEWER };

const NEWER: u8 = Protocols::SPOKEN.max + 1;

/// What a kind is raised by that only the newer version knows.
const KIND_RAISED_BY: u8 = 100;

/// The version of a frame, and its kind, as bytes of it.
const VERSION: usize = FRAME_HEADER_BYTES;
const KIND: usize = VERSION + 1;

/// The longest frame that a region of the simulation sends, in bytes.
pub(crate) const FRAME_BYTES_MAX: usize = 256 << 10;

/// Whether a frame carries a packet of the agreement.
pub(crate) fn is_of_agreement(frame: &[u8]) -> bool {
    frame.get(KIND) == Some(&50)
}

/// A frame out of the bytes of one, where they are whole.
fn decode(bytes: &[u8]) -> Option<Frame> {
    let (head, payload) = bytes.split_at_checked(FRAME_HEADER_BYTES)?;
    let header = FrameHeader::decode(head.try_into().ok()?, FRAME_BYTES_MAX).ok()?;
    (header.payload_bytes == payload.len()).then(|| decode_frame(header, payload).ok()).flatten()
}

/// A frame as a process that speaks `protocols` sends it where `agreed` is spoken.
pub(crate) fn sent(
    frame: &[u8],
    (protocols, agreed): (Protocols, u8),
    of_newer_kind: &BTreeSet<Dot>,
) -> Vec<u8> {
    let unchanged = || frame.to_vec();
    if protocols == OLDER {
        return unchanged();
    }
    let greeting = match decode(frame) {
        Some(Frame::Hello(hello)) => {
            let Protocols { min, max } = protocols;
            Frame::Hello(Hello { protocol_min: min, protocol_max: max, ..hello })
        }
        Some(Frame::Welcome(welcome)) if agreed == NEWER => {
            Frame::Welcome(Welcome { protocol: NEWER, ..welcome })
        }
        Some(Frame::Batch(batch)) if !of_newer_kind.is_empty() => {
            let changes = batch.unpack(FRAME_BYTES_MAX).map(|batch| batch.changes);
            let changes = changes.into_iter().flatten();
            let has_newer = changes.into_iter().any(|it| of_newer_kind.contains(&it.change.dot));
            return marked(unchanged(), agreed, has_newer);
        }
        _ => return marked(unchanged(), agreed, false),
    };
    encode_frame(&greeting).unwrap_or_else(|_| unchanged())
}

fn marked(mut frame: Vec<u8>, agreed: u8, has_newer: bool) -> Vec<u8> {
    if agreed == NEWER {
        frame[VERSION] = NEWER;
    }
    if has_newer {
        frame[KIND] += KIND_RAISED_BY;
    }
    if agreed == NEWER || has_newer {
        seal(&mut frame);
    }
    frame
}

/// Translates a frame for a region whose process speaks `protocols`. If the frame is a greeting that settles
/// the protocol of its connection, answers that as well.
pub(crate) fn received(mut frame: Vec<u8>, protocols: Protocols) -> (Vec<u8>, Option<u8>) {
    if protocols == OLDER || frame.len() <= KIND || !is_whole(&frame) {
        return (frame, None);
    }
    let (is_newer, has_newer) = (frame[VERSION] == NEWER, has_newer_content(&frame));
    if is_newer || has_newer {
        frame[VERSION] = 1;
        frame[KIND] -= if has_newer { KIND_RAISED_BY } else { 0 };
        seal(&mut frame);
    }
    let (greeting, agreed) = match decode(&frame) {
        Some(Frame::Hello(hello)) => {
            let theirs = Protocols { min: hello.protocol_min, max: hello.protocol_max };
            let agreed = protocols.common(theirs);
            // Stands for what the region would say if it spoke these protocols.
            let read = match agreed {
                Some(NEWER) => OLDER,
                Some(_) => theirs,
                None => NEWER_ONLY,
            };
            let hello = Hello { protocol_min: read.min, protocol_max: read.max, ..hello };
            (Frame::Hello(hello), agreed)
        }
        Some(Frame::Welcome(welcome)) if welcome.protocol == NEWER => {
            (Frame::Welcome(Welcome { protocol: OLDER.max, ..welcome }), None)
        }
        _ => return (frame, None),
    };
    (encode_frame(&greeting).unwrap_or(frame), agreed)
}

/// Whether a region can read a frame, as it has received it.
pub(crate) fn is_known(frame: &[u8]) -> bool {
    decode(frame).is_some()
}

/// Whether a frame is of a kind that only the newer version knows.
fn has_newer_content(frame: &[u8]) -> bool {
    (KIND_RAISED_BY..2 * KIND_RAISED_BY).contains(&frame[KIND])
}

fn is_whole(frame: &[u8]) -> bool {
    frame[4..FRAME_HEADER_BYTES] == crc32c::crc32c(&frame[VERSION..]).to_le_bytes()
}

fn seal(frame: &mut [u8]) {
    let checksum = crc32c::crc32c(&frame[VERSION..]).to_le_bytes();
    frame[4..FRAME_HEADER_BYTES].copy_from_slice(&checksum);
}
