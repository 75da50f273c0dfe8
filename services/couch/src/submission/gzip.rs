//! CouchDB stores text attachments as gzip (RFC 1952), and its replicator sends them so.
//!
//! The attachment's digest protects the bytes, so their CRC is not checked.

use miniz_oxide::inflate::TINFLStatus;
use miniz_oxide::inflate::core::inflate_flags::TINFL_FLAG_USING_NON_WRAPPING_OUTPUT_BUF;
use miniz_oxide::inflate::core::{DecompressorOxide, decompress as inflate};

use crate::error::CouchError;
use crate::multipart::MimePart;

/// The two bytes that identify gzip, and the number of the method "deflate".
const MAGIC: [u8; 3] = [0x1f, 0x8b, 8];
/// The time, the extra flags and the operating system, which follow the flags.
const IGNORED_HEADER_BYTES: usize = 6;
const HEADER_CRC_BYTES: usize = 2;
const CRC_BYTES: usize = 4;

// The flags that announce optional fields of the header.
const HAS_HEADER_CRC: u8 = 2;
const HAS_EXTRA: u8 = 4;
const HAS_NAME: u8 = 8;
const HAS_COMMENT: u8 = 16;

/// Adds up the lengths that the gzip streams among `parts` declare. None inflates beyond its own.
pub(crate) fn inflated_bytes(parts: &[MimePart]) -> usize {
    parts.iter().filter_map(|part| unframe(&part.body)).map(|(_, length)| length as usize).sum()
}

pub(super) fn decompress(
    name: &str,
    bytes: &[u8],
    bytes_max: usize,
) -> Result<Vec<u8>, CouchError> {
    let invalid = || CouchError::bad_request(format!("Attachment {name:?} is not one gzip stream"));
    let (deflated, length) = unframe(bytes).ok_or_else(invalid)?;
    let length = length as usize;
    let mut plain = vec![0; length.min(bytes_max)];
    let flags = TINFL_FLAG_USING_NON_WRAPPING_OUTPUT_BUF;
    match inflate(&mut DecompressorOxide::new(), deflated, &mut plain, 0, flags) {
        (TINFLStatus::Done, read, written) if read == deflated.len() && written == length => {
            Ok(plain)
        }
        (TINFLStatus::HasMoreOutput, ..) if length >= bytes_max => {
            Err(CouchError::attachments_too_large(bytes_max))
        }
        _ => Err(invalid()),
    }
}

/// Returns the bytes between header and trailer, and the length that the trailer declares.
fn unframe(bytes: &[u8]) -> Option<(&[u8], u32)> {
    let (flags, rest) = bytes.strip_prefix(&MAGIC)?.split_first()?;
    let mut rest = rest.get(IGNORED_HEADER_BYTES..)?;
    if flags & HAS_EXTRA != 0 {
        let (length, extra) = rest.split_first_chunk()?;
        rest = extra.get(usize::from(u16::from_le_bytes(*length))..)?;
    }
    for text_field in [HAS_NAME, HAS_COMMENT] {
        if flags & text_field != 0 {
            let terminator = memchr::memchr(0, rest)?;
            rest = &rest[terminator + 1..];
        }
    }
    if flags & HAS_HEADER_CRC != 0 {
        rest = rest.get(HEADER_CRC_BYTES..)?;
    }
    let (rest, length) = rest.split_last_chunk()?;
    let (deflated, _crc) = rest.split_last_chunk::<CRC_BYTES>()?;
    Some((deflated, u32::from_le_bytes(*length)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_whole_stream_is_decompressed_up_to_the_limit() {
        let gzip = b"\x1f\x8b\x08\x08\x00\x00\x00\x00\x02\xff\x6e\x00\x4b\x4c\xa4\x3d\x00\x00\x64\x7a\x70\xaf\x64\x00\x00\x00";
        assert_eq!(decompress("a", gzip, 100), Ok(vec![b'a'; 100]));
        assert_eq!(decompress("a", gzip, 99).unwrap_err().error, "attachment_too_large");
        assert!((0..gzip.len()).all(|end| decompress("a", &gzip[..end], 100).is_err()));
        assert!(decompress("a", &gzip.repeat(2), 200).is_err());
        let understated = [&gzip[..gzip.len() - 4], &[1, 0, 0, 0]].concat();
        assert!(decompress("a", &understated, 100).is_err());
        assert_eq!(
            decompress("a", b"\x1f\x8b\x08\0\0\0\0\0\0\xff\x03\0\0\0\0\0\0\0\0\0", 100),
            Ok(Vec::new())
        );
    }
}
