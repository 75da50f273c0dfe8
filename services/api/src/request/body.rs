//! This module reads a request's whole body, within limits of size and time.

mod budget;
mod encoding;
pub(crate) mod slices;

use core::future::poll_fn;
use core::pin::pin;
use core::task::{Context, Waker};
use core::time::Duration;

use actix_web::body::{BodyStream, MessageBody};
use actix_web::dev::Payload;
use actix_web::http::header::{self, HeaderMap};
use actix_web::web::{Bytes, BytesMut};

pub(crate) use self::budget::BodyBudget;
pub(crate) use self::encoding::parse_json;
use crate::problem::Problem;

#[derive(Clone, Copy, Debug)]
pub(crate) struct BodyLimits {
    pub(crate) bytes_max: usize,
    /// The longest time for it to arrive.
    pub(crate) timeout: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Media {
    Undeclared,
    Json,
    MergePatch,
    Other,
}

impl Media {
    /// Reads `Content-Type`, ignoring parameters such as a charset.
    pub(crate) fn declared(headers: &HeaderMap) -> Self {
        let Some(value) = headers.get(header::CONTENT_TYPE) else { return Self::Undeclared };
        let value = value.to_str().unwrap_or_default();
        let essence = value.split(';').next().unwrap_or_default().trim();
        if essence.eq_ignore_ascii_case("application/json") {
            Self::Json
        } else if essence.eq_ignore_ascii_case("application/merge-patch+json") {
            Self::MergePatch
        } else {
            Self::Other
        }
    }

    /// Refuses any declared media type other than JSON.
    pub(crate) fn check_json_or_undeclared(headers: &HeaderMap) -> Result<(), Problem> {
        match Self::declared(headers) {
            Self::Json | Self::Undeclared => Ok(()),
            Self::MergePatch | Self::Other => Err(Self::refused()),
        }
    }

    /// Returns the error that names the expected media type.
    pub(crate) fn refused() -> Problem {
        Problem::MediaType { expected: "application/json" }
    }
}

/// Returns `Content-Length`, or refuses it if it exceeds the limit.
fn declared_length(headers: &HeaderMap, limits: BodyLimits) -> Result<Option<usize>, Problem> {
    let length = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok());
    let length = length.and_then(|length| length.trim().parse::<usize>().ok());
    if length.is_some_and(|length| length > limits.bytes_max) {
        return Err(Problem::TooLarge { bytes_max: limits.bytes_max });
    }
    Ok(length)
}

/// Reads the whole body. On success it leaves `payload` empty.
pub(crate) async fn read(
    headers: &HeaderMap,
    payload: &mut Payload,
    limits: BodyLimits,
) -> Result<Bytes, Problem> {
    let encoding = headers.get(header::CONTENT_ENCODING);
    if encoding.is_some_and(|encoding| !encoding.as_bytes().eq_ignore_ascii_case(b"identity")) {
        return Err(Problem::ContentEncoding);
    }
    declared_length(headers, limits)?;
    let collected =
        tokio::time::timeout(limits.timeout, collect_chunks(payload, limits.bytes_max)).await;
    let body = collected.map_err(|_| Problem::BodyTimeout { timeout: limits.timeout })??;
    *payload = Payload::None;
    Ok(body)
}

/// Collects the chunks. Memory grows with the bytes received, never with the declared length.
async fn collect_chunks(payload: &mut Payload, bytes_max: usize) -> Result<Bytes, Problem> {
    // In HTTP/1, the first poll precedes the bytes that arrived with the head, and actix-http polls again at
    // once. A real waker would make it process the whole connection once more.
    let mut is_first = matches!(payload, Payload::H1 { .. });
    let mut chunks = pin!(BodyStream::new(payload));
    let mut next = async || {
        let poll = |task: &mut Context<'_>| {
            let mut noop = Context::from_waker(Waker::noop());
            let is_first = core::mem::take(&mut is_first);
            chunks.as_mut().poll_next(if is_first { &mut noop } else { task })
        };
        poll_fn(poll).await
    };
    let (mut first, mut rest) = (Bytes::new(), BytesMut::new());
    while let Some(chunk) = next().await {
        let chunk = chunk.map_err(|_| Problem::BodyIncomplete)?;
        if first.len() + rest.len() + chunk.len() > bytes_max {
            return Err(Problem::TooLarge { bytes_max });
        }
        if first.is_empty() && rest.is_empty() {
            // Nearly every body arrives at once and is then not copied.
            first = chunk;
        } else {
            rest.extend_from_slice(&core::mem::take(&mut first));
            rest.extend_from_slice(&chunk);
        }
    }
    Ok(if rest.is_empty() { first } else { rest.freeze() })
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::HeaderValue;

    use super::*;

    #[test]
    fn parameters_and_case_do_not_make_another_media_type() {
        let declared = |value| {
            let mut headers = HeaderMap::new();
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(value));
            Media::declared(&headers)
        };
        for json in ["application/json", "Application/JSON; charset=utf-8", "application/json;"] {
            assert_eq!(declared(json), Media::Json, "{json}");
        }
        for other in ["", "application/x-www-form-urlencoded", "text/json", "application/jsonx"] {
            assert_eq!(declared(other), Media::Other, "{other}");
        }
        assert_eq!(declared("application/merge-patch+json"), Media::MergePatch);
        assert_eq!(Media::declared(&HeaderMap::new()), Media::Undeclared);
    }
}
