//! A region decodes the replies of a home, and an import those of a Redis server.

use crate::{Reply, parse_integer};

/// The reason why bytes are no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// More bytes may complete it.
    #[error("the reply is incomplete")]
    Incomplete,
    /// No bytes can complete it.
    #[error("the reply is not valid RESP")]
    Malformed,
}

impl Reply {
    /// Takes one reply from the start of `input`. After an error, the position of `input` is undefined.
    pub fn decode(input: &mut &[u8]) -> Result<Self, DecodeError> {
        // A transaction and its forwarding add levels.
        decode(input, Self::DEPTH_MAX + 4)
    }
}

fn decode(input: &mut &[u8], depth: usize) -> Result<Reply, DecodeError> {
    let end = memchr::memchr(b'\r', input).ok_or(DecodeError::Incomplete)?;
    let (kind, line) = take(input, end)?.split_first().ok_or(DecodeError::Malformed)?;
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let integer = || parse_integer(line).ok_or(DecodeError::Malformed);
    let length = || usize::try_from(integer()?).or(Err(DecodeError::Malformed));
    let mut elements = |count: usize| {
        let depth = depth.checked_sub(1).ok_or(DecodeError::Malformed)?;
        (0..count).map(|_| decode(input, depth)).collect::<Result<_, _>>()
    };
    Ok(match (kind, line) {
        (b'+', _) => Reply::Status(text(line).into()),
        (b'-', _) => Reply::error(text(line)),
        (b':', _) => Reply::Integer(integer()?),
        (b',', _) => Reply::Double(text(line).parse().or(Err(DecodeError::Malformed))?),
        (b'#', b"t" | b"f") => Reply::Boolean(line == b"t"),
        (b'_', b"") | (b'$', b"-1") => Reply::Null,
        (b'*', b"-1") => Reply::NullArray,
        (b'*', _) => Reply::Array(elements(length()?)?),
        (b'~', _) => Reply::Set(elements(length()?)?),
        (b'%', _) => Reply::Map(elements(length()?.saturating_mul(2))?),
        (b'>', _) => Reply::Push(elements(length()?)?),
        (b'$', _) => Reply::bulk(take(input, length()?)?),
        (b'=', _) => {
            Reply::Verbatim(text(take(input, length()?)?.get(4..).ok_or(DecodeError::Malformed)?))
        }
        _ => return Err(DecodeError::Malformed),
    })
}

/// Takes `length` bytes and the line break after them.
fn take<'a>(input: &mut &'a [u8], length: usize) -> Result<&'a [u8], DecodeError> {
    let taken = input.split_off(..length.saturating_add(2)).ok_or(DecodeError::Incomplete)?;
    taken.strip_suffix(b"\r\n").ok_or(DecodeError::Malformed)
}
