//! The scanner validates a JSON text (RFC 8259) in one pass, without building a tree.
//!
//! It is our own because it must also check the depth and refuse duplicate names. Property tests compare it with
//! `serde_json`.

mod list;

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::escapes::unescaped;
use super::{JsonError, JsonFault, JsonText};

/// Checks that `text` is one JSON value. Returns the number of white space bytes outside strings.
pub(super) fn check(text: &str) -> Result<usize, JsonError> {
    let mut scanner = Scanner::new(text);
    scanner.value(0)?;
    scanner.end()?;
    Ok(scanner.spaces)
}

/// Strips the white space outside strings from a validated `text`.
pub(super) fn compact(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let bytes = text.as_bytes();
    let mut copied = 0;
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'"' => at = closing_quote(bytes, at + 1),
            b' ' | b'\t' | b'\n' | b'\r' => {
                if copied < at {
                    out.push_str(&text[copied..at]);
                }
                copied = at + 1;
            }
            _ => {}
        }
        at += 1;
    }
    out.push_str(&text[copied..]);
    out
}

/// Returns the end of the validated string whose characters begin at `at`.
pub(super) fn closing_quote(bytes: &[u8], mut at: usize) -> usize {
    loop {
        at += plain_bytes(bytes.get(at..).unwrap_or_default());
        match bytes.get(at) {
            Some(b'"') => return at,
            Some(_) => at += 2,
            None => return bytes.len(),
        }
    }
}

/// Returns the number of bytes before the first quote, backslash or control character. Tests eight at once.
#[inline]
pub(super) fn plain_bytes(text: &[u8]) -> usize {
    let each = |byte| u64::from_le_bytes([byte; 8]);
    // The lowest bit of the result marks the first byte below `limit` (Hacker's Delight, section 6-1).
    let below = |word: u64, limit| word.wrapping_sub(each(limit)) & !word & each(0x80);
    let (words, rest) = text.as_chunks();
    for (nth, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let marks = below(word, b' ') | below(word ^ each(b'"'), 1) | below(word ^ each(b'\\'), 1);
        if marks != 0 {
            return 8 * nth + marks.trailing_zeros() as usize / 8;
        }
    }
    let special = rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | 0..=0x1f));
    8 * words.len() + special.unwrap_or(rest.len())
}

struct Scanner<'a> {
    source: &'a str,
    /// The bytes of `source`.
    text: &'a [u8],
    at: usize,
    spaces: usize,
    /// True if a duplicate name is a fault. Only this check takes more than linear time.
    checks_names: bool,
}

impl<'a> Scanner<'a> {
    fn new(source: &'a str) -> Self {
        Self { source, text: source.as_bytes(), at: 0, spaces: 0, checks_names: true }
    }

    /// Checks that only white space is left.
    fn end(&mut self) -> Result<(), JsonError> {
        self.skip_space();
        if self.at < self.text.len() { Err(self.fault(JsonFault::Trailing)) } else { Ok(()) }
    }

    fn value(&mut self, depth: usize) -> Result<(), JsonError> {
        self.skip_space();
        match self.peek()? {
            b'{' => self.object(depth + 1),
            b'[' => self.array(depth + 1),
            b'"' => self.string().map(drop),
            b't' => self.word(b"true"),
            b'f' => self.word(b"false"),
            b'n' => self.word(b"null"),
            b'-' | b'0'..=b'9' => self.number(),
            _ => Err(self.fault(JsonFault::Unexpected)),
        }
    }

    fn object(&mut self, depth: usize) -> Result<(), JsonError> {
        self.open(depth)?;
        let mut names = self.checks_names.then(Names::default);
        if self.closes(b'}')? {
            return Ok(());
        }
        loop {
            self.skip_space();
            let offset = self.at;
            let name = self.name()?;
            if let Some(names) = &mut names
                && let Err(name) = names.insert(name)
            {
                return Err(JsonError { offset, fault: JsonFault::DuplicateName { name } });
            }
            self.token(b':')?;
            self.value(depth)?;
            if !self.has_next(b'}')? {
                return Ok(());
            }
        }
    }

    fn array(&mut self, depth: usize) -> Result<(), JsonError> {
        self.open(depth)?;
        if self.closes(b']')? {
            return Ok(());
        }
        loop {
            self.value(depth)?;
            if !self.has_next(b']')? {
                return Ok(());
            }
        }
    }

