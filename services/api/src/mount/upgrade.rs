//! An upgrade turns an HTTP/1.1 connection into a WebSocket (RFC 6455).

use actix_http::{RequestHead, ws};
use actix_web::dev::Payload;
use actix_web::http::{StatusCode, header};
use actix_web::{HttpResponse, HttpResponseBuilder};

use super::{MountRequest, Refusal};
use crate::access::credential::{BEARER_PROTOCOL, subprotocols};

impl MountRequest<'_> {
    /// Accepts the handshake. Returns the response, whose body carries the server's frames, and the client's bytes.
    ///
    /// The connection then has no timeout for reading, so the mount must close a silent one.
    pub fn upgrade(&mut self) -> Result<(HttpResponseBuilder, Payload), Refusal> {
        self.check_origin().map_err(|problem| self.refuse(problem))?;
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
        Ok((reply, self.inner.payload.take()))
    }
}
