//! Implements enough HTTP/2 (RFC 9113) for unary gRPC calls, one stream at a time.
//!
//! Headers are sent as literals and never decoded; the dynamic table is disabled. Flow control is not
//! tracked. The server gets a 2 GiB window, enough for millions of responses. Its own window never runs out,
//! because only one request is in flight.

/// Returns the connection preface, the settings and a large window update.
pub(super) fn opening() -> Vec<u8> {
    const HEADER_TABLE_SIZE: [u8; 6] = [0, 1, 0, 0, 0, 0];
    const ENABLE_PUSH: [u8; 6] = [0, 2, 0, 0, 0, 0];
    const MORE_WINDOW: [u8; 4] = [0x7f, 0, 0, 0];
    let settings = [HEADER_TABLE_SIZE, ENABLE_PUSH].concat();
    let mut opening = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    push(&mut opening, Http2FrameKind::Settings, 0, 0, &settings);
    push(&mut opening, Http2FrameKind::WindowUpdate, 0, 0, &MORE_WINDOW);
    opening
}

/// The kinds of frames that matter here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Http2FrameKind {
    Data = 0,
    Headers = 1,
    Reset = 3,
    Settings = 4,
    Ping = 6,
    GoAway = 7,
    WindowUpdate = 8,
    Other = 0xff,
}

/// The `ACK` flag of settings and pings, which is also the `END_STREAM` flag.
pub(super) const ACK_OR_END: u8 = 1;
const END_HEADERS: u8 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Http2Frame<'a> {
    pub(super) kind: Http2FrameKind,
    pub(super) flags: u8,
    pub(super) stream: u32,
    pub(super) content: &'a [u8],
}

impl Http2Frame<'_> {
    pub(super) fn is_ack_or_end(&self) -> bool {
        self.flags & ACK_OR_END != 0
    }
}

/// Iterates over the complete frames of a buffer, leaving the remainder.
#[derive(Debug)]
pub(super) struct Http2Frames<'a>(pub(super) &'a [u8]);

impl<'a> Iterator for Http2Frames<'a> {
    type Item = Http2Frame<'a>;

    fn next(&mut self) -> Option<Http2Frame<'a>> {
        let ([high, middle, low, kind, flags, stream @ ..], rest) =
            self.0.split_first_chunk::<9>()?;
        let content_bytes = u32::from_be_bytes([0, *high, *middle, *low]);
        let (content, rest) = rest.split_at_checked(usize::try_from(content_bytes).ok()?)?;
        self.0 = rest;
        let kinds = [
            Http2FrameKind::Data,
            Http2FrameKind::Headers,
            Http2FrameKind::Reset,
            Http2FrameKind::Settings,
            Http2FrameKind::Ping,
            Http2FrameKind::GoAway,
            Http2FrameKind::WindowUpdate,
        ];
        let kind =
            kinds.into_iter().find(|known| *known as u8 == *kind).unwrap_or(Http2FrameKind::Other);
        Some(Http2Frame { kind, flags: *flags, stream: u32::from_be_bytes(*stream), content })
    }
}

pub(super) fn push(
    out: &mut Vec<u8>,
    kind: Http2FrameKind,
    flags: u8,
    stream: u32,
    content: &[u8],
) {
    let [_, length @ ..] = u32::try_from(content.len()).unwrap_or(u32::MAX).to_be_bytes();
    out.extend(length);
    out.extend([kind as u8, flags]);
    out.extend(stream.to_be_bytes());
    out.extend(content);
}

/// Appends a request's headers and body to `out`, ending the stream.
pub(super) fn push_request(out: &mut Vec<u8>, stream: u32, headers: &[u8], body: &[u8]) {
    push(out, Http2FrameKind::Headers, END_HEADERS, stream, headers);
    push(out, Http2FrameKind::Data, ACK_OR_END, stream, body);
}

/// Encodes the headers of a gRPC call (RFC 7541), without a dynamic table or Huffman coding.
pub(super) fn grpc_headers(authority: &str, path: &str) -> Vec<u8> {
    /// `:method: POST` and `:scheme: http` in the static table.
    const POST_HTTP: [u8; 2] = [0x83, 0x86];
    /// Names in the static table. The index of `content-type` takes two bytes.
    const AUTHORITY: [u8; 1] = [0x01];
    const PATH: [u8; 1] = [0x04];
    const CONTENT_TYPE: [u8; 2] = [0x0f, 0x10];
    let text = |text: &str| {
        // All lengths here are below 127, so each takes one byte.
        let length = u8::try_from(text.len()).unwrap_or(u8::MAX);
        [&[length][..], text.as_bytes()].concat()
    };
    let mut headers = POST_HTTP.to_vec();
    headers.extend([&AUTHORITY[..], &text(authority)].concat());
    headers.extend([&PATH[..], &text(path)].concat());
    headers.extend([&CONTENT_TYPE[..], &text("application/grpc")].concat());
    headers.extend([&[0][..], &text("te"), &text("trailers")].concat());
    headers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_read_as_they_are_written_and_half_a_frame_is_left() {
        let mut bytes = Vec::new();
        push_request(&mut bytes, 5, b"head", b"body");
        push(&mut bytes, Http2FrameKind::Ping, 0, 0, b"12345678");
        let whole = bytes.len();
        bytes.extend([0, 0, 9, 0]);
        let mut frames = Http2Frames(&bytes);
        let expected = [
            (Http2FrameKind::Headers, END_HEADERS, 5, &b"head"[..]),
            (Http2FrameKind::Data, ACK_OR_END, 5, b"body"),
            (Http2FrameKind::Ping, 0, 0, b"12345678"),
        ];
        for (kind, flags, stream, content) in expected {
            assert_eq!(frames.next(), Some(Http2Frame { kind, flags, stream, content }));
        }
        assert_eq!(frames.next(), None);
        assert_eq!(frames.0, &bytes[whole..]);
    }

    #[test]
    fn headers_are_literals_with_static_names() {
        let expected = b"\x83\x86\x01\x01a\x04\x02/b\x0f\x10\x10application/grpc\
                         \0\x02te\x08trailers";
        assert_eq!(grpc_headers("a", "/b"), expected);
    }
}
