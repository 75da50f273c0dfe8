//! This module simulates a rolling upgrade, with older and newer versions side by side.
//!
//! All regions run the same code, so the newer version exists only on the wire. Hellos between newer
//! processes negotiate another protocol, and some batches get a kind that the older version does not know.
//! The wire translates both back for newer processes. Older ones receive them unchanged and refuse them.
//!
//! An earlier release exists only in its handshakes, which offer an earlier protocol. No process of it may meet
//! a catalog that records a later protocol.

use std::collections::BTreeSet;

use tombolo_causality::Dot;
use tombolo_protocol::{
    BaseVector, FRAME_HEADER_BYTES, Frame, FrameHeader, Hello, Protocols, Welcome, decode_frame,
    encode_frame,
};

/// The protocols of the older version.
pub(crate) const OLDER: Protocols = Protocols::SUPPORTED;
/// The protocols of the newer version during the upgrade and, below, after it.
pub(crate) const BOTH: Protocols = Protocols { max: NEWER, ..OLDER };
pub(crate) const NEWER_ONLY: Protocols = Protocols { min: NEWER, max: NEWER };

const NEWER: u8 = Protocols::SUPPORTED.max + 1;

/// The offset added to frame kinds that only the newer version knows.
const NEWER_KIND_OFFSET: u8 = 100;

/// The byte offsets of a frame's version and kind.
const VERSION: usize = FRAME_HEADER_BYTES;
pub(crate) const KIND: usize = VERSION + 1;

/// The longest frame that a region of the simulation sends, in bytes.
pub(crate) const FRAME_BYTES_MAX: usize = 256 << 10;

/// Returns true if a process with `protocols` runs an earlier release.
pub(crate) fn is_earlier(protocols: Protocols) -> bool {
    protocols.max < OLDER.max
}

/// Returns true if a process with `protocols` runs the newer version.
pub(crate) fn is_newer(protocols: Protocols) -> bool {
    protocols.max == NEWER
}

/// Returns true if the frame carries an agreement packet.
pub(crate) fn is_agreement_frame(frame: &[u8]) -> bool {
    frame.get(KIND) == Some(&50)
}

/// Returns true if the frame is a part of a larger one.
pub(crate) fn is_part(frame: &[u8]) -> bool {
    frame.get(KIND) == Some(&51)
}

/// Decodes a frame if it is intact.
fn decode(bytes: &[u8]) -> Option<Frame> {
    let (head, payload) = bytes.split_at_checked(FRAME_HEADER_BYTES)?;
    let header = FrameHeader::decode(head.try_into().ok()?, FRAME_BYTES_MAX).ok()?;
    (header.payload_bytes == payload.len()).then(|| decode_frame(header, payload).ok()).flatten()
}

/// Translates an outgoing frame for a process that supports `protocols`, on a connection that uses `agreed`.
/// `base` follows the base vector of that connection.
pub(crate) fn translate_outgoing(
    frame: &[u8],
    protocols: Protocols,
    agreed: u8,
    of_newer_kind: &BTreeSet<Dot>,
    base: &mut BaseVector,
) -> Vec<u8> {
    let unchanged = || frame.to_vec();
    if protocols == OLDER {
        return unchanged();
    }
    let handshake = match decode(frame) {
        Some(Frame::Batch(_)) if is_earlier(protocols) => return unchanged(),
        Some(Frame::Hello(hello)) => {
            let Protocols { min, max } = protocols;
            Frame::Hello(Hello { protocol_min: min, protocol_max: max, ..hello })
        }
        Some(Frame::Welcome(welcome)) if agreed == NEWER => {
            Frame::Welcome(Welcome { protocol: NEWER, ..welcome })
        }
        Some(Frame::Base { vector }) => {
            *base = BaseVector::new(vector).unwrap_or_default();
            return marked(unchanged(), agreed, false);
        }
        Some(Frame::Batch(batch) | Frame::RelativeBatch { batch, .. })
            if !of_newer_kind.is_empty() =>
        {
            let changes = batch.unpack_relative(base, FRAME_BYTES_MAX).map(|batch| batch.changes);
            let changes = changes.into_iter().flatten();
            let has_newer = changes.into_iter().any(|it| of_newer_kind.contains(&it.change.dot));
            return marked(unchanged(), agreed, has_newer);
        }
        _ => return marked(unchanged(), agreed, false),
    };
    encode_frame(&handshake).unwrap_or_else(|_| unchanged())
}

fn marked(mut frame: Vec<u8>, agreed: u8, has_newer: bool) -> Vec<u8> {
    if agreed == NEWER {
        frame[VERSION] = NEWER;
    }
    if has_newer {
        frame[KIND] += NEWER_KIND_OFFSET;
    }
    if agreed == NEWER || has_newer {
        seal(&mut frame);
    }
    frame
}

/// Translates an incoming frame for a process that supports `protocols`. For a hello, also returns the
/// negotiated version.
pub(crate) fn translate_incoming(
    mut frame: Vec<u8>,
    protocols: Protocols,
) -> (Vec<u8>, Option<u8>) {
    if protocols == OLDER || frame.len() <= KIND || !has_valid_checksum(&frame) {
        return (frame, None);
    }
    let is_newer = frame[VERSION] == NEWER;
    let has_newer = has_newer_content(&frame);
    if !is_earlier(protocols) && (is_newer || has_newer) {
        frame[VERSION] = 1;
        frame[KIND] -= if has_newer { NEWER_KIND_OFFSET } else { 0 };
        seal(&mut frame);
    }
    let (handshake, agreed) = match decode(&frame) {
        Some(Frame::Hello(hello)) => {
            let theirs = Protocols { min: hello.protocol_min, max: hello.protocol_max };
            let agreed = protocols.common(theirs);
            // Make the region respond as if it supported these protocols.
            let read = match agreed {
                Some(NEWER) => OLDER,
                Some(max) => Protocols { max, ..theirs },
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
    (encode_frame(&handshake).unwrap_or(frame), agreed)
}

/// Returns true if a region can decode the frame.
pub(crate) fn is_known(frame: &[u8]) -> bool {
    decode(frame).is_some()
}

/// Returns true if only the newer version knows the frame's kind.
fn has_newer_content(frame: &[u8]) -> bool {
    (NEWER_KIND_OFFSET..2 * NEWER_KIND_OFFSET).contains(&frame[KIND])
}

fn has_valid_checksum(frame: &[u8]) -> bool {
    frame[4..FRAME_HEADER_BYTES] == crc32c::crc32c(&frame[VERSION..]).to_le_bytes()
}

fn seal(frame: &mut [u8]) {
    let checksum = crc32c::crc32c(&frame[VERSION..]).to_le_bytes();
    frame[4..FRAME_HEADER_BYTES].copy_from_slice(&checksum);
}
