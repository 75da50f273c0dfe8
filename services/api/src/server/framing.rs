//! Framing tracks request boundaries on an HTTP/1 connection, to detect an incomplete head.
//!
//! It follows heads, `Content-Length`, chunks and trailers, and buffers at most the start of one line. It
//! refuses nothing: actix-http parses the same bytes and closes the connection on invalid HTTP.

use core::mem::take;

use memchr::memchr;

/// The buffered length of a line that arrives in parts. It suffices for the relevant headers.
const KEPT_LINE_BYTES: usize = 128;

/// The end of trailers. Its first half ends the line before them. actix-http refuses a `\n` alone there.
const TRAILERS_END: &[u8] = b"\r\n\r\n";

/// The position in a stream of requests. Begins before the first one.
#[derive(Debug, Default)]
pub(super) struct Framing {
    /// The number of body bytes before `next`.
    body_left: u64,
    next: NextPart,
    /// The beginning of the current line, if it arrived in parts.
    line: Vec<u8>,
    heads: u64,
    head_bytes: usize,
    /// The length that the last head declares for its body.
    declared_bytes: u64,
}

/// The part of a request to which the next bytes belong.
#[derive(Clone, Copy, Debug)]
enum NextPart {
    /// A new request. At most empty lines have arrived.
    Request {
        has_empty_lines: bool,
    },
    Head(BodyFraming),
    ChunkSize,
    /// Trailers. `matched` bytes of [`TRAILERS_END`] have arrived.
    Trailers {
        matched: usize,
    },
    /// An unknown part, because the line with a body's length was truncated.
    Lost,
}

/// The body's framing, as the head declares it.
#[derive(Clone, Copy, Debug)]
enum BodyFraming {
    Bytes(u64),
    Chunks,
}

impl Default for NextPart {
    fn default() -> Self {
        Self::Request { has_empty_lines: false }
    }
}

impl Framing {
    /// Returns true within a head. It stays true once the position is lost, so the connection times out.
    pub(super) fn is_within_head(&self) -> bool {
        matches!(self.next, NextPart::Head(_) | NextPart::Lost)
    }

    /// Returns true if only empty lines have followed the last request (RFC 9112, section 2.2).
    pub(super) fn is_after_empty_lines(&self) -> bool {
        matches!(self.next, NextPart::Request { has_empty_lines: true })
    }

    /// Returns the number of complete heads.
    pub(super) fn heads(&self) -> u64 {
        self.heads
    }

    /// Returns true if the last head declares the length of a body, and all of that has arrived.
    pub(super) fn has_whole_body(&self) -> bool {
        self.declared_bytes > 0 && self.body_left == 0
    }

    /// Returns the bytes since the last complete head that belong to no body.
    pub(super) fn head_bytes(&self) -> usize {
        self.head_bytes
    }

    /// Consumes `bytes`, up to a request that may not begin after so many heads. Returns whether a head began or ended.
    pub(super) fn advance_while(
        &mut self,
        bytes: &mut &[u8],
        mut may_begin: impl FnMut(u64) -> bool,
    ) -> bool {
        let mut has_changed = false;
        loop {
            let skipped = usize::try_from(self.body_left).unwrap_or(usize::MAX).min(bytes.len());
            self.body_left -= skipped as u64;
            *bytes = &bytes[skipped..];
            let Some((first, after_first)) = bytes.split_first() else { return has_changed };
            match &mut self.next {
                NextPart::Request { has_empty_lines } if matches!(first, b'\r' | b'\n') => {
                    *has_empty_lines = true;
                    self.head_bytes += 1;
                    *bytes = after_first;
                }
                NextPart::Request { .. } if !may_begin(self.heads) => return has_changed,
                NextPart::Request { .. } => {
                    self.next = NextPart::Head(BodyFraming::Bytes(0));
                    has_changed = true;
                }
                NextPart::Trailers { matched } => {
                    *matched = match first {
                        byte if *byte == TRAILERS_END[*matched] => *matched + 1,
                        b'\r' => 1,
                        _ => 0,
                    };
                    if *matched == TRAILERS_END.len() {
                        self.next = NextPart::default();
                    }
                    *bytes = after_first;
                }
                NextPart::Lost => self.head_bytes += take(bytes).len(),
                NextPart::Head(_) | NextPart::ChunkSize => {
                    let end = memchr(b'\n', bytes);
                    let (line, rest) = bytes.split_at(end.map_or(bytes.len(), |end| end + 1));
                    *bytes = rest;
                    if self.is_within_head() {
                        self.head_bytes += line.len();
                    }
                    if self.advance_line(line, end.is_some()) {
                        self.heads += 1;
                        self.head_bytes = 0;
                        has_changed = true;
                    }
                }
            }
        }
    }

