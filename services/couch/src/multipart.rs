//! Base64 makes an attachment a third longer, so CouchDB's replicator sends its bytes as a part of a multipart body.
//!
//! This module reads and writes such bodies (RFC 2046). With the boundary `b`, the line `--b` begins each part, and
//! `--b--` ends the last.

use std::hash::{BuildHasher, RandomState};

use actix_web::http::header::{ContentDisposition, HeaderValue};
use actix_web::web::Bytes;
use memchr::memmem::Finder;

use crate::chunk::AnswerChunk;
use crate::error::CouchError;

const MULTIPART_PARTS_MAX: usize = 10_000;
const PART_HEADERS_MAX: usize = 16;
const CRLF: &[u8] = b"\r\n";

/// One part of a request's body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MimePart {
    pub(crate) filename: Option<String>,
    pub(crate) body: Bytes,
}

/// The writer of one multipart body.
#[derive(Debug)]
pub(crate) struct MultipartWriter {
    boundary: String,
}

/// Returns the boundary that a `Content-Type` names.
pub(crate) fn boundary(content_type: &str) -> Result<&str, CouchError> {
    let mut parameters =
        content_type.split(';').filter_map(|parameter| parameter.trim().split_once('='));
    let found = parameters.find(|(name, _)| name.eq_ignore_ascii_case("boundary"));
    let boundary = found.map_or("", |(_, value)| value.trim_matches('"'));
    if boundary.is_empty() {
        return Err(malformed("Content-Type names no boundary"));
    }
    Ok(boundary)
}

/// Splits `body` into its parts, without copying them.
pub(crate) fn parse(body: &Bytes, boundary: &str) -> Result<Vec<MimePart>, CouchError> {
    let delimiter = format!("\r\n--{boundary}").into_bytes();
    let finder = Finder::new(&delimiter);
    let find = |bytes| finder.find(bytes).ok_or_else(|| malformed("a boundary is missing"));
    // The first boundary needs no line break before it.
    let mut rest = match body.strip_prefix(&delimiter[CRLF.len()..]) {
        Some(rest) => rest,
        None => &body[find(body)? + delimiter.len()..],
    };
    let mut parts = Vec::new();
    while !rest.starts_with(b"--") {
        if parts.len() == MULTIPART_PARTS_MAX {
            return Err(malformed(&format!("more than {MULTIPART_PARTS_MAX} parts")));
        }
        rest = skip_line_end(rest)?;
        let end = find(rest)?;
        parts.push(parse_part(body, &rest[..end + CRLF.len()])?);
        rest = &rest[end + delimiter.len()..];
    }
    Ok(parts)
}

/// Skips the padding and the line break after a boundary.
fn skip_line_end(bytes: &[u8]) -> Result<&[u8], CouchError> {
    let padding = bytes.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count();
    bytes[padding..].strip_prefix(CRLF).ok_or_else(|| malformed("a boundary must end its line"))
}

/// Parses a part of `body`. `bytes` includes the next delimiter's line break, which may end an empty part's headers.
fn parse_part(body: &Bytes, bytes: &[u8]) -> Result<MimePart, CouchError> {
    let mut headers = [httparse::EMPTY_HEADER; PART_HEADERS_MAX];
    let parsed = httparse::parse_headers(bytes, &mut headers);
    let Ok(httparse::Status::Complete((start, headers))) = parsed else {
        return Err(malformed("a part has invalid or too many headers"));
    };
    let end = bytes.len() - CRLF.len();
    Ok(MimePart { filename: filename(headers), body: body.slice_ref(&bytes[start.min(end)..end]) })
}

fn filename(headers: &[httparse::Header<'_>]) -> Option<String> {
    let header =
        headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-disposition"))?;
    let value = HeaderValue::from_bytes(header.value).ok()?;
    let disposition = ContentDisposition::from_raw(&value).ok()?;
    disposition.get_filename().map(str::to_owned)
}

fn malformed(cause: &str) -> CouchError {
    CouchError::bad_request(format!("Invalid multipart body: {cause}"))
}

impl MultipartWriter {
    /// Picks a boundary that no attachment's author can predict.
    pub(crate) fn new() -> Self {
        let random = RandomState::new();
        Self { boundary: format!("{:016x}{:016x}", random.hash_one(0), random.hash_one(1)) }
    }

    pub(crate) fn boundary(&self) -> &str {
        &self.boundary
    }

    /// Appends a part. It drops control characters from the headers' values, which users choose.
    pub(crate) fn part(&self, out: &mut AnswerChunk, headers: &[(&str, &str)], body: AnswerChunk) {
        out.extend(format!("--{}\r\n", self.boundary).bytes());
        for (name, value) in headers {
            out.extend(format!("{name}: {}\r\n", value.replace(char::is_control, "")).bytes());
        }
        out.extend(CRLF);
        out.add(body);
        out.extend(CRLF);
    }

    pub(crate) fn finish(&self, out: &mut Vec<u8>) {
        out.extend(format!("--{}--", self.boundary).bytes());
    }
}

/// Reads `bytes` as a body with the boundary `b`. Panics unless its parts round-trip.
pub(crate) fn fuzz(bytes: &[u8]) {
    let Ok(mut parts) = parse(&Bytes::copy_from_slice(bytes), "b") else { return };
    let writer = MultipartWriter::new();
    let mut out = AnswerChunk::default();
    for part in &mut parts {
        writer.part(
            &mut out,
            &[("Name", &part.filename.take().unwrap_or_default())],
            part.body.to_vec().into(),
        );
    }
    writer.finish(&mut out);
    assert_eq!(parse(&out.into_vec().into(), writer.boundary()), Ok(parts));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_keep_their_names_and_bytes() {
        let body = "preamble\r\n--b \r\n\r\n{}\r\n--b\r\ncontent-disposition: attachment; filename=\"a;é\"\r\n\r\n\
                    \r\nx--b\r\n\r\n--b\r\nA: b\r\n\r\n--b--\r\n";
        let parts =
            parse(&body.into(), boundary("multipart/related; Boundary=\"b\"").unwrap()).unwrap();
        let parts: Vec<_> =
            parts.iter().map(|part| (part.filename.as_deref(), &part.body[..])).collect();
        assert_eq!(parts, [(None, &b"{}"[..]), (Some("a;é"), b"\r\nx--b\r\n"), (None, b"")]);
    }

    #[test]
    fn a_malformed_or_oversized_multipart_body_is_refused() {
        for (body, cause) in [
            ("--b\r\n\r\ncut short".to_owned(), "a boundary is missing"),
            ("--bc\r\n\r\n\r\n--b--".to_owned(), "a boundary must end its line"),
            (format!("--b\r\n{}\r\n\r\n--b--", "A: b\r\n".repeat(17)), "too many headers"),
            ("--b\r\n\r\n\r\n".repeat(10_001) + "--b--", "more than 10000 parts"),
        ] {
            assert!(parse(&body.into(), "b").unwrap_err().reason.ends_with(cause), "{cause}");
        }
    }

    #[test]
    fn a_header_s_value_cannot_end_its_line() {
        let writer = MultipartWriter { boundary: "b".into() };
        let mut out = AnswerChunk::default();
        writer.part(&mut out, &[("A", "x\r\nB: y")], b"body".to_vec().into());
        writer.finish(&mut out);
        assert_eq!(*out, b"--b\r\nA: xB: y\r\n\r\nbody\r\n--b--");
    }
}
