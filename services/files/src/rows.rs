//! Reads the rows of a table (CSV, RFC 4180), each with the line on which it begins.
//!
//! A quote that is never closed would hide the rest of the file in one cell. It is reported, and rows
//! are bounded. The parser accepts text around a quoted cell and then joins rows, so misplaced quotes
//! are reported too.

use std::collections::VecDeque;
use std::io::{self, BufReader, Chain, Read};

use csv::{ReaderBuilder, StringRecord};

use crate::fault::{FileFault, LocatedFault};
use crate::position::TextPosition;
use crate::quoting::{NO_QUOTING, Quoting};

/// The longest row: more than any region takes.
const ROW_BYTES_MAX: usize = 64 << 20;
/// A row appended to every table. It arrives as a row of its own unless an open quote swallows it.
/// NUL appears in no text, so no other row looks like it.
const END: &str = "\n\0\n";

#[derive(Debug)]
pub(crate) struct CsvRows<R> {
    reader: csv::Reader<LineTracker<Chain<BufReader<R>, &'static [u8]>>>,
    row: StringRecord,
    /// The indexes of the row's quoted cells, ascending.
    quoted: Vec<usize>,
    row_bytes_max: usize,
}

impl<R: Read> CsvRows<R> {
    /// The rows of `text`, whose first line has the number `line` in the file.
    pub(crate) fn new(text: BufReader<R>, separator: u8, quoting: Quoting, line: u64) -> Self {
        let text = LineTracker::new(text.chain(END.as_bytes()), separator, quoting, line);
        let reader = reader(separator, quoting).from_reader(text);
        Self { reader, row: StringRecord::new(), quoted: Vec::new(), row_bytes_max: ROW_BYTES_MAX }
    }

    /// Reads the next row that is not empty and returns its place, or `None` at the end.
    pub(crate) fn advance(&mut self) -> Result<Option<TextPosition>, LocatedFault> {
        let begin = self.reader.position().byte();
        self.reader.get_mut().left = self.row_bytes_max;
        let read = self.reader.read_record(&mut self.row);
        let end = self.reader.position().byte();
        let at = TextPosition::line(self.reader.get_mut().line_at(begin));
        // The parser reads ahead, so defer a fault that lies after this row.
        let is_in_row = |(byte, _): &mut (u64, FileFault)| *byte < end || read.is_err();
        if let Some((_, fault)) = self.reader.get_mut().quotes.fault.take_if(is_in_row) {
            return Err(fault.at(at));
        }
        if let Err(error) = read {
            return Err(match error.into_kind() {
                csv::ErrorKind::Io(error) => LocatedFault::from_io(error, at),
                other => FileFault::Unreadable(io::Error::other(format!("{other:?}"))).at(at),
            });
        }
        let opened = &mut self.reader.get_mut().quotes.opened;
        self.quoted.clear();
        while let Some((_, index)) = opened.pop_front_if(|(byte, _)| *byte < end) {
            self.quoted.push(index);
        }
        match self.row.iter().position(|cell| cell.contains('\0')) {
            None => Ok(Some(at)),
            Some(0) if self.row.len() == 1 && &self.row[0] == "\0" => Ok(None),
            Some(_) => Err(FileFault::OpenQuote.at(at)),
        }
    }

    /// The cells of the row that was read.
    pub(crate) fn cells(&self) -> &StringRecord {
        &self.row
    }

    /// Returns true if any cell of the row stands in quotes.
    pub(crate) fn has_quotes(&self) -> bool {
        !self.quoted.is_empty()
    }

    /// Each cell of the row, and whether it stands in quotes.
    pub(crate) fn marked_cells(&self) -> Vec<(&str, bool)> {
        self.row.iter().enumerate().map(|(index, cell)| (cell, self.is_quoted(index))).collect()
    }

    /// Returns true if the cell with this index stands in quotes.
    pub(crate) fn is_quoted(&self, index: usize) -> bool {
        self.quoted.binary_search(&index).is_ok()
    }
}

/// A row near the beginning of a table.
#[derive(Debug)]
pub(crate) struct LeadingRow {
    /// The offset of its first byte.
    pub(crate) offset: usize,
    pub(crate) cells: Vec<String>,
}

