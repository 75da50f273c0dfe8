//! Keys and paths are text, and Redis has bytes. Text stays as it is. From the first byte that is not UTF-8, or the
//! first U+FFFD, the rest becomes U+FFFD and base64url.

use std::borrow::Cow;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;

const ESCAPE: char = char::REPLACEMENT_CHARACTER;

/// Returns the key of the item that holds a Redis key.
pub fn key_text(key: &[u8]) -> Cow<'_, str> {
    // No item may have these keys.
    if matches!(key, b"" | b"." | b"..") {
        format!("{}{ESCAPE}", key_prefix(key)).into()
    } else {
        escape(key)
    }
}

/// The inverse of [`key_text`].
pub fn key_bytes(text: &str) -> Cow<'_, [u8]> {
    if text.is_ascii() {
        return text.as_bytes().into();
    }
    let escaped = text.split_once(ESCAPE).and_then(|(plain, rest)| {
        Some([plain.as_bytes(), &BASE64_URL_SAFE_NO_PAD.decode(rest).ok()?].concat())
    });
    escaped.map_or(text.as_bytes().into(), Cow::Owned)
}

/// Returns the start of the [`key_text`] of all keys that begin with `prefix`.
pub fn key_prefix(prefix: &[u8]) -> &str {
    let valid = str::from_utf8(prefix)
        .unwrap_or_else(|_| prefix.utf8_chunks().next().map_or("", |chunk| chunk.valid()));
    if valid.is_ascii() { valid } else { valid.split(ESCAPE).next().unwrap_or(valid) }
}

pub(super) fn is_key(text: &str) -> bool {
    text.is_ascii() || key_text(&key_bytes(text)) == text
}

pub(super) fn escape(bytes: &[u8]) -> Cow<'_, str> {
    let plain = key_prefix(bytes);
    match &bytes[plain.len()..] {
        [] => plain.into(),
        rest => format!("{plain}{ESCAPE}{}", BASE64_URL_SAFE_NO_PAD.encode(rest)).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_has_one_text() {
        for (key, text) in [
            (&b""[..], "�"),
            (b"..", "..�"),
            ("é".as_bytes(), "é"),
            (b"a:\xffb", "a:�_2I"),
            ("�".as_bytes(), "�77-9"),
        ] {
            assert_eq!((&*key_text(key), &*key_bytes(text), is_key(text)), (text, key, true));
        }
        assert!(!["a�", "�YQ", "�!"].into_iter().any(is_key));
    }
}