    /// Consumes a line or a part of one. Returns true if it ended a head.
    fn advance_line(&mut self, part: &[u8], is_end: bool) -> bool {
        if is_end && self.line.is_empty() {
            return self.end_line(part.trim_ascii_end(), false);
        }
        let space = KEPT_LINE_BYTES - self.line.len();
        self.line.extend_from_slice(&part[..part.len().min(space)]);
        if !is_end {
            return false;
        }
        let line = take(&mut self.line);
        self.end_line(line.trim_ascii_end(), line.len() == KEPT_LINE_BYTES)
    }

    /// Consumes a finished line, which may be truncated. Returns true if it ended a head.
    fn end_line(&mut self, line: &[u8], is_truncated: bool) -> bool {
        match &mut self.next {
            NextPart::Head(body) if !line.is_empty() => {
                if let Some(length) = value(line, b"content-length") {
                    *body = BodyFraming::Bytes(number(length, 10));
                    if is_truncated {
                        self.next = NextPart::Lost;
                    }
                } else if value(line, b"transfer-encoding").is_some() {
                    *body = BodyFraming::Chunks;
                }
                false
            }
            NextPart::Head(BodyFraming::Bytes(length)) => {
                self.body_left = *length;
                self.declared_bytes = *length;
                self.next = NextPart::default();
                true
            }
            NextPart::Head(BodyFraming::Chunks) => {
                self.declared_bytes = 0;
                self.next = NextPart::ChunkSize;
                true
            }
            NextPart::ChunkSize => {
                let mut parts = line.split(|byte| *byte == b';');
                let size = number(parts.next().unwrap_or_default(), 16);
                if is_truncated && parts.next().is_none() {
                    self.next = NextPart::Lost;
                } else if size == 0 {
                    self.next = NextPart::Trailers { matched: TRAILERS_END.len() / 2 };
                } else {
                    // A line end follows the chunk.
                    self.body_left = size.saturating_add(2);
                }
                false
            }
            NextPart::Request { .. } | NextPart::Trailers { .. } | NextPart::Lost => false,
        }
    }
}

/// Returns the header's value if `line` has the header `name`.
fn value<'a>(line: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    let (found, value) = line.split_at_checked(name.len())?;
    value.strip_prefix(b":").filter(|_| found.eq_ignore_ascii_case(name))
}

