//! Clients abbreviate ids: `5` is `5-0` at the start of a range, and the last id of that millisecond at its end.

use tombolo_datatypes::redis::stream::{StreamId, parse_number};
use tombolo_resp::Bytes;

use crate::fault::Outcome;

const INVALID: &str = "ERR Invalid stream ID specified as stream command argument";

/// The id that `XADD` asks for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NewId {
    Generated,
    /// The next id within the given millisecond, as `MS-*` asks.
    Within(u64),
    Exact(StreamId),
}

impl NewId {
    pub(super) fn parse(argument: &[u8]) -> Outcome<Self> {
        match argument {
            b"*" => Ok(Self::Generated),
            [ms @ .., b'-', b'*'] => number(ms).map(Self::Within),
            _ => exact(argument).map(Self::Exact),
        }
    }
}

pub(super) fn exact(argument: &[u8]) -> Outcome<StreamId> {
    completed(argument, 0)
}

pub(super) fn all_exact(arguments: &[Bytes]) -> Outcome<Vec<StreamId>> {
    arguments.iter().map(|argument| exact(argument)).collect()
}

/// Reads an id, `-` or `+`.
pub(super) fn bound(argument: &[u8], missing_seq: u64) -> Outcome<StreamId> {
    match argument {
        b"-" => Ok(StreamId::MIN),
        b"+" => Ok(StreamId::MAX),
        _ => completed(argument, missing_seq),
    }
}

/// Returns the first id of a range.
pub(super) fn start(argument: &[u8]) -> Outcome<StreamId> {
    let [b'(', excluded @ ..] = argument else { return bound(argument, 0) };
    Ok(exact(excluded)?.next().ok_or("ERR invalid start ID for the interval")?)
}

/// Returns the last id of a range.
pub(super) fn end(argument: &[u8]) -> Outcome<StreamId> {
    let [b'(', excluded @ ..] = argument else { return bound(argument, u64::MAX) };
    Ok(completed(excluded, u64::MAX)?.previous().ok_or("ERR invalid end ID for the interval")?)
}

fn completed(argument: &[u8], missing_seq: u64) -> Outcome<StreamId> {
    let mut parts = argument.splitn(2, |byte| *byte == b'-');
    let ms = number(parts.next().unwrap_or_default())?;
    Ok(StreamId { ms, seq: parts.next().map_or(Ok(missing_seq), number)? })
}

fn number(text: &[u8]) -> Outcome<u64> {
    Ok(parse_number(text.trim_ascii_start()).ok_or(INVALID)?)
}
