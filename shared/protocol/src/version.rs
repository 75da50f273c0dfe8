//! Clients see an item's context as an opaque version that is safe in a header.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_causality::VersionVector;

use crate::envelope::{INITIAL_CAPACITY, append, decode_exact, strip_version};
use crate::vector::{decode_vector, encode_vector};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "version";

/// Encodes a context as URL-safe text. Two versions are equal exactly when their contexts are.
pub fn encode_version(context: &VersionVector) -> Result<String, EncodeError> {
    let mut out = Vec::with_capacity(INITIAL_CAPACITY);
    out.push(VERSION);
    let bytes = append(WHAT, out, &encode_vector(context)?)?;
    Ok(URL_SAFE_NO_PAD.encode(bytes))
}

/// Decodes a version into its context.
pub fn decode_version(text: &str) -> Result<VersionVector, DecodeError> {
    let bytes = URL_SAFE_NO_PAD.decode(text);
    let bytes = bytes.map_err(|_| DecodeError::Malformed { what: WHAT })?;
    decode_vector(decode_exact(WHAT, strip_version(WHAT, VERSION, &bytes)?)?)
}