/// The rows of a table that begins with `text`. Nothing is checked: the full read reports faults.
pub(crate) fn leading(
    text: &[u8],
    separator: u8,
    quoting: Quoting,
) -> impl Iterator<Item = LeadingRow> {
    let rows = reader(separator, quoting).from_reader(text).into_byte_records();
    rows.map_while(move |row| {
        let row = row.ok()?;
        // The parser counts the line breaks before a row as its beginning.
        let begin = usize::try_from(row.position()?.byte()).ok()?;
        let breaks = text[begin..].iter().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
        let cells = row.iter().map(|cell| String::from_utf8_lossy(cell).into_owned()).collect();
        Some(LeadingRow { offset: begin + breaks, cells })
    })
}

fn reader(separator: u8, quoting: Quoting) -> ReaderBuilder {
    let mut builder = ReaderBuilder::new();
    builder.delimiter(separator).quoting(quoting != Quoting::Off).has_headers(false).flexible(true);
    builder
}

/// Tracks where lines begin, because the parser's own count is off after `\r\n`. Bounds each row, and
/// checks its quotes.
#[derive(Debug)]
struct LineTracker<R> {
    inner: R,
    /// The remaining byte budget of this row.
    left: usize,
    /// The number of bytes read.
    bytes: u64,
    line: u64,
    last: u8,
    /// Offset and number of each line that is not empty.
    lines: VecDeque<(u64, u64)>,
    quoting: Quoting,
    quotes: Quotes,
}

/// Finds the quoted cells, and the first quote that violates RFC 4180.
#[derive(Debug)]
struct Quotes {
    separator: u8,
    cell: CellState,
    /// The cell's index in its row.
    index: usize,
    /// Offset and index of each quoted cell.
    opened: VecDeque<(u64, usize)>,
    /// The quote's offset and fault.
    fault: Option<(u64, FileFault)>,
}

/// The scanner's state within a cell.
#[derive(Clone, Copy, Debug)]
enum CellState {
    Begins,
    /// The cell has only spaces so far.
    Spaces,
    Plain,
    Quoted,
    /// A quote that closes the cell, or the first of two.
    Closed,
}

impl Quotes {
    /// Scans the byte at offset `at`.
    fn scan(&mut self, byte: u8, at: u64) {
        let ends_cell = byte == self.separator || matches!(byte, b'\r' | b'\n');
        let misplaced = match (self.cell, byte) {
            (CellState::Closed, _) if !ends_cell && byte != b'"' => Some(FileFault::TextAfterQuote),
            (CellState::Spaces, b'"') => Some(FileFault::SpacesBeforeQuote),
            _ => None,
        };
        if let (None, Some(fault)) = (&self.fault, misplaced) {
            self.fault = Some((at, fault));
        }
        match (self.cell, byte) {
            (CellState::Quoted, _) => {}
            (CellState::Begins, b'"') => self.opened.push_back((at, self.index)),
            (_, b'\r' | b'\n') => self.index = 0,
            _ => self.index += usize::from(ends_cell),
        }
        self.cell = match (self.cell, byte) {
            (CellState::Quoted, b'"') => CellState::Closed,
            (CellState::Quoted, _) | (CellState::Begins | CellState::Closed, b'"') => {
                CellState::Quoted
            }
            _ if ends_cell => CellState::Begins,
            (CellState::Begins | CellState::Spaces, b' ' | b'\t') => CellState::Spaces,
            _ => CellState::Plain,
        };
    }
}

impl<R: Read> LineTracker<R> {
    fn new(inner: R, separator: u8, quoting: Quoting, line: u64) -> Self {
        let opened = VecDeque::new();
        let quotes = Quotes { separator, cell: CellState::Begins, index: 0, opened, fault: None };
        Self {
            inner,
            left: 0,
            bytes: 0,
            line,
            last: b'\n',
            lines: VecDeque::new(),
            quoting,
            quotes,
        }
    }

    /// The first line that is not empty and begins at this offset or later.
    fn line_at(&mut self, byte: u64) -> u64 {
        while self.lines.front().is_some_and(|(begin, _)| *begin < byte) {
            self.lines.pop_front();
        }
        self.lines.front().map_or(self.line, |(_, line)| *line)
    }

