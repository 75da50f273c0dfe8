//! `cjson` reads more than JSON: `0x1f`, `+1` and `nan` are numbers, a string may hold any byte but zero, and a zero
//! byte ends the text. So no parser of JSON would give its results.

use std::borrow::Cow;

use super::JsonSwitch;

#[derive(PartialEq, Eq)]
pub(super) enum JsonToken<'a> {
    ObjectBegin,
    ObjectEnd,
    ArrayBegin,
    ArrayEnd,
    Colon,
    Comma,
    String(Cow<'a, [u8]>),
    /// A text that C's `strtod` reads whole.
    Number(&'a [u8]),
    Boolean(bool),
    Null,
    End,
    Invalid(&'static str),
}

impl JsonToken<'_> {
    /// Returns its name in an error.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::ObjectBegin => "T_OBJ_BEGIN",
            Self::ObjectEnd => "T_OBJ_END",
            Self::ArrayBegin => "T_ARR_BEGIN",
            Self::ArrayEnd => "T_ARR_END",
            Self::Colon => "T_COLON",
            Self::Comma => "T_COMMA",
            Self::String(_) => "T_STRING",
            Self::Number(_) => "T_NUMBER",
            Self::Boolean(_) => "T_BOOLEAN",
            Self::Null => "T_NULL",
            Self::End => "T_END",
            Self::Invalid(cause) => cause,
        }
    }
}

pub(super) struct JsonTokens<'a> {
    text_bytes: usize,
    rest: &'a [u8],
    invalid_numbers: JsonSwitch,
    /// The place of the last token, or of the fault in it. It counts from 1.
    pub(super) place: usize,
}

impl<'a> JsonTokens<'a> {
    pub(super) fn new(text: &'a [u8], invalid_numbers: JsonSwitch) -> Self {
        Self { text_bytes: text.len(), rest: text, invalid_numbers, place: 1 }
    }

    pub(super) fn read(&mut self) -> JsonToken<'a> {
        self.take(run(self.rest, |byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r')));
        self.mark();
        let (token, length) = match self.rest {
            [] | [0, ..] => (JsonToken::End, 0),
            [b'{', ..] => (JsonToken::ObjectBegin, 1),
            [b'}', ..] => (JsonToken::ObjectEnd, 1),
            [b'[', ..] => (JsonToken::ArrayBegin, 1),
            [b']', ..] => (JsonToken::ArrayEnd, 1),
            [b':', ..] => (JsonToken::Colon, 1),
            [b',', ..] => (JsonToken::Comma, 1),
            [b'"', ..] => return self.string(),
            rest if rest.starts_with(b"true") => (JsonToken::Boolean(true), 4),
            rest if rest.starts_with(b"false") => (JsonToken::Boolean(false), 5),
            rest if rest.starts_with(b"null") => (JsonToken::Null, 4),
            _ => return self.number(),
        };
        self.take(length);
        token
    }

    fn take(&mut self, length: usize) -> &'a [u8] {
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        taken
    }

    fn mark(&mut self) {
        self.place = self.text_bytes - self.rest.len() + 1;
    }

    fn string(&mut self) -> JsonToken<'a> {
        let is_plain = |byte: &u8| !matches!(byte, b'"' | b'\\' | 0);
        self.take(1);
        let mut text = Cow::Borrowed(self.take(run(self.rest, is_plain)));
        while !self.rest.starts_with(b"\"") {
            match escape(self.rest) {
                Ok((character, length)) => {
                    self.take(length);
                    text.to_mut().extend(character.encode_utf8(&mut [0; 4]).as_bytes());
                    text.to_mut().extend(self.take(run(self.rest, is_plain)));
                }
                Err(cause) => {
                    self.mark();
                    return JsonToken::Invalid(cause);
                }
            }
        }
        self.take(1);
        JsonToken::String(text)
    }

    fn number(&mut self) -> JsonToken<'a> {
        let is_lenient = self.invalid_numbers == JsonSwitch::On;
        let sign = sign_length(self.rest);
        let unsigned = &self.rest[sign..];
        let word = word_length(unsigned);
        let begins_as_json = matches!(self.rest, [b'-' | b'0'..=b'9', ..]);
        let begins_as_c = sign > 0 || word.is_some();
        if !(begins_as_json || is_lenient && begins_as_c) {
            return JsonToken::Invalid("invalid token");
        }
        let is_json = word.is_none() && !matches!(unsigned, [b'0', b'x' | b'X' | b'0'..=b'9', ..]);
        match word.or_else(|| numeral_length(unsigned)) {
            Some(length) if is_lenient || is_json => JsonToken::Number(self.take(sign + length)),
            _ => JsonToken::Invalid("invalid number"),
        }
    }
}

/// Returns the character that the escape at the start of `text` stands for, and the length of the escape.
fn escape(text: &[u8]) -> Result<(char, usize), &'static str> {
    let escaped = text.strip_prefix(b"\\").ok_or("unexpected end of string")?;
    let character = match escaped.first() {
        Some(byte @ (b'"' | b'\\' | b'/')) => char::from(*byte),
        Some(b'b') => '\x08',
        Some(b't') => '\t',
        Some(b'n') => '\n',
        Some(b'f') => '\x0c',
        Some(b'r') => '\r',
        Some(b'u') => return unicode_escape(text).ok_or("invalid unicode escape code"),
        _ => return Err("invalid escape code"),
    };
    Ok((character, 2))
}

fn unicode_escape(text: &[u8]) -> Option<(char, usize)> {
    const LENGTH: usize = "\\u0000".len();
    let (escapes, _) = text.as_chunks::<LENGTH>();
    let units = escapes.iter().map_while(|escape| {
        let digits = escape.strip_prefix(b"\\u").filter(|digits| sign_length(digits) == 0)?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    });
    let character = char::decode_utf16(units).next()?.ok()?;
    Some((character, LENGTH * character.len_utf16()))
}

fn run(text: &[u8], belongs: impl Fn(&u8) -> bool) -> usize {
    text.iter().position(|byte| !belongs(byte)).unwrap_or(text.len())
}

fn sign_length(text: &[u8]) -> usize {
    matches!(text, [b'+' | b'-', ..]).into()
}

fn begins_with(text: &[u8], word: &str) -> bool {
    text.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word.as_bytes()))
}

fn word_length(text: &[u8]) -> Option<usize> {
    ["infinity", "inf", "nan"].into_iter().find(|word| begins_with(text, word)).map(str::len)
}

fn numeral_length(text: &[u8]) -> Option<usize> {
    if begins_with(text, "0x")
        && let Some(length) = digits_length(&text[2..], u8::is_ascii_hexdigit, "p")
    {
        return Some(2 + length);
    }
    digits_length(text, u8::is_ascii_digit, "e")
}

/// Measures digits with an optional point, and an optional exponent after `marker`.
fn digits_length(text: &[u8], is_digit: fn(&u8) -> bool, marker: &str) -> Option<usize> {
    let mut length = run(text, is_digit);
    if let Some(fraction) = text[length..].strip_prefix(b".") {
        length += 1 + run(fraction, is_digit);
    }
    if matches!(&text[..length], b"" | b".") {
        return None;
    }
    if begins_with(&text[length..], marker) {
        let start = length + 1 + sign_length(&text[length + 1..]);
        let digits = run(&text[start..], u8::is_ascii_digit);
        if digits > 0 {
            length = start + digits;
        }
    }
    Some(length)
}
