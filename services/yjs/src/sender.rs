//! y-websocket opens a socket for each document, but Hocuspocus's providers can share one.
//!
//! So a room reaches an editor through a *sender*, which names the document in each message and can end alone.

use std::sync::Arc;

use actix_http::ws::OpCode;
use actix_web::web::Bytes;
use tokio::sync::SetOnce;

use crate::close::CloseCause;
use crate::message::YjsMessage;
use crate::outbox::{EditorOutbox, OutgoingFrame};

#[derive(Debug)]
pub(crate) struct EditorSender {
    outbox: Arc<EditorOutbox>,
    /// The encoded name of a provider's document. It is empty for y-websocket.
    address: Bytes,
    /// Set if the sender has ended without its socket.
    closed: SetOnce<CloseCause>,
}

impl EditorSender {
    pub(crate) fn new(outbox: &Arc<EditorOutbox>, address: Bytes) -> Arc<Self> {
        Arc::new(Self { outbox: Arc::clone(outbox), address, closed: SetOnce::new() })
    }

    pub(crate) fn is_hocuspocus(&self) -> bool {
        !self.address.is_empty()
    }

    pub(crate) fn is_open(&self) -> bool {
        !self.closed.initialized() && !self.outbox.is_closed()
    }

    pub(crate) fn send(&self, message: &YjsMessage) {
        if self.is_open() {
            self.outbox.send(self.address.clone(), message.encode());
        }
    }

    /// Sends an encoded message whose memory is already counted.
    pub(crate) fn push(&self, payload: Bytes) {
        if self.is_open() {
            let address = self.address.clone();
            self.outbox.push(OutgoingFrame { code: OpCode::Binary, address, payload });
        }
    }

    /// Closes the sender. The first cause counts.
    ///
    /// A provider tries again only on a new socket. So a cause that may pass ends that too.
    pub(crate) fn close(&self, cause: CloseCause) {
        if !self.is_open() {
            return;
        }
        if self.is_hocuspocus() && (cause == CloseCause::Left || cause.is_final()) {
            self.closed.set(cause).ok();
        } else {
            self.outbox.close(cause);
        }
    }

    /// Waits for its end. Returns the cause, unless the whole socket has ended.
    pub(crate) async fn closed(&self) -> Option<&CloseCause> {
        tokio::select! {
            biased;
            cause = self.closed.wait() => Some(cause),
            _ = self.outbox.closed() => None,
        }
    }
}
