//! This module defines the on-disk frame format, which a golden test pins.
//!
//! ```text
//! at  bytes
//!  0      4  magic "TmbJ"
//!  4      1  format version, 1
//!  5      1  kind: 0 payload, 1 head of a segment
//!  6      2  behind: how many frames just before this one were not yet durable
//!  8      4  payload length
//! 12      4  crc32c of everything before and after these four bytes, padding excluded
//! 16      8  segment number
//! 24      8  frame number, consecutive over the whole journal, heads included
//! 32      8  the journal's nonce
//! 40      …  payload, then zeros up to a multiple of 8
//! ```
//!
//! All numbers are little-endian. The segment and frame numbers expose stale frames in a recycled file. The
//! nonce exposes payloads that imitate a frame. `behind` proves which earlier frames were durable, which
//! distinguishes damage from a torn tail.

/// The largest payload of one frame: 1 GiB.
pub const PAYLOAD_BYTES_MAX: usize = 1 << 30;

/// The highest valid frame or segment number, low enough that increments cannot overflow. A million frames
/// per second reach it in 146,000 years.
pub(super) const NUMBER_MAX: u64 = 1 << 62;

pub(super) const MAGIC: [u8; 4] = *b"TmbJ";
pub(super) const FORMAT_VERSION: u8 = 1;
pub(super) const HEADER_BYTES: usize = 40;
pub(super) const ALIGN_BYTES: usize = 8;

const CRC_AT: usize = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FrameRole {
    Payload,
    /// The first frame of a segment.
    Head,
}

/// The header fields that identify a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FrameTag {
    pub(super) role: FrameRole,
    pub(super) behind: u16,
    pub(super) segment: u64,
    pub(super) number: u64,
    pub(super) nonce: u64,
}

impl FrameTag {
    /// Returns the number below which all frames were durable when this one was written.
    pub(super) fn durable_before(&self) -> u64 {
        self.number.saturating_sub(u64::from(self.behind))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) tag: FrameTag,
    pub(super) payload_bytes: u32,
    pub(super) crc: u32,
}

impl Header {
    /// Decodes a header, or returns `None` if no frame of this version starts here. Does not verify the
    /// checksum.
    pub(super) fn decode(bytes: &[u8; HEADER_BYTES]) -> Option<Self> {
        if bytes[..4] != MAGIC || bytes[4] != FORMAT_VERSION {
            return None;
        }
        let role = match bytes[5] {
            0 => FrameRole::Payload,
            1 => FrameRole::Head,
            _ => return None,
        };
        let tag = FrameTag {
            role,
            behind: u16::from_le_bytes(take(bytes, 6)),
            segment: u64::from_le_bytes(take(bytes, 16)),
            number: u64::from_le_bytes(take(bytes, 24)),
            nonce: u64::from_le_bytes(take(bytes, 32)),
        };
        if tag.segment > NUMBER_MAX || tag.number > NUMBER_MAX {
            return None;
        }
        let payload_bytes = u32::from_le_bytes(take(bytes, 8));
        Some(Self { tag, payload_bytes, crc: u32::from_le_bytes(take(bytes, CRC_AT)) })
    }

    fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..4].copy_from_slice(&MAGIC);
        bytes[4] = FORMAT_VERSION;
        bytes[5] = u8::from(self.tag.role == FrameRole::Head);
        bytes[6..8].copy_from_slice(&self.tag.behind.to_le_bytes());
        bytes[8..12].copy_from_slice(&self.payload_bytes.to_le_bytes());
        bytes[CRC_AT..16].copy_from_slice(&self.crc.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.tag.segment.to_le_bytes());
        bytes[24..32].copy_from_slice(&self.tag.number.to_le_bytes());
        bytes[32..].copy_from_slice(&self.tag.nonce.to_le_bytes());
        bytes
    }

    /// Returns the checksum of the header alone. The caller extends it over the payload.
    pub(super) fn header_crc(&self) -> u32 {
        let bytes = self.encode();
        crc32c::crc32c_append(crc32c::crc32c(&bytes[..CRC_AT]), &bytes[CRC_AT + 4..])
    }

    /// Returns the frame size, including padding.
    pub(super) fn frame_bytes(&self) -> u64 {
        frame_bytes(self.payload_bytes)
    }
}

/// Returns the version if the bytes start a frame of a newer format. Version zero is a torn write over zeros.
pub(super) fn newer_version(bytes: &[u8; HEADER_BYTES]) -> Option<u8> {
    (bytes[..4] == MAGIC && bytes[4] > FORMAT_VERSION).then_some(bytes[4])
}

/// Returns the frame size for a payload, including padding.
pub(super) fn frame_bytes(payload_bytes: u32) -> u64 {
    (HEADER_BYTES as u64 + u64::from(payload_bytes)).next_multiple_of(ALIGN_BYTES as u64)
}

