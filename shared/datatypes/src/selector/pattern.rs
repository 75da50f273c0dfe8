//! A user types `élo` into a search box, and expects to find `Éloïse` even if a colleague has stored a title of 1 MB.
//!
//! A regular expression fails at both: it ignores case only in ASCII, and it pays for its length at each byte. So a
//! pattern that is plain text runs as a search for a substring, which takes linear time and folds all of Unicode.

use std::borrow::Cow;

use regex_lite::Regex;

use super::collation::characters;
use super::steps::{Metered, Steps};

const IGNORE_CASE: &str = "(?i)";
/// The combining dot that follows `i` in the lower case of `İ`.
const DOT_ABOVE: char = '\u{307}';
/// The letters whose cases [`fold_letter`] keeps apart. U+212A is the Kelvin sign.
const SPECIAL_CASES: [&str; 4] = ["iIıİ", "sSſ", "kK\u{212a}", "ßẞ"];

/// The argument of `$regex`.
pub(super) enum Pattern {
    Plain(PlainText),
    Regex {
        regex: Regex,
        /// The [folded](fold_regex) pattern, which is tried on the folded text if `regex` fails.
        folded: Option<Regex>,
        steps_per_byte: usize,
    },
}

/// A pattern without operators, apart from `(?i)`, `^` and `$`.
pub(super) struct PlainText {
    ignores_case: bool,
    /// The characters to find. They are folded if case is ignored.
    text: String,
    at_start: bool,
    at_end: bool,
}

impl Pattern {
    /// Tests a JSON string.
    pub(super) fn matches(&self, quoted: &str, steps: &mut Steps) -> Metered<'static, bool> {
        match self {
            Self::Plain(plain) => {
                steps.exempt(|steps| plain.is_in(&characters(quoted, steps)?, steps))
            }
            Self::Regex { regex, folded, steps_per_byte } => {
                let text = characters(quoted, steps)?;
                let cost = steps_per_byte.saturating_mul(text.len() + 1);
                steps.spend(cost)?;
                if regex.is_match(&text) {
                    return Ok(true);
                }
                let Some(folded) = folded.as_ref().filter(|_| !text.is_ascii()) else {
                    return Ok(false);
                };
                steps.exempt(|steps| steps.spend(cost))?;
                Ok(folded.is_match(&text.chars().map(fold_letter).collect::<String>()))
            }
        }
    }

    /// Returns the most steps that it takes for each byte of a string.
    pub(super) fn steps_per_byte(&self) -> usize {
        match self {
            Self::Plain(_) => 2,
            Self::Regex { steps_per_byte, .. } => *steps_per_byte,
        }
    }
}

impl PlainText {
    /// Returns `None` if `pattern` is more than plain text.
    pub(super) fn parse(pattern: &str) -> Option<Self> {
        let mut rest = pattern;
        let mut take = |start| rest.strip_prefix(start).map(|after| rest = after).is_some();
        let mut ignores_case = take(IGNORE_CASE);
        let at_start = take("^");
        ignores_case |= take(IGNORE_CASE);

        let mut text = String::new();
        let mut at_end = false;
        let mut chars = rest.chars();
        while let Some(next) = chars.next() {
            match next {
                '\\' => text.push(unescape(&mut chars)?),
                '$' if chars.as_str().is_empty() => at_end = true,
                '.' | '+' | '*' | '?' | '(' | ')' | '|' | '[' | '{' | '^' | '$' => return None,
                _ => text.push(next),
            }
        }
        let text = if ignores_case { without_dots(fold(&text), &text) } else { text };
        Some(Self { ignores_case, text, at_start, at_end })
    }

    fn is_in(&self, text: &str, steps: &mut Steps) -> Metered<'static, bool> {
        let mut text = Cow::Borrowed(text);
        if self.ignores_case {
            steps.spend(if text.is_ascii() { text.len() / 8 } else { text.len() })?;
            text = without_dots(fold(&text), &self.text).into();
        }
        Ok(match (self.at_start, self.at_end) {
            (true, true) => text == self.text,
            (true, false) => text.starts_with(&self.text),
            (false, true) => text.ends_with(&self.text),
            (false, false) => text.contains(&self.text),
        })
    }
}

