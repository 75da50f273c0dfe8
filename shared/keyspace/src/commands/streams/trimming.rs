//! `XADD` and `XTRIM` share their options.
//!
//! With `~`, Redis removes only whole nodes of its tree, and clients expect a short stream to keep its entries. A
//! stream here has no nodes, so it counts *blocks* of that size from the first entry that it ever had.

use tombolo_datatypes::redis::stream::{StreamId, StreamSection};
use tombolo_resp::Bytes;

use super::ids::{self, NewId};
use super::open_stream::OpenStream;
use crate::arguments::{Request, command_name, integer, is, magnitude, unlimited_if_zero, word};
use crate::fault::{Outcome, SYNTAX, ensure};

/// A block has this many entries, or as many as fit its bytes.
pub(super) const BLOCK_ENTRIES: usize = 100;
const BLOCK_BYTES: usize = 4_096;

/// The default of `LIMIT`.
const LIMIT_ENTRIES: usize = 100 * BLOCK_ENTRIES;

#[derive(Clone, Copy)]
enum Threshold {
    Length(usize),
    FirstId(StreamId),
}

#[derive(Default)]
pub(super) struct StreamOptions<'a> {
    threshold: Option<Threshold>,
    is_approximate: bool,
    limit: Option<usize>,
    pub(super) needs_stream: bool,
    /// The id and the fields of `XADD`.
    pub(super) entry: Option<(NewId, &'a [Bytes])>,
}

impl<'a> StreamOptions<'a> {
    pub(super) fn parse(request: &'a Request) -> Outcome<Self> {
        let adds = is(command_name(request), "xadd");
        let mut options = Self::default();
        let mut rest = &request[2..];
        while let Some(option) = rest.split_off_first() {
            match (word(option, &["maxlen", "minid", "limit", "nomkstream"]), rest) {
                (Some(name @ ("maxlen" | "minid")), [_, ..]) => {
                    options.read_threshold(name, &mut rest)?;
                }
                (Some("limit"), [limit, after @ ..]) => {
                    options.limit = Some(natural(limit, "ERR The LIMIT argument must be >= 0.")?);
                    rest = after;
                }
                (Some("nomkstream"), _) if adds => options.needs_stream = true,
                _ if adds => {
                    options.entry = Some((NewId::parse(option)?, rest));
                    break;
                }
                _ => return Err(SYNTAX.into()),
            }
        }
        if options.threshold.is_none() {
            ensure(
                options.limit.unwrap_or(0) == 0,
                "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy",
            )?;
            ensure(adds, "ERR syntax error, XTRIM must be called with a trimming strategy")?;
        }
        ensure(
            options.limit.is_none() || options.is_approximate,
            "ERR syntax error, LIMIT cannot be used without the special ~ option",
        )?;
        Ok(options)
    }

    fn read_threshold(&mut self, name: &str, rest: &mut &[Bytes]) -> Outcome<()> {
        ensure(
            self.threshold.is_none(),
            "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
        )?;
        if let [sign, _, ..] = *rest
            && let Some(sign) = word(sign, &["~", "="])
        {
            self.is_approximate = sign == "~";
            *rest = &rest[1..];
        }
        let argument = rest.split_off_first().ok_or(SYNTAX)?;
        self.threshold = Some(if name == "maxlen" {
            Threshold::Length(natural(argument, "ERR The MAXLEN argument must be >= 0.")?)
        } else {
            Threshold::FirstId(ids::exact(argument)?)
        });
        Ok(())
    }

    /// Returns the number of entries that it has removed.
    pub(super) fn trim(&self, stream: &mut OpenStream) -> Outcome<usize> {
        let Some(threshold) = self.threshold else { return Ok(0) };
        let entries = stream.entries();
        let kept = match threshold {
            Threshold::Length(length) => length,
            Threshold::FirstId(id) => {
                stream.key.draft.between(&StreamSection::ENTRIES, id, StreamId::MAX).len()
            }
        };
        let mut count = entries.len().saturating_sub(kept);
        if self.is_approximate {
            count = count.min(self.limit.map_or(LIMIT_ENTRIES, unlimited_if_zero));
        }
        if self.is_approximate && (1..entries.len()).contains(&count) {
            let entry_bytes = stream.key.at(entries.start).map_or(0, |first| first.value.len());
            let block = (BLOCK_BYTES / entry_bytes.max(1)).clamp(1, BLOCK_ENTRIES);
            let added = usize::try_from(stream.totals().added).unwrap_or(usize::MAX);
            count = count.saturating_sub((added - entries.len() + count) % block);
        }
        stream.remove(entries.start..entries.start + count)?;
        Ok(count)
    }
}

fn natural(argument: &[u8], if_negative: &'static str) -> Outcome<usize> {
    let number = integer(argument)?;
    ensure(number >= 0, if_negative)?;
    Ok(magnitude(number))
}
