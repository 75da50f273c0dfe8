//! Finds the header of a table and its separator.
//!
//! The header is the first row that has the key's column and another one. Rows above it, such as a title, are
//! skipped only if they have fewer cells. Otherwise the row may be data, so the file is refused.

use crate::cell::JSON_SUFFIX;
use crate::fault::{FileFault, LocatedFault};
use crate::key_fields::segments;
use crate::position::TextPosition;
use crate::quoting::Quoting;
use crate::rows::{self, LeadingRow};

const SEPARATORS: [u8; 4] = *b",;\t|";

#[derive(Debug)]
pub(crate) struct HeaderPosition {
    pub(crate) separator: u8,
    /// The number of bytes before the header.
    pub(crate) offset: usize,
    pub(crate) line: u64,
    /// True if a row above the header holds text.
    pub(crate) has_title: bool,
}

/// The rows that one separator gives.
struct Split {
    separator: u8,
    rows: Vec<LeadingRow>,
}

impl HeaderPosition {
    /// Searches `text`, the beginning of a table. If no row has the column `key`, it returns the likeliest
    /// header, whose columns an error can offer.
    pub(crate) fn find(text: &[u8], key: &str, quoting: Quoting) -> Result<Self, LocatedFault> {
        let declared = declared_separator(text);
        let splits: Vec<_> = (declared.as_ref().map_or(&SEPARATORS[..], core::slice::from_ref))
            .iter()
            .map(|&separator| {
                let rows = rows::leading(text, separator, quoting).skip(declared.is_some().into());
                Split { separator, rows: rows.collect() }
            })
            .collect();
        let header = |split: &Split, offset: usize| Self {
            separator: split.separator,
            offset,
            line: line_at(text, offset),
            has_title: split.rows.iter().any(|row| row.offset < offset && width(row) > 0),
        };
        let keyed = splits.iter().filter_map(|split| {
            let mut rows = split.rows.iter().filter(|row| width(row) > 1);
            let (row, nth) = rows.find_map(|row| Some((row, key_index(&row.cells, key)?)))?;
            // Other names may contain another separator, and even the key's name after it.
            Some((split, (row.offset, nth, row.cells[nth].len())))
        });
        if let Some((split, (offset, ..))) = keyed.min_by_key(|(_, rank)| *rank) {
            let header = header(split, offset);
            let Some(rival) = splits.iter().find_map(|split| split.as_wide_above(offset)) else {
                return Ok(header);
            };
            let name = key.to_owned();
            let other = line_at(text, rival.offset);
            return Err(FileFault::TwoHeaders { name, other }.at(TextPosition::line(header.line)));
        }
        let first_line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
        if text.starts_with(b"KEY ") && String::from_utf8_lossy(first_line).contains("  VALUE") {
            return Err(FileFault::DisplayTable.at(TextPosition::line(1)));
        }
        let likeliest = splits.iter().rev().max_by_key(|split| {
            let widths = split.rows.iter().map(width).filter(|width| *width > 1);
            (widths.clone().count(), widths.sum::<usize>())
        });
        let split = likeliest.unwrap_or(&splits[0]);
        Ok(header(split, split.likely_header(key).map_or(text.len(), |row| row.offset)))
    }
}

impl Split {
    /// A row above the one at `offset` that could belong to the same table.
    fn as_wide_above(&self, offset: usize) -> Option<&LeadingRow> {
        let header = self.rows.iter().find(|row| row.offset == offset && width(row) > 1)?;
        self.rows.iter().find(|row| row.offset < offset && width(row) >= width(header))
    }

    /// The first row if it is the key's name alone, or else the first that is as long as most.
    fn likely_header(&self, key: &str) -> Option<&LeadingRow> {
        let length = |row: &LeadingRow| row.cells.iter().rposition(|cell| !cell.trim().is_empty());
        let mut wide = self.rows.iter().filter(|row| width(row) > 1);
        let mut lengths: Vec<_> = wide.clone().map(length).collect();
        lengths.sort_unstable();
        let first = self.rows.first()?;
        let median = lengths.get(lengths.len() / 2);
        let median = median.filter(|_| key_index(&first.cells, key).is_none());
        median.and_then(|median| wide.find(|row| length(row) >= *median)).or(Some(first))
    }
}

/// The column named `key`, or else the only one of that name in another case, or the one that it points to.
pub(crate) fn key_index(names: &[String], key: &str) -> Option<usize> {
    let name = |nth: &usize| {
        let name = names[*nth].trim();
        name.strip_suffix(JSON_SUFFIX).unwrap_or(name)
    };
    let same = (0..names.len()).find(|nth| name(nth) == key);
    let mut like = (0..names.len()).filter(|nth| name(nth).eq_ignore_ascii_case(key));
    let pointed = || (0..names.len()).find(|nth| segments(key) == [name(nth)]);
    same.or_else(|| like.next().filter(|_| like.next().is_none())).or_else(pointed)
}

/// The number of cells that are not empty.
fn width(row: &LeadingRow) -> usize {
    row.cells.iter().filter(|cell| !cell.trim().is_empty()).count()
}

/// The separator in a first line such as `sep=;`, which some programs write for spreadsheets.
fn declared_separator(text: &[u8]) -> Option<u8> {
    match text.strip_prefix(b"sep=")? {
        [separator, b'\n', ..] | [separator, b'\r', b'\n', ..] => Some(*separator),
        _ => None,
    }
}

/// The number of the line that begins at `offset`. A line ends with `\n`, `\r\n` or `\r`.
fn line_at(text: &[u8], offset: usize) -> u64 {
    let ends_line =
        |at: &usize| matches!(text[*at], b'\r' | b'\n') && !text[*at..].starts_with(b"\r\n");
    1 + (0..offset).filter(ends_line).count() as u64
}
