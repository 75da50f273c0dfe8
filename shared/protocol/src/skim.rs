//! Decoding a small document takes microseconds, and a filter may reject a million. Skimming reads only the members
//! that the filter needs, straight from the stored row, and allocates nothing.
//!
//! It handles the rows on which every resolver agrees: registers and documents without a conflict. For any other row
//! it gives no answer, and the caller decodes that. Like the decoder, it relies on the store's checksums.

mod document;
mod reader;

use tombolo_datatypes::{DocumentState, RegisterState};

use self::reader::RowReader;
use crate::deadline::WITH_DEADLINES;
use crate::row::{COMPACT, CONTESTED, EXPIRES, VERSION};
use crate::types::Format;

/// The variants of a register's write.
const DELETED: u8 = 0;
const PUT: u8 = 1;
const PUT_IN_GENERATION: u8 = 2;

/// The value of a row, as a reader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skimmed<'a> {
    /// The item is deleted, or has expired.
    Absent,
    /// The JSON text. An object may lack the members that were not asked for.
    Value(&'a str),
}

/// Reads the value of a stored row at `now_ms`, or returns `None` if the row must be decoded.
///
/// `members` are quoted and sorted, and `None` asks for all. A document's text is built in `buffer`.
pub fn skim_row<'a>(
    row: &'a [u8],
    members: Option<&[String]>,
    now_ms: u64,
    buffer: &'a mut Vec<u8>,
) -> Option<Skimmed<'a>> {
    let mut row = RowReader(row);
    let version = row.byte()?;
    let flags = row.byte()?;
    skip_context(&mut row, version)?;
    let kind = row.byte()?;
    let mut body = RowReader(row.text()?);
    let has_decisions = row.byte()? > 0;
    if flags & CONTESTED > 0 || has_decisions {
        return None;
    }
    let data_type = kind % WITH_DEADLINES;
    if data_type != RegisterState::KIND && data_type != DocumentState::KIND {
        return None;
    }
    if kind >= WITH_DEADLINES && has_expired(&mut body, flags, now_ms)? {
        return Some(Skimmed::Absent);
    }
    if data_type == RegisterState::KIND {
        register(body)
    } else {
        document::skim(body, members, buffer)
    }
}

fn skip_context(row: &mut RowReader<'_>, version: u8) -> Option<()> {
    match version {
        COMPACT => {
            for _ in 0..row.length()? {
                row.skip_numbers(1)?;
                row.take(size_of::<u64>())?;
            }
            Some(())
        }
        VERSION => {
            // A replica is a region, an incarnation and a partition.
            for _ in 0..row.length()? {
                row.text()?;
                row.skip_numbers(2)?;
            }
            row.skip_dots()
        }
        _ => None,
    }
}

/// Reads the deadlines. If only some writes have expired, the resolver must decide.
fn has_expired(body: &mut RowReader<'_>, flags: u8, now_ms: u64) -> Option<bool> {
    let mut has_past = false;
    let mut has_future = flags & EXPIRES == 0;
    for _ in 0..body.length()? {
        body.skip_numbers(1)?;
        let at_ms = body.number()?;
        // A superseded deadline is 0.
        has_past |= (1..=now_ms).contains(&at_ms);
        has_future |= at_ms > now_ms;
    }
    (!has_past || !has_future).then_some(has_past)
}

fn register(mut body: RowReader<'_>) -> Option<Skimmed<'_>> {
    if body.length()? != 1 {
        return None;
    }
    body.skip_write_id()?;
    match body.byte()? {
        DELETED => return Some(Skimmed::Absent),
        PUT => {}
        PUT_IN_GENERATION => body.skip_write_id()?,
        _ => return None,
    }
    str::from_utf8(body.text()?).ok().map(Skimmed::Value)
}