/// Reads what follows a backslash, if it stands for one character. Libraries escape text in all these ways.
fn unescape(chars: &mut core::str::Chars<'_>) -> Option<char> {
    match chars.next()? {
        'n' => Some('\n'),
        'r' => Some('\r'),
        't' => Some('\t'),
        'f' => Some('\x0c'),
        'v' => Some('\x0b'),
        'x' => hexadecimal(chars, 2),
        'u' => hexadecimal(chars, 4),
        // These two are the boundaries of words.
        '<' | '>' => None,
        other => Some(other).filter(|other| other.is_ascii() && !other.is_ascii_alphanumeric()),
    }
}

fn hexadecimal(chars: &mut core::str::Chars<'_>, digits: usize) -> Option<char> {
    let code = (0..digits).try_fold(0, |code, _| Some(16 * code + chars.next()?.to_digit(16)?));
    char::from_u32(code?)
}

/// Gives all spellings that differ only in case one form: `ẞ`, `ß` and `SS` become `ss`.
fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    text.chars().flat_map(fold_fully).collect()
}

/// Makes `İ` equal to `i` in a folded text, as `I` and `ı` are. A search for the dot itself keeps the dots.
fn without_dots(folded: String, sought: &str) -> String {
    if sought.starts_with(DOT_ABOVE) || !folded.contains(DOT_ABOVE) {
        return folded;
    }
    let mut kept = String::with_capacity(folded.len());
    for letter in folded.chars() {
        if letter != DOT_ABOVE || !kept.ends_with('i') {
            kept.push(letter);
        }
    }
    kept
}

fn fold_fully(letter: char) -> impl Iterator<Item = char> {
    letter.to_lowercase().flat_map(char::to_uppercase).flat_map(char::to_lowercase)
}

/// Folds a letter beyond ASCII, if that gives one such letter. A class in a pattern then keeps its meaning.
fn fold_letter(letter: char) -> char {
    let mut folded = fold_fully(letter);
    match (folded.next(), folded.next()) {
        (Some(only), None) if !letter.is_ascii() && !only.is_ascii() => only,
        _ => letter,
    }
}

/// Returns `pattern` with its letters folded, if it ignores case throughout and has letters beyond ASCII.
pub(super) fn fold_regex(pattern: &str) -> Option<String> {
    let has_letters = pattern.chars().any(|letter| !letter.is_ascii() && letter.is_alphabetic());
    (ignores_case(pattern) && has_letters).then(|| pattern.chars().map(fold_letter).collect())
}

/// Returns `pattern` with all [cases](SPECIAL_CASES) of its letters, if it ignores case throughout: `i` becomes
/// `[iIıİ]`. Ranges, negated classes and escapes keep their meaning.
pub(super) fn widen_regex(pattern: &str) -> Option<String> {
    if !ignores_case(pattern) {
        return None;
    }
    let mut widened = String::new();
    // The text that opened the current class.
    let mut class = None;
    let mut rest = pattern;
    while let Some(next) = rest.chars().next() {
        let through = |ends: &[char]| rest.find(ends).map_or(rest.len(), |at| at + 1);
        let length = match (next, class) {
            ('\\', _) => rest.chars().take(2).map(char::len_utf8).sum(),
            ('(', None) if rest.starts_with("(?") => through(&[':', ')', '>']),
            ('{', None) => through(&['}']),
            ('[', None) => {
                class = ["[^]", "[^", "[]", "["].into_iter().find(|start| rest.starts_with(start));
                class.map_or(1, str::len)
            }
            ('[', Some(_)) => through(&[']']),
            (']', _) => {
                class = None;
                1
            }
            _ => next.len_utf8(),
        };
        let (token, after) = rest.split_at(length);
        let is_in_range = widened.ends_with('-') || after.starts_with('-');
        match (SPECIAL_CASES.into_iter().find(|cases| cases.contains(next)), class) {
            (Some(cases), None) => widened.extend(["[", cases, "]"]),
            (Some(cases), Some("[" | "[]")) if !is_in_range => widened.push_str(cases),
            _ => widened.push_str(token),
        }
        rest = after;
    }
    Some(widened)
}

fn ignores_case(pattern: &str) -> bool {
    pattern.trim_start_matches('^').starts_with(IGNORE_CASE) && !pattern.contains("(?-")
}
