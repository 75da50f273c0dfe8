//! Speaks etcd's gRPC API, version 3: `KV/Put`, and `KV/Range` of one key.
//!
//! Reads are `serializable`: the contacted member answers without a quorum, like every other store here.

use std::net::SocketAddr;

use anyhow::{Context as _, bail};
use serde_json::Value;

use super::http2::{self, ACK_OR_END, Http2FrameKind, Http2Frames};
use super::{Dialect, StoreReply};
use crate::load::request::Template;
use crate::load::{KeyNumber, WriteNumber, value};

/// The gRPC message prefix: a compression flag and a four-byte length.
const PREFIX_BYTES: usize = 5;
/// The field of a `Range` response that holds the item, if it exists.
const ITEM: u64 = 2;

#[derive(Debug)]
pub(super) struct EtcdDialect {
    put: GrpcCall,
    range: GrpcCall,
    /// The stream of the last request; 0 before the first. Clients' streams are odd.
    stream: u32,
    is_reading: bool,
    /// Acknowledgements to send before the next request.
    confirmations: Vec<u8>,
    sent: Vec<u8>,
}

#[derive(Debug)]
struct GrpcCall {
    headers: Vec<u8>,
    message: Template,
}

impl EtcdDialect {
    pub(super) fn new(server: SocketAddr) -> Self {
        /// Field 7, `serializable`, is true.
        const SERIALIZABLE: [u8; 2] = [7 << 3, 1];
        let key = KeyNumber(0).to_string();
        let value = value(WriteNumber(0));
        let put = [text_field(1, &key), text_field(2, &value)].concat();
        let range = [&text_field(1, &key)[..], &SERIALIZABLE].concat();
        let call = |method: &str, message: &[u8]| GrpcCall {
            headers: http2::grpc_headers(
                &server.to_string(),
                &format!("/etcdserverpb.KV/{method}"),
            ),
            message: Template::new(prefixed(message)),
        };
        Self {
            put: call("Put", &put),
            range: call("Range", &range),
            stream: 0,
            is_reading: false,
            confirmations: Vec::new(),
            sent: Vec::new(),
        }
    }

    fn request(&mut self, is_reading: bool, key: KeyNumber, stamp: WriteNumber) -> &[u8] {
        self.stream += if self.stream == 0 { 1 } else { 2 };
        self.is_reading = is_reading;
        let GrpcCall { headers, message } =
            if is_reading { &mut self.range } else { &mut self.put };
        self.sent.clear();
        self.sent.append(&mut self.confirmations);
        http2::push_request(&mut self.sent, self.stream, headers, message.patch(key, stamp));
        &self.sent
    }
}

impl Dialect for EtcdDialect {
    fn handshake(&mut self) -> Vec<Vec<u8>> {
        vec![http2::opening()]
    }

    fn put(&mut self, key: KeyNumber, stamp: WriteNumber) -> &[u8] {
        self.request(false, key, stamp)
    }

    fn get(&mut self, key: KeyNumber) -> &[u8] {
        self.request(true, key, WriteNumber(0))
    }

    fn answer(&mut self, received: &[u8]) -> anyhow::Result<Option<StoreReply>> {
        let mut frames = Http2Frames(received);
        let mut confirmations = Vec::new();
        let mut message = None;
        let mut is_done = true;
        while let Some(frame) = frames.next() {
            let is_end = match frame.kind {
                Http2FrameKind::Settings if !frame.is_ack_or_end() => {
                    http2::push(&mut confirmations, Http2FrameKind::Settings, ACK_OR_END, 0, &[]);
                    self.stream == 0
                }
                Http2FrameKind::Ping if !frame.is_ack_or_end() => {
                    http2::push(
                        &mut confirmations,
                        Http2FrameKind::Ping,
                        ACK_OR_END,
                        0,
                        frame.content,
                    );
                    false
                }
                Http2FrameKind::Reset | Http2FrameKind::GoAway => {
                    bail!("a request was refused: {frame:?}")
                }
                Http2FrameKind::Data => {
                    message = frame.content.get(PREFIX_BYTES..);
                    false
                }
                Http2FrameKind::Headers if frame.is_ack_or_end() => {
                    // A call that fails is answered without a message.
                    let status = String::from_utf8_lossy(frame.content);
                    let message: &[u8] =
                        message.with_context(|| format!("a request was refused: {status}"))?;
                    is_done = !self.is_reading || field(message, ITEM).is_some();
                    true
                }
                _ => false,
            };
            if is_end {
                self.confirmations.append(&mut confirmations);
                let bytes = received.len() - frames.0.len();
                return Ok(Some(StoreReply { bytes, is_done }));
            }
        }
        Ok(None)
    }