/// Returns the total length of the pieces, as `Err` if it exceeds the payload limit.
pub(super) fn measure(pieces: &[&[u8]]) -> Result<u32, usize> {
    let total = pieces.iter().fold(0_usize, |sum, piece| sum.saturating_add(piece.len()));
    if total > PAYLOAD_BYTES_MAX {
        return Err(total);
    }
    u32::try_from(total).map_err(|_| total)
}

/// Appends a frame to `buffer`. `payload_bytes` must come from [`measure`].
pub(super) fn encode(buffer: &mut Vec<u8>, tag: FrameTag, payload_bytes: u32, pieces: &[&[u8]]) {
    let mut header = Header { tag, payload_bytes, crc: 0 };
    header.crc =
        pieces.iter().fold(header.header_crc(), |crc, piece| crc32c::crc32c_append(crc, piece));
    buffer.extend_from_slice(&header.encode());
    for piece in pieces {
        buffer.extend_from_slice(piece);
    }
    buffer.resize(buffer.len().next_multiple_of(ALIGN_BYTES), 0);
}

fn take<const N: usize>(bytes: &[u8; HEADER_BYTES], at: usize) -> [u8; N] {
    let mut taken = [0; N];
    taken.copy_from_slice(&bytes[at..at + N]);
    taken
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tag() -> FrameTag {
        FrameTag {
            role: FrameRole::Payload,
            behind: 2,
            segment: 7,
            number: 0x0102_0304,
            nonce: 0x1122_3344_5566_7788,
        }
    }

    /// If this test fails, existing journals have become unreadable: raise the version.
    #[test]
    fn the_frame_format_is_stable() {
        let mut buffer = Vec::new();
        encode(&mut buffer, tag(), 5, &[b"to", b"", b"bol"]);
        #[rustfmt::skip]
        let golden = [
            b'T', b'm', b'b', b'J',  1,  0,  2, 0,
            5, 0, 0, 0,  0x00, 0x6b, 0xcf, 0x66,
            7, 0, 0, 0, 0, 0, 0, 0,
            4, 3, 2, 1, 0, 0, 0, 0,
            0x88, 0x77, 0x66, 0x55, 0x44, 0x33, 0x22, 0x11,
            b't', b'o', b'b', b'o', b'l',  0, 0, 0,
        ];
        assert_eq!(buffer, golden);
        assert_eq!(buffer.len() as u64, frame_bytes(5));
    }

    #[test]
    fn a_header_round_trips() {
        let header = Header { tag: tag(), payload_bytes: 9, crc: 3 };
        assert_eq!(Header::decode(&header.encode()), Some(header));
        assert_eq!(tag().durable_before(), 0x0102_0302);
    }

    #[test]
    fn numbers_above_the_maximum_are_refused() {
        let header = |segment, number| Header {
            tag: FrameTag { segment, number, ..tag() },
            payload_bytes: 0,
            crc: 0,
        };
        let last = header(NUMBER_MAX, NUMBER_MAX);
        assert_eq!(Header::decode(&last.encode()), Some(last));
        for past in [header(NUMBER_MAX + 1, 1), header(1, NUMBER_MAX + 1), header(1, u64::MAX)] {
            assert_eq!(Header::decode(&past.encode()), None);
        }
    }

    #[test]
    fn every_bit_of_header_and_payload_is_checked() {
        let mut buffer = Vec::new();
        encode(&mut buffer, tag(), 3, &[b"abc"]);
        let whole = |bytes: &[u8]| {
            let mut header = [0; HEADER_BYTES];
            header.copy_from_slice(&bytes[..HEADER_BYTES]);
            Header::decode(&header).is_some_and(|header| {
                let payload = &bytes[HEADER_BYTES..HEADER_BYTES + 3];
                header.payload_bytes == 3
                    && crc32c::crc32c_append(header.header_crc(), payload) == header.crc
            })
        };
        assert!(whole(&buffer));
        for bit in 0..(HEADER_BYTES + 3) * 8 {
            buffer[bit / 8] ^= 1 << (bit % 8);
            assert!(!whole(&buffer), "bit {bit}");
            buffer[bit / 8] ^= 1 << (bit % 8);
        }
    }

    #[test]
    fn only_a_higher_version_counts_as_newer() {
        let mut bytes = Header { tag: tag(), payload_bytes: 0, crc: 0 }.encode();
        assert_eq!(newer_version(&bytes), None);
        bytes[4] = 0;
        assert_eq!(newer_version(&bytes), None);
        bytes[4] = 2;
        assert_eq!((newer_version(&bytes), Header::decode(&bytes)), (Some(2), None));
    }

    #[test]
    fn a_payload_over_the_limit_is_measured_and_refused() {
        let mebibyte = vec![0; 1 << 20];
        let mut pieces = vec![mebibyte.as_slice(); 1024];
        assert_eq!(measure(&pieces), Ok(1 << 30));
        pieces.push(b"x");
        assert_eq!(measure(&pieces), Err((1 << 30) + 1));
    }
}
