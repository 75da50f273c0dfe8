//! An answer can be larger than memory, for example a `_bulk_get` of many attachments.
//!
//! So only a short answer is written at once. A long one is produced in chunks, as the client reads it.

use core::convert::Infallible;

use actix_web::HttpResponse;
use actix_web::body::{BoxBody, SizedStream};
use actix_web::http::StatusCode;
use actix_web::http::header::{ETAG, HeaderValue};
use actix_web::web::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use serde::Serialize;
use tokio::task::yield_now;
use tombolo_region::memory::SMALL_BYTES;

use crate::chunk::AnswerChunk;
use crate::error::CouchError;

pub(crate) const JSON: &str = "application/json";
pub(crate) const BINARY: &str = "application/octet-stream";

/// A chunk ends with the piece that passes this size.
pub(crate) const CHUNK_BYTES: usize = 64 << 10;

/// A chunk ends after this many pieces, so that short or empty ones do not hold up the worker.
const CHUNK_PIECES: usize = 512;

/// The rest of an answer after a piece of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Remaining {
    More,
    Nothing,
}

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
pub(crate) struct JsonList {
    /// The text before the first element, until it is written.
    opening: Option<&'static str>,
    closing: &'static str,
}

impl JsonList {
    pub(crate) fn new(opening: &'static str, closing: &'static str) -> Self {
        Self { opening: Some(opening), closing }
    }

    /// Appends what precedes the next element.
    pub(crate) fn separate(&mut self, out: &mut Vec<u8>) {
        out.extend(self.opening.take().unwrap_or(",").bytes());
    }

    pub(crate) fn close(&self, out: &mut Vec<u8>) {
        if let Some(opening) = self.opening {
            out.extend(opening.bytes());
        }
        out.extend(self.closing.bytes());
    }
}

/// Sends a chunk, and lets the worker's other clients run between its pieces.
fn pieces(chunk: AnswerChunk) -> impl Stream<Item = Bytes> {
    stream::iter(chunk.into_pieces().enumerate()).then(async |(nth, piece)| {
        if nth > 0 {
            yield_now().await;
        }
        piece
    })
}

/// Returns the body of an answer with one chunk. It keeps `memory`, which covers the chunk, until that is sent.
pub(crate) fn whole(chunk: AnswerChunk, memory: impl Sized + 'static) -> BoxBody {
    let length = chunk.length();
    if length <= SMALL_BYTES {
        return BoxBody::new(chunk.into_vec());
    }
    let pieces = pieces(chunk).map(move |piece| {
        let _kept = &memory;
        Ok::<_, Infallible>(piece)
    });
    BoxBody::new(SizedStream::new(length as u64, pieces))
}

/// Answers with the pieces that `produce` appends, one for each call, until nothing remains. It must hold their memory.
pub(crate) async fn chunked(
    content_type: &str,
    produce: impl AsyncFnMut(&mut AnswerChunk) -> Result<Remaining, CouchError> + 'static,
) -> Result<HttpResponse, CouchError> {
    streamed(content_type, produce, async |mut produce| {
        let mut out = AnswerChunk::default();
        let mut remaining = Remaining::More;
        for _ in 0..CHUNK_PIECES {
            remaining = produce(&mut out).await?;
            if remaining == Remaining::Nothing || out.length() >= CHUNK_BYTES {
                break;
            }
        }
        Ok((produce, out, remaining))
    })
    .await
}

/// Answers with the chunks that `next` makes of `state`. It asks for each once the one before is sent.
///
/// An error in the first chunk is returned. A later one breaks the answer off, which the client notices.
pub(crate) async fn streamed<S: 'static>(
    content_type: &str,
    state: S,
    next: impl AsyncFn(S) -> Result<(S, AnswerChunk, Remaining), CouchError> + Copy + 'static,
) -> Result<HttpResponse, CouchError> {
    let (state, first, remaining) = next(state).await?;
    let mut response = HttpResponse::Ok();
    response.content_type(content_type);
    if remaining == Remaining::Nothing {
        return Ok(response.body(whole(first, state)));
    }
    let rest = stream::try_unfold((state, remaining), move |(state, remaining)| async move {
        if remaining == Remaining::Nothing {
            return Ok(None);
        }
        yield_now().await;
        let (state, chunk, remaining) = next(state).await?;
        Ok::<_, CouchError>(Some((pieces(chunk).map(Ok::<_, CouchError>), (state, remaining))))
    });
    Ok(response.streaming(pieces(first).map(Ok).chain(rest.try_flatten())))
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
        let response = chunked(JSON, async move |out| {
            out.extend(vec![b' '; CHUNK_BYTES / 2]);
            count.set(count.get() + 1);
            Ok(if count.get() < 10 { Remaining::More } else { Remaining::Nothing })
        })
        .await;
        assert_eq!(produced.get(), 2);
        assert_eq!(to_bytes(response.unwrap().into_body()).await.unwrap().len(), 5 * CHUNK_BYTES);
    }

    #[tokio::test]
    async fn a_late_error_breaks_the_answer_off() {
        let mut pieces = 0..3 * CHUNK_PIECES;
        let response = chunked(JSON, async move |_| match pieces.next() {
            Some(_) => Ok(Remaining::More),
            None => Err(CouchError::no_database()),
        })
        .await;
        assert!(to_bytes(response.unwrap().into_body()).await.is_err());
    }
}
