//! This module reads a request's whole body, within limits of size and time.

mod arrived;
mod budget;
mod encoding;
mod filtered;
mod gzip;
pub(crate) mod slices;
mod upload;

use core::future::poll_fn;
use core::pin::pin;
use core::time::Duration;

use actix_web::body::{BodyStream, MessageBody};
use actix_web::dev::Payload;
use actix_web::http::header::{self, HeaderMap};
use actix_web::web::{Bytes, BytesMut};

pub(crate) use self::arrived::{await_decoding, take_arrived};
pub(crate) use self::budget::{TURN_BYTES, parse_aside, read_reserved};
pub(crate) use self::encoding::parse_json;
pub(crate) use self::filtered::read_filtered;
pub(crate) use self::gzip::{is_gzip, read_gzip};
use crate::http::client_timer::ClientTimer;
use crate::problem::Problem;

pub(crate) const FORM: &str = "application/x-www-form-urlencoded";

/// An upload gets another second for this many bytes. A phone needs minutes for a large attachment.
const UPLOAD_BYTES_PER_S_MIN: usize = 16 << 10;

#[derive(Clone, Copy, Debug)]
pub(crate) struct BodyLimits {
    pub(crate) bytes_max: usize,
    /// The longest time for it to arrive.
    pub(crate) timeout: Duration,
    /// True if the body gets more time as long as it keeps arriving.
    pub(crate) is_upload: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Media {
    Undeclared,
    Json,
    MergePatch,
    Form,
    Other,
}

impl Media {
    /// Reads `Content-Type`, ignoring parameters such as a charset.
    pub(crate) fn declared(headers: &HeaderMap) -> Self {
        let Some(value) = headers.get(header::CONTENT_TYPE) else { return Self::Undeclared };
        // Nearly every client sends exactly this, which needs no parsing.
        if value == "application/json" {
            return Self::Json;
        }
        let value = value.to_str().unwrap_or_default();
        let essence = value.split(';').next().unwrap_or_default().trim();
        if essence.eq_ignore_ascii_case("application/json") {
            Self::Json
        } else if essence.eq_ignore_ascii_case("application/merge-patch+json") {
            Self::MergePatch
        } else if essence.eq_ignore_ascii_case(FORM) {
            Self::Form
        } else {
            Self::Other
        }
    }

    /// Refuses any declared media type other than JSON.
    pub(crate) fn check_json_or_undeclared(headers: &HeaderMap) -> Result<(), Problem> {
        match Self::declared(headers) {
            Self::Json | Self::Undeclared => Ok(()),
            Self::MergePatch | Self::Form | Self::Other => Err(Self::refused()),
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

/// Works like [`declared_length`], and also refuses a body that is compressed.
fn check_head(headers: &HeaderMap, limits: BodyLimits) -> Result<Option<usize>, Problem> {
    let encoding = headers.get(header::CONTENT_ENCODING);
    if encoding.is_some_and(|encoding| !encoding.as_bytes().eq_ignore_ascii_case(b"identity")) {
        return Err(Problem::ContentEncoding);
    }
    declared_length(headers, limits)
}

/// Returns the further time that an upload has earned with `length` bytes.
fn upload_time(length: usize) -> Duration {
    Duration::from_secs((length / UPLOAD_BYTES_PER_S_MIN) as u64)
}

/// Reads the whole body. On success it leaves `payload` empty.
pub(crate) async fn read(
    headers: &HeaderMap,
    payload: &mut Payload,
    limits: BodyLimits,
) -> Result<Bytes, Problem> {
    read_with(headers, payload, limits, async |_| Ok(0)).await
}

/// Works like [`read`]. Before a chunk is kept, `reserve` gets the length with it, and returns the capacity to allocate.
async fn read_with(
    headers: &HeaderMap,
    payload: &mut Payload,
    limits: BodyLimits,
    reserve: impl AsyncFnMut(usize) -> Result<usize, Problem>,
) -> Result<Bytes, Problem> {
    check_head(headers, limits)?;
    let body = collect_chunks(payload, limits, reserve).await?;
    *payload = Payload::None;
    Ok(body)
}

async fn collect_chunks(
    payload: &mut Payload,
    limits: BodyLimits,
    mut reserve: impl AsyncFnMut(usize) -> Result<usize, Problem>,
) -> Result<Bytes, Problem> {
    let BodyLimits { bytes_max, timeout, is_upload } = limits;
    let mut timer = ClientTimer::start(timeout);
    let mut chunks = pin!(BodyStream::new(payload));
    let mut first = Bytes::new();
    let mut rest = BytesMut::new();
    while let Some(chunk) = tokio::select! {
        biased;
        chunk = poll_fn(|task| chunks.as_mut().poll_next(task)) => chunk,
        () = timer.expiry() => return Err(Problem::BodyTimeout { timeout }),
    } {
        let chunk = chunk.map_err(|_| Problem::BodyIncomplete)?;
        let length = first.len() + rest.len() + chunk.len();
        if length > bytes_max {
            return Err(Problem::TooLarge { bytes_max });
        }
        let capacity = timer.count(reserve(length)).await?;
        if is_upload {
            timer.extend(upload_time(length));
        }
        if first.is_empty() && rest.is_empty() {
            // Nearly every body arrives at once and is then not copied.
            first = chunk;
        } else {
            rest.reserve(capacity.saturating_sub(rest.len()));
            rest.extend_from_slice(&core::mem::take(&mut first));
            rest.extend_from_slice(&chunk);
        }
    }
    Ok(if rest.is_empty() { first } else { rest.freeze() })
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::HeaderValue;
    use futures_util::stream::{self, StreamExt as _};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_upload_may_be_slow_but_may_not_trickle_or_stall() {
        for (is_upload, chunk_bytes, pause_s, arrives) in [
            (true, UPLOAD_BYTES_PER_S_MIN, 1, true),
            (false, UPLOAD_BYTES_PER_S_MIN, 1, false),
            (true, UPLOAD_BYTES_PER_S_MIN / 2, 1, false),
            (true, 20 * UPLOAD_BYTES_PER_S_MIN, 11, false),
        ] {
            let chunks = stream::iter(0..30).then(move |nth| async move {
                tokio::time::sleep(Duration::from_secs(pause_s * nth.min(1))).await;
                Ok(Bytes::from(vec![0; chunk_bytes]))
            });
            let mut payload = Payload::Stream { payload: chunks.boxed_local() };
            let limits =
                BodyLimits { bytes_max: 16 << 20, timeout: Duration::from_secs(10), is_upload };
            let body = read(&HeaderMap::new(), &mut payload, limits).await;
            let expected = if arrives { Ok(30 * chunk_bytes) } else { Err("body_timeout") };
            assert_eq!(body.map(|it| it.len()).map_err(|it| it.entry().code), expected);
        }
    }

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
        for other in ["", "text/json", "application/jsonx"] {
            assert_eq!(declared(other), Media::Other, "{other}");
        }
        assert_eq!(declared("application/merge-patch+json"), Media::MergePatch);
        assert_eq!(declared("application/x-www-form-urlencoded;charset=UTF-8"), Media::Form);
        assert_eq!(Media::declared(&HeaderMap::new()), Media::Undeclared);
    }
}
