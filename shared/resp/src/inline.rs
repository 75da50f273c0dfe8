//! An inline request is a line of words, as a person types it. Quotes work as in `redis-cli`.

use crate::Bytes;

/// Splits a line into words. Returns `None` if its quotes do not match.
pub(crate) fn split(mut line: &[u8]) -> Option<Vec<Bytes>> {
    let mut words = Vec::new();
    loop {
        line = line.trim_ascii_start();
        if line.is_empty() {
            return Some(words);
        }
        let mut word = Vec::new();
        while let Some(&byte) = line.split_off_first().filter(|it| !it.is_ascii_whitespace()) {
            match byte {
                b'"' | b'\'' => unquote(byte, &mut line, &mut word)?,
                _ => word.push(byte),
            }
        }
        words.push(word.into());
    }
}

fn unquote(quote: u8, line: &mut &[u8], word: &mut Vec<u8>) -> Option<()> {
    let hex = |digits: &[u8]| u8::from_str_radix(str::from_utf8(digits.get(..2)?).ok()?, 16).ok();
    loop {
        let (byte, length) = match (quote, *line) {
            (b'"', [b'\\', b'x', digits @ ..]) if let Some(byte) = hex(digits) => (byte, 4),
            (b'"', [b'\\', letter, ..]) => {
                let known = b"nrtba".iter().position(|it| it == letter);
                (known.map_or(*letter, |at| b"\n\r\t\x08\x07"[at]), 2)
            }
            (b'\'', [b'\\', b'\'', ..]) => (quote, 2),
            (_, [byte, rest @ ..]) if *byte == quote => {
                *line = rest;
                return rest.first().is_none_or(u8::is_ascii_whitespace).then_some(());
            }
            _ => (*line.first()?, 1),
        };
        word.push(byte);
        *line = &line[length..];
    }
}
