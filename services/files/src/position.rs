//! Lines and columns of a file, counted as editors do.

use core::fmt;

/// A place in a text. Lines and columns begin at 1. Columns count characters; column 0 means the whole
/// line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextPosition {
    /// The line.
    pub line: u64,
    /// The column.
    pub column: u64,
}

impl TextPosition {
    /// The first character.
    pub const START: Self = Self { line: 1, column: 1 };

    /// A whole line.
    pub const fn line(line: u64) -> Self {
        Self { line, column: 0 }
    }

    /// The place of an item in messages: the line alone if the item begins it.
    #[must_use]
    pub fn of_item(self) -> Self {
        if self.column == 1 { Self::line(self.line) } else { self }
    }

    /// Returns the position after `text`, which begins here and may end within a character.
    #[must_use]
    pub fn after(self, text: &[u8]) -> Self {
        if text.is_ascii() && !text.contains(&b'\n') {
            return Self { column: self.column + text.len() as u64, ..self };
        }
        let begins_character = |byte: &&u8| **byte & 0xC0 != 0x80;
        let mut lines = text.rsplit(|byte| *byte == b'\n');
        let last_line = lines.next().unwrap_or_default();
        let count = |bytes: usize| u64::try_from(bytes).unwrap_or(u64::MAX);
        let column = count(last_line.iter().filter(begins_character).count());
        match count(lines.count()) {
            0 => Self { column: self.column + column, ..self },
            lines => Self { line: self.line + lines, column: 1 + column },
        }
    }
}

impl fmt::Display for TextPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self { line, column: 0 } => write!(f, "line {line}"),
            Self { line, column } => write!(f, "line {line}, column {column}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_count_characters_and_begin_anew_on_each_line() {
        let after = |text: &str| {
            let TextPosition { line, column } = TextPosition::START.after(text.as_bytes());
            (line, column)
        };
        assert_eq!(after(""), (1, 1));
        assert_eq!(after("añb"), (1, 4));
        assert_eq!(after("a\r\n\nxy"), (3, 3));
        let split = TextPosition::START.after("a\nb".as_bytes()).after("c".as_bytes());
        assert_eq!(split, TextPosition { line: 2, column: 3 });
    }
}
