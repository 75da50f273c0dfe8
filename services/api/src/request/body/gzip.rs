//! Cloudant's clients compress each request with gzip, and a kilobyte of gzip can inflate to a megabyte.
//!
//! So a body is inflated in short steps while it arrives. Its limit and its memory apply to the inflated bytes.

use std::io::Write as _;

use actix_web::dev::Payload;
use actix_web::http::header::{CONTENT_ENCODING, HeaderMap};
use actix_web::web::Bytes;
use flate2::write::MultiGzDecoder;
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;
use tombolo_region::memory::{Account, Reservation};

use super::upload::Upload;
use super::{BodyLimits, TURN_BYTES, declared_length};
use crate::problem::Problem;

/// The memory of a decoder: its window, its tables and the output of one step.
const DECODER_BYTES: usize = 192 << 10;
/// Data that does not compress grows by the header and the trailer, and by less than an eighth.
const FRAME_BYTES: usize = 1 << 10;

/// Returns true if the body is compressed with gzip. It refuses every other encoding, and several.
pub(crate) fn is_gzip(headers: &HeaderMap) -> Result<bool, Problem> {
    let lists = headers.get_all(CONTENT_ENCODING);
    let mut names = lists
        .flat_map(|list| list.as_bytes().split(|byte| *byte == b','))
        .map(<[u8]>::trim_ascii)
        .filter(|name| !name.is_empty() && !name.eq_ignore_ascii_case(b"identity"));
    let Some(name) = names.next() else { return Ok(false) };
    let is_known = name.eq_ignore_ascii_case(b"gzip") || name.eq_ignore_ascii_case(b"x-gzip");
    if is_known && names.next().is_none() { Ok(true) } else { Err(Problem::UnknownCompression) }
}

/// Reads and inflates an upload, which may have several members of gzip. An empty body stays empty.
pub(crate) async fn read_gzip(
    headers: &HeaderMap,
    payload: &mut Payload,
    limits: BodyLimits,
    account: Account,
) -> Result<(Bytes, Option<Reservation>), Problem> {
    let bytes_max = limits.bytes_max;
    let sent = BodyLimits { bytes_max: bytes_max + bytes_max / 8 + FRAME_BYTES, ..limits };
    let read = async {
        declared_length(headers, sent)?;
        let _decoder_memory = account.charge(DECODER_BYTES);
        inflate(Upload::start(payload, sent, &account), bytes_max).await
    };
    match read.await {
        Err(Problem::TooLarge { .. }) => Err(Problem::TooLarge { bytes_max }),
        read => read,
    }
}

async fn inflate(
    mut upload: Upload<'_>,
    bytes_max: usize,
) -> Result<(Bytes, Option<Reservation>), Problem> {
    let mut decoder = MultiGzDecoder::new(Vec::new());
    let mut body = Vec::new();
    let mut has_begun = false;
    while let Some(chunk) = upload.next_chunk().await? {
        let mut rest = &chunk[..];
        while !rest.is_empty() {
            has_begun = true;
            // One call inflates at most 32 KiB.
            rest = &rest[decoder.write(rest).map_err(Problem::BrokenGzip)?..];
            if decoder.get_ref().len() >= TURN_BYTES {
                upload = keep(upload, &mut body, decoder.get_mut(), bytes_max).await?;
                yield_now().await;
            }
            // Empty members inflate to nothing, and still take time.
            consume_budget().await;
        }
    }
    if has_begun {
        decoder.try_finish().map_err(Problem::BrokenGzip)?;
    }
    upload = keep(upload, &mut body, decoder.get_mut(), bytes_max).await?;
    upload.finish(body).await
}

/// Moves `inflated` to the end of `body`, once there is memory for it.
async fn keep<'a>(
    upload: Upload<'a>,
    body: &mut Vec<u8>,
    inflated: &mut Vec<u8>,
    bytes_max: usize,
) -> Result<Upload<'a>, Problem> {
    if body.len() + inflated.len() > bytes_max {
        return Err(Problem::TooLarge { bytes_max });
    }
    let upload = upload.reserve(body, inflated.len(), bytes_max).await?;
    body.append(inflated);
    Ok(upload)
}
