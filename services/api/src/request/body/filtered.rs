//! A phone pushes a video of 200 MB with its notes. No body may be that long, but the notes must arrive.
//!
//! So a *filter* sees each chunk as it arrives, and decides what is kept. Only that takes memory.

use actix_web::dev::Payload;
use actix_web::http::header::HeaderMap;
use actix_web::web::Bytes;
use tombolo_region::memory::{Account, Reservation};

use super::upload::Upload;
use super::{BodyLimits, check_head};
use crate::problem::Problem;

/// Reads an upload, and returns what `filter` has kept of it. The filter keeps at most `kept_bytes_max`.
pub(crate) async fn read_filtered(
    headers: &HeaderMap,
    payload: &mut Payload,
    limits: BodyLimits,
    account: Account,
    kept_bytes_max: usize,
    mut filter: impl FnMut(&mut Vec<u8>, &[u8]),
) -> Result<(Bytes, Option<Reservation>), Problem> {
    check_head(headers, limits)?;
    let mut upload = Upload::start(payload, limits, &account);
    let mut kept = Vec::new();
    while let Some(chunk) = upload.next_chunk().await? {
        upload = upload.reserve(&mut kept, chunk.len(), kept_bytes_max).await?;
        filter(&mut kept, &chunk);
    }
    upload.finish(kept).await
}
