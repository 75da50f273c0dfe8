//! CouchDB stores text attachments as gzip (RFC 1952), and its replicator sends them so.
//!
//! The attachment's digest protects the bytes, so their CRC is not checked.

use miniz_oxide::inflate::{TINFLStatus, decompress_to_vec_with_limit};

use crate::error::CouchError;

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

pub(super) fn decompress(
    name: &str,
    bytes: &[u8],
    bytes_max: usize,
) -> Result<Vec<u8>, CouchError> {
    let invalid = || CouchError::bad_request(format!("Attachment {name:?} is not one gzip stream"));
    let (deflated, length) = unframe(bytes).ok_or_else(invalid)?;
    let plain = match decompress_to_vec_with_limit(deflated, bytes_max) {
        Ok(plain) => plain,
        Err(error) if error.status == TINFLStatus::HasMoreOutput => {
            return Err(CouchError::attachments_too_large(bytes_max));
        }
        Err(_) => return Err(invalid()),
    };
    if u32::try_from(plain.len()) != Ok(length) {
        return Err(invalid());
    }
    // If the stream is whole without the last byte, other bytes follow it.
    if decompress_to_vec_with_limit(&deflated[..deflated.len() - 1], bytes_max).is_ok() {
        return Err(invalid());
    }
    Ok(plain)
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
    }
}
