//! Nearly every body is short and arrives with its head. It then needs no timer and no reservation.

use core::future::poll_fn;
use core::mem::replace;
use core::pin::Pin;
use core::task::{Context, Poll, Waker};

use actix_web::dev::Payload;
use actix_web::error::PayloadError;
use actix_web::http::header::HeaderMap;
use actix_web::web::Bytes;
use futures_util::Stream as _;

use super::budget::SMALL_BODY_BYTES;
use super::{BodyLimits, check_head};
use crate::problem::Problem;

/// Lets actix-http decode a body of HTTP/1 that it has already read. Call it for no other, because it sets no waker.
///
/// The library polls a handler once before it decodes the body, and again right afterwards. A waker would make it
/// process the whole connection a third time.
pub(crate) async fn await_decoding(payload: &mut Payload) {
    let Payload::H1 { payload } = payload else { return };
    let mut is_decoded = false;
    if let Poll::Ready(chunk) = poll_chunk(payload) {
        // The bytes of a whole body come before any error.
        if let Some(Ok(chunk)) = chunk {
            payload.unread_data(chunk);
        }
        is_decoded = true;
    }
    poll_fn(|_| if replace(&mut is_decoded, true) { Poll::Ready(()) } else { Poll::Pending }).await;
}

/// Returns a short body of HTTP/1 if all of it is there, and then leaves `payload` empty.
pub(crate) fn take_arrived(
    headers: &HeaderMap,
    payload: &mut Payload,
    limits: BodyLimits,
) -> Result<Option<Bytes>, Problem> {
    let length = check_head(headers, limits)?.filter(|length| *length <= SMALL_BODY_BYTES);
    let (Some(length), Payload::H1 { payload: chunks }) = (length, &mut *payload) else {
        return Ok(None);
    };
    let Poll::Ready(Some(chunk)) = poll_chunk(chunks) else { return Ok(None) };
    let chunk = chunk.map_err(|_| Problem::BodyIncomplete)?;
    if chunk.len() != length {
        chunks.unread_data(chunk);
        return Ok(None);
    }
    *payload = Payload::None;
    Ok(Some(chunk))
}

fn poll_chunk(chunks: &mut actix_http::h1::Payload) -> Poll<Option<Result<Bytes, PayloadError>>> {
    Pin::new(chunks).poll_next(&mut Context::from_waker(Waker::noop()))
}
