//! These fixtures cover forwarded commands with a key, and the record of their replies.

use tombolo_causality::Session;
use tombolo_protocol::{ForwardedRequest, ItemRequest, decode_change, seal};
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, RecordedBody, RecordedReplies, Sending,
};

use super::changes::idempotent_put;
use super::golden;

pub(super) const NAMES: [&str; 3] =
    ["item-request-commands-with-key", "change-with-replies", "change-with-omitted-replies"];

#[test]
fn a_sending_keeps_its_bytes() {
    let sending = Some(Sending { key: IdempotencyKeyHash([7; 16]), number: 2, epoch: 300 });
    let body = b"A2*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n".into();
    let commands = ItemRequest::Commands { table: "redis-0".into(), body, writes: true, sending };
    let request = ForwardedRequest { session: Session::new(), principal: None, request: commands };
    let bytes = golden(NAMES[0], &request.encode().unwrap());
    assert_eq!(ForwardedRequest::decode(&bytes), Ok(request));
}

#[test]
fn recorded_replies_keep_their_bytes() {
    for (name, encoded) in [(NAMES[1], Some(b"*1\r\n:1\r\n"[..].into())), (NAMES[2], None)] {
        let change = idempotent_put(RecordedBody::Replies(RecordedReplies { count: 1, encoded }));
        assert_eq!(change.protocol_min(), 6);
        assert_eq!(decode_change(&golden(name, &seal(change.clone()).unwrap().bytes)), Ok(change));
    }
}
