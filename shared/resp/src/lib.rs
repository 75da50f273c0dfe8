//! This crate reads and writes RESP2 and RESP3, the protocol of Redis clients.
//!
//! A request is a flat array of strings, or a line of words. The parser is our own because it must read both, and
//! skip an oversized request without keeping it. No input makes a parser reserve memory for bytes that have not
//! arrived.

mod decode;
mod encoder;
mod inline;
mod number;
mod reply;
mod request;

pub use decode::ReplyDecodeError;
pub use encoder::ReplyEncoder;
pub use number::{format_double, format_integer, format_with_digits, parse_double, parse_integer};
pub use reply::{Protocol, Reply};
pub use request::{Parser, RespLimits, RespRequestError, encode_request};

/// The end of every line and of every string.
const LINE_BREAK: &[u8] = b"\r\n";

/// The format with which a verbatim string begins. All formats have this length.
const VERBATIM_FORMAT: &str = "txt:";

/// A string of any bytes. Clones share them.
pub type Bytes = std::sync::Arc<[u8]>;
