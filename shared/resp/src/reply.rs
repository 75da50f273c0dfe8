//! A command must not depend on the protocol of its client. So a reply has the types of RESP3, and RESP2 gets the
//! nearest that it has: a map, for example, becomes a flat array.

use std::borrow::Cow;

use crate::{Bytes, LINE_BREAK, VERBATIM_FORMAT, format_double};

/// The version that a connection speaks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    /// The version before `HELLO`.
    #[default]
    Resp2,
    /// The version with maps, sets, doubles and pushes.
    Resp3,
}

/// The answer to a command.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// One line.
    Status(Cow<'static, str>),
    /// One line, whose first word is the kind of error.
    Error(Cow<'static, str>),
    /// An integer.
    Integer(i64),
    /// A number. RESP2 gets a string.
    Double(f64),
    /// A boolean. RESP2 gets 1 or 0.
    Boolean(bool),
    /// A string.
    Bulk(Bytes),
    /// A text for people.
    Verbatim(String),
    /// A missing string.
    Null,
    /// A missing array.
    NullArray,
    /// A list.
    Array(Vec<Self>),
    /// A list without an order.
    Set(Vec<Self>),
    /// Keys and values in turn.
    Map(Vec<Self>),
    /// The two parts of each pair in turn. RESP3 gets an array for each pair.
    Pairs(Vec<Self>),
    /// Keys and values in turn. RESP3 gets a map, and RESP2 an array for each pair.
    Keyed(Vec<Self>),
    /// A message to a subscriber.
    Push(Vec<Self>),
}

impl Reply {
    /// The status of success.
    pub const OK: Self = Self::Status(Cow::Borrowed("OK"));

    /// The deepest nesting of arrays.
    pub const DEPTH_MAX: usize = 64;

    /// Creates a string.
    pub fn bulk(bytes: impl AsRef<[u8]>) -> Self {
        Self::Bulk(bytes.as_ref().into())
    }

    /// Creates an error.
    pub fn error(line: impl Into<Cow<'static, str>>) -> Self {
        Self::Error(line.into())
    }

    /// Creates an integer.
    pub fn count(count: usize) -> Self {
        Self::Integer(i64::try_from(count).unwrap_or(i64::MAX))
    }

    /// Returns the approximate memory, which is no less than the encoded size.
    pub fn bytes(&self) -> usize {
        let content = match self {
            Self::Status(line) | Self::Error(line) => line.len(),
            Self::Bulk(bytes) => bytes.len(),
            Self::Verbatim(text) => text.len(),
            Self::Array(elements)
            | Self::Set(elements)
            | Self::Map(elements)
            | Self::Pairs(elements)
            | Self::Keyed(elements)
            | Self::Push(elements) => elements.iter().map(Self::bytes).sum(),
            _ => 0,
        };
        size_of::<Self>() + content
    }

    /// Appends the encoded reply to `out`.
    pub fn encode(&self, protocol: Protocol, out: &mut Vec<u8>) {
        self.encode_head(protocol, out);
        match self {
            Self::Pairs(elements) | Self::Keyed(elements) if self.nests_pairs(protocol) => {
                for pair in elements.chunks(2) {
                    write_header(b"*", 2, out);
                    for part in pair {
                        part.encode(protocol, out);
                    }
                }
            }
            Self::Array(elements)
            | Self::Set(elements)
            | Self::Map(elements)
            | Self::Pairs(elements)
            | Self::Keyed(elements)
            | Self::Push(elements) => {
                for element in elements {
                    element.encode(protocol, out);
                }
            }
            _ => {}
        }
    }

    /// True if every two elements form an array in `protocol`.
    pub(crate) fn nests_pairs(&self, protocol: Protocol) -> bool {
        matches!(
            (self, protocol),
            (Self::Pairs(_), Protocol::Resp3) | (Self::Keyed(_), Protocol::Resp2)
        )
    }

    /// Appends all but the elements.
    pub(crate) fn encode_head(&self, protocol: Protocol, out: &mut Vec<u8>) {
        let mut aggregate = |kind, count| write_header(&[kind], count as u64, out);
        match (self, protocol) {
            (Self::Status(text), _) => write_line(b'+', text, out),
            (Self::Error(text), _) => write_line(b'-', text, out),
            (Self::Integer(number), _) => {
                write_header(if *number < 0 { b":-" } else { b":" }, number.unsigned_abs(), out);
            }
            (Self::Bulk(bytes), _) => write_string(b'$', bytes, out),
            (Self::Double(number), Protocol::Resp2) => {
                write_string(b'$', format_double(*number).as_bytes(), out);
            }
            (Self::Double(number), Protocol::Resp3) => {
                write_line(b',', &format_double(*number), out);
            }
            (Self::Boolean(is_true), Protocol::Resp2) => {
                write_header(b":", u64::from(*is_true), out);
            }
            (Self::Boolean(is_true), Protocol::Resp3) => {
                write_line(b'#', if *is_true { "t" } else { "f" }, out);
            }
            (Self::Verbatim(text), Protocol::Resp2) => write_string(b'$', text.as_bytes(), out),
            (Self::Verbatim(text), Protocol::Resp3) => {
                write_string(b'=', format!("{VERBATIM_FORMAT}{text}").as_bytes(), out);
            }
            (Self::Null, Protocol::Resp2) => out.extend_from_slice(b"$-1\r\n"),
            (Self::NullArray, Protocol::Resp2) => out.extend_from_slice(b"*-1\r\n"),
            (Self::Null | Self::NullArray, Protocol::Resp3) => write_line(b'_', "", out),
            (Self::Set(elements), Protocol::Resp3) => aggregate(b'~', elements.len()),
            (Self::Map(elements) | Self::Keyed(elements), Protocol::Resp3) => {
                aggregate(b'%', elements.len() / 2);
            }
            (Self::Push(elements), Protocol::Resp3) => aggregate(b'>', elements.len()),
            (Self::Pairs(elements), Protocol::Resp3) | (Self::Keyed(elements), Protocol::Resp2) => {
                aggregate(b'*', elements.len() / 2);
            }
            (
                Self::Array(elements)
                | Self::Set(elements)
                | Self::Map(elements)
                | Self::Pairs(elements)
                | Self::Push(elements),
                _,
            ) => {
                aggregate(b'*', elements.len());
            }
        }
    }
}

impl From<Option<Bytes>> for Reply {
    fn from(value: Option<Bytes>) -> Self {
        value.map_or(Self::Null, Self::Bulk)
    }
}

/// Appends a line with `prefix` and a decimal number.
pub(crate) fn write_header(prefix: &[u8], mut number: u64, out: &mut Vec<u8>) {
    out.extend_from_slice(prefix);
    let start = out.len();
    // The digits come out last first.
    loop {
        out.push(b'0' + (number % 10) as u8);
        number /= 10;
        if number == 0 {
            break;
        }
    }
    out[start..].reverse();
    out.extend_from_slice(LINE_BREAK);
}

pub(crate) fn write_string(kind: u8, bytes: &[u8], out: &mut Vec<u8>) {
    write_header(&[kind], bytes.len() as u64, out);
    out.extend_from_slice(bytes);
    out.extend_from_slice(LINE_BREAK);
}

/// Appends a line. It may quote a client, so its breaks become spaces.
fn write_line(kind: u8, text: &str, out: &mut Vec<u8>) {
    out.push(kind);
    out.extend(text.bytes().map(|byte| if matches!(byte, b'\r' | b'\n') { b' ' } else { byte }));
    out.extend_from_slice(LINE_BREAK);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_protocol_has_its_own_types_and_decoding_keeps_them() {
        let pair = || vec![Reply::bulk("a"), Reply::Double(1.5)];
        for (reply, resp2, resp3) in [
            (Reply::error("ERR a\r\n+OK"), "-ERR a  +OK|", "-ERR a  +OK|"),
            (Reply::Integer(-10), ":-10|", ":-10|"),
            (Reply::Boolean(false), ":0|", "#f|"),
            (Reply::Null, "$-1|", "_|"),
            (Reply::NullArray, "*-1|", "_|"),
            (Reply::Verbatim("a".into()), "$1|a|", "=5|txt:a|"),
            (Reply::Set(vec![Reply::OK]), "*1|+OK|", "~1|+OK|"),
            (Reply::Map(pair()), "*2|$1|a|$3|1.5|", "%1|$1|a|,1.5|"),
            (Reply::Keyed(pair()), "*1|*2|$1|a|$3|1.5|", "%1|$1|a|,1.5|"),
            (Reply::Pairs(pair()), "*2|$1|a|$3|1.5|", "*1|*2|$1|a|,1.5|"),
        ] {
            for (protocol, expected) in [(Protocol::Resp2, resp2), (Protocol::Resp3, resp3)] {
                let mut out = Vec::new();
                let mut again = Vec::new();
                reply.encode(protocol, &mut out);
                assert_eq!(String::from_utf8_lossy(&out).replace("\r\n", "|"), expected);
                Reply::decode(&mut &out[..]).unwrap().encode(protocol, &mut again);
                assert_eq!(again, out);
                assert_eq!(
                    Reply::decode(&mut &out[..out.len() - 1]),
                    Err(crate::ReplyDecodeError::Incomplete)
                );
            }
        }
    }
}
