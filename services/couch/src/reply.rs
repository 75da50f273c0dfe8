//! An answer is written at once if it is short, and otherwise in chunks as the client reads it.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{ETAG, HeaderValue};
use actix_web::web::Bytes;
use futures_util::{StreamExt, stream};
use serde::Serialize;
use tokio::task::yield_now;

use crate::error::CouchError;

pub(crate) const JSON: &str = "application/json";
pub(crate) const BINARY: &str = "application/octet-stream";

/// A chunk ends with the piece that passes this size.
pub(crate) const CHUNK_BYTES: usize = 256 << 10;

/// A chunk ends after this many pieces, so that short or empty ones do not hold up the worker.
const CHUNK_PIECES: usize = 512;

pub(crate) fn json(status: StatusCode, value: &impl Serialize) -> HttpResponse {
    let mut out = Vec::new();
    push(&mut out, value);
    out.push(b'\n');
    HttpResponse::build(status).content_type(JSON).body(out)
}

pub(crate) fn ok(status: StatusCode) -> HttpResponse {
    json(status, &serde_json::json!({"ok": true}))
}

/// Adds a revision as the entity tag.
pub(crate) fn tagged(mut response: HttpResponse, rev: &str) -> HttpResponse {
    if let Ok(tag) = HeaderValue::try_from(format!("\"{rev}\"")) {
        response.headers_mut().insert(ETAG, tag);
    }
    response
}

/// Appends `value` as JSON.
#[expect(clippy::expect_used, reason = "a vector takes all bytes, and our maps have text as keys")]
pub(crate) fn push(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    serde_json::to_writer(out, value).expect("the value has a JSON form");
}

/// Appends the name of the next member to an object that began in `out`.
pub(crate) fn name(out: &mut Vec<u8>, name: &str) {
    if out.last() != Some(&b'{') {
        out.push(b',');
    }
    push(out, name);
    out.push(b':');
}

/// Appends a member to an object that began in `out`.
pub(crate) fn member(out: &mut Vec<u8>, key: &str, value: &(impl Serialize + ?Sized)) {
    name(out, key);
    push(out, value);
}

/// The punctuation of a list that may span chunks.
pub(crate) struct List {
    opening: Option<&'static str>,
    closing: &'static str,
}

impl List {
    pub(crate) fn new(opening: &'static str, closing: &'static str) -> Self {
        Self { opening: Some(opening), closing }
    }

    /// Appends what precedes the next element.
    pub(crate) fn separate(&mut self, out: &mut Vec<u8>) {
        out.extend(self.opening.take().unwrap_or(",").bytes());
    }

    pub(crate) fn close(&self, out: &mut Vec<u8>) {
        out.extend(self.opening.unwrap_or_default().bytes().chain(self.closing.bytes()));
    }
}

/// Answers with the pieces that `produce` appends, one for each call, until it returns false.
///
/// An error in the first chunk is returned. A later one breaks the answer off, which the client notices.
pub(crate) fn chunked(
    content_type: &str,
    mut produce: impl FnMut(&mut Vec<u8>) -> Result<bool, CouchError> + 'static,
) -> Result<HttpResponse, CouchError> {
    let mut response = HttpResponse::Ok();
    response.content_type(content_type);
    let (first, has_more) = fill(&mut produce)?;
    if !has_more {
        return Ok(response.body(first));
    }
    let rest = stream::try_unfold((produce, has_more), |(mut produce, has_more)| async move {
        if !has_more {
            return Ok(None);
        }
        yield_now().await;
        let (chunk, has_more) = fill(&mut produce)?;
        Ok::<_, CouchError>(Some((chunk, (produce, has_more))))
    });
    Ok(response.streaming(stream::iter([Ok(first)]).chain(rest)))
}

fn fill(
    produce: &mut dyn FnMut(&mut Vec<u8>) -> Result<bool, CouchError>,
) -> Result<(Bytes, bool), CouchError> {
    let mut out = Vec::new();
    let mut has_more = true;
    let mut pieces = 0;
    while has_more && out.len() < CHUNK_BYTES && pieces < CHUNK_PIECES {
        has_more = produce(&mut out)?;
        pieces += 1;
    }
    Ok((out.into(), has_more))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;

    use actix_web::body::to_bytes;

    use super::*;

    #[tokio::test]
    async fn a_long_answer_is_produced_as_it_is_read() {
        let produced = Rc::new(Cell::new(0));
        let count = Rc::clone(&produced);
        let response = chunked(JSON, move |out| {
            out.extend(vec![b' '; CHUNK_BYTES / 2]);
            count.set(count.get() + 1);
            Ok(count.get() < 10)
        });
        assert_eq!(produced.get(), 2);
        assert_eq!(to_bytes(response.unwrap().into_body()).await.unwrap().len(), 5 * CHUNK_BYTES);
    }

    #[tokio::test]
    async fn a_late_error_breaks_the_answer_off() {
        let mut pieces = 0..3 * CHUNK_PIECES;
        let response =
            chunked(JSON, move |_| pieces.next().map(|_| true).ok_or_else(CouchError::no_database));
        assert!(to_bytes(response.unwrap().into_body()).await.is_err());
    }
}
