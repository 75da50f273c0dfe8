//! This module frames multipart bodies (RFC 2046), in which CouchDB's replicator moves attachments.

use std::hash::{BuildHasher, RandomState};

use actix_web::http::header::{ContentDisposition, HeaderValue};
use actix_web::web::Bytes;
use memchr::memmem::Finder;

use crate::error::CouchError;

const MULTIPART_PARTS_MAX: usize = 10_000;
const PART_HEADERS_MAX: usize = 16;

/// One part of a request's body.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Part {
    pub(crate) filename: Option<String>,
    pub(crate) body: Bytes,
}

/// The writer of one multipart body.
#[derive(Debug)]
pub(crate) struct Writer {
    boundary: String,
}

/// Returns the boundary that a `Content-Type` names.
pub(crate) fn boundary(content_type: &str) -> Result<&str, CouchError> {
    let mut parameters = content_type.split(';').filter_map(|it| it.trim().split_once('='));
    let found = parameters.find(|(name, _)| name.eq_ignore_ascii_case("boundary"));
    let found = found.map(|(_, value)| value.trim_matches('"')).filter(|it| !it.is_empty());
    found.ok_or_else(|| malformed("Content-Type names no boundary"))
}

/// Splits `body` into its parts, without copying them.
pub(crate) fn parse(body: &Bytes, boundary: &str) -> Result<Vec<Part>, CouchError> {
    let delimiter = format!("\r\n--{boundary}").into_bytes();
    let finder = Finder::new(&delimiter);
    let find = |bytes| finder.find(bytes).ok_or_else(|| malformed("a boundary is missing"));
    let mut rest = match body.strip_prefix(&delimiter[2..]) {
        Some(rest) => rest,
        None => &body[find(body)? + delimiter.len()..],
    };
    let mut parts = Vec::new();
    while !rest.starts_with(b"--") {
        if parts.len() == MULTIPART_PARTS_MAX {
            return Err(malformed(&format!("more than {MULTIPART_PARTS_MAX} parts")));
        }
        let padding = rest.iter().take_while(|it| matches!(it, b' ' | b'\t')).count();
        rest = rest[padding..]
            .strip_prefix(b"\r\n")
            .ok_or_else(|| malformed("a boundary must end its line"))?;
        let end = find(rest)?;
        let mut headers = [httparse::EMPTY_HEADER; PART_HEADERS_MAX];
        // The delimiter's line break may also end the headers of an empty part.
        let Ok(httparse::Status::Complete((start, headers))) =
            httparse::parse_headers(&rest[..end + 2], &mut headers)
        else {
            return Err(malformed("a part has invalid or too many headers"));
        };
        parts.push(Part {
            filename: filename(headers),
            body: body.slice_ref(&rest[start.min(end)..end]),
        });
        rest = &rest[end + delimiter.len()..];
    }
    Ok(parts)
}

fn filename(headers: &[httparse::Header<'_>]) -> Option<String> {
    let header = headers.iter().find(|it| it.name.eq_ignore_ascii_case("content-disposition"))?;
    let disposition =
        ContentDisposition::from_raw(&HeaderValue::from_bytes(header.value).ok()?).ok()?;
    disposition.get_filename().map(str::to_owned)
}

fn malformed(cause: &str) -> CouchError {
    CouchError::bad_request(format!("Invalid multipart body: {cause}"))
}

impl Writer {
    /// Picks a boundary that no attachment's author can predict.
    pub(crate) fn new() -> Self {
        let random = RandomState::new();
        Self { boundary: format!("{:016x}{:016x}", random.hash_one(0), random.hash_one(1)) }
    }

    pub(crate) fn boundary(&self) -> &str {
        &self.boundary
    }

    /// Appends a part. It drops control characters from the headers' values, which users choose.
    pub(crate) fn part(&self, out: &mut Vec<u8>, headers: &[(&str, &str)], body: &[u8]) {
        out.extend(format!("--{}\r\n", self.boundary).bytes());
        for (name, value) in headers {
            out.extend(format!("{name}: {}\r\n", value.replace(char::is_control, "")).bytes());
        }
        for piece in [b"\r\n", body, b"\r\n"] {
            out.extend_from_slice(piece);
        }
    }

    pub(crate) fn finish(&self, out: &mut Vec<u8>) {
        out.extend(format!("--{}--", self.boundary).bytes());
    }
}

/// Reads `bytes` as a body with the boundary `b`. Panics unless its parts round-trip.
pub(crate) fn fuzz(bytes: &[u8]) {
    let Ok(mut parts) = parse(&Bytes::copy_from_slice(bytes), "b") else { return };
    let writer = Writer::new();
    let mut out = Vec::new();
    for part in &mut parts {
        writer.part(&mut out, &[("Name", &part.filename.take().unwrap_or_default())], &part.body);
    }
    writer.finish(&mut out);
    assert_eq!(parse(&out.into(), writer.boundary()), Ok(parts));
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
        let parts: Vec<_> = parts.iter().map(|it| (it.filename.as_deref(), &it.body[..])).collect();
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
        let writer = Writer { boundary: "b".into() };
        let mut out = Vec::new();
        writer.part(&mut out, &[("A", "x\r\nB: y")], b"body");
        writer.finish(&mut out);
        assert_eq!(out, b"--b\r\nA: xB: y\r\n\r\nbody\r\n--b--");
    }
}
