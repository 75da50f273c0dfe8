//! An inline request is a line of words, as a person types it: `SET greeting "hello\n"`.
//!
//! Quotes work as in `redis-cli`.

use crate::Bytes;

const BELL: u8 = 0x07;
const BACKSPACE: u8 = 0x08;

/// Splits a line into words. Returns `None` if its quotes do not match.
pub(crate) fn split(mut line: &[u8]) -> Option<Vec<Bytes>> {
    let mut words = Vec::new();
    loop {
        line = line.trim_ascii_start();
        if line.is_empty() {
            return Some(words);
        }
        let mut word = Vec::new();
        while let Some(&byte) = line.split_off_first() {
            match byte {
                b'"' | b'\'' => unquote(byte, &mut line, &mut word)?,
                _ if byte.is_ascii_whitespace() => break,
                _ => word.push(byte),
            }
        }
        words.push(word.into());
    }
}

/// Moves the text up to the closing `quote` from `line` to `word`. Returns `None` unless that quote ends the word.
fn unquote(quote: u8, line: &mut &[u8], word: &mut Vec<u8>) -> Option<()> {
    loop {
        let (byte, rest) = match (quote, *line) {
            (b'"', [b'\\', b'x', high, low, rest @ ..]) if let Some(byte) = hex([*high, *low]) => {
                (byte, rest)
            }
            (b'"', [b'\\', letter, rest @ ..]) => (unescape(*letter), rest),
            (b'\'', [b'\\', b'\'', rest @ ..]) => (quote, rest),
            (_, [byte, rest @ ..]) if *byte == quote => {
                *line = rest;
                let ends_word = rest.first().is_none_or(u8::is_ascii_whitespace);
                return ends_word.then_some(());
            }
            (_, [byte, rest @ ..]) => (*byte, rest),
            (_, []) => return None,
        };
        word.push(byte);
        *line = rest;
    }
}

fn hex(digits: [u8; 2]) -> Option<u8> {
    u8::from_str_radix(str::from_utf8(&digits).ok()?, 16).ok()
}

/// Returns the byte that a backslash and `letter` stand for.
fn unescape(letter: u8) -> u8 {
    match letter {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'b' => BACKSPACE,
        b'a' => BELL,
        other => other,
    }
}