    /// Consumes a member's name, and returns its characters.
    fn name(&mut self) -> Result<Cow<'a, str>, JsonError> {
        let start = self.at + 1;
        let has_escapes = self.string()?;
        let raw = &self.source[start..self.at - 1];
        Ok(if has_escapes { unescaped(raw) } else { Cow::Borrowed(raw) })
    }

    /// Consumes a string. Returns true if it has escapes.
    fn string(&mut self) -> Result<bool, JsonError> {
        self.consume(b'"')?;
        let mut has_escapes = false;
        loop {
            self.at += plain_bytes(&self.text[self.at..]);
            match self.peek()? {
                b'"' => break,
                b'\\' => self.escape()?,
                _ => return Err(self.fault(JsonFault::Text)),
            }
            has_escapes = true;
        }
        self.at += 1;
        Ok(has_escapes)
    }

    fn escape(&mut self) -> Result<(), JsonError> {
        self.at += 1;
        match self.peek()? {
            b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't' => {
                self.at += 1;
                Ok(())
            }
            b'u' => match self.code_unit()? {
                0xd800..=0xdbff => {
                    let low = self.peek()? == b'\\' && {
                        self.at += 1;
                        self.peek()? == b'u' && matches!(self.code_unit()?, 0xdc00..=0xdfff)
                    };
                    if low { Ok(()) } else { Err(self.fault(JsonFault::Text)) }
                }
                0xdc00..=0xdfff => Err(self.fault(JsonFault::Text)),
                _ => Ok(()),
            },
            _ => Err(self.fault(JsonFault::Text)),
        }
    }

    /// Consumes `uXXXX`.
    fn code_unit(&mut self) -> Result<u16, JsonError> {
        self.at += 1;
        let mut unit = 0;
        for _ in 0..4 {
            let digit = char::from(self.peek()?).to_digit(16);
            let digit = digit.ok_or_else(|| self.fault(JsonFault::Text))?;
            unit = unit << 4 | u16::try_from(digit).unwrap_or_default();
            self.at += 1;
        }
        Ok(unit)
    }

    fn number(&mut self) -> Result<(), JsonError> {
        if self.text[self.at] == b'-' {
            self.at += 1;
        }
        if self.text.get(self.at) == Some(&b'0') {
            self.at += 1;
        } else {
            self.digits()?;
        }
        if self.text.get(self.at) == Some(&b'.') {
            self.at += 1;
            self.digits()?;
        }
        if let Some(b'e' | b'E') = self.text.get(self.at) {
            self.at += 1;
            if let Some(b'+' | b'-') = self.text.get(self.at) {
                self.at += 1;
            }
            self.digits()?;
        }
        match self.text.get(self.at) {
            Some(b'0'..=b'9' | b'.') => Err(self.fault(JsonFault::Number)),
            _ => Ok(()),
        }
    }

    fn digits(&mut self) -> Result<(), JsonError> {
        let start = self.at;
        while self.text.get(self.at).is_some_and(u8::is_ascii_digit) {
            self.at += 1;
        }
        if self.at == start { Err(self.fault(JsonFault::Number)) } else { Ok(()) }
    }

    fn word(&mut self, word: &[u8]) -> Result<(), JsonError> {
        word.iter().try_for_each(|byte| self.consume(*byte))
    }

    fn open(&mut self, depth: usize) -> Result<(), JsonError> {
        if depth > JsonText::DEPTH_MAX {
            return Err(self.fault(JsonFault::TooDeep));
        }
        self.at += 1;
        Ok(())
    }

    /// Consumes `end` and returns true if it is the next token.
    fn closes(&mut self, end: u8) -> Result<bool, JsonError> {
        self.skip_space();
        let closes = self.peek()? == end;
        self.at += usize::from(closes);
        Ok(closes)
    }

    /// Consumes a comma (true) or `end` (false).
    fn has_next(&mut self, end: u8) -> Result<bool, JsonError> {
        if self.closes(end)? {
            return Ok(false);
        }
        self.consume(b',').map(|()| true)
    }

    /// Consumes `byte` after any white space.
    fn token(&mut self, byte: u8) -> Result<(), JsonError> {
        self.skip_space();
        self.consume(byte)
    }

    fn consume(&mut self, byte: u8) -> Result<(), JsonError> {
        if self.peek()? != byte {
            return Err(self.fault(JsonFault::Unexpected));
        }
        self.at += 1;
        Ok(())
    }

    fn skip_space(&mut self) {
        while let Some(b' ' | b'\t' | b'\n' | b'\r') = self.text.get(self.at) {
            self.at += 1;
            self.spaces += 1;
        }
    }

    fn peek(&self) -> Result<u8, JsonError> {
        self.text.get(self.at).copied().ok_or_else(|| self.fault(JsonFault::EndsEarly))
    }

    fn fault(&self, fault: JsonFault) -> JsonError {
        JsonError { offset: self.at, fault }
    }
}

/// An object's member names. The array saves allocations for a few; the tree avoids quadratic time for many.
#[derive(Default)]
struct Names<'a> {
    few: [&'a str; FEW_MAX],
    few_count: usize,
    many: BTreeSet<Cow<'a, str>>,
}

const FEW_MAX: usize = 16;

impl<'a> Names<'a> {
    /// Inserts a name, or returns it as the error if it is a duplicate.
    fn insert(&mut self, name: Cow<'a, str>) -> Result<(), String> {
        if self.few[..self.few_count].contains(&&*name) || self.many.contains(&name) {
            return Err(name.into_owned());
        }
        if let Cow::Borrowed(name) = name
            && self.few_count < FEW_MAX
        {
            self.few[self.few_count] = name;
            self.few_count += 1;
        } else {
            self.many.insert(name);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_is_classified_at_every_position() {
        for byte in 0..=u8::MAX {
            let is_special = byte < b' ' || byte == b'"' || byte == b'\\';
            for filler in [b' ', b'#', b']', 0x80, 0xff] {
                for at in 0..19 {
                    let mut text = [filler; 19];
                    text[at] = byte;
                    assert_eq!(plain_bytes(&text), if is_special { at } else { 19 }, "{text:?}");
                }
            }
        }
    }
}
