//! The send budget bounds the memory of large responses that slow clients have not read yet.
//!
//! Beyond it a read is refused. A write has taken effect, so it is still answered. Responses are sent in
//! chunks, so that the connection does not hold a second copy.

use core::convert::Infallible;
use core::pin::Pin;
use core::task::{Context, Poll};
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::web::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tombolo_actors::SubmitError;

use crate::problem::Problem;
use crate::telemetry::capacity::{Fills, Resource};

/// The size of a chunk. A response that fits in one is not counted.
const CHUNK_BYTES: usize = 32 << 10;

/// The bytes that large responses may hold together.
#[derive(Debug)]
pub(crate) struct SendBudget {
    bytes_max: usize,
    space: Arc<Semaphore>,
}

/// The unsent part of a response.
struct ChunkedBody {
    rest: Bytes,
    /// The reservation ends when the response is sent or the connection closes.
    _reservation: Option<OwnedSemaphorePermit>,
}

impl SendBudget {
    /// Allows `bytes_max` in total, or one response of any size.
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, space: Arc::new(Semaphore::new(bytes_max)) }
    }

    pub(crate) fn resource(&self) -> Resource {
        Resource::bytes(
            "unsent_answers",
            "the long answers that clients have not read",
            "Find the slow clients, or raise http.unsent_bytes_max.",
        )
        .set_by("http.unsent_bytes_max")
        .fills(Fills::InBursts)
        .at(self.bytes_max - self.space.available_permits(), self.bytes_max)
    }

    /// Reserves space for a large response and splits it into chunks.
    pub(crate) fn admit(
        &self,
        reply: HttpResponse,
        is_read: bool,
    ) -> Result<HttpResponse, Problem> {
        let bytes = match reply.body().size() {
            BodySize::Sized(bytes) => usize::try_from(bytes).unwrap_or(usize::MAX),
            BodySize::None | BodySize::Stream => 0,
        };
        if bytes <= CHUNK_BYTES {
            return Ok(reply);
        }
        let bytes = u32::try_from(bytes.min(self.bytes_max)).unwrap_or(u32::MAX);
        let space = Arc::clone(&self.space).try_acquire_many_owned(bytes).ok();
        if space.is_none() && is_read {
            return Err(SubmitError::Overloaded.into());
        }
        Ok(reply.map_body(|_, body| match body.try_into_bytes() {
            Ok(rest) => BoxBody::new(ChunkedBody { rest, _reservation: space }),
            Err(body) => body,
        }))
    }
}

impl MessageBody for ChunkedBody {
    type Error = Infallible;

    fn size(&self) -> BodySize {
        BodySize::Sized(self.rest.len() as u64)
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Infallible>>> {
        let length = self.rest.len().min(CHUNK_BYTES);
        Poll::Ready((length > 0).then(|| Ok(self.rest.split_to(length))))
    }
}

#[cfg(test)]
mod tests {
    use actix_web::body::to_bytes;
    use actix_web::http::StatusCode;

    use super::*;
    use crate::http::route::{Route, Verb};

    fn reply(length: usize) -> HttpResponse {
        HttpResponse::with_body(StatusCode::OK, Bytes::from(vec![7; length]).boxed())
    }

    #[actix_rt::test]
    async fn unsent_responses_are_bounded() {
        let budget = SendBudget::new(3 * CHUNK_BYTES);
        let admit = |length, verb| budget.admit(reply(length), Route::Item.is_read(verb));
        let long = 2 * CHUNK_BYTES + 1;
        let first = admit(long, Verb::Get).unwrap();
        let refused = admit(long, Verb::Get).err().unwrap();
        assert_eq!(refused.entry().code, "overloaded");
        // Writes and small reads are always answered.
        assert!(admit(long, Verb::Patch).is_ok() && admit(CHUNK_BYTES, Verb::Get).is_ok());

        assert_eq!(to_bytes(first.into_body()).await.unwrap(), vec![7; long]);
        drop(admit(long, Verb::Get).unwrap());
        let longest = admit(9 * CHUNK_BYTES, Verb::Get).unwrap();
        assert!(admit(long, Verb::Get).is_err());
        assert_eq!(to_bytes(longest.into_body()).await.unwrap().len(), 9 * CHUNK_BYTES);
    }
}
