//! JSON has no bytes. Plain text stays a string, and all else becomes `{"base64":"…"}`.

use core::fmt;
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Bytes that are always written as a string of base64.
#[derive(Clone, Debug)]
pub(crate) struct Base64Bytes(pub(crate) Arc<[u8]>);

/// Bytes that are often text.
#[derive(Clone, Debug)]
pub(crate) struct TextOrBytes(pub(crate) Arc<[u8]>);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct EncodedBytes {
    base64: Base64Bytes,
}

struct TextOrBytesVisitor;

impl Serialize for Base64Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&BASE64_STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Base64Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match BASE64_STANDARD.decode(String::deserialize(deserializer)?) {
            Ok(bytes) => Ok(Self(bytes.into())),
            Err(error) => Err(Error::custom(format!("invalid base64: {error}"))),
        }
    }
}

impl Serialize for TextOrBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // JSON takes six bytes for each of these.
        let has_controls = self.0.iter().any(|byte| *byte < b' ' && !byte.is_ascii_whitespace());
        match str::from_utf8(&self.0) {
            Ok(text) if !has_controls => serializer.serialize_str(text),
            _ => EncodedBytes { base64: Base64Bytes(Arc::clone(&self.0)) }.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for TextOrBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TextOrBytesVisitor)
    }
}

impl<'de> Visitor<'de> for TextOrBytesVisitor {
    type Value = TextOrBytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string, or an object with `base64`")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<TextOrBytes, E> {
        Ok(TextOrBytes(text.as_bytes().into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<TextOrBytes, A::Error> {
        let encoded = EncodedBytes::deserialize(MapAccessDeserializer::new(map))?;
        Ok(TextOrBytes(encoded.base64.0))
    }
}