    fn value(&self, answer: &[u8]) -> anyhow::Result<Value> {
        let data = Http2Frames(answer).find(|frame| frame.kind == Http2FrameKind::Data);
        let message = data.and_then(|data| data.content.get(PREFIX_BYTES..));
        let item =
            message.and_then(|message| field(message, ITEM)).context("the key was not found")?;
        let value = field(item, 5).context("the item has no value")?;
        serde_json::from_slice(value).context("the value is not JSON")
    }
}

fn prefixed(message: &[u8]) -> Vec<u8> {
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX).to_be_bytes();
    [&[0][..], &length, message].concat()
}

/// Encodes a string field. The text must be under 128 bytes, so that its length fits one byte.
fn text_field(number: u8, text: &str) -> Vec<u8> {
    let length = u8::try_from(text.len()).unwrap_or(u8::MAX);
    [&[number << 3 | 2, length][..], text.as_bytes()].concat()
}

/// Finds the first length-delimited field `number` in `message`.
fn field(mut message: &[u8], number: u64) -> Option<&[u8]> {
    loop {
        let (tag, rest) = varint(message)?;
        let (content_bytes, rest) = match tag & 7 {
            0 => (0, varint(rest)?.1),
            2 => varint(rest)?,
            _ => return None,
        };
        let (content, rest) = rest.split_at_checked(usize::try_from(content_bytes).ok()?)?;
        if tag == number << 3 | 2 {
            return Some(content);
        }
        message = rest;
    }
}

/// Decodes a varint and returns it with the remaining bytes.
fn varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let length = 1 + bytes.iter().take(10).position(|byte| byte & 0x80 == 0)?;
    let groups = bytes[..length].iter().rev();
    let number = groups.fold(0, |number: u64, group| number << 7 | u64::from(group & 0x7f));
    Some((number, &bytes[length..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn etcd() -> EtcdDialect {
        EtcdDialect::new("127.0.0.1:2379".parse().unwrap())
    }

    fn answered(frames: &[(Http2FrameKind, u8, u32, &[u8])]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (kind, flags, stream, content) in frames {
            http2::push(&mut bytes, *kind, *flags, *stream, content);
        }
        bytes
    }

    #[test]
    fn each_request_has_a_stream_of_its_own_with_headers_and_a_message() {
        let mut etcd = etcd();
        etcd.get(KeyNumber(1));
        let sent = etcd.get(KeyNumber(42)).to_vec();
        let frames: Vec<_> = Http2Frames(&sent).collect();
        assert_eq!(frames.iter().map(|frame| frame.stream).collect::<Vec<_>>(), [3, 3]);
        assert_eq!(frames[1].content, b"\0\0\0\0\x0c\x0a\x08k0000042\x38\x01");
    }

    #[test]
    fn a_ping_is_answered_before_the_next_request() {
        let mut etcd = etcd();
        etcd.put(KeyNumber(1), WriteNumber(1));
        let received = answered(&[
            (Http2FrameKind::Ping, 0, 0, b"12345678"),
            (Http2FrameKind::Headers, 4, 1, b"head"),
            (Http2FrameKind::Data, 0, 1, b"\0\0\0\0\0"),
            (Http2FrameKind::Headers, 5, 1, b"end"),
        ]);
        assert_eq!(etcd.answer(&received[..received.len() - 1]).unwrap(), None);
        let whole = StoreReply { bytes: received.len(), is_done: true };
        assert_eq!(etcd.answer(&received).unwrap(), Some(whole));
        let sent = etcd.put(KeyNumber(1), WriteNumber(2));
        let first = Http2Frames(sent).next().unwrap();
        assert_eq!(
            (first.kind, first.flags, first.content),
            (Http2FrameKind::Ping, 1, &b"12345678"[..])
        );
    }

    #[test]
    fn the_value_is_found_in_its_item_and_none_where_there_is_no_item() {
        let mut etcd = etcd();
        etcd.get(KeyNumber(1));
        let answer = |message: &[u8]| {
            let message = prefixed(message);
            answered(&[
                (Http2FrameKind::Data, 0, 1, &message),
                (Http2FrameKind::Headers, 5, 1, b"end"),
            ])
        };
        // A header of one field, then the item with its key, two numbers and its value.
        let present = answer(b"\x0a\x02\x08\x07\x12\x0b\x0a\x01k\x10\x96\x01\x18\x02\x2a\x01\x37");
        assert!(etcd.answer(&present).unwrap().unwrap().is_done);
        assert_eq!(etcd.value(&present).unwrap(), 7);
        let absent = answer(b"\x0a\x02\x08\x07");
        assert!(!etcd.answer(&absent).unwrap().unwrap().is_done);
    }

    #[test]
    fn an_answer_without_a_message_is_a_refusal() {
        let mut etcd = etcd();
        etcd.put(KeyNumber(1), WriteNumber(1));
        let refusal =
            etcd.answer(&answered(&[(Http2FrameKind::Headers, 5, 1, b"why")])).unwrap_err();
        assert_eq!(refusal.to_string(), "a request was refused: why");
    }
}