/// Parses a number. Invalid text counts as 0, because actix-http closes the connection for it.
fn number(digits: &[u8], radix: u32) -> u64 {
    let digits = str::from_utf8(digits.trim_ascii()).unwrap_or_default();
    u64::from_str_radix(digits, radix).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUESTS: [&str; 6] = [
        "GET / HTTP/1.1\r\nHost: a\r\n\r\n",
        "PUT /k HTTP/1.1\r\nHost: a\r\nContent-Length: 12\r\n\r\nGET / HTTP\r\n",
        "PUT /k HTTP/1.1\r\ntransfer-encoding: chunked\r\n\r\nA;x=1\r\nGET / HTTP\r\n2\r\n\r\n\r\n0\r\n\r\n",
        "PUT /k HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX: y\n\r\nContent-Length: 9\r\n\r\n",
        "\r\nDELETE /k HTTP/1.1\ncontent-length:0\n\n",
        "POST / HTTP/1.1\r\nCONTENT-LENGTH: 3\r\nA: b\r\n\r\n\r\n\r",
    ];

    impl Framing {
        fn advance(&mut self, mut bytes: &[u8]) -> bool {
            self.advance_while(&mut bytes, |_| true)
        }
    }

    /// Counts the starts and ends of heads, and records for each position whether it is within one.
    fn positions(request: &str) -> (usize, Vec<bool>) {
        let mut framing = Framing::default();
        let mut changes = 0;
        let mut within = vec![framing.is_within_head()];
        for byte in request.as_bytes() {
            changes += usize::from(framing.advance(&[*byte]));
            within.push(framing.is_within_head());
        }
        (changes, within)
    }

    #[test]
    fn one_head_of_each_request_is_seen_and_nothing_else() {
        for request in REQUESTS {
            let (changes, within) = positions(request);
            assert_eq!(changes, 2, "{request:?}");
            // The head runs from its first byte to the empty line.
            let begin = request.len() - request.trim_start().len();
            let blank = if request.contains("\n\n") { "\n\n" } else { "\r\n\r\n" };
            let end = request.find(blank).unwrap() + blank.len();
            for (position, within) in within.into_iter().enumerate() {
                assert_eq!(within, begin < position && position < end, "{request:?} at {position}");
            }
        }
    }

    #[test]
    fn a_body_is_whole_only_at_the_end_of_a_declared_length() {
        let mut framing = Framing::default();
        for (request, is_declared) in
            REQUESTS.into_iter().zip([false, true, false, false, false, true])
        {
            let (start, end) = request.as_bytes().split_at(request.len() - 1);
            let heads = framing.heads();
            framing.advance(start);
            assert!(!framing.has_whole_body() || framing.heads() == heads, "{request:?}");
            framing.advance(end);
            assert_eq!(framing.has_whole_body(), is_declared, "{request:?}");
        }
    }

    #[test]
    fn requests_that_arrive_together_end_where_they_end_alone() {
        let all = REQUESTS.concat();
        for cut in 0..=all.len() {
            let (first, rest) = all.as_bytes().split_at(cut);
            let mut framing = Framing::default();
            framing.advance(first);
            framing.advance(rest);
            assert!(!framing.is_within_head(), "cut at {cut}");
            assert!(framing.advance(b"G") && framing.is_within_head(), "cut at {cut}");
        }
    }

    #[test]
    fn empty_lines_are_part_of_no_request() {
        let mut framing = Framing::default();
        framing.advance(REQUESTS[1].as_bytes());
        assert!(!framing.is_after_empty_lines());
        for part in [&b"\r"[..], b"\n", b"\n\r\n"] {
            assert!(!framing.advance(part));
            assert!(framing.is_after_empty_lines() && !framing.is_within_head());
        }
        assert!(framing.advance(b"\r\nG"));
        assert!(!framing.is_after_empty_lines() && framing.is_within_head());
    }

    #[test]
    fn a_length_that_was_cut_leaves_the_connection_within_a_head() {
        let zeros = "0".repeat(KEPT_LINE_BYTES);
        let spaces = " ".repeat(KEPT_LINE_BYTES);
        let chunked = "PUT /k HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
        for (request, is_lost) in [
            (format!("PUT /k HTTP/1.1\r\nContent-Length: {zeros}5\r\n\r\n12345"), true),
            (format!("PUT /k HTTP/1.1\r\nContent-Length: {spaces}5\r\n\r\n12345"), true),
            (format!("{chunked}{zeros}5\r\n12345\r\n0\r\n\r\n"), true),
            // The truncated parts hold no length.
            (format!("{chunked}5;x={zeros}\r\n12345\r\n0\r\nX: {zeros}\r\n\r\n"), false),
            (format!("GET / HTTP/1.1\r\nX: {zeros}\r\n\r\n"), false),
        ] {
            let (_, within) = positions(&request);
            assert_eq!(within.last(), Some(&is_lost), "{request:?}");
            // A line that arrives at once is read to its end.
            let mut framing = Framing::default();
            assert!(
                framing.advance(request.as_bytes()) && !framing.is_within_head(),
                "{request:?}"
            );
        }
    }

    #[test]
    fn a_long_line_is_not_kept() {
        let mut framing = Framing::default();
        framing.advance(b"GET /");
        for _ in 0..100 {
            framing.advance(&[b'x'; 1_000]);
        }
        assert!(framing.is_within_head() && framing.line.len() == KEPT_LINE_BYTES);
        assert!(framing.advance(b" HTTP/1.1\r\n\r\n"));
    }
}
