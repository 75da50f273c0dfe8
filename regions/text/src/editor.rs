//! yrs finds a position by walking the text from its start, so many small edits of a long text are slow.
//!
//! The editor checks positions against its own index, and joins adjacent edits into one splice. For example, "a" at 5
//! and "b" at 6 reach the `Y.Text` as "ab" at 5.

use core::iter::zip;
use core::ops::Range;

use tombolo_datatypes::{EditError, TextEdit};
use yrs::types::text::YChange;
use yrs::{Any, GetString, Out, Text, TextRef, TransactionMut};

use crate::lib0::utf16_length;

/// The second halves of surrogate pairs.
const LOW_SURROGATES: Range<u16> = 0xDC00..0xE000;

/// The editor of one text. All positions count UTF-16 code units of the visible string.
#[derive(Debug)]
pub(crate) struct YrsEditor {
    text: TextRef,
    /// The length, with the pending splice.
    length: u32,
    /// The ascending positions within surrogate pairs, with the pending splice.
    pairs: Vec<u32>,
    /// The ascending positions of embedded objects, without the pending splice. yrs counts each as one unit.
    embeds: Vec<u32>,
    pending: Splice,
}

/// The replacement of `deleted` units from `at` on.
#[derive(Debug, Default)]
struct Splice {
    at: u32,
    deleted: u32,
    inserted: Vec<u16>,
}

impl YrsEditor {
    pub(crate) fn new(text: &TextRef, transaction: &TransactionMut<'_>) -> Self {
        let mut length = 0;
        let mut pairs = Vec::new();
        let mut embeds = Vec::new();
        for chunk in text.diff(transaction, YChange::identity) {
            if let Out::Any(Any::String(string)) = chunk.insert {
                pairs.extend(pairs_in(&string, length));
                length += units(&string);
            } else {
                embeds.push(length);
            }
        }
        Self { text: text.clone(), length, pairs, embeds, pending: Splice::default() }
    }

    pub(crate) fn length(&self) -> u32 {
        self.length
    }

    /// Makes `edit`, or none of it. The text may lack it until [`Self::flush`].
    pub(crate) fn edit(
        &mut self,
        transaction: &mut TransactionMut<'_>,
        edit: &TextEdit,
    ) -> Result<(), EditError> {
        match edit {
            TextEdit::Replace(new) => self.replace(transaction, new),
            TextEdit::Patch { delete, insert } => {
                let (start, count) = delete.unwrap_or_default();
                self.check(start.into(), 0)?;
                self.check(u64::from(start) + u64::from(count), 0)?;
                if let Some((at, _)) = *insert {
                    let deleted_before = if at > start { count } else { 0 };
                    self.check(at.into(), deleted_before)?;
                }
                self.splice(transaction, start, count, "");
                if let Some((at, string)) = insert {
                    self.splice(transaction, *at, 0, string);
                }
            }
        }
        Ok(())
    }

    /// Checks a position that counts as if `deleted` units before it were gone.
    fn check(&self, position: u64, deleted: u32) -> Result<(), EditError> {
        match u32::try_from(position + u64::from(deleted)) {
            Ok(at) if self.pairs.binary_search(&at).is_ok() => Err(EditError::SplitsPair(position)),
            Ok(at) if at <= self.length => Ok(()),
            _ => Err(EditError::OutOfRange(position)),
        }
    }

    /// Keeps the common start and end, so that cursors and concurrent edits there stay in place.
    fn replace(&mut self, transaction: &mut TransactionMut<'_>, new: &str) {
        self.flush(transaction);
        let old = self.text.get_string(transaction);
        let (prefix, new) = new.split_at(common_bytes(old.chars(), new.chars()));
        let old = &old[prefix.len()..];
        let suffix_bytes = common_bytes(old.chars().rev(), new.chars().rev());
        let deleted = &old[..old.len() - suffix_bytes];
        let inserted = &new[..new.len() - suffix_bytes];
        self.splice(transaction, units(prefix), units(deleted), inserted);
    }

    /// Replaces `count` units from `at` on with `string`. The caller has checked the positions.
    fn splice(&mut self, transaction: &mut TransactionMut<'_>, at: u32, count: u32, string: &str) {
        let end = at + count;
        let added = units(string);
        if count == 0 && added == 0 {
            return;
        }
        let within = count_below(&self.pairs, at)..count_below(&self.pairs, end);
        for pair in &mut self.pairs[within.end..] {
            *pair = *pair - count + added;
        }
        self.pairs.splice(within, pairs_in(string, at));
        self.length = self.length - count + added;

        let is_apart = at > self.pending.end() || end < self.pending.at;
        // A joined splice would delete the objects between its parts.
        if is_apart || !self.embeds.is_empty() {
            self.flush(transaction);
            self.pending.at = at;
        }
        self.pending.join(at, end, string);
    }

    /// Makes the pending splice. It deletes only the objects that lie between deleted characters.
    pub(crate) fn flush(&mut self, transaction: &mut TransactionMut<'_>) {
        let Splice { at, deleted, inserted } = core::mem::take(&mut self.pending);
        let before = count_below(&self.embeds, at + 1);
        let within = before..count_below(&self.embeds, at + deleted).max(before);
        let index = at + narrow(before);
        if deleted > 0 {
            self.text.remove_range(transaction, index, deleted + narrow(within.len()));
        }
        self.text.insert(transaction, index, &String::from_utf16_lossy(&inserted));
        self.embeds.drain(within);
        for embed in &mut self.embeds[before..] {
            *embed = *embed - deleted + narrow(inserted.len());
        }
    }
}

impl Splice {
    fn end(&self) -> u32 {
        self.at + narrow(self.inserted.len())
    }

    /// Adds a later splice from `at` to `end`, which touches or overlaps the inserted units.
    fn join(&mut self, at: u32, end: u32, string: &str) {
        // The later splice deletes this part of the inserted units. The rest of what it deletes is old text.
        let overlap_start = at.saturating_sub(self.at);
        let overlap_end = end.min(self.end()) - self.at;
        let overlap = overlap_start as usize..overlap_end as usize;
        self.deleted += end - at - narrow(overlap.len());
        self.inserted.splice(overlap, string.encode_utf16());
        self.at = self.at.min(at);
    }
}

/// Returns the positions within the surrogate pairs of a string that begins at `start`.
fn pairs_in(string: &str, start: u32) -> impl Iterator<Item = u32> {
    // ASCII has no pairs, and is much faster to recognize than to encode.
    let searched = if string.is_ascii() { "" } else { string };
    let units = zip(start.., searched.encode_utf16());
    units.filter(|(_, unit)| LOW_SURROGATES.contains(unit)).map(|(at, _)| at)
}

/// Returns the length in UTF-8 of the characters with which both begin.
fn common_bytes(one: impl Iterator<Item = char>, other: impl Iterator<Item = char>) -> usize {
    zip(one, other)
        .take_while(|(one, other)| one == other)
        .map(|(common, _)| common.len_utf8())
        .sum()
}

fn count_below(positions: &[u32], at: u32) -> usize {
    positions.partition_point(|position| *position < at)
}

fn units(string: &str) -> u32 {
    narrow(utf16_length(string))
}

/// The limit of an item keeps all lengths far below 2³².
fn narrow(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
