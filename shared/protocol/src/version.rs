//! Clients see an item's context as an opaque version that is safe in a header. A position of the feed has the same form,
//! unless it remembers [stranded changes](tombolo_replication::feed::take_back).

use core::num::NonZeroU32;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_causality::{
    Dot, ReplicaId, StartId, StartTag, StartTags, TaggedVector, VersionVector,
};

use crate::envelope::{INITIAL_CAPACITY, append, decode_exact, strip_version};
use crate::rules::{ascending, at_most, require};
use crate::start::TAGS_MAX;
use crate::vector::{decode_vector, encode_vector};
use crate::{DecodeError, EncodeError, WireTags};

const VERSION: u8 = 1;
/// The version that appends the start ids.
const WITH_IDS: u8 = 2;
/// The version that appends the tags beyond a position's vector.
const WITH_STRANDED: u8 = 3;
const WHAT: &str = "version";

/// A tag's replica, its sequence, and its id or 0. The vector may have no entry for that replica.
type StrandedV1 = Vec<(ReplicaId, u64, u32)>;

/// Encodes a vector without start ids as URL-safe text, as for a table. Equal vectors have equal texts.
pub fn encode_version(context: &VersionVector) -> Result<String, EncodeError> {
    let mut out = Vec::with_capacity(INITIAL_CAPACITY);
    out.push(VERSION);
    let bytes = append(WHAT, out, &encode_vector(context)?)?;
    Ok(URL_SAFE_NO_PAD.encode(bytes))
}

/// Encodes an item's version. Without an id it has the text of [`encode_version`].
pub fn encode_tagged(vector: &VersionVector, tags: &StartTags) -> Result<String, EncodeError> {
    let tags = WireTags::new(tags, vector);
    if !tags.has_id() {
        return encode_version(vector);
    }
    Ok(URL_SAFE_NO_PAD.encode(append(WHAT, vec![WITH_IDS], &(encode_vector(vector)?, tags))?))
}

/// Decodes only the vector of a version.
pub fn decode_version(text: &str) -> Result<VersionVector, DecodeError> {
    decode_tagged(text).map(|version| version.vector)
}

/// The inverse of [`encode_tagged`].
pub fn decode_tagged(text: &str) -> Result<TaggedVector, DecodeError> {
    decode_tagged_bytes(&decode_base64(text)?)
}

/// Encodes a position of the feed. Without a tag beyond its vector it has the text of [`encode_tagged`].
pub fn encode_feed_position(
    vector: &VersionVector,
    tags: &StartTags,
) -> Result<String, EncodeError> {
    let beyond = tags.iter().filter(|tag| !vector.contains(&tag.dot));
    let stranded: StrandedV1 = beyond
        .map(|StartTag { dot, start }| (dot.replica, dot.seq, start.map_or(0, |id| id.0.get())))
        .collect();
    if stranded.is_empty() {
        return encode_tagged(vector, tags);
    }
    at_most(WHAT, stranded.len(), TAGS_MAX)?;
    let within = tags.iter().filter(|tag| vector.contains(&tag.dot)).collect();
    let fields = (encode_vector(vector)?, WireTags::new(&within, vector), stranded);
    Ok(URL_SAFE_NO_PAD.encode(append(WHAT, vec![WITH_STRANDED], &fields)?))
}

/// The inverse of [`encode_feed_position`].
pub fn decode_feed_position(text: &str) -> Result<TaggedVector, DecodeError> {
    let bytes = decode_base64(text)?;
    let [WITH_STRANDED, fields @ ..] = &bytes[..] else { return decode_tagged_bytes(&bytes) };
    let (vector, within, stranded): (_, WireTags, StrandedV1) = decode_exact(WHAT, fields)?;
    let vector = decode_vector(vector)?;
    let mut tags = within.decode(&vector)?;
    require(WHAT, tags.iter().all(|tag| vector.contains(&tag.dot)) && !stranded.is_empty())?;
    at_most(WHAT, stranded.len(), TAGS_MAX)?;
    ascending(WHAT, stranded.iter().map(|(replica, _, id)| (replica, id)))?;
    for (replica, seq, id) in stranded {
        require(WHAT, seq > vector.get(&replica))?;
        tags.add(StartTag { dot: Dot::new(replica, seq), start: NonZeroU32::new(id).map(StartId) });
    }
    Ok(TaggedVector { vector, tags })
}

fn decode_base64(text: &str) -> Result<Vec<u8>, DecodeError> {
    URL_SAFE_NO_PAD.decode(text).map_err(|_| DecodeError::Malformed { what: WHAT })
}

fn decode_tagged_bytes(bytes: &[u8]) -> Result<TaggedVector, DecodeError> {
    let [WITH_IDS, fields @ ..] = bytes else {
        let vector = decode_vector(decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?)?;
        return Ok(TaggedVector { tags: StartTags::without_ids(&vector), vector });
    };
    let (vector, tags): (_, WireTags) = decode_exact(WHAT, fields)?;
    require(WHAT, tags.has_id())?;
    let vector = decode_vector(vector)?;
    Ok(TaggedVector { tags: tags.decode(&vector)?, vector })
}
