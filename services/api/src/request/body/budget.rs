//! The body budget bounds the memory of requests, from their first byte to their answer.
//!
//! A body reserves its length before it is read, and its decoded size before it is parsed. The two come from
//! separate pools, so no requests wait for each other in a circle. One that exceeds a pool runs alone.

use core::time::Duration;
use std::sync::Arc;

use actix_web::dev::Payload;
use actix_web::http::header::HeaderMap;
use actix_web::web::Bytes;
use prometheus::IntCounter;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;
use tombolo_actors::SubmitError;
use tombolo_settings::MemoryShares;

use super::{BodyLimits, declared_length};
use crate::problem::Problem;
use crate::telemetry::capacity::{Fills, Resource};

/// A body up to this size counts as part of its connection.
const SMALL_BODY_BYTES: usize = 2 << 10;
/// An upload up to this size arrives in about the time of any other body.
const SHORT_UPLOAD_BYTES: usize = 256 << 10;
/// The longest wait for room in a pool.
const ROOM_WAIT_MAX: Duration = Duration::from_secs(2);
/// A value is held as the body, the item, the change and the answer.
const COPIES: usize = 4;
/// The memory of a document's field or a set's element, beside its text.
const ELEMENT_BYTES: usize = 512;

/// The memory that requests may hold together.
#[derive(Debug)]
pub(crate) struct BodyBudget {
    arriving: MemoryPool,
    /// The half of `arriving` that long uploads may hold. They can take minutes.
    uploading: MemoryPool,
    decoded: MemoryPool,
}

#[derive(Debug)]
struct MemoryPool {
    bytes_max: usize,
    room: Arc<Semaphore>,
    refused: IntCounter,
}

impl BodyBudget {
    pub(crate) fn new(shares: MemoryShares, refused: &IntCounter) -> Self {
        Self {
            arriving: MemoryPool::new(shares.arriving_bytes, refused),
            uploading: MemoryPool::new(shares.arriving_bytes / 2, refused),
            decoded: MemoryPool::new(shares.decoded_bytes, refused),
        }
    }

    pub(crate) fn resources(&self) -> [Resource; 2] {
        [
            self.arriving.resource("arriving_bodies", "the bodies that are arriving"),
            self.decoded.resource("decoded_requests", "the memory of running requests"),
        ]
    }

    /// Reads the whole body once there is room. The caller keeps the reservation until it has answered.
    pub(crate) async fn read(
        &self,
        headers: &HeaderMap,
        payload: &mut Payload,
        limits: BodyLimits,
    ) -> Result<(Bytes, Option<OwnedSemaphorePermit>), Problem> {
        let length = declared_length(headers, limits)?.unwrap_or(limits.bytes_max);
        let _arriving = match payload {
            _ if length <= SMALL_BODY_BYTES => None,
            Payload::None => None,
            Payload::H1 { .. } => Some(self.admit(length, limits, ROOM_WAIT_MAX).await?),
            // An unread stream of HTTP/2 would fill the window that it shares with those that have room.
            Payload::Stream { .. } => Some(self.admit(length, limits, Duration::ZERO).await?),
        };
        let body = super::read(headers, payload, limits).await?;
        if body.len() <= SMALL_BODY_BYTES {
            return Ok((body, None));
        }
        let reservation = self.decoded.reserve(decoded_bytes(&body), ROOM_WAIT_MAX).await?;
        Ok((body, Some(reservation)))
    }

    async fn admit(
        &self,
        length: usize,
        limits: BodyLimits,
        wait: Duration,
    ) -> Result<(OwnedSemaphorePermit, Option<OwnedSemaphorePermit>), Problem> {
        let is_long = limits.is_upload && length > SHORT_UPLOAD_BYTES;
        let upload = if is_long { Some(self.uploading.reserve(length, wait).await?) } else { None };
        let bytes = upload.as_ref().map_or(length, OwnedSemaphorePermit::num_permits);
        Ok((self.arriving.reserve(bytes, wait).await?, upload))
    }
}

impl MemoryPool {
    fn new(bytes_max: usize, refused: &IntCounter) -> Self {
        let bytes_max = bytes_max.min(Semaphore::MAX_PERMITS);
        Self { bytes_max, room: Arc::new(Semaphore::new(bytes_max)), refused: refused.clone() }
    }

    fn resource(&self, name: &'static str, description: &'static str) -> Resource {
        let remedy = "Send fewer large requests at once, or give the region more memory.";
        Resource::bytes(name, description, remedy)
            .set_by("region.memory_bytes_max")
            .fills(Fills::InBursts)
            .at(self.bytes_max - self.room.available_permits(), self.bytes_max)
    }

    async fn reserve(&self, bytes: usize, wait: Duration) -> Result<OwnedSemaphorePermit, Problem> {
        let bytes = u32::try_from(bytes.min(self.bytes_max)).unwrap_or(u32::MAX);
        if let Ok(reservation) = Arc::clone(&self.room).try_acquire_many_owned(bytes) {
            return Ok(reservation);
        }
        let waited =
            Box::pin(timeout(wait, Arc::clone(&self.room).acquire_many_owned(bytes))).await;
        waited.ok().and_then(Result::ok).ok_or_else(|| {
            self.refused.inc();
            SubmitError::Overloaded.into()
        })
    }
}

/// Estimates the memory of a decoded body. Punctuation within strings only raises the estimate.
fn decoded_bytes(json: &[u8]) -> usize {
    // A body that is not UTF-8 is never decoded.
    let text = str::from_utf8(json).unwrap_or_default();
    let count = |byte| memchr::memchr_iter(byte, text.as_bytes()).count();
    let elements = count(b',') + count(b'{');
    COPIES * json.len() + ELEMENT_BYTES * elements
}

#[cfg(test)]
mod tests {
    use super::*;

    #[actix_rt::test]
    async fn a_large_body_waits_for_room_and_is_then_refused() {
        let refused = IntCounter::new("refused", "Refusals.").unwrap();
        let budget = BodyBudget {
            arriving: MemoryPool::new(1 << 20, &refused),
            uploading: MemoryPool::new(1 << 19, &refused),
            decoded: MemoryPool::new(100_000, &refused),
        };
        let limits =
            BodyLimits { bytes_max: 100_000, timeout: Duration::from_secs(10), is_upload: false };
        let read = async |byte: u8, length: usize| {
            let mut payload = Payload::from(vec![byte; length]);
            budget.read(&HeaderMap::new(), &mut payload, limits).await
        };
        // Its many elements exceed the pool, so it runs alone.
        let first = read(b',', 3_000).await.unwrap();
        assert_eq!(read(b'x', 3_000).await.unwrap_err().entry().code, "overloaded");
        assert!(read(b'x', SMALL_BODY_BYTES).await.is_ok());

        let (second, ()) = tokio::join!(read(b'x', 3_000), async { drop(first) });
        assert_eq!(second.unwrap().1.unwrap().num_permits(), 12_000);
        assert_eq!(refused.get(), 1);

        // Long uploads leave room for other bodies.
        let upload =
            |length| budget.admit(length, BodyLimits { is_upload: true, ..limits }, Duration::ZERO);
        let _first = upload(8 << 20).await.unwrap();
        assert!(upload(SHORT_UPLOAD_BYTES + 1).await.is_err());
        assert!(upload(SHORT_UPLOAD_BYTES).await.is_ok());
    }
}
