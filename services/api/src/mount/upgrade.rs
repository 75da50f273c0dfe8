//! An upgrade turns an HTTP/1.1 connection into a WebSocket (RFC 6455).

use core::fmt;
use core::pin::pin;

use actix_http::{RequestHead, ws};
use actix_web::dev::Payload;
use actix_web::http::{StatusCode, header};
use actix_web::web::Bytes;
use actix_web::{HttpResponse, HttpResponseBuilder};
use futures_util::StreamExt as _;

use super::{MountRequest, Refusal};
use crate::access::credential::{BEARER_PROTOCOL, subprotocols};
use crate::request::guard::Guard;

/// The bytes that the client of a WebSocket sends.
pub struct ClientBytes {
    payload: Payload,
    guard: Guard,
}

impl ClientBytes {
    /// Returns the next bytes, or `None` if the client has left. Fails once its credential has ended.
    pub async fn read(&mut self) -> Result<Option<Bytes>, Refusal> {
        let next = self.guard.during(pin!(self.payload.next())).await?;
        Ok(next.and_then(Result::ok))
    }

    /// Drops the next bytes, whatever the credential. Returns false if the client has left.
    pub async fn discard(&mut self) -> bool {
        matches!(self.payload.next().await, Some(Ok(_)))
    }
}

impl fmt::Debug for ClientBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientBytes").finish_non_exhaustive()
    }
}

impl MountRequest<'_> {
    /// Accepts the handshake. Returns the response, whose body carries the server's frames, and the client's bytes.
    ///
    /// The connection then has no timeout for reading, so the mount must close a silent one.
    pub fn upgrade(&mut self) -> Result<(HttpResponseBuilder, ClientBytes), Refusal> {
        let mut head = RequestHead::default();
        (head.method, head.headers) = (self.method().clone(), self.headers().clone());
        let mut accepted = ws::handshake(&head).map_err(|error| Refusal {
            status: StatusCode::BAD_REQUEST,
            code: "bad_handshake",
            detail: format!("This address takes only a WebSocket: {error}"),
        })?;
        let mut reply = HttpResponse::SwitchingProtocols();
        reply.upgrade("websocket");
        for (name, value) in accepted.finish().headers() {
            reply.insert_header((name, value));
        }
        // A browser fails the connection unless the server picks one of its subprotocols.
        if subprotocols(self.headers()).any(|it| it == BEARER_PROTOCOL) {
            reply.insert_header((header::SEC_WEBSOCKET_PROTOCOL, BEARER_PROTOCOL));
        }
        let payload = Payload::take(&mut self.inner.payload);
        Ok((reply, ClientBytes { payload, guard: self.inner.guard.clone() }))
    }
}
