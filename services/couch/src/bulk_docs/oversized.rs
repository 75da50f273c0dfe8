//! A document with a video of 200 MB is longer than a whole body may be. No `batch_size` would get a device past it.
//!
//! So a long body is measured while it arrives. Of a document that is beyond a limit, only `_id` and `_rev` are kept.
//! The filter follows only strings and brackets, and the parser checks what is left.

use std::collections::BTreeMap;

use actix_web::web::Bytes;
use tombolo_api::mount::MountRequest;

use crate::body::{self, DOCUMENTS_BYTES_MAX, PUSH_BYTES_MAX};
use crate::error::CouchError;
use crate::submission::RevisionLimits;

/// The open brackets around a member of a document, as in `{"docs":[{`.
const MEMBER_DEPTH: usize = 3;
/// This much of each string in `_attachments` may be a name or a content type, and so does not count as data.
const LABEL_BYTES: usize = 1 << 10;
/// An escape such as `\u002B` is this much longer than its character.
const ESCAPE_BYTES: usize = 5;
/// The longest text of `_id` or `_rev` that is kept of an oversized document.
const IDENTITY_BYTES: usize = 64 << 10;

/// The body of a `_bulk_docs`.
pub(super) struct PushBody {
    pub(super) text: Bytes,
    /// The errors of the oversized documents, by their offsets in `text`.
    refusals: BTreeMap<usize, CouchError>,
}

struct OversizedFilter {
    limits: RevisionLimits,
    kept_bytes_max: usize,
    depth: usize,
    position: Position,
    document: Option<ArrivingDocument>,
    refusals: BTreeMap<usize, CouchError>,
    /// True if the body is too long even without its oversized documents.
    is_too_long: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    Outside,
    InString,
    AfterBackslash,
}

#[derive(Default)]
struct ArrivingDocument {
    /// Its offset in the kept text.
    start: usize,
    /// True once its text is no longer kept.
    is_dropped: bool,
    bytes: usize,
    /// The size of the document's JSON so far. Neither it nor `base64_bytes` exceeds what the parser would count.
    json_bytes: usize,
    base64_bytes: usize,
    /// The next bytes of a string that do not count as base64.
    free_bytes: usize,
    part: MemberPart,
    /// The text of the current name, id or revision.
    text: Vec<u8>,
    id: Option<Vec<u8>>,
    rev: Option<Vec<u8>>,
}

/// The part of a document that is arriving: a name, or the value of some member.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum MemberPart {
    #[default]
    Name,
    Id,
    Rev,
    Attachments,
    OtherSpecial,
    Field,
}

impl PushBody {
    pub(super) async fn read(
        request: &mut MountRequest<'_>,
        limits: RevisionLimits,
    ) -> Result<Self, CouchError> {
        // A megabyte of gzip could keep the filter busy with a gigabyte, so a compressed push has the lower limit.
        if request.is_compressed()?
            || body::declared_length(request).is_some_and(|length| length <= DOCUMENTS_BYTES_MAX)
        {
            let text = request.body(DOCUMENTS_BYTES_MAX).await?;
            return Ok(Self { text, refusals: BTreeMap::new() });
        }
        let mut filter = OversizedFilter::new(limits, DOCUMENTS_BYTES_MAX);
        let add = |kept: &mut Vec<u8>, chunk: &[u8]| filter.add(kept, chunk);
        let text = request.filtered_body(PUSH_BYTES_MAX, DOCUMENTS_BYTES_MAX, add).await?;
        filter.finish(text)
    }

    /// Filters a body that has arrived in `chunks`.
    fn filtered<'a>(
        chunks: impl Iterator<Item = &'a [u8]>,
        limits: RevisionLimits,
        kept_bytes_max: usize,
    ) -> Result<Self, CouchError> {
        let mut filter = OversizedFilter::new(limits, kept_bytes_max);
        let mut kept = Vec::new();
        chunks.for_each(|chunk| filter.add(&mut kept, chunk));
        filter.finish(kept.into())
    }

    /// Returns the error of `document`, which is a part of the text, if it was oversized.
    pub(super) fn refusal(&self, document: &Bytes) -> Option<&CouchError> {
        self.refusals.get(&(document.as_ptr().addr() - self.text.as_ptr().addr()))
    }
}

