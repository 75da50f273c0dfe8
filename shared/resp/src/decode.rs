//! A region reads replies too: those of a home to which it has forwarded commands, and those of a Redis server that
//! it imports. `$5\r\nhel` is incomplete and `$x\r\n` is malformed, so the caller knows whether to read on.

use crate::{LINE_BREAK, Reply, VERBATIM_FORMAT, parse_integer};

/// The levels of arrays that a transaction and its forwarding may add around a reply.
const ENVELOPE_DEPTH: usize = 4;

/// The reason why bytes are no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplyDecodeError {
    /// More bytes may complete it.
    #[error("the reply is incomplete")]
    Incomplete,
    /// No bytes can complete it.
    #[error("the reply is not valid RESP")]
    Malformed,
}

impl Reply {
    /// Estimates from above what [`Self::bytes`] gives for the replies in `encoded`.
    pub fn decoded_bytes(encoded: &[u8]) -> usize {
        encoded.len() + size_of::<Self>() * memchr::memchr_iter(b'\r', encoded).count()
    }

    /// Takes one reply from the start of `input`. After an error, the position of `input` is undefined.
    pub fn decode(input: &mut &[u8]) -> Result<Self, ReplyDecodeError> {
        decode(input, Self::DEPTH_MAX + ENVELOPE_DEPTH)
    }
}

fn decode(input: &mut &[u8], depth_left: usize) -> Result<Reply, ReplyDecodeError> {
    let end = memchr::memchr(b'\r', input).ok_or(ReplyDecodeError::Incomplete)?;
    let (kind, line) = take(input, end)?.split_first().ok_or(ReplyDecodeError::Malformed)?;
    Ok(match (kind, line) {
        (b'+', _) => Reply::Status(text(line).into()),
        (b'-', _) => Reply::error(text(line)),
        (b':', _) => Reply::Integer(integer(line)?),
        (b',', _) => Reply::Double(text(line).parse().map_err(|_| ReplyDecodeError::Malformed)?),
        (b'#', b"t" | b"f") => Reply::Boolean(line == b"t"),
        (b'_', b"") | (b'$', b"-1") => Reply::Null,
        (b'*', b"-1") => Reply::NullArray,
        (b'*', _) => Reply::Array(elements(input, length(line)?, depth_left)?),
        (b'~', _) => Reply::Set(elements(input, length(line)?, depth_left)?),
        (b'%', _) => Reply::Map(elements(input, length(line)?.saturating_mul(2), depth_left)?),
        (b'>', _) => Reply::Push(elements(input, length(line)?, depth_left)?),
        (b'$', _) => Reply::bulk(take(input, length(line)?)?),
        (b'=', _) => {
            let string = take(input, length(line)?)?;
            let content = string.get(VERBATIM_FORMAT.len()..).ok_or(ReplyDecodeError::Malformed)?;
            Reply::Verbatim(text(content))
        }
        _ => return Err(ReplyDecodeError::Malformed),
    })
}

fn elements(
    input: &mut &[u8],
    count: usize,
    depth_left: usize,
) -> Result<Vec<Reply>, ReplyDecodeError> {
    if depth_left == 0 {
        return Err(ReplyDecodeError::Malformed);
    }
    (0..count).map(|_| decode(input, depth_left - 1)).collect()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn integer(line: &[u8]) -> Result<i64, ReplyDecodeError> {
    parse_integer(line).ok_or(ReplyDecodeError::Malformed)
}

fn length(line: &[u8]) -> Result<usize, ReplyDecodeError> {
    usize::try_from(integer(line)?).map_err(|_| ReplyDecodeError::Malformed)
}

/// Takes `length` bytes and the line break after them.
fn take<'a>(input: &mut &'a [u8], length: usize) -> Result<&'a [u8], ReplyDecodeError> {
    let end = length.saturating_add(LINE_BREAK.len());
    let taken = input.split_off(..end).ok_or(ReplyDecodeError::Incomplete)?;
    taken.strip_suffix(LINE_BREAK).ok_or(ReplyDecodeError::Malformed)
}
