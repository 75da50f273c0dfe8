//! Fuzzes the tokens that clients return: session tokens, cursors, versions, positions and access tokens.
//! It also fuzzes the principal in the header of a forwarded request.
//!
//! Each input is decoded as it is and as the content of a forged token. Anybody can compute a checksum, and
//! anybody with the cluster's secret can compute a session's tag.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_causality::{Session, TaggedVector, VersionVector};
use tombolo_protocol::{
    ConflictCursor, SessionKey, TOKEN_BYTES_MAX, decode_conflict_cursor, decode_cursor,
    decode_feed_position, decode_principal, decode_session, decode_tagged, encode_conflict_cursor,
    encode_cursor, encode_feed_position, encode_principal, encode_session, encode_tagged,
};
use tombolo_replication::access::{Secret, TokenId};

use crate::property::{check_error, check_round_trip};

const CLUSTER: &str = "prod";
const SECRET: &str = "secret";

/// Decodes `bytes` as every kind of token.
pub fn tokens(bytes: &[u8]) {
    let key = SessionKey::derive(CLUSTER, SECRET);
    session(&key, bytes);
    session(&key, forged_session(bytes).as_bytes());
    if let Ok(text) = core::str::from_utf8(bytes) {
        texts(text);
        access_token(text);
    }
    for text in forged_texts(bytes) {
        texts(&text);
    }
}

fn session(key: &SessionKey, text: &[u8]) {
    let session = match decode_session(key, text) {
        Ok(session) => session,
        Err(error) => return check_error(&error),
    };
    let token = match encode_session(key, &session, VersionVector::new) {
        Ok(token) => token,
        Err(error) => unreachable!("what was read cannot be written: {error}"),
    };
    assert!(token.text.len() <= TOKEN_BYTES_MAX, "a token of {} bytes", token.text.len());
    assert_eq!(token.dropped, 0, "what a token held finds no room in one");
    let write = |session: &Session| {
        encode_session(key, session, VersionVector::new).map(|token| token.text)
    };
    check_round_trip(&session, write, |text| decode_session(key, text.as_bytes()));
}

fn texts(text: &str) {
    match decode_tagged(text) {
        Ok(version) => {
            let write = |version: &TaggedVector| encode_tagged(&version.vector, &version.tags);
            check_round_trip(&version, write, |text| decode_tagged(text));
        }
        Err(error) => check_error(&error),
    }
    match decode_feed_position(text) {
        Ok(position) => {
            let write = |it: &TaggedVector| encode_feed_position(&it.vector, &it.tags);
            check_round_trip(&position, write, |text| decode_feed_position(text));
        }
        Err(error) => check_error(&error),
    }
    match decode_cursor(text) {
        Ok(cursor) if cursor.required().is_empty() => {
            assert_eq!(encode_cursor(&cursor).as_deref(), Ok(text), "two texts for one cursor");
        }
        Ok(cursor) => check_round_trip(&cursor, encode_cursor, |text| decode_cursor(text)),
        Err(error) => check_error(&error),
    }
    match decode_conflict_cursor(text) {
        Ok(cursor) => check_conflict_cursor(&cursor),
        Err(error) => check_error(&error),
    }
    match decode_principal(text) {
        Ok(it) => check_round_trip(&it, encode_principal, |text| decode_principal(text)),
        Err(error) => check_error(&error),
    }
}

/// A secret and an id each have one text, but for the case of its digits.
fn access_token(text: &str) {
    match text.parse::<Secret>() {
        Ok(secret) => assert_eq!(secret.reveal(), text.to_lowercase(), "two texts for one secret"),
        Err(error) => check_error(&error),
    }
    match text.parse::<TokenId>() {
        Ok(id) => assert_eq!(id.to_string(), text.to_lowercase(), "two texts for one id"),
        Err(error) => check_error(&error),
    }
}

fn check_conflict_cursor(cursor: &ConflictCursor) {
    check_round_trip(cursor, encode_conflict_cursor, |text| decode_conflict_cursor(text));
}

/// Signs `plain` with the cluster's key by appending a 16-byte keyed hash.
fn forged_session(plain: &[u8]) -> String {
    let material = [CLUSTER.as_bytes(), &[0], SECRET.as_bytes()].concat();
    let key = blake3::derive_key("tombolo session token 1", &material);
    let tag = blake3::keyed_hash(&key, plain);
    URL_SAFE_NO_PAD.encode([plain, &tag.as_bytes()[..16]].concat())
}

/// Wraps `content` as a version or a principal, a scan cursor and a conflict cursor.
fn forged_texts(content: &[u8]) -> [String; 3] {
    let (version, rest) = content.split_at(content.len().min(1));
    let checksum = |bytes: &[u8]| crc32c::crc32c(bytes).to_le_bytes();
    let scan = [version, &checksum(rest), rest].concat();
    let conflicts = [content, &checksum(content)].concat();
    [content, &scan, &conflicts].map(|bytes| URL_SAFE_NO_PAD.encode(bytes))
}