    fn scan(&mut self, bytes: &[u8]) {
        for byte in bytes {
            if self.quoting != Quoting::Off {
                self.quotes.scan(*byte, self.bytes);
            }
            let is_break = matches!(byte, b'\r' | b'\n');
            if !is_break && matches!(self.last, b'\r' | b'\n') {
                self.lines.push_back((self.bytes, self.line));
            }
            // A line ends with \n, \r\n or \r.
            if is_break && !(self.last == b'\r' && *byte == b'\n') {
                self.line += 1;
            }
            self.last = *byte;
            self.bytes += 1;
        }
    }
}

impl<R: Read> Read for LineTracker<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.left == 0 {
            let mut fault = FileFault::TooLong { bytes_max: ROW_BYTES_MAX };
            if matches!(self.quotes.cell, CellState::Quoted) {
                fault = FileFault::Advised { fault: Box::new(fault), advice: NO_QUOTING };
            }
            return Err(io::Error::other(fault));
        }
        let capacity = buffer.len().min(self.left);
        let read = self.inner.read(&mut buffer[..capacity])?;
        self.left -= read;
        self.scan(&buffer[..read]);
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(text: impl Read, row_bytes_max: usize) -> Result<Vec<(u64, String)>, String> {
        let rows = CsvRows::new(BufReader::new(text), b',', Quoting::Assumed, 1);
        let mut rows = CsvRows { row_bytes_max, ..rows };
        let mut read = Vec::new();
        while let Some(at) = rows.advance().map_err(|error| error.to_string())? {
            read.push((at.line, rows.cells().iter().collect::<Vec<_>>().join("|")));
        }
        Ok(read)
    }

    #[test]
    fn a_row_has_the_line_on_which_it_begins() {
        for end in ["\n", "\r\n", "\r"] {
            let text = format!("a,b{end}{end}\"c{end}d\",e{end}{end}{end}f");
            let expected = [(1, "a|b".to_owned()), (3, format!("c{end}d|e")), (7, "f".to_owned())];
            assert_eq!(rows(text.as_bytes(), 1_000).unwrap(), expected);
        }
        assert_eq!(rows(&b""[..], 1_000).unwrap(), []);
    }

    #[test]
    fn a_quote_that_is_never_closed_is_found() {
        for text in ["a\n\"b\nc\nd", "a\nx,\"b\nc\n"] {
            let refused = rows(text.as_bytes(), 1_000).unwrap_err();
            assert_eq!(
                refused,
                format!("line 2: a quote in this row is never closed; {NO_QUOTING}")
            );
        }
    }

    #[test]
    fn quotes_stand_around_a_whole_cell() {
        let after = "text after a closing quote";
        let before = "spaces before a quote";
        for (text, line, expected) in [
            // Quotes escaped by a backslash: the parser alone reads two rows here.
            ("a,b,c\n1,\"5\\\"\",7\n2,\"6\\\"\",8\n3,\"x\",9\n", 2, after),
            ("a,b\n1,\"x\"y\n", 2, after),
            ("a,b\n\"x\" ,1\n", 2, after),
            ("a,b\n1,\"x\ny\"\n2,\"x\"\"\"z\n", 4, after),
            ("a,b\n1, \"x,y\"\n", 2, before),
        ] {
            let refused = rows(text.as_bytes(), 1_000).unwrap_err();
            assert!(refused.starts_with(&format!("line {line}: {expected}")), "{text}: {refused}");
        }
        let sound = "a,5\" disk, x,\"\"\n\"\"\"q\"\"\",\"x,\ny\"\r\n";
        let read = [(1, "a|5\" disk| x|".to_owned()), (2, "\"q\"|x,\ny".to_owned())];
        assert_eq!(rows(sound.as_bytes(), 1_000).unwrap(), read);
    }

    #[test]
    fn an_endless_row_is_refused() {
        let endless = (&b"a\n\""[..]).chain(io::repeat(b'b'));
        let refused = rows(endless, 20_000).unwrap_err();
        assert!(refused.starts_with("line 2: the entry exceeds "), "{refused}");
        assert!(refused.ends_with(NO_QUOTING), "{refused}");
    }
}
