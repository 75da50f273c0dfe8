//! Reads JSON as a stream: the caller enters arrays and objects and takes their values one by one, so
//! a document may be longer than memory.
//!
//! This file only finds where each value ends. The parser of the regions then checks the value, and
//! every fault gets its line and column.

use std::io::{BufRead as _, BufReader, Read};

use tombolo_datatypes::{JsonError, JsonFault, JsonText};

use crate::fault::{FileFault, LocatedFault};
use crate::position::TextPosition;

/// The longest value, white space included. No region accepts as much.
pub(crate) const VALUE_BYTES_MAX: usize = 64 << 20;
/// The most characters of a word that an error shows.
const WORD_CHARS: usize = 20;

/// The byte before each text of a JSON sequence (RFC 7464).
pub(crate) const RECORD_SEPARATOR: u8 = 0x1E;

/// A streaming JSON reader that tracks its position.
#[derive(Debug)]
pub(crate) struct JsonReader<R> {
    reader: BufReader<R>,
    at: TextPosition,
    value_bytes_max: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LocatedJson {
    pub(crate) at: TextPosition,
    pub(crate) json: JsonText,
}

impl<R: Read> JsonReader<R> {
    pub(crate) fn new(text: BufReader<R>) -> Self {
        Self { reader: text, at: TextPosition::START, value_bytes_max: VALUE_BYTES_MAX }
    }

    /// Returns the position of the next byte.
    pub(crate) fn at(&self) -> TextPosition {
        self.at
    }

    /// The next byte that is not white space, without consuming it; `None` at the end.
    pub(crate) fn peek(&mut self) -> Result<Option<u8>, LocatedFault> {
        loop {
            let buffer =
                self.reader.fill_buf().map_err(|error| LocatedFault::from_io(error, self.at))?;
            let is_space = |byte: &u8| matches!(byte, b' ' | b'\t' | b'\r' | b'\n');
            if let Some(next) = buffer.first().filter(|byte| !is_space(byte)) {
                return Ok(Some(*next));
            }
            let spaces = buffer.iter().take_while(|byte| is_space(byte)).count();
            let next = buffer.get(spaces).copied();
            let is_over = buffer.is_empty();
            self.at = self.at.after(&buffer[..spaces]);
            self.reader.consume(spaces);
            if next.is_some() || is_over {
                return Ok(next);
            }
        }
    }

    /// Works like [`peek`](Self::peek) between top-level values, where it skips record separators.
    pub(crate) fn peek_top_level(&mut self) -> Result<Option<u8>, LocatedFault> {
        while self.peek()? == Some(RECORD_SEPARATOR) {
            self.consume();
        }
        self.peek()
    }

    /// Consumes the byte that [`peek`](Self::peek) returned.
    pub(crate) fn consume(&mut self) {
        self.at.column += 1;
        self.reader.consume(1);
    }

    /// Returns true if the array or object that began at `opened` has another entry. Consumes the comma
    /// before the entry, or the closing byte `close`.
    pub(crate) fn has_next(
        &mut self,
        opened: TextPosition,
        close: u8,
        is_first: bool,
    ) -> Result<bool, LocatedFault> {
        let next = self.peek()?.ok_or_else(|| FileFault::Unclosed.at(opened))?;
        if next == close {
            self.consume();
            return Ok(false);
        }
        if is_first {
            return Ok(true);
        }
        if next != b',' {
            return Err(FileFault::NoComma.at(self.at));
        }
        let comma = self.at;
        self.consume();
        match self.peek()? {
            Some(next) if next == close => Err(FileFault::CommaAfterLast.at(comma)),
            Some(_) => Ok(true),
            None => Err(FileFault::Unclosed.at(opened)),
        }
    }

    /// The name of the next member. Consumes the colon too.
    pub(crate) fn name(&mut self) -> Result<String, LocatedFault> {
        if self.peek()? != Some(b'"') {
            let at = self.at;
            // Prefer a specific fault, such as the wrong kind of quote.
            return Err(match self.value() {
                Err(LocatedFault {
                    fault:
                        fault @ (FileFault::SingleQuote
                        | FileFault::TypographicQuote
                        | FileFault::Comment),
                    ..
                }) => fault.at(at),
                _ => FileFault::NameWithoutQuotes.at(at),
            });
        }
        if let Some(name) = self.plain_name() {
            return Ok(name);
        }
        let LocatedJson { at, json } = self.value()?;
        if self.peek()? != Some(b':') {
            return Err(FileFault::NoColon.at(self.at));
        }
        self.consume();
        serde_json::from_str(json.as_str()).map_err(|_| FileFault::Json(JsonFault::Text).at(at))
    }

    /// Consumes a name and its colon, if both are in the buffer and the name is ASCII without escapes.
    fn plain_name(&mut self) -> Option<String> {
        let rest = self.reader.buffer().get(1..)?;
        let end = rest.iter().position(|byte| matches!(byte, ..b' ' | b'"' | b'\\' | 0x80..))?;
        let (name, after) = rest.split_at(end);
        let name = str::from_utf8(name).ok().filter(|_| after.starts_with(b"\":"))?.to_owned();
        self.reader.consume(end + 3);
        self.at.column += end as u64 + 3;
        Some(name)
    }

