//! `MGET` of thirty long values shares their bytes with the keys. Encoding it at once would copy them all, and hold up
//! the other clients of its thread. So an encoder gives out replies in pieces, as fast as their client reads.

use std::collections::VecDeque;
use std::vec::IntoIter;

use crate::reply::write_header;
use crate::{Bytes, LINE_BREAK, Protocol, Reply};

/// The replies that are not encoded yet.
#[derive(Debug, Default)]
pub struct ReplyEncoder {
    parts: VecDeque<(Unencoded, Protocol)>,
}

#[derive(Debug)]
enum Unencoded {
    Whole(Reply),
    Elements(IntoIter<Reply>),
    /// Elements of which every two form an array.
    Pairs(IntoIter<Reply>),
    String {
        bytes: Bytes,
        start: usize,
    },
}

impl ReplyEncoder {
    /// Adds a reply after the others.
    pub fn push(&mut self, reply: Reply, protocol: Protocol) {
        self.parts.push_back((Unencoded::Whole(reply), protocol));
    }

    /// True if everything is encoded.
    pub fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    /// Appends the next bytes, until `out` has at least `length` or nothing is left.
    pub fn fill(&mut self, out: &mut Vec<u8>, length: usize) {
        while out.len() < length
            && let Some((part, protocol)) = self.parts.pop_front()
        {
            let mut put_back = |part| self.parts.push_front((part, protocol));
            let next = match part {
                Unencoded::Whole(reply) => Some(reply),
                Unencoded::Elements(mut rest) => {
                    rest.next().inspect(|_| put_back(Unencoded::Elements(rest)))
                }
                Unencoded::Pairs(mut rest) => {
                    if rest.len() > 0 && rest.len().is_multiple_of(2) {
                        write_header(b"*", 2, out);
                    }
                    rest.next().inspect(|_| put_back(Unencoded::Pairs(rest)))
                }
                Unencoded::String { bytes, start } => {
                    let end = bytes.len().min(start + length - out.len());
                    out.extend_from_slice(&bytes[start..end]);
                    if end < bytes.len() {
                        put_back(Unencoded::String { bytes, start: end });
                    } else {
                        out.extend_from_slice(LINE_BREAK);
                    }
                    None
                }
            };
            if let Some(rest) = next.and_then(|reply| begin(reply, protocol, out)) {
                put_back(rest);
            }
        }
    }
}

/// Appends the start of `reply`, and returns its rest.
fn begin(reply: Reply, protocol: Protocol, out: &mut Vec<u8>) -> Option<Unencoded> {
    if let Reply::Bulk(bytes) = reply {
        write_header(b"$", bytes.len() as u64, out);
        return Some(Unencoded::String { bytes, start: 0 });
    }
    reply.encode_head(protocol, out);
    let nests_pairs = reply.nests_pairs(protocol);
    match reply {
        Reply::Pairs(elements) | Reply::Keyed(elements) if nests_pairs => {
            Some(Unencoded::Pairs(elements.into_iter()))
        }
        Reply::Array(elements)
        | Reply::Set(elements)
        | Reply::Map(elements)
        | Reply::Pairs(elements)
        | Reply::Keyed(elements)
        | Reply::Push(elements) => Some(Unencoded::Elements(elements.into_iter())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_pieces_add_up_to_the_whole_encoding() {
        let four = vec![Reply::bulk([b'x'; 100]), Reply::Double(1.5), Reply::bulk(""), Reply::Null];
        let kinds = [Reply::Array, Reply::Set, Reply::Map, Reply::Pairs, Reply::Keyed, Reply::Push];
        let reply = Reply::Array(
            kinds.iter().flat_map(|kind| [kind(four.clone()), kind(Vec::new())]).collect(),
        );
        for length in 1..40 {
            let mut encoder = ReplyEncoder::default();
            let mut whole = Vec::new();
            for protocol in [Protocol::Resp2, Protocol::Resp3] {
                reply.encode(protocol, &mut whole);
                encoder.push(reply.clone(), protocol);
            }
            let mut joined = Vec::new();
            while !encoder.is_empty() {
                let mut piece = Vec::new();
                encoder.fill(&mut piece, length);
                assert!(piece.len() < length + 16);
                joined.extend(piece);
            }
            assert_eq!(joined, whole);
        }
    }
}
