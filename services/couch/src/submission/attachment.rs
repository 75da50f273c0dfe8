//! An attachment arrives in one of three forms, which this module reads and checks against its digest.
//!
//! `{"data":"YQ=="}` holds base64, `{"follows":true}` names a part after the document, and
//! `{"stub":true}` names stored bytes.

use std::borrow::Cow;
use std::collections::BTreeMap;

use actix_web::web::Bytes;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest, Md5};
use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_datatypes::{Attachment, Blob, DraftAttachment};

use super::{RevisionMode, SubmissionParser, gzip};
use crate::error::CouchError;
use crate::raw;
use crate::reply::BINARY;

/// The longest name or content type.
const ATTACHMENT_LABEL_BYTES_MAX: usize = 1 << 10;

/// The beginnings of the types that CouchDB compresses by default.
const COMPRESSED_TYPES: [&str; 4] =
    ["text/", "application/javascript", "application/json", "application/xml"];

#[derive(Default, Deserialize)]
#[serde(default, expecting = "an attachment")]
struct SentAttachment<'a> {
    content_type: Option<String>,
    digest: Option<String>,
    encoding: Encoding,
    length: Option<usize>,
    revpos: u64,
    stub: bool,
    follows: bool,
    #[serde(borrow)]
    data: Option<Base64<'a>>,
}

impl SentAttachment<'_> {
    /// Returns true if CouchDB may have inflated `data`. It then still names the digest of its compressed bytes.
    fn may_be_inflated(&self) -> bool {
        let content_type = self.content_type.as_deref().unwrap_or_default().to_ascii_lowercase();
        self.data.is_some() && COMPRESSED_TYPES.iter().any(|start| content_type.starts_with(start))
    }
}

#[derive(Default, Deserialize, PartialEq)]
#[serde(rename_all = "lowercase")]
enum Encoding {
    #[default]
    Identity,
    Gzip,
}

/// A string in Base64. It has its own type because serde borrows a `Cow` only if that is a field by itself.
#[derive(Deserialize)]
struct Base64<'a>(#[serde(borrow)] Cow<'a, str>);

impl SubmissionParser {
    pub(super) fn attachments(
        &mut self,
        object: &RawValue,
    ) -> Result<BTreeMap<String, DraftAttachment>, CouchError> {
        let mut attachments = BTreeMap::new();
        let bytes_max = self.limits.attachments_bytes_max;
        let mut bytes_total = 0;
        raw::members(object, "_attachments", |name, value| {
            self.count_reference()?;
            if attachments.len() == self.limits.attachments_max {
                let reason = "The attachments are too many for one write; split the document";
                return Err(CouchError::too_large("document_too_large", reason));
            }
            check_name(&name)?;
            let sent = SentAttachment::deserialize(value)?;
            // The digest of a compressed attachment is not that of the stored bytes.
            let was_compressed = sent.encoding == Encoding::Gzip
                || self.mode == RevisionMode::Replicate && sent.may_be_inflated();
            let digest = if was_compressed { None } else { sent.digest.clone() };
            let attachment = if sent.stub {
                DraftAttachment::Stub { digest }
            } else {
                let bytes = self.bytes(&name, &sent, bytes_max - bytes_total)?;
                bytes_total += bytes.len();
                if bytes_total > bytes_max {
                    return Err(CouchError::attachments_too_large(bytes_max));
                }
                let attachment = inline(&name, sent.content_type, &bytes, digest.as_deref())?;
                DraftAttachment::Inline(Attachment { revpos: sent.revpos, ..attachment })
            };
            match attachments.insert(name, attachment) {
                Some(_) => Err(CouchError::bad_request("Two attachments have one name")),
                None => Ok(()),
            }
        })?;
        Ok(attachments)
    }

    /// Decodes an attachment, unless that would clearly take more than `room` bytes.
    fn bytes(
        &mut self,
        name: &str,
        sent: &SentAttachment<'_>,
        room: usize,
    ) -> Result<Bytes, CouchError> {
        let invalid = |fault| CouchError::bad_request(format!("Attachment {name:?} {fault}"));
        if !sent.follows {
            let Some(Base64(text)) = &sent.data else {
                return Err(invalid("needs `data`, `stub` or `follows`"));
            };
            if text.len() / 4 > room.div_ceil(3) {
                return Err(CouchError::attachments_too_large(self.limits.attachments_bytes_max));
            }
            let decoded = STANDARD.decode(text.as_bytes());
            return decoded.map(Bytes::from).map_err(|_| invalid("is not valid base64"));
        }
        // If no part has the attachment's name, parts follow in the order of the document.
        let named = self.parts.iter().position(|part| part.filename.as_deref() == Some(name));
        let part = self.parts.remove(named.unwrap_or(0)).ok_or_else(|| invalid("has no part"))?;
        if sent.encoding == Encoding::Gzip {
            checked_digest(name, &part.body, sent.digest.as_deref())?;
            return gzip::decompress(name, &part.body, self.limits.attachments_bytes_max)
                .map(Bytes::from);
        }
        if sent.length.is_some_and(|length| length != part.body.len()) {
            return Err(invalid("does not have its `length`"));
        }
        Ok(part.body)
    }
}

pub(crate) fn check_name(name: &str) -> Result<(), CouchError> {
    if name.is_empty() || name.starts_with('_') || name.len() > ATTACHMENT_LABEL_BYTES_MAX {
        return Err(CouchError::bad_request(format!(
            "An attachment's name must have 1 to {ATTACHMENT_LABEL_BYTES_MAX} bytes, and not start with _"
        )));
    }
    Ok(())
}

/// Makes an attachment of `bytes`. They must match `expected`, if that is an MD5 digest.
pub(crate) fn inline(
    name: &str,
    content_type: Option<String>,
    bytes: &[u8],
    expected: Option<&str>,
) -> Result<Attachment, CouchError> {
    let content_type = content_type.unwrap_or_else(|| BINARY.to_owned());
    if content_type.len() > ATTACHMENT_LABEL_BYTES_MAX || content_type.contains(char::is_control) {
        return Err(CouchError::bad_request(format!(
            "Attachment {name:?} has an invalid content type"
        )));
    }
    let digest = checked_digest(name, bytes, expected)?;
    Ok(Attachment { content_type, digest, revpos: 0, data: Blob::new(bytes) })
}

fn checked_digest(name: &str, bytes: &[u8], expected: Option<&str>) -> Result<String, CouchError> {
    let digest = format!("md5-{}", STANDARD.encode(Md5::digest(bytes)));
    if expected.is_some_and(|expected| expected.starts_with("md5-") && expected != digest) {
        return Err(CouchError::invalid(
            "content_md5_mismatch",
            format!("Attachment {name:?} does not match its digest"),
        ));
    }
    Ok(digest)
}
