//! A filter or a decoder keeps other bytes than the client sends, so `Content-Length` does not tell their memory.
//!
//! An [`Upload`] bounds the time and the length of what arrives, and reserves memory for what is kept.

use actix_web::dev::Payload;
use actix_web::web::Bytes;
use futures_util::StreamExt as _;
use tombolo_region::memory::{Account, Purpose, Reservation};

use super::budget::{SMALL_BODY_BYTES, reserve_arriving, reserve_decoded};
use super::{BodyLimits, upload_time};
use crate::http::client_timer::ClientTimer;
use crate::problem::Problem;

/// A body that is arriving.
pub(super) struct Upload<'a> {
    payload: &'a mut Payload,
    limits: BodyLimits,
    timer: ClientTimer,
    memory: Reservation,
    received_bytes: usize,
}

impl<'a> Upload<'a> {
    pub(super) fn start(payload: &'a mut Payload, limits: BodyLimits, account: &Account) -> Self {
        let timer = ClientTimer::start(limits.timeout);
        Self { payload, limits, timer, memory: account.empty(Purpose::Arriving), received_bytes: 0 }
    }

    /// Returns the next bytes of the client, or `None` at the end of the body.
    pub(super) async fn next_chunk(&mut self) -> Result<Option<Bytes>, Problem> {
        let BodyLimits { bytes_max, timeout, .. } = self.limits;
        self.timer.extend(upload_time(self.received_bytes));
        let next = self.timer.wait(self.payload.next()).await;
        let Some(chunk) = next.ok_or(Problem::BodyTimeout { timeout })? else { return Ok(None) };
        let chunk = chunk.map_err(|_| Problem::BodyIncomplete)?;
        self.received_bytes += chunk.len();
        if self.received_bytes > bytes_max {
            return Err(Problem::TooLarge { bytes_max });
        }
        Ok(Some(chunk))
    }

    /// Waits for the memory with which `kept` can grow by `more_bytes`, up to `kept_bytes_max`.
    pub(super) async fn reserve(
        mut self,
        kept: &mut Vec<u8>,
        more_bytes: usize,
        kept_bytes_max: usize,
    ) -> Result<Self, Problem> {
        let capacity = (kept.len() + more_bytes).next_power_of_two().min(kept_bytes_max);
        if capacity > self.memory.bytes().max(SMALL_BODY_BYTES) {
            let may_wait = matches!(self.payload, Payload::H1 { .. });
            let reserved = reserve_arriving(self.memory, may_wait, capacity, self.limits);
            self.memory = self.timer.count(reserved).await?;
            kept.reserve_exact(capacity.saturating_sub(kept.len()));
        }
        Ok(self)
    }

    /// Returns `kept` with the memory for parsing it, and leaves the payload empty.
    pub(super) async fn finish(
        self,
        mut kept: Vec<u8>,
    ) -> Result<(Bytes, Option<Reservation>), Problem> {
        *self.payload = Payload::None;
        kept.shrink_to_fit();
        let body = Bytes::from(kept);
        if body.len() <= SMALL_BODY_BYTES {
            return Ok((body, None));
        }
        let memory = reserve_decoded(self.memory, body.clone()).await?;
        Ok((body, Some(memory)))
    }
}
