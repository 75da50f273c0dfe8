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

struct BodyWithPayload {
    body: BoxBody,
    _payload: Payload,
}

impl MessageBody for BodyWithPayload {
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

/// Makes `reply` hold `payload`, if any of it is unread.
pub(crate) fn close_if_unread(reply: HttpResponse, payload: Payload) -> HttpResponse {
    match payload {
        Payload::None => reply,
        // HTTP/2 ends only the stream. A held body would stay in memory until the client reads the answer.
        Payload::Stream { .. } if reply.body().size() != BodySize::Stream => reply,
        payload => {
            reply.map_body(|_, body| BoxBody::new(BodyWithPayload { body, _payload: payload }))
        }
    }
}
