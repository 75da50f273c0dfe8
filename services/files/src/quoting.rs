//! Many programs write TSV without quoting, and spreadsheets write it with quoting. In the first kind, a title
//! `"Live` and a later `Mix 12"` look like one quoted cell, which swallows the rows between them.
//!
//! [`QuotingCheck`] watches for quotes that may be text. Cells with tabs and line breaks are rare, so it refuses TSV
//! that loses rows this way and shows no other sign of quoting. Two kinds of files get only a note. An export must load
//! whatever its cells hold. And in CSV, an address of two lines with a comma is common.

use crate::cell;
use crate::fault::{FileFault, LocatedFault};
use crate::position::TextPosition;

/// The remedy for a quote that is text.
pub(crate) const NO_QUOTING: &str = "if the file has no quoting, pass --quoting none";

/// The meaning of quotes in a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Quoting {
    /// Quotes enclose cells, and those that may be text are reported.
    #[default]
    Assumed,
    /// Quotes enclose cells, as in RFC 4180.
    Csv,
    /// Quotes are text. Each line is a row.
    Off,
}

/// The signs of a file's quoting in the rows so far.
#[derive(Debug)]
pub(crate) struct QuotingCheck {
    separator: char,
    /// True if the header could be that of an export, which must always load.
    may_be_export: bool,
    /// True if a quoted cell needed its quotes, or the header has some.
    shows_quoting: bool,
    /// The first row that spans lines which could be rows themselves.
    joined: Option<TextPosition>,
    /// The first row with a text in needless quotes.
    needless: Option<TextPosition>,
}

impl QuotingCheck {
    pub(crate) fn new(separator: u8, names: &[String]) -> Self {
        Self {
            separator: separator.into(),
            may_be_export: names.first().is_some_and(|name| name == "key" || name == "key:json"),
            shows_quoting: false,
            joined: None,
            needless: None,
        }
    }

    /// Takes in the header. Quoted names show that the file has quoting.
    pub(crate) fn observe_header(&mut self, cells: &[(&str, bool)], at: TextPosition) {
        self.observe(cells, at);
        self.shows_quoting |= self.needless.is_some();
    }

    /// Takes in a row: each cell, and whether it stands in quotes.
    pub(crate) fn observe(&mut self, cells: &[(&str, bool)], at: TextPosition) {
        for (cell, _) in cells.iter().filter(|(_, is_quoted)| *is_quoted) {
            self.shows_quoting |= cell.contains('"');
            // Quotes around a number make it text, so they are not needless.
            let is_plain = || !cell.contains([self.separator, '"', '\r', '\n']);
            if self.needless.is_none() && is_plain() && !cell::is_typed(cell) {
                self.needless = Some(at);
            }
        }
        if !cells.iter().any(|(cell, _)| cell.contains([self.separator, '\r', '\n'])) {
            return;
        }
        let texts: Vec<_> = cells.iter().map(|(cell, _)| *cell).collect();
        let row = texts.join(&self.separator.to_string());
        let is_row = |line: &str| line.split(self.separator).count() == cells.len();
        let mut lines = row.split(['\r', '\n']);
        self.shows_quoting |= lines.clone().any(|line| !line.is_empty() && !is_row(line));
        if lines.next().is_some_and(is_row) && lines.next_back().is_some_and(is_row) {
            self.joined.get_or_insert(at);
        }
    }

    /// Judges the file after its last row.
    pub(crate) fn finish(&self) -> Result<(), LocatedFault> {
        match self.joined {
            Some(at) if self.may_lack_quoting() && !self.may_be_export => {
                Err(FileFault::JoinedRows.at(at))
            }
            _ => Ok(()),
        }
    }

    /// A note for the user about the rows so far.
    pub(crate) fn note(&self) -> Option<String> {
        let (at, what) = match self.joined {
            Some(at) => (at, "quotes join several lines that could each be a row"),
            None => (
                self.needless.filter(|_| self.may_lack_quoting())?,
                "the quotes around a cell are not part of its text",
            ),
        };
        Some(format!("{at}: {what}; {NO_QUOTING}"))
    }

    /// Quoting is the rule in CSV, so only TSV must show it.
    fn may_lack_quoting(&self) -> bool {
        self.separator == '\t' && !self.shows_quoting
    }
}
