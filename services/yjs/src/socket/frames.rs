//! A client can announce a frame of 4 GiB, or send fragments without end.
//!
//! So this decoder joins bytes into frames, and fragments into messages, within a limit. It tells the memory that
//! a message needs before that has arrived.

use core::mem::take;

use actix_http::ws::{Codec, Frame, Item};
use actix_web::web::{Bytes, BytesMut};
use tokio_util::codec::Decoder;

use crate::close::CloseCause;
use crate::inbox::SHORT_MESSAGE_BYTES;

/// The second byte of a masked frame whose length follows in 64 bits (RFC 6455, 5.2).
const MASKED_AND_LONG: u8 = 0xff;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum SocketMessage {
    Binary(Bytes),
    Ping(Bytes),
}

pub(super) struct FrameDecoder {
    codec: Codec,
    bytes_max: usize,
    unread: BytesMut,
    fragments: BytesMut,
}

impl FrameDecoder {
    pub(super) fn new(bytes_max: usize) -> Self {
        let codec = Codec::new().max_size(bytes_max);
        Self { codec, bytes_max, unread: BytesMut::new(), fragments: BytesMut::new() }
    }

    /// Changes the limit between two messages. It cannot rise above the first one.
    pub(super) fn set_limit(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    pub(super) fn extend(&mut self, chunk: &[u8]) {
        self.unread.extend_from_slice(chunk);
    }

    /// Returns the size of the unfinished message, with all of its current frame.
    pub(super) fn bytes(&self) -> usize {
        self.fragments.len() + long_frame_length(&self.unread).unwrap_or(self.unread.len())
    }

    /// Returns the next ping or whole message, or `None` if that needs more bytes.
    pub(super) fn next(&mut self) -> Result<Option<SocketMessage>, CloseCause> {
        let incoming = self.decode()?;
        let is_long = matches!(&incoming, Some(SocketMessage::Binary(bytes)) if bytes.len() > SHORT_MESSAGE_BYTES);
        if is_long || self.unread.is_empty() {
            // An idle socket keeps no buffer, and the next message does not keep that of a long one.
            self.unread = BytesMut::from(&self.unread[..]);
        }
        Ok(incoming)
    }

    fn decode(&mut self) -> Result<Option<SocketMessage>, CloseCause> {
        loop {
            // The codec knows neither the current limit nor the earlier fragments.
            if let Some(length) = long_frame_length(&self.unread) {
                self.check_size(length)?;
            }
            let frame = self.codec.decode(&mut self.unread);
            let Some(frame) = frame.map_err(|error| CloseCause::Frame(error.to_string()))? else {
                return Ok(None);
            };
            match frame {
                Frame::Binary(bytes) => return Ok(Some(SocketMessage::Binary(bytes))),
                Frame::Ping(bytes) => return Ok(Some(SocketMessage::Ping(bytes))),
                Frame::Pong(_) => {}
                Frame::Close(_) => return Err(CloseCause::Left),
                Frame::Text(_) | Frame::Continuation(Item::FirstText(_)) => {
                    return Err(CloseCause::Text);
                }
                Frame::Continuation(Item::FirstBinary(bytes) | Item::Continue(bytes)) => {
                    self.add_fragment(&bytes)?;
                }
                Frame::Continuation(Item::Last(bytes)) => {
                    self.add_fragment(&bytes)?;
                    return Ok(Some(SocketMessage::Binary(take(&mut self.fragments).freeze())));
                }
            }
        }
    }

    fn add_fragment(&mut self, bytes: &[u8]) -> Result<(), CloseCause> {
        self.check_size(bytes.len())?;
        self.fragments.extend_from_slice(bytes);
        Ok(())
    }

    fn check_size(&self, bytes: usize) -> Result<(), CloseCause> {
        if bytes > self.bytes_max - self.fragments.len() {
            return Err(CloseCause::TooLarge { what: "message", bytes_max: self.bytes_max });
        }
        Ok(())
    }
}

/// Returns the length that the frame at the start of `bytes` announces, if it does so in 64 bits.
fn long_frame_length(bytes: &[u8]) -> Option<usize> {
    let [_opcode, MASKED_AND_LONG, rest @ ..] = bytes else { return None };
    let length = u64::from_be_bytes(*rest.first_chunk()?);
    Some(usize::try_from(length).unwrap_or(usize::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decodes messages of up to three bytes, which arrive a byte at a time.
    fn decode(bytes: &[u8]) -> Result<Vec<SocketMessage>, CloseCause> {
        let mut frames = FrameDecoder::new(3);
        let mut decoded = Vec::new();
        for &byte in bytes {
            frames.extend(&[byte]);
            decoded.extend(frames.next()?);
        }
        Ok(decoded)
    }

    #[test]
    fn fragments_are_joined_around_a_ping() {
        let decoded = decode(b"\x02\x82\0\0\0\0ab\x89\x81\0\0\0\0p\x80\x81\0\0\0\0c");
        assert_eq!(
            decoded,
            Ok(vec![SocketMessage::Ping("p".into()), SocketMessage::Binary("abc".into())])
        );
    }

    #[test]
    fn a_long_message_is_refused_before_it_has_arrived() {
        let refused = Err(CloseCause::TooLarge { what: "message", bytes_max: 3 });
        assert_eq!(decode(b"\x82\xff\0\0\0\x01\0\0\0\0"), refused);
        assert_eq!(decode(b"\x02\x82\0\0\0\0ab\x00\x82\0\0\0\0cd"), refused);
    }
}
