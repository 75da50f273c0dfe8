//! A response closes its connection if the request's body was not read to the end.
//!
//! actix-http drains a dropped payload, and a chunked one has no limit or deadline. If the payload is held
//! until the response is sent, it drains only briefly, so that the client sees the response, and closes.

use core::pin::Pin;
use core::task::{Context, Poll};

use actix_web::HttpResponse;
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::Payload;
use actix_web::web::Bytes;

struct HoldingBody<T> {
    body: BoxBody,
    _held: T,
}

impl<T: Unpin> MessageBody for HoldingBody<T> {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Self::Error>>> {
        Pin::new(&mut self.body).poll_next(task)
    }
}

/// Keeps `held` until the body of `reply` has ended.
pub(crate) fn hold(reply: HttpResponse, held: impl Unpin + 'static) -> HttpResponse {
    reply.map_body(|_, body| BoxBody::new(HoldingBody { body, _held: held }))
}

/// Makes `reply` hold `payload`, if any of it is unread.
pub(crate) fn close_if_unread(reply: HttpResponse, payload: Payload) -> HttpResponse {
    match payload {
        Payload::None => reply,
        // HTTP/2 ends only the stream. A held body would stay in memory until the client reads the answer.
        Payload::Stream { .. } if reply.body().size() != BodySize::Stream => reply,
        payload => hold(reply, payload),
    }
}
