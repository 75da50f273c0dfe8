//! A provider's message is the name of its document, and then a message of y-protocols or one of Hocuspocus's own.
//!
//! For example, `01 a 02 00 01 t` opens the document `a` with the token `t`.

use actix_web::web::Bytes;
use tombolo_text::InvalidUpdate;
use tombolo_text::lib0::Reader;

use crate::close::CloseCause;
use crate::inbox::EditorRole;
use crate::message::{AUTH, YjsMessage, with_payload};

/// The longest name in a message. Every answer repeats it, also the refusal of one that is too long for a key.
const DOCUMENT_NAME_BYTES_MAX: usize = 4 << 10;

// Hocuspocus's own types of messages.
const STATELESS: u8 = 5;
const CLOSE: u8 = 7;

// Its subtypes of `AUTH`.
const TOKEN: u8 = 0;
const PERMISSION_DENIED: u8 = 1;
const AUTHENTICATED: u8 = 2;

/// The name by which a socket's messages find their provider.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DocumentName(String);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum ProviderMessage {
    Token(String, ProviderVersion),
    Yjs(YjsMessage),
    /// A text for a hook of the server.
    Stateless,
    Close,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProviderVersion {
    /// Versions 2 and 3 look alike.
    Unstated,
    /// Version 4 and later ones follow their token with their number.
    Stated,
}

impl DocumentName {
    /// Takes the name off the start of a message.
    pub(super) fn take(bytes: &mut Bytes) -> Result<Self, CloseCause> {
        let mut reader = Reader(bytes);
        let name = reader.string()?;
        if name.len() > DOCUMENT_NAME_BYTES_MAX {
            return Err(CloseCause::TooLarge {
                what: "document's name",
                bytes_max: DOCUMENT_NAME_BYTES_MAX,
            });
        }
        let name = Self(name.to_owned());
        *bytes = bytes.slice_ref(reader.0);
        Ok(name)
    }

    /// Returns the item's key. With `sessionAwareness`, a zero byte and the provider's id follow it.
    pub(super) fn key(&self) -> &str {
        self.0.split_once('\0').map_or(&self.0, |(key, _)| key)
    }

    /// Returns the start of each message to its provider.
    pub(super) fn address(&self) -> Bytes {
        with_payload(&[], self.0.as_bytes()).into()
    }
}

impl ProviderMessage {
    /// Parses what follows the name. Later versions may add fields, so it ignores the rest.
    pub(super) fn parse(mut bytes: Bytes) -> Result<Self, InvalidUpdate> {
        match &bytes[..] {
            [AUTH, TOKEN, rest @ ..] => {
                let mut reader = Reader(rest);
                let token = reader.string()?.to_owned();
                let version = if reader.0.is_empty() {
                    ProviderVersion::Unstated
                } else {
                    ProviderVersion::Stated
                };
                Ok(Self::Token(token, version))
            }
            [STATELESS, ..] => Ok(Self::Stateless),
            [CLOSE, ..] => Ok(Self::Close),
            _ => YjsMessage::take(&mut bytes).map(Self::Yjs),
        }
    }
}

pub(super) fn authenticated(role: EditorRole) -> Vec<u8> {
    let scope = match role {
        EditorRole::Reader => "readonly",
        EditorRole::Writer => "read-write",
    };
    with_payload(&[AUTH, AUTHENTICATED], scope.as_bytes())
}

pub(super) fn denied(reason: &str) -> Vec<u8> {
    with_payload(&[AUTH, PERMISSION_DENIED], reason.as_bytes())
}

pub(super) fn closed(reason: &str) -> Vec<u8> {
    with_payload(&[CLOSE], reason.as_bytes())
}

/// Reads `bytes` as a message of Hocuspocus's provider, for the fuzzer.
///
/// # Panics
///
/// Panics unless its name and its Yjs message round-trip.
pub fn fuzz_provider_message(bytes: &[u8]) {
    let mut bytes = Bytes::copy_from_slice(bytes);
    let Ok(name) = DocumentName::take(&mut bytes) else { return };
    assert_eq!(DocumentName::take(&mut name.address()), Ok(name));
    if let Ok(ProviderMessage::Yjs(message)) = ProviderMessage::parse(bytes) {
        assert_eq!(YjsMessage::take(&mut message.encode().into()), Ok(message));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_may_come_with_a_session_and_a_version() {
        for (text, version) in [
            ("\x01a\x02\x00\x01t", ProviderVersion::Unstated),
            ("\x03a\0s\x02\x00\x01t\x014", ProviderVersion::Stated),
        ] {
            let mut bytes = Bytes::from(text);
            assert_eq!(DocumentName::take(&mut bytes).unwrap().key(), "a");
            assert_eq!(
                ProviderMessage::parse(bytes),
                Ok(ProviderMessage::Token("t".into(), version))
            );
        }
    }

    #[test]
    fn the_name_in_a_provider_s_message_is_limited() {
        let take = |length| DocumentName::take(&mut DocumentName("x".repeat(length)).address());
        assert!(take(DOCUMENT_NAME_BYTES_MAX).is_ok());
        assert!(matches!(take(DOCUMENT_NAME_BYTES_MAX + 1), Err(CloseCause::TooLarge { .. })));
    }
}
