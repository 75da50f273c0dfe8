//! A session token carries a client's session from one response to the next request.
//!
//! The token is opaque, and a keyed hash prevents forgery. It is not secret and grants nothing: it only makes
//! a region wait. It never exceeds [`TOKEN_BYTES_MAX`], however large the session.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_causality::{ReplicaId, Session, StartTags, VersionVector};

use crate::envelope::{append, decode_exact, strip_version};
use crate::limits::STREAMS_MAX;
use crate::rules::{ascending, at_most, require};
use crate::{DecodeError, EncodeError, WireTags};

const VERSION: u8 = 1;
/// The version that appends the start ids.
const WITH_IDS: u8 = 2;
const WHAT: &str = "session token";

/// The longest token, in bytes of text.
pub const TOKEN_BYTES_MAX: usize = 2048;

/// The limit before base64, which turns three bytes into four.
const PLAIN_BYTES_MAX: usize = TOKEN_BYTES_MAX / 4 * 3;

const TAG_BYTES: usize = 16;

/// A replica with its highest written and read sequences, at least one of them nonzero.
type EntryV1 = (ReplicaId, u64, u64);

/// The key that authenticates a cluster's tokens.
#[derive(Clone)]
pub struct SessionKey([u8; 32]);

impl core::fmt::Debug for SessionKey {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str("SessionKey")
    }
}

impl SessionKey {
    /// Derives a cluster's key. Without a secret, anyone who knows the cluster id can forge tokens.
    pub fn derive(cluster: &str, secret: &str) -> Self {
        let mut material = Vec::with_capacity(cluster.len() + 1 + secret.len());
        // A cluster id has no zero byte, so the separator is unambiguous.
        material.extend_from_slice(cluster.as_bytes());
        material.push(0);
        material.extend_from_slice(secret.as_bytes());
        Self(blake3::derive_key("tombolo session token 1", &material))
    }

    fn tag(&self, plain: &[u8]) -> [u8; TAG_BYTES] {
        let hash = blake3::keyed_hash(&self.0, plain);
        let mut tag = [0; TAG_BYTES];
        tag.copy_from_slice(&hash.as_bytes()[..TAG_BYTES]);
        tag
    }
}

/// An invalid session token.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SessionTokenError {
    /// The text is longer than any token.
    #[error("the session token has {actual} bytes; the limit is {TOKEN_BYTES_MAX}")]
    TooLong {
        /// The text's length in bytes.
        actual: usize,
    },
    /// The base64 or the hash is invalid: the token is corrupt, forged, or from another cluster.
    #[error("the session token is corrupt or belongs to another cluster or space")]
    Damaged,
    /// The token is authentic, but this release cannot decode it.
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

/// An encoded session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionToken {
    /// URL-safe text.
    pub text: String,
    /// The number of replicas dropped for lack of space. The session no longer demands their changes.
    pub dropped: usize,
}

/// Encodes a session. Equal sessions that fit have equal tokens.
///
/// An oversized session shrinks in steps until it fits: fold writes into reads, omit the changes in
/// `everywhere`, then drop entries.
pub fn encode_session(
    key: &SessionKey,
    session: &Session,
    everywhere: impl FnOnce() -> VersionVector,
) -> Result<SessionToken, EncodeError> {
    let token = |entries: &[EntryV1]| token(key, entries, session.tags());
    match token(&entries(session)) {
        Err(EncodeError::TooLarge { .. }) => {}
        encoded => return Ok(SessionToken { text: encoded?, dropped: 0 }),
    }
    let mut shorter = session.clone();
    shorter.merge();
    match token(&entries(&shorter)) {
        Err(EncodeError::TooLarge { .. }) => shorter.prune(&everywhere()),
        encoded => return Ok(SessionToken { text: encoded?, dropped: 0 }),
    }
    let mut entries = entries(&shorter);
    let before = entries.len();
    loop {
        match token(&entries) {
            Err(EncodeError::TooLarge { .. }) => drop(entries.pop()),
            encoded => return Ok(SessionToken { text: encoded?, dropped: before - entries.len() }),
        }
    }
}

