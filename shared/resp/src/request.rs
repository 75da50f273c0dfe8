//! A request arrives in any number of pieces: one read may end with `*2\r\n$3\r\nGE`. The parser keeps the arguments
//! that are complete, and resumes with the next piece.
//!
//! It skips a request that exceeds a limit without keeping it, so the client gets an error and can go on.

use crate::reply::{write_header, write_string};
use crate::{Bytes, LINE_BREAK, inline, parse_integer};

/// The longest inline request.
const INLINE_BYTES_MAX: usize = 64 << 10;

/// The longest length that Redis reads. A longer one is a framing error.
const FRAMED_BYTES: usize = 512 << 20;

/// The memory of an argument beside its bytes.
const ARGUMENT_BYTES: usize = 40;

/// Most lines only hold a length, and end within this many bytes. A search for long lines takes longer to start.
const SHORT_LINE_BYTES: usize = 8;

/// A longer name is not kept for the next request.
const KEPT_NAME_BYTES: usize = 16;

/// The words for which a request has room from the start.
const USUAL_WORDS: usize = 4;

/// The limits of one request.
#[derive(Clone, Copy, Debug)]
pub struct RespLimits {
    /// The longest argument.
    pub argument_bytes_max: usize,
    /// The memory of all arguments.
    pub request_bytes_max: usize,
}

/// The reason why a request is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RespRequestError {
    /// The stream is not RESP. The connection must close.
    #[error("Protocol error: {0}")]
    Framing(String),
    /// The request is skipped, because an argument exceeds this many bytes.
    #[error("an argument exceeds {0} bytes")]
    ArgumentTooLarge(usize),
    /// The request is skipped, because it exceeds this many bytes.
    #[error("the command exceeds {0} bytes; split it")]
    RequestTooLarge(usize),
    /// The request is skipped, because the server had no memory for it.
    #[error("other requests hold the region's memory; send the command again")]
    NoMemory,
}

/// The part of a request that has arrived.
#[derive(Debug, Default)]
pub struct Parser {
    arguments: Vec<Bytes>,
    /// The arguments whose length is still to come.
    missing_arguments: usize,
    /// The rest of the current argument, with its line break.
    pending_bytes: usize,
    /// The memory of `arguments`.
    bytes: usize,
    /// The reason why the current request is being skipped.
    refusal: Option<RespRequestError>,
    /// Consecutive requests with the same name share it.
    last_name: Bytes,
}

impl Parser {
    /// Returns the memory that `arguments` take.
    pub fn bytes_of(arguments: &[Bytes]) -> usize {
        arguments.iter().map(|argument| ARGUMENT_BYTES + argument.len()).sum()
    }

    /// Returns the memory that it holds.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the input that the current argument needs in one piece.
    pub fn awaited_bytes(&self) -> usize {
        if self.refusal.is_some() { 0 } else { self.pending_bytes }
    }

    /// Returns a length of input with which [`Self::parse`] always makes progress.
    pub fn window_bytes(&self) -> usize {
        self.pending_bytes + INLINE_BYTES_MAX
    }

    /// Returns the name of the request that is arriving.
    pub fn name(&self) -> Option<&Bytes> {
        self.arguments.first()
    }

    /// Drops the request that is arriving. It ends with `refusal`.
    pub fn skip(&mut self, refusal: RespRequestError) {
        self.refusal = Some(refusal);
        self.arguments = Vec::new();
        self.bytes = 0;
    }

    /// Takes the next request, which is never empty. After `None`, the caller keeps the rest of `input` and adds to it.
    pub fn parse(
        &mut self,
        input: &mut &[u8],
        limits: RespLimits,
    ) -> Result<Option<Vec<Bytes>>, RespRequestError> {
        loop {
            if self.pending_bytes > 0 {
                if !self.take_argument(input)? {
                    return Ok(None);
                }
                if self.missing_arguments == 0 {
                    self.bytes = 0;
                    return match self.refusal.take() {
                        Some(refusal) => Err(refusal),
                        None => Ok(Some(core::mem::take(&mut self.arguments))),
                    };
                }
            }
            let Some(line) = take_line(input)? else { return Ok(None) };
            if self.missing_arguments > 0 {
                self.begin_argument(line, limits)?;
            } else if let [b'*', count @ ..] = line {
                self.missing_arguments = argument_count(count)?;
            } else {
                let words =
                    inline::split(line).ok_or_else(|| framing("unbalanced quotes in request"))?;
                if words.iter().any(|word| word.len() > limits.argument_bytes_max) {
                    return Err(RespRequestError::ArgumentTooLarge(limits.argument_bytes_max));
                }
                if !words.is_empty() {
                    return Ok(Some(words));
                }
            }
        }
    }

    fn begin_argument(&mut self, line: &[u8], limits: RespLimits) -> Result<(), RespRequestError> {
        let length = argument_length(line)?;
        self.missing_arguments -= 1;
        self.pending_bytes = length + LINE_BREAK.len();
        if length > limits.argument_bytes_max {
            self.skip(RespRequestError::ArgumentTooLarge(limits.argument_bytes_max));
        } else if self.bytes + ARGUMENT_BYTES + length > limits.request_bytes_max {
            self.skip(RespRequestError::RequestTooLarge(limits.request_bytes_max));
        }
        Ok(())
    }

