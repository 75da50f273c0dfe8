//! A file of lines that is cut between two of them looks complete. So an export ends with their number:
//!
//! ```text
//! {"tombolo_export":1,"table":"notes","definition":{"type":"register",…}}
//! {"key":"a","value":1}
//! {"tombolo_end":{"lines":1}}
//! ```

use std::io::{self, BufRead, Read as _, Write};

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

use crate::unknown_members::UnknownMembers;
use crate::whole::{LineError, WHOLE_LINE_BYTES_MAX};

/// The version of the format. Any new member needs a new one.
const VERSION: u64 = 1;

/// The first line of a file.
#[derive(Debug, Serialize, Deserialize)]
pub struct ExportHeader {
    tombolo_export: u64,
    /// The name of the exported table.
    pub table: String,
    /// The body of a `PUT` that defines it.
    pub definition: Value,
    /// The source of its custom resolver.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub function_source: Option<String>,
    #[serde(flatten)]
    unknown: Map<String, Value>,
}

/// The writer of a file. It keeps no output, so that its caller can use that in between.
#[derive(Debug)]
pub struct ExportWriter {
    lines: u64,
}

/// The reader of a file, which holds one line at a time.
#[derive(Debug)]
pub struct ExportReader<R> {
    text: R,
    line: String,
    line_number: u64,
    item_lines: u64,
}

/// The reason why a file is refused.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum ExportFileError {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error(transparent)]
    Line(#[from] LineError),
    #[error("the export has version {0}, and this release reads only version {VERSION}")]
    Version(u64),
    #[error("the export is truncated: its last line is missing; export the table again")]
    Truncated,
    #[error("the export has {found} lines of items, and its last line names another number")]
    Count { found: u64 },
    #[error("text follows the end of the export; load each export from a file of its own")]
    AfterEnd,
    #[error("the line exceeds {WHOLE_LINE_BYTES_MAX} bytes")]
    TooLong,
}

impl ExportHeader {
    /// Creates the header of the current version.
    pub fn new(table: &str, definition: Value, function_source: Option<String>) -> Self {
        Self {
            tombolo_export: VERSION,
            table: table.to_owned(),
            definition,
            function_source,
            unknown: Map::new(),
        }
    }

    /// Returns the note about the members that this release does not know, if it has any.
    pub fn note(&self) -> Option<String> {
        let mut unknown = UnknownMembers::default();
        self.unknown.keys().for_each(|name| unknown.count(name));
        unknown.note()
    }

    /// Returns true if a file that begins with `text` is a whole export, of any version.
    pub fn begins(text: &[u8]) -> bool {
        has_first_member(text, "\"tombolo_export\"")
    }
}

impl ExportWriter {
    /// Writes the first line.
    pub fn begin(out: &mut dyn Write, header: &ExportHeader) -> io::Result<Self> {
        writeln!(out, "{}", serde_json::to_string(header)?)?;
        Ok(Self { lines: 0 })
    }

    /// Writes a line of a page.
    pub fn add(&mut self, out: &mut dyn Write, line: &RawValue) -> io::Result<()> {
        self.lines += 1;
        writeln!(out, "{}", line.get())
    }

    /// Writes the last line, without which no load takes the file.
    pub fn end(self, out: &mut dyn Write) -> io::Result<()> {
        writeln!(out, "{}", trailer(self.lines))?;
        out.flush()
    }
}

impl<R: BufRead> ExportReader<R> {
    /// Reads the first line.
    pub fn open(text: R) -> Result<(Self, ExportHeader), ExportFileError> {
        let mut reader = Self { text, line: String::new(), line_number: 0, item_lines: 0 };
        reader.advance()?;
        if !reader.line.ends_with('\n') {
            return Err(ExportFileError::Truncated);
        }
        let header: Value = serde_json::from_str(&reader.line).map_err(LineError::from)?;
        if let Some(version) = header["tombolo_export"].as_u64()
            && version != VERSION
        {
            return Err(ExportFileError::Version(version));
        }
        Ok((reader, serde_json::from_value(header).map_err(LineError::from)?))
    }

    /// Returns the number of the line that was read last.
    pub fn line_number(&self) -> u64 {
        self.line_number
    }

    /// Returns the next line of an item after its number, or `None` at the end of a complete file.
    pub fn next_line(&mut self) -> Result<Option<(u64, &str)>, ExportFileError> {
        self.advance()?;
        if has_first_member(self.line.as_bytes(), "\"tombolo_end\"") {
            return self.check_end().map(|()| None);
        }
        if !self.line.ends_with('\n') {
            return Err(ExportFileError::Truncated);
        }
        self.item_lines += 1;
        Ok(Some((self.line_number, self.line.trim_ascii())))
    }

    fn check_end(&mut self) -> Result<(), ExportFileError> {
        match serde_json::from_str::<Value>(&self.line) {
            Ok(end) if end == trailer(self.item_lines) => {}
            Ok(_) => return Err(ExportFileError::Count { found: self.item_lines }),
            Err(error) if error.is_eof() => return Err(ExportFileError::Truncated),
            Err(error) => return Err(LineError::from(error).into()),
        }
        self.advance()?;
        if self.line.is_empty() { Ok(()) } else { Err(ExportFileError::AfterEnd) }
    }

    /// Reads the next line that is not blank. At the end of the file the line is empty.
    fn advance(&mut self) -> Result<(), ExportFileError> {
        loop {
            self.line.clear();
            self.line_number += 1;
            let mut text = self.text.by_ref().take(WHOLE_LINE_BYTES_MAX as u64);
            if text.read_line(&mut self.line)? == WHOLE_LINE_BYTES_MAX {
                return Err(ExportFileError::TooLong);
            }
            if self.line.is_empty() || !self.line.trim_ascii().is_empty() {
                return Ok(());
            }
        }
    }
}

fn trailer(lines: u64) -> Value {
    json!({"tombolo_end": {"lines": lines}})
}

fn has_first_member(text: &[u8], quoted_name: &str) -> bool {
    let members = text.trim_ascii_start().strip_prefix(b"{");
    members.is_some_and(|members| members.trim_ascii_start().starts_with(quoted_name.as_bytes()))
}
