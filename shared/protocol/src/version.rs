//! Clients see an item's context as an opaque version that is safe in a header. A position of the feed has the same form.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_causality::{StartTags, TaggedVector, VersionVector};

use crate::envelope::{INITIAL_CAPACITY, append, decode_exact, strip_version};
use crate::rules::require;
use crate::vector::{decode_vector, encode_vector};
use crate::{DecodeError, EncodeError, WireTags};

const VERSION: u8 = 1;
/// The version that appends the start ids.
const WITH_IDS: u8 = 2;
const WHAT: &str = "version";

/// Encodes a vector without start ids as URL-safe text, as for a table. Equal vectors have equal texts.
pub fn encode_version(context: &VersionVector) -> Result<String, EncodeError> {
    let mut out = Vec::with_capacity(INITIAL_CAPACITY);
    out.push(VERSION);
    let bytes = append(WHAT, out, &encode_vector(context)?)?;
    Ok(URL_SAFE_NO_PAD.encode(bytes))
}

/// Encodes an item's version or a position. Without an id it has the text of [`encode_version`].
pub fn encode_tagged(vector: &VersionVector, tags: &StartTags) -> Result<String, EncodeError> {
    let tags = WireTags::new(tags, vector);
    if !tags.has_id() {
        return encode_version(vector);
    }
    Ok(URL_SAFE_NO_PAD.encode(append(WHAT, vec![WITH_IDS], &(encode_vector(vector)?, tags))?))
}

/// Decodes only the vector of a version or a position.
pub fn decode_version(text: &str) -> Result<VersionVector, DecodeError> {
    decode_tagged(text).map(|version| version.vector)
}

/// The inverse of [`encode_tagged`].
pub fn decode_tagged(text: &str) -> Result<TaggedVector, DecodeError> {
    let bytes = URL_SAFE_NO_PAD.decode(text);
    let bytes = bytes.map_err(|_| DecodeError::Malformed { what: WHAT })?;
    let [WITH_IDS, fields @ ..] = &bytes[..] else {
        let vector = decode_vector(decode_exact(WHAT, strip_version(WHAT, VERSION, &bytes)?)?)?;
        return Ok(TaggedVector { tags: StartTags::without_ids(&vector), vector });
    };
    let (vector, tags): (_, WireTags) = decode_exact(WHAT, fields)?;
    require(WHAT, tags.has_id())?;
    let vector = decode_vector(vector)?;
    Ok(TaggedVector { tags: tags.decode(&vector)?, vector })
}