    /// Returns true if the argument is complete.
    fn take_argument(&mut self, input: &mut &[u8]) -> Result<bool, RespRequestError> {
        if self.refusal.is_some() {
            let skipped = self.pending_bytes.min(input.len());
            *input = &input[skipped..];
            self.pending_bytes -= skipped;
        } else if let Some(argument) = input.split_off(..self.pending_bytes) {
            let argument =
                argument.strip_suffix(LINE_BREAK).ok_or_else(|| framing("invalid bulk length"))?;
            if self.arguments.is_empty() && argument.len() <= KEPT_NAME_BYTES {
                if *self.last_name != *argument {
                    self.last_name = argument.into();
                }
                self.arguments = Vec::with_capacity(USUAL_WORDS);
                self.arguments.push(self.last_name.clone());
            } else {
                self.arguments.push(argument.into());
            }
            self.bytes += ARGUMENT_BYTES + argument.len();
            self.pending_bytes = 0;
        }
        Ok(self.pending_bytes == 0)
    }
}

/// Appends a request to `out`.
pub fn encode_request(arguments: &[impl AsRef<[u8]>], out: &mut Vec<u8>) {
    write_header(b"*", arguments.len() as u64, out);
    for argument in arguments {
        write_string(b'$', argument.as_ref(), out);
    }
}

/// Reads the number after `*`. As in Redis, a negative one means an empty request.
fn argument_count(digits: &[u8]) -> Result<usize, RespRequestError> {
    match parse_integer(digits) {
        Some(count) if count <= i32::MAX.into() => Ok(usize::try_from(count).unwrap_or(0)),
        _ => Err(framing("invalid multibulk length")),
    }
}

/// Reads a line such as `$3`.
fn argument_length(line: &[u8]) -> Result<usize, RespRequestError> {
    let [b'$', digits @ ..] = line else {
        let first = line.first().unwrap_or(&b' ').escape_ascii();
        return Err(framing(&format!("expected '$', got '{first}'")));
    };
    match parse_integer(digits).map(usize::try_from) {
        Some(Ok(length)) if length <= FRAMED_BYTES => Ok(length),
        _ => Err(framing("invalid bulk length")),
    }
}

fn take_line<'a>(input: &mut &'a [u8]) -> Result<Option<&'a [u8]>, RespRequestError> {
    let start = input.first_chunk::<SHORT_LINE_BYTES>();
    let end = start.and_then(|start| start.iter().position(|byte| *byte == b'\n'));
    match end.or_else(|| memchr::memchr(b'\n', &input[..input.len().min(INLINE_BYTES_MAX)])) {
        Some(end) => {
            let line = &input[..end];
            *input = &input[end + 1..];
            Ok(Some(line.strip_suffix(b"\r").unwrap_or(line)))
        }
        None if input.len() < INLINE_BYTES_MAX => Ok(None),
        None => Err(framing("too big inline request")),
    }
}

fn framing(cause: &str) -> RespRequestError {
    RespRequestError::Framing(cause.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses `text`, where `|` is a line break, in pieces of `step` bytes.
    fn parse(text: &str, step: usize) -> Vec<String> {
        let limits = RespLimits { argument_bytes_max: 8, request_bytes_max: 100 };
        let mut parser = Parser::default();
        let mut buffer = Vec::new();
        let mut results = Vec::new();
        for piece in text.replace('|', "\r\n").as_bytes().chunks(step) {
            buffer.extend(piece);
            let mut input = &buffer[..];
            while let Some(result) = parser.parse(&mut input, limits).transpose() {
                results.push(match result {
                    Ok(words) => String::from_utf8(words.join(&b',')).unwrap(),
                    Err(RespRequestError::Framing(cause)) => return vec![cause],
                    Err(error) => error.to_string(),
                });
            }
            buffer = input.to_vec();
        }
        results
    }

    #[test]
    fn requests_are_the_same_however_they_arrive() {
        let text = r#"*2|$3|GET|$0||*0|| set "a\x41\n" 'b\'' |*2|$9|123456789|$1|a|*3|$1|a|$1|b|$1|c|PING|"#;
        for step in 1..100 {
            let too_large = "the command exceeds 100 bytes; split it";
            assert_eq!(
                parse(text, step),
                ["GET,", "set,aA\n,b'", "an argument exceeds 8 bytes", too_large, "PING"]
            );
        }
    }

    #[test]
    fn a_framing_error_names_its_cause() {
        for (text, cause) in [
            ("*x|", "invalid multibulk length"),
            ("*1|$-1|", "invalid bulk length"),
            ("*1|$1|ab|", "invalid bulk length"),
            ("*1|foo|", "expected '$', got 'f'"),
            ("set \"a\"b|", "unbalanced quotes in request"),
            (&"a".repeat(INLINE_BYTES_MAX), "too big inline request"),
        ] {
            assert_eq!(parse(text, 1_000), [cause]);
        }
    }
}
