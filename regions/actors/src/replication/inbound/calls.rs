//! Separate tasks answer a peer's table and membership calls.
//!
//! A call waits for durability, which must not delay other frames. One limit covers all of the peer's
//! connections. Calls over it are refused without effect.

use std::sync::Arc;

use tombolo_protocol::Frame;

use crate::host::supervisor::spawn_isolated;
use crate::peers::links::Link;

/// Sends the result of `decided`, or `refused` at once if the peer is at its limit.
pub(super) fn answer(
    link: &Arc<Link>,
    refused: Frame,
    decided: impl Future<Output = Frame> + 'static,
) {
    let Ok(permit) = Arc::clone(&link.calls).try_acquire_owned() else {
        return send(link, refused);
    };
    let link = Arc::clone(link);
    spawn_isolated(async move {
        send(&link, decided.await);
        drop(permit);
    });
}

fn send(link: &Link, answer: Frame) {
    if !link.try_send(answer) {
        tracing::debug!(peer = %link.peer, "cannot send the reply to a table or member change");
    }
}

#[cfg(test)]
mod tests {
    use core::future::{pending, ready};

    use tombolo_causality::RegionId;
    use tombolo_protocol::{TableReply, calls};

    use super::*;
    use crate::peers::links::{CALLS_MAX, Links};

    fn reply(code: &str) -> Frame {
        Frame::TableReply { request: 1, reply: TableReply::Refused { code: code.to_owned() } }
    }

    #[actix_rt::test]
    async fn a_call_over_the_peers_limit_is_refused() {
        let [own, peer] = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        let link = Links::plain(own).add(peer, ("b".to_owned(), 1), None, false);
        let (_, mut sent) = link.open_outbox();
        answer(&link, reply(calls::UNAVAILABLE), ready(reply(calls::MALFORMED)));
        assert_eq!(sent.recv().await, Some(reply(calls::MALFORMED)));
        for _ in 0..CALLS_MAX {
            answer(&link, reply(calls::UNAVAILABLE), pending());
        }
        assert!(sent.try_recv().is_err());
        answer(&link, reply(calls::UNAVAILABLE), ready(reply(calls::MALFORMED)));
        assert_eq!(sent.recv().await, Some(reply(calls::UNAVAILABLE)));
    }
}
