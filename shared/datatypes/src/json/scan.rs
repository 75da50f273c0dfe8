//! The scanner validates a JSON text (RFC 8259) in one pass, without building a tree.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::escapes::unescaped;
use super::{JsonError, JsonFault, JsonText};

/// Checks that `text` is one JSON value. Returns the number of white space bytes outside strings.
pub(super) fn check(text: &str) -> Result<usize, JsonError> {
    let mut scanner = Scanner { source: text, text: text.as_bytes(), at: 0, spaces: 0 };
    scanner.value(0)?;
    scanner.skip_space();
    if scanner.at < scanner.text.len() {
        return Err(scanner.fault(JsonFault::Trailing));
    }
    Ok(scanner.spaces)
}

/// Strips the white space outside strings from a validated `text`.
pub(super) fn compact(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut quoted = false;
    let mut escaped = false;
    for c in text.chars() {
        if quoted || !matches!(c, ' ' | '\t' | '\n' | '\r') {
            out.push(c);
        }
        (quoted, escaped) = match c {
            _ if escaped => (quoted, false),
            '\\' => (quoted, quoted),
            '"' => (!quoted, false),
            _ => (quoted, false),
        };
    }
    out
}

/// Returns the number of bytes before the first quote, backslash or control character.
fn plain_bytes(text: &[u8]) -> usize {
    let is_plain = |byte: &u8| !matches!(byte, b'"' | b'\\' | 0..=0x1f);
    // Without an early exit, the compiler tests a whole block at once.
    let are_plain = |block: &&[u8; 16]| block.iter().fold(true, |all, byte| all & is_plain(byte));
    let skipped = 16 * text.as_chunks().0.iter().take_while(are_plain).count();
    skipped + text[skipped..].iter().take_while(|byte| is_plain(byte)).count()
}

struct Scanner<'a> {
    source: &'a str,
    /// The bytes of `source`.
    text: &'a [u8],
    at: usize,
    spaces: usize,
}

impl<'a> Scanner<'a> {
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
        let mut names = Names::default();
        if self.closes(b'}')? {
            return Ok(());
        }
        loop {
            self.skip_space();
            if self.peek()? != b'"' {
                return Err(self.fault(JsonFault::Unexpected));
            }
            let offset = self.at;
            let name = self.string()?;
            if let Err(name) = names.insert(unescaped(name)) {
                return Err(JsonError { offset, fault: JsonFault::DuplicateName { name } });
            }
            self.skip_space();
            self.consume(b':')?;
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

    /// Returns the raw text between the quotes.
    fn string(&mut self) -> Result<&'a str, JsonError> {
        self.at += 1;
        let start = self.at;
        loop {
            self.at += plain_bytes(&self.text[self.at..]);
            match self.peek()? {
                b'"' => break,
                b'\\' => self.escape()?,
                _ => return Err(self.fault(JsonFault::Text)),
            }
        }
        self.at += 1;
        Ok(&self.source[start..self.at - 1])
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

/// An object's member names. The list saves allocations for a few; the tree avoids quadratic time for many.
#[derive(Default)]
struct Names<'a> {
    few: Vec<Cow<'a, str>>,
    many: BTreeSet<Cow<'a, str>>,
}

const FEW_MAX: usize = 16;

impl<'a> Names<'a> {
    /// Inserts a name, or returns it as the error if it is a duplicate.
    fn insert(&mut self, name: Cow<'a, str>) -> Result<(), String> {
        if self.few.contains(&name) || self.many.contains(&name) {
            return Err(name.into_owned());
        }
        if self.many.is_empty() && self.few.len() < FEW_MAX {
            self.few.push(name);
        } else {
            self.many.extend(self.few.drain(..));
            self.many.insert(name);
        }
        Ok(())
    }
}
