//! A phone pushes a video of 200 MB with its notes. No body may be that long, but the notes must arrive.
//!
//! So a *filter* sees each chunk as it arrives, and decides what is kept. Only that takes memory.

use actix_web::dev::Payload;
use actix_web::http::header::HeaderMap;
use actix_web::web::Bytes;
use futures_util::StreamExt as _;
use tombolo_region::memory::{Account, Purpose, Reservation};

use super::budget::{SMALL_BODY_BYTES, reserve_arriving, reserve_decoded};
use super::{BodyLimits, check_head, upload_time};
use crate::http::client_timer::ClientTimer;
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
    let BodyLimits { bytes_max, timeout, .. } = limits;
    let may_wait = matches!(payload, Payload::H1 { .. });
    let mut timer = ClientTimer::start(timeout);
    let mut memory = account.empty(Purpose::Arriving);
    let mut kept = Vec::new();
    let mut length = 0;
    loop {
        timer.extend(upload_time(length));
        let next = timer.wait(payload.next()).await;
        let Some(chunk) = next.ok_or(Problem::BodyTimeout { timeout })? else { break };
        let chunk = chunk.map_err(|_| Problem::BodyIncomplete)?;
        length += chunk.len();
        if length > bytes_max {
            return Err(Problem::TooLarge { bytes_max });
        }
        let capacity = (kept.len() + chunk.len()).next_power_of_two().min(kept_bytes_max);
        if capacity > memory.bytes().max(SMALL_BODY_BYTES) {
            memory = timer.count(reserve_arriving(memory, may_wait, capacity, limits)).await?;
            kept.reserve_exact(capacity.saturating_sub(kept.len()));
        }
        filter(&mut kept, &chunk);
    }
    *payload = Payload::None;
    kept.shrink_to_fit();
    let body = Bytes::from(kept);
    if body.len() <= SMALL_BODY_BYTES {
        return Ok((body, None));
    }
    let memory = reserve_decoded(memory, body.clone()).await?;
    Ok((body, Some(memory)))
}
