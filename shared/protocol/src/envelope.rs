//! All formats share these building blocks: a version byte, strict postcard decoding and length prefixes.

use postcard::ser_flavors::Flavor;
use serde::{Deserialize, Serialize};

use crate::{DecodeError, EncodeError};

/// A buffer size that fits one small value and its metadata.
pub(crate) const INITIAL_CAPACITY: usize = 256;
const LONG_VALUE_BYTES: usize = 64 << 10;

pub(crate) fn append<T: Serialize + ?Sized>(
    what: &'static str,
    mut out: Vec<u8>,
    value: &T,
) -> Result<Vec<u8>, EncodeError> {
    // Most encodings on the write path fit, and so never reallocate. A buffer with room was sized by the caller.
    if out.len() == out.capacity() && out.len() < INITIAL_CAPACITY {
        out.reserve(INITIAL_CAPACITY);
    }
    postcard::serialize_with_flavor(value, Appended(out))
        .map_err(|_| EncodeError::Unencodable { what })
}

/// The output of [`append`]. It copies whole slices, where `postcard::to_extend` goes byte by byte.
struct Appended(Vec<u8>);

impl Flavor for Appended {
    type Output = Vec<u8>;

    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        // Most integers have one byte.
        if let [byte] = bytes {
            return self.try_push(*byte);
        }
        // Without spare room, the bytes after a long value would copy it into a buffer of twice its size.
        if bytes.len() > LONG_VALUE_BYTES {
            self.0.reserve(bytes.len() + LONG_VALUE_BYTES);
        }
        self.0.extend_from_slice(bytes);
        Ok(())
    }

    fn finalize(self) -> postcard::Result<Vec<u8>> {
        Ok(self.0)
    }
}

/// Decodes a `T` that must use all of `bytes`.
pub(crate) fn decode_exact<'a, T: Deserialize<'a>>(
    what: &'static str,
    bytes: &'a [u8],
) -> Result<T, DecodeError> {
    match take(what, bytes)? {
        (value, []) => Ok(value),
        (_, rest) => Err(DecodeError::Trailing { what, bytes: rest.len() }),
    }
}

/// Decodes a `T` from the start of `bytes`, and returns it with the rest.
///
/// The input's actual size bounds memory, whatever lengths it claims.
pub(crate) fn take<'a, T: Deserialize<'a>>(
    what: &'static str,
    bytes: &'a [u8],
) -> Result<(T, &'a [u8]), DecodeError> {
    postcard::take_from_bytes(bytes).map_err(|error| match error {
        postcard::Error::DeserializeUnexpectedEnd => DecodeError::EndsEarly,
        _ => DecodeError::Malformed { what },
    })
}

/// Collects the values, or returns the first error. Allocates the exact capacity: `collect` would start at
/// four, and most lists in a change have one or two entries.
pub(crate) fn collect_exact<T, E>(
    results: impl ExactSizeIterator<Item = Result<T, E>>,
) -> Result<Vec<T>, E> {
    let mut values = Vec::with_capacity(results.len());
    for result in results {
        values.push(result?);
    }
    Ok(values)
}

pub(crate) fn strip_version<'a>(
    what: &'static str,
    version: u8,
    bytes: &'a [u8],
) -> Result<&'a [u8], DecodeError> {
    match bytes.split_first() {
        None => Err(DecodeError::EndsEarly),
        Some((found, rest)) if *found == version => Ok(rest),
        Some((found, _)) => Err(DecodeError::UnknownVersion { what, version: *found }),
    }
}

/// Converts a length to its 32-bit wire form.
pub(crate) fn length(what: &'static str, bytes: usize) -> Result<u32, EncodeError> {
    let max = to_usize(u32::MAX);
    u32::try_from(bytes).map_err(|_| EncodeError::TooLarge { what, actual: bytes, max })
}

/// Converts a wire length. Saturating is safe, because no input can be that long.
pub(crate) fn to_usize(length: u32) -> usize {
    usize::try_from(length).unwrap_or(usize::MAX)
}

/// Appends a little-endian `u32` length, then `bytes`.
pub(crate) fn append_prefixed(
    what: &'static str,
    out: &mut Vec<u8>,
    bytes: &[u8],
) -> Result<(), EncodeError> {
    out.extend_from_slice(&length(what, bytes.len())?.to_le_bytes());
    out.extend_from_slice(bytes);
    Ok(())
}

/// The inverse of [`append_prefixed`]. Returns the bytes and the rest.
pub(crate) fn take_prefixed(bytes: &[u8]) -> Result<(&[u8], &[u8]), DecodeError> {
    let (length, rest) = bytes.split_first_chunk().ok_or(DecodeError::EndsEarly)?;
    let length = to_usize(u32::from_le_bytes(*length));
    rest.split_at_checked(length).ok_or(DecodeError::EndsEarly)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_length_beyond_32_bits_is_refused() {
        let max = to_usize(u32::MAX);
        assert_eq!(length("it", max), Ok(u32::MAX));
        let refused = EncodeError::TooLarge { what: "it", actual: max + 1, max };
        assert_eq!(length("it", max + 1), Err(refused));
    }

    #[test]
    fn trailing_and_missing_bytes_are_errors() {
        assert_eq!(decode_exact::<u8>("it", &[7]), Ok(7));
        assert_eq!(
            decode_exact::<u8>("it", &[7, 8, 9]),
            Err(DecodeError::Trailing { what: "it", bytes: 2 })
        );
        assert_eq!(decode_exact::<u8>("it", &[]), Err(DecodeError::EndsEarly));
        assert_eq!(decode_exact::<bool>("it", &[2]), Err(DecodeError::Malformed { what: "it" }));
    }

    #[test]
    fn a_length_prefix_beyond_the_input_is_an_error() {
        let mut out = Vec::new();
        append_prefixed("it", &mut out, b"abc").unwrap();
        assert_eq!(out, [3, 0, 0, 0, b'a', b'b', b'c']);
        assert_eq!(take_prefixed(&out), Ok((&b"abc"[..], &[][..])));
        assert_eq!(take_prefixed(&out[..6]), Err(DecodeError::EndsEarly));
        assert_eq!(take_prefixed(&out[..3]), Err(DecodeError::EndsEarly));
    }
}