impl OversizedFilter {
    fn new(limits: RevisionLimits, kept_bytes_max: usize) -> Self {
        Self {
            limits,
            kept_bytes_max,
            depth: 0,
            position: Position::Outside,
            document: None,
            refusals: BTreeMap::new(),
            is_too_long: false,
        }
    }

    fn add(&mut self, kept: &mut Vec<u8>, mut chunk: &[u8]) {
        while !chunk.is_empty() && !self.is_too_long {
            let length = match self.position {
                Position::InString => memchr::memchr2(b'"', b'\\', chunk).unwrap_or(chunk.len()),
                Position::Outside | Position::AfterBackslash => 1,
            };
            let (piece, rest) = chunk.split_at(length.max(1));
            self.add_piece(kept, piece);
            chunk = rest;
        }
        if self.is_too_long {
            kept.clear();
        }
    }

    /// Takes one byte, or several plain ones of a string.
    fn add_piece(&mut self, kept: &mut Vec<u8>, piece: &[u8]) {
        if let Some(document) = &mut self.document {
            document.measure(piece, self.position, self.depth);
        }
        match (self.position, piece) {
            (Position::Outside, b"\"") | (Position::AfterBackslash, _) => {
                self.position = Position::InString;
            }
            (Position::InString, b"\"") => self.position = Position::Outside,
            (Position::InString, b"\\") => self.position = Position::AfterBackslash,
            (Position::Outside, b"{" | b"[") => {
                self.depth += 1;
                if self.depth == MEMBER_DEPTH && piece == b"{" {
                    self.document =
                        Some(ArrivingDocument { start: kept.len(), ..ArrivingDocument::default() });
                }
            }
            (Position::Outside, b"}" | b"]") => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        let Some(document) = &mut self.document else { return self.keep(kept, piece) };
        // A document that finds no room may still turn out to be oversized.
        document.is_dropped = document.is_dropped
            || kept.len() + piece.len() > self.kept_bytes_max
            || document.refusal(self.limits, self.kept_bytes_max).is_some();
        if document.is_dropped {
            kept.truncate(document.start);
        } else {
            kept.extend_from_slice(piece);
        }
        if self.depth < MEMBER_DEPTH {
            self.end_document(kept);
        }
    }

    fn end_document(&mut self, kept: &mut Vec<u8>) {
        let Some(document) = self.document.take().filter(|document| document.is_dropped) else {
            return;
        };
        match document.refusal(self.limits, self.kept_bytes_max) {
            Some(refusal) => {
                self.refusals.insert(document.start, refusal);
                let id = document.id.as_deref().unwrap_or(b"null");
                let rev = document.rev.as_deref().unwrap_or(b"null");
                self.keep(kept, &[br#"{"_id":"#, id, br#","_rev":"#, rev, b"}"].concat());
            }
            None => self.is_too_long = true,
        }
    }

    fn keep(&mut self, kept: &mut Vec<u8>, text: &[u8]) {
        self.is_too_long |= kept.len() + text.len() > self.kept_bytes_max;
        if !self.is_too_long {
            kept.extend_from_slice(text);
        }
    }

    fn finish(self, text: Bytes) -> Result<PushBody, CouchError> {
        if self.is_too_long {
            let reason =
                format!("The body exceeds {} bytes; send smaller batches", self.kept_bytes_max);
            return Err(CouchError::too_large("too_large", reason));
        }
        Ok(PushBody { text, refusals: self.refusals })
    }
}

impl ArrivingDocument {
    /// Counts a piece that begins at `position` and `depth`.
    fn measure(&mut self, piece: &[u8], position: Position, depth: usize) {
        self.bytes += piece.len();
        if position == Position::Outside {
            self.free_bytes = LABEL_BYTES;
            match piece {
                b":" | b"," | b"}" if depth == MEMBER_DEPTH => return self.end_part(),
                [byte] if byte.is_ascii_whitespace() => return,
                _ => {}
            }
        }
        match self.part {
            MemberPart::Name | MemberPart::Id | MemberPart::Rev => {
                self.text.extend(piece.iter().take(IDENTITY_BYTES - self.text.len()));
            }
            MemberPart::Attachments => {
                if piece == b"\\" {
                    self.free_bytes += ESCAPE_BYTES;
                }
                self.base64_bytes += piece.len().saturating_sub(self.free_bytes);
                self.free_bytes = self.free_bytes.saturating_sub(piece.len());
            }
            MemberPart::Field => self.json_bytes += piece.len(),
            MemberPart::OtherSpecial => {}
        }
    }

    fn end_part(&mut self) {
        let whole_text = || (self.text.len() < IDENTITY_BYTES).then(|| self.text.clone());
        match core::mem::take(&mut self.part) {
            MemberPart::Name => self.part = MemberPart::named(&self.text),
            MemberPart::Id => self.id = whole_text(),
            MemberPart::Rev => self.rev = whole_text(),
            MemberPart::Attachments | MemberPart::OtherSpecial | MemberPart::Field => {}
        }
        self.text.clear();
    }

    fn refusal(&self, limits: RevisionLimits, bytes_max: usize) -> Option<CouchError> {
        if self.json_bytes > limits.json_bytes_max {
            return Some(CouchError::document_too_large(limits.json_bytes_max));
        }
        if self.base64_bytes / 4 * 3 > limits.attachments_bytes_max {
            return Some(CouchError::attachments_too_large(limits.attachments_bytes_max));
        }
        (self.bytes > bytes_max).then(|| CouchError::document_too_large(bytes_max))
    }
}

impl MemberPart {
    fn named(json: &[u8]) -> Self {
        match serde_json::from_slice::<String>(json).as_deref() {
            Ok("_id") => Self::Id,
            Ok("_rev") => Self::Rev,
            Ok("_attachments") => Self::Attachments,
            Ok(name) if name.starts_with('_') => Self::OtherSpecial,
            _ => Self::Field,
        }
    }
}

/// Filters `bytes`. Panics if the chunks matter, if JSON turns invalid, or if it changes without a refusal.
pub(crate) fn fuzz(bytes: &[u8]) {
    let limits =
        RevisionLimits { json_bytes_max: 16, attachments_bytes_max: 16, attachments_max: 16 };
    let [bytewise, whole] = [1, usize::MAX].map(|length| {
        PushBody::filtered(bytes.chunks(length), limits, 2 << 10)
            .map(|body| (body.text, body.refusals))
    });
    assert_eq!(bytewise, whole);
    let is_json = |text| serde_json::from_slice::<serde::de::IgnoredAny>(text).is_ok();
    if let Ok((text, refusals)) = &whole
        && is_json(bytes)
    {
        assert!(is_json(text) && (text == bytes || !refusals.is_empty()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns what is kept of `docs`, or the error of the whole body.
    fn kept(docs: &str) -> Result<String, &'static str> {
        let limits =
            RevisionLimits { json_bytes_max: 100, attachments_bytes_max: 900, attachments_max: 9 };
        let body = format!(r#"{{"docs":[{docs}]}}"#);
        fuzz(body.as_bytes());
        let filtered = PushBody::filtered(body.as_bytes().chunks(7), limits, 8_000);
        let text = filtered.map_err(|refusal| refusal.error)?.text;
        Ok(String::from_utf8(text[9..text.len() - 2].to_vec()).unwrap())
    }

    fn attached(data: &str) -> String {
        format!(r#""_attachments":{{"f":{{"data":"{data}"}}}}"#)
    }

    #[test]
    fn an_oversized_document_keeps_only_its_id_and_revision() {
        // It is at its limit, and leaves little room.
        let good = format!(r#"{{"a":"}}\"\\",{}}}"#, attached(&r"\u002B".repeat(1_200)));
        for large in [
            format!(r#""a":[{{"_id":"{}"}}]"#, "x".repeat(100)),
            attached(&"A".repeat(2_400)),
            format!(r#""{}":1"#, "x".repeat(8_000)),
        ] {
            let docs = format!(r#"{good},{{"_rev" : "1-a",{large},"_id":"b\ud83c"}},{{}}"#);
            assert_eq!(kept(&docs), Ok(format!(r#"{good},{{"_id":"b\ud83c","_rev":"1-a"}},{{}}"#)));
        }
    }

    #[test]
    fn storable_documents_that_are_too_long_together_fail_the_request() {
        let good = format!("{{{}}}", attached(&"A".repeat(1_200)));
        assert_eq!(kept(&[good.as_str(); 7].join(",")), Err("too_large"));
    }
}
