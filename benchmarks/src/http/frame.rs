//! Finds the end of an HTTP response.
//!
//! Parsing restarts with each piece that arrives. Responses under load arrive in one piece.

use anyhow::{Context as _, ensure};
use httparse::{EMPTY_HEADER, Header, Response, Status};

const HEADERS_MAX: usize = 32;
const HEAD_BYTES_MAX: usize = 16 << 10;
const BODY_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ResponseOutline {
    pub(super) status: u16,
    /// The length of the status line, the headers and the empty line after them.
    pub(super) head_bytes: usize,
}

/// Parses the one response in `received`. Returns `None` while it is incomplete.
pub(super) fn parse(received: &[u8]) -> anyhow::Result<Option<ResponseOutline>> {
    let mut headers = [EMPTY_HEADER; HEADERS_MAX];
    let mut head = Response::new(&mut headers);
    let Status::Complete(head_bytes) =
        head.parse(received).context("the response is not HTTP/1.1")?
    else {
        ensure!(
            received.len() <= HEAD_BYTES_MAX,
            "the response head exceeds {HEAD_BYTES_MAX} bytes"
        );
        return Ok(None);
    };
    let status =
        head.code.filter(|_| head.version == Some(1)).context("the response is not HTTP/1.1")?;
    ensure!(find(head.headers, "transfer-encoding").is_none(), "the body is chunked");
    let length =
        find(head.headers, "content-length").or(matches!(status, 204 | 304).then_some("0"));
    let body_bytes: usize = length
        .and_then(|text| text.parse().ok())
        .context("the response has no valid Content-Length")?;
    ensure!(body_bytes <= BODY_BYTES_MAX, "the response body exceeds {BODY_BYTES_MAX} bytes");
    ensure!(received.len() <= head_bytes + body_bytes, "unexpected bytes after the response");
    Ok((received.len() == head_bytes + body_bytes)
        .then_some(ResponseOutline { status, head_bytes }))
}

/// Returns the value of a header of a complete response.
pub(super) fn header<'a>(response: &'a [u8], name: &str) -> Option<&'a str> {
    let mut headers = [EMPTY_HEADER; HEADERS_MAX];
    let mut head = Response::new(&mut headers);
    head.parse(response).ok()?;
    find(head.headers, name)
}

fn find<'a>(headers: &[Header<'a>], name: &str) -> Option<&'a str> {
    let header = headers.iter().find(|header| header.name.eq_ignore_ascii_case(name))?;
    str::from_utf8(header.value).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_complete_with_its_last_byte() {
        for (status, length, body) in [
            (201, "content-LENGTH: 2\r\n", "{}"),
            (200, "Content-Length: 0\r\n", ""),
            (204, "", ""),
            (304, "", ""),
        ] {
            let response =
                format!("HTTP/1.1 {status} \r\nEtag: a\r\n{length}\r\n{body}").into_bytes();
            for bytes in 0..response.len() {
                assert_eq!(parse(&response[..bytes]).unwrap(), None, "{bytes}");
            }
            let head_bytes = response.len() - body.len();
            assert_eq!(parse(&response).unwrap(), Some(ResponseOutline { status, head_bytes }));
            assert_eq!(header(&response, "etag"), Some("a"));
        }
    }

    #[test]
    fn malformed_and_unbounded_responses_are_refused() {
        let refusal = |response: String| parse(response.as_bytes()).unwrap_err().to_string();
        for line in ["HTTP/1.0 200 OK", "SSH-2.0-x", "HTTP/1.1 2xx OK", "HTTP/1.1 20"] {
            assert_eq!(refusal(format!("{line}\r\n\r\n")), "the response is not HTTP/1.1");
        }
        for (rest, reason) in [
            ("Transfer-Encoding: chunked\r\n\r\n", "the body is chunked"),
            ("Content-Length: -1\r\n\r\n", "the response has no valid Content-Length"),
            ("Content-Length: a\r\n\r\n", "the response has no valid Content-Length"),
            ("\r\n", "the response has no valid Content-Length"),
            ("Content-Length: 2\r\n\r\n{}H", "unexpected bytes after the response"),
            ("Content-Length: 16777217\r\n\r\n", "the response body exceeds 16777216 bytes"),
            (&"a".repeat(HEAD_BYTES_MAX), "the response head exceeds 16384 bytes"),
        ] {
            assert_eq!(refusal(format!("HTTP/1.1 200 OK\r\n{rest}")), reason);
        }
    }
}