    pub(crate) fn value(&mut self) -> Result<LocatedJson, LocatedFault> {
        self.peek()?;
        let at = self.at;
        let mut text = Vec::new();
        let mut scanner = ValueScanner::default();
        loop {
            let buffer =
                self.reader.fill_buf().map_err(|error| LocatedFault::from_io(error, self.at))?;
            let (taken, is_whole) = scanner.scan(buffer);
            // Most values lie within the buffer, and need no copy.
            if is_whole && text.is_empty() && taken <= self.value_bytes_max {
                let value = locate(&buffer[..taken], &mut self.at);
                self.reader.consume(taken);
                return value;
            }
            let is_over = is_whole || buffer.is_empty();
            text.extend_from_slice(&buffer[..taken]);
            self.reader.consume(taken);
            if text.len() > self.value_bytes_max {
                return Err(FileFault::TooLong { bytes_max: self.value_bytes_max }.at(at));
            }
            if is_over {
                return locate(&text, &mut self.at);
            }
        }
    }
}

/// Checks the value `text`, and moves `position` from its start to its end.
fn locate(text: &[u8], position: &mut TextPosition) -> Result<LocatedJson, LocatedFault> {
    let at = core::mem::replace(position, position.after(text));
    match JsonText::parse(text) {
        Ok(json) => Ok(LocatedJson { at, json }),
        Err(error) => Err(explain_error(text, at, error)),
    }
}

/// Finds the end of a value while it is read.
#[derive(Debug, Default)]
struct ValueScanner {
    depth: usize,
    has_started: bool,
    is_in_string: bool,
    is_escaped: bool,
}

impl ValueScanner {
    /// Returns the number of bytes that belong to the value, and whether it ends there.
    fn scan(&mut self, bytes: &[u8]) -> (usize, bool) {
        for (at, byte) in bytes.iter().enumerate() {
            let is_first = !core::mem::replace(&mut self.has_started, true);
            if self.is_in_string {
                match byte {
                    _ if self.is_escaped => self.is_escaped = false,
                    b'\\' => self.is_escaped = true,
                    b'"' => self.is_in_string = false,
                    _ => {}
                }
                if !self.is_in_string && self.depth == 0 {
                    return (at + 1, true);
                }
                continue;
            }
            match byte {
                b'"' if is_first || self.depth > 0 => self.is_in_string = true,
                b'[' | b'{' if is_first || self.depth > 0 => self.depth += 1,
                b']' | b'}' if self.depth > 1 => self.depth -= 1,
                b']' | b'}' if self.depth == 1 => return (at + 1, true),
                b',' | b':' | b']' | b'}' | b'[' | b'{' | b' ' | b'\t' | b'\r' | b'\n'
                    if self.depth == 0 =>
                {
                    // Consume a stray delimiter, so that it is reported and the reader advances.
                    return (if is_first { at + 1 } else { at }, true);
                }
                _ => {}
            }
        }
        (bytes.len(), false)
    }
}

/// Translates a parser error into the mistake that a person would see in `text`.
fn explain_error(text: &[u8], begin: TextPosition, error: JsonError) -> LocatedFault {
    let JsonError { offset, fault } = error;
    let (before, rest) = text.split_at(offset.min(text.len()));
    let at = begin.after(before);
    if fault == JsonFault::EndsEarly {
        // A bare word such as `tru` ends early too.
        return match text.first() {
            Some(b'"' | b'[' | b'{') | None => FileFault::Unclosed.at(begin),
            Some(_) => FileFault::BareWord { word: word(text) }.at(begin),
        };
    }
    if let (JsonFault::Text, [b'\n' | b'\r', ..]) = (&fault, rest) {
        return FileFault::OpenText.at(at);
    }
    if !matches!(fault, JsonFault::Unexpected | JsonFault::Number) {
        return FileFault::Json(fault).at(at);
    }
    let is_of_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"_+-.".contains(byte);
    let word_bytes = before.iter().rev().take_while(|byte| is_of_word(byte)).count();
    let (before, _) = before.split_at(before.len() - word_bytes);
    let found = &text[before.len()..];
    let trimmed = before.trim_ascii_end();
    let plain = match (trimmed.last(), found) {
        (Some(b','), [b']' | b'}', ..]) => {
            return FileFault::CommaAfterLast.at(begin.after(&trimmed[..trimmed.len() - 1]));
        }
        (_, [b'\'', ..]) => FileFault::SingleQuote,
        (_, [b'/' | b'#', ..]) => FileFault::Comment,
        (_, [0xE2, 0x80, 0x98..=0x9F, ..]) => FileFault::TypographicQuote,
        (Some(last), [first, ..])
            if (is_of_word(last) || b"\"]}".contains(last))
                && (is_of_word(first) || b"\"[{".contains(first)) =>
        {
            FileFault::NoComma
        }
        (_, [first, ..]) if is_of_word(first) => FileFault::BareWord { word: word(found) },
        _ => match String::from_utf8_lossy(&found[..found.len().min(4)]).chars().next() {
            Some(character) => FileFault::Character { character },
            None => FileFault::Json(fault),
        },
    };
    plain.at(begin.after(before))
}

/// The word that `text` begins with.
fn word(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(&text[..text.len().min(4 * WORD_CHARS)]);
    let is_part = |c: &char| !c.is_whitespace() && !matches!(c, ',' | ':' | ']' | '}' | '"');
    text.chars().take_while(is_part).take(WORD_CHARS).collect()
}

#[cfg(test)]
mod tests;