/// The inverse of [`encode_session`].
pub fn decode_session(key: &SessionKey, text: &[u8]) -> Result<Session, SessionTokenError> {
    if text.len() > TOKEN_BYTES_MAX {
        return Err(SessionTokenError::TooLong { actual: text.len() });
    }
    let damaged = SessionTokenError::Damaged;
    let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|_| damaged.clone())?;
    let (plain, tag) = bytes.split_last_chunk::<TAG_BYTES>().ok_or_else(|| damaged.clone())?;
    // Compare in constant time.
    let differing = key.tag(plain).iter().zip(tag).fold(0, |seen, (a, b)| seen | (a ^ b));
    if differing != 0 {
        return Err(damaged);
    }
    Ok(decode_fields(plain)?)
}

fn decode_fields(plain: &[u8]) -> Result<Session, DecodeError> {
    let (entries, tags): (Vec<EntryV1>, _) = match plain {
        [WITH_IDS, fields @ ..] => {
            let (entries, tags): (_, WireTags) = decode_exact(WHAT, fields)?;
            require(WHAT, tags.has_id())?;
            (entries, Some(tags))
        }
        _ => (decode_exact(WHAT, strip_version(WHAT, VERSION, plain)?)?, None),
    };
    check(&entries)?;
    let written = entries.iter().map(|(replica, written, _)| (*replica, *written));
    let read = entries.iter().map(|(replica, _, read)| (*replica, *read));
    let mut session = Session::from_parts(written.collect(), read.collect());
    let seen = seen(&entries);
    session.set_tags(match tags {
        Some(tags) => tags.decode(&seen)?,
        None => StartTags::without_ids(&seen),
    });
    Ok(session)
}

fn token(key: &SessionKey, entries: &[EntryV1], tags: &StartTags) -> Result<String, EncodeError> {
    check(entries)?;
    let tags = tags.has_id().then(|| WireTags::new(tags, &seen(entries))).filter(WireTags::has_id);
    let mut out = Vec::with_capacity(256);
    out.push(if tags.is_some() { WITH_IDS } else { VERSION });
    let mut bytes = append(WHAT, out, &entries)?;
    if let Some(tags) = &tags {
        bytes = append(WHAT, bytes, tags)?;
    }
    let tag = key.tag(&bytes);
    bytes.extend_from_slice(&tag);
    at_most("bytes of a session token", bytes.len(), PLAIN_BYTES_MAX)?;
    Ok(URL_SAFE_NO_PAD.encode(bytes))
}

/// Merges both vectors into one entry per replica.
fn entries(session: &Session) -> Vec<EntryV1> {
    let written = session.written();
    let read = session.read();
    let of_read = read.iter().map(|(replica, seq)| (replica, written.get(&replica), seq));
    let only_written = written.iter().filter(|(replica, _)| read.get(replica) == 0);
    let only_written = only_written.map(|(replica, seq)| (replica, seq, 0));
    let mut entries = Vec::with_capacity(read.len() + written.len());
    entries.extend(of_read);
    entries.extend(only_written);
    entries.sort_unstable_by_key(|(replica, ..)| *replica);
    entries
}

/// Returns the last change of each entry.
fn seen(entries: &[EntryV1]) -> VersionVector {
    let last = entries.iter().map(|(replica, written, read)| (*replica, *written.max(read)));
    VersionVector::from(last.collect::<Vec<_>>())
}

fn check(entries: &[EntryV1]) -> Result<(), crate::rules::FormatViolation> {
    at_most("replicas of a session token", entries.len(), STREAMS_MAX)?;
    ascending(WHAT, entries.iter().map(|(replica, ..)| replica))?;
    require(WHAT, entries.iter().all(|(_, written, read)| *written > 0 || *read > 0))
}

#[cfg(test)]
mod tests;
