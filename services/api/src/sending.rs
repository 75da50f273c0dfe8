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
use crate::route::Verb;

/// The size of a chunk. A response that fits in one is not counted.
const PORTION_BYTES: usize = 32 << 10;

/// The bytes that large responses may hold together.
#[derive(Debug)]
pub(crate) struct Sending {
    bytes_max: usize,
    room: Arc<Semaphore>,
}

/// The unsent part of a response.
struct Portions {
    rest: Bytes,
    /// The reservation ends when the response is sent or the connection closes.
    _room: Option<OwnedSemaphorePermit>,
}

impl Sending {
    /// Allows `bytes_max` in total, or one response of any size.
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, room: Arc::new(Semaphore::new(bytes_max)) }
    }

    /// Reserves space for a large response and splits it into chunks.
    pub(crate) fn begin(&self, reply: HttpResponse, verb: Verb) -> Result<HttpResponse, Problem> {
        let bytes = match reply.body().size() {
            BodySize::Sized(bytes) => usize::try_from(bytes).unwrap_or(usize::MAX),
            BodySize::None | BodySize::Stream => 0,
        };
        if bytes <= PORTION_BYTES {
            return Ok(reply);
        }
        let bytes = u32::try_from(bytes.min(self.bytes_max)).unwrap_or(u32::MAX);
        let room = Arc::clone(&self.room).try_acquire_many_owned(bytes).ok();
        if room.is_none() && verb.is_safe() {
            return Err(SubmitError::Overloaded.into());
        }
        Ok(reply.map_body(|_, body| match body.try_into_bytes() {
            Ok(rest) => BoxBody::new(Portions { rest, _room: room }),
            Err(body) => body,
        }))
    }
}

impl MessageBody for Portions {
    type Error = Infallible;

    fn size(&self) -> BodySize {
        BodySize::Sized(self.rest.len() as u64)
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Infallible>>> {
        let length = self.rest.len().min(PORTION_BYTES);
        Poll::Ready((length > 0).then(|| Ok(self.rest.split_to(length))))
    }
}

#[cfg(test)]
mod tests {
    use actix_web::body::to_bytes;
    use actix_web::http::StatusCode;

    use super::*;

    fn reply(length: usize) -> HttpResponse {
        HttpResponse::with_body(StatusCode::OK, Bytes::from(vec![7; length]).boxed())
    }

    #[actix_rt::test]
    async fn what_clients_have_yet_to_take_is_bounded() {
        let sending = Sending::new(3 * PORTION_BYTES);
        let begin = |length, verb| sending.begin(reply(length), verb);
        let long = 2 * PORTION_BYTES + 1;
        let first = begin(long, Verb::Get).unwrap();
        let refused = begin(long, Verb::Get).err().unwrap();
        assert_eq!(refused.entry().code, "overloaded");
        // Writes and small reads are always answered.
        assert!(begin(long, Verb::Patch).is_ok() && begin(PORTION_BYTES, Verb::Get).is_ok());

        assert_eq!(to_bytes(first.into_body()).await.unwrap(), vec![7; long]);
        drop(begin(long, Verb::Get).unwrap());
        let longest = begin(9 * PORTION_BYTES, Verb::Get).unwrap();
        assert!(begin(long, Verb::Get).is_err());
        assert_eq!(to_bytes(longest.into_body()).await.unwrap().len(), 9 * PORTION_BYTES);
    }
}
