//! Keeps exported text from becoming a formula.
//!
//! A spreadsheet evaluates a cell that begins with a sign such as `=`. It may split a file at another separator
//! than the file's own, and then ignores the file's quotes: `x;=1+1` gives the cell `=1+1`. So such text goes
//! into a column of JSON, where the sign is written as `\u003d`.

use tombolo_datatypes::JsonText;

/// The signs that begin a formula. East Asian versions of Excel take the wide forms too.
const SIGNS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];
/// The separators that spreadsheets offer or detect, besides white space and control characters.
const SEPARATORS: [char; 4] = [',', ';', '|', ':'];

/// Returns true if a spreadsheet could evaluate a part of this plain cell.
pub(crate) fn has_formula(cell: &str) -> bool {
    signs(&format!(",{cell}")).next().is_some()
}

/// The cell for `json`, in which no string can begin a formula.
pub(crate) fn escaped(json: &JsonText) -> String {
    let mut signs = signs(json.as_str()).peekable();
    let mut cell = String::new();
    let mut is_in_string = false;
    let mut is_escaped = false;
    for (at, character) in json.as_str().char_indices() {
        // Outside a string, a sign belongs to a number.
        if signs.next_if_eq(&at).is_some() && is_in_string {
            cell.push_str(&escape(character));
        } else {
            cell.push(character);
        }
        is_in_string ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
    }
    cell
}

/// Undoes [`escaped`], because a region keeps the spelling of a value.
pub(crate) fn unescaped(json: JsonText) -> JsonText {
    let text = json.as_str();
    let mut plain = String::new();
    let mut copied = 0;
    for (at, _) in beginnings(text).filter(|(at, _)| text[*at..].starts_with("\\u")) {
        if let Some(sign) = SIGNS.into_iter().find(|sign| text[at..].starts_with(&escape(*sign))) {
            plain.push_str(&text[copied..at]);
            plain.push(sign);
            copied = at + escape(sign).len();
        }
    }
    if copied == 0 { json } else { JsonText::from_checked(&(plain + &text[copied..])) }
}

fn escape(sign: char) -> String {
    format!("\\u{:04x}", u32::from(sign))
}

/// The offsets of the signs that could begin a formula.
fn signs(text: &str) -> impl Iterator<Item = usize> {
    beginnings(text).filter_map(|(at, follows_spaces)| {
        let rest = text[at..].strip_prefix(SIGNS)?;
        // A split at spaces leaves the sign of `a - b` alone in its cell.
        (!(follows_spaces && rest.starts_with(' '))).then_some(at)
    })
}

/// The offsets at which a cell could begin after a separator, and whether only spaces separate it.
/// Spreadsheets skip white space and quotes there.
fn beginnings(text: &str) -> impl Iterator<Item = (usize, bool)> {
    let mut only_spaces = None;
    text.char_indices().filter_map(move |(at, character)| {
        if character.is_whitespace() || character.is_control() || SEPARATORS.contains(&character) {
            only_spaces = Some(only_spaces.unwrap_or(true) && character == ' ');
        } else if character == '"' {
            only_spaces = only_spaces.map(|_| false);
        } else {
            return only_spaces.take().map(|only_spaces| (at, only_spaces));
        }
        None
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sign_is_a_formula_at_the_beginning_and_after_any_separator() {
        for cell in
            ["=1", " - 1", "x;=1", "x, + 1", "x\t@a", "x|-a", "x\r\n=1", "x;\"=1", "x =1", "＝1"]
        {
            assert!(has_formula(cell), "{cell}");
        }
        for cell in ["", "a=b", "a-b, c", "ann@example.com", "2024-01-31", "a - b", "1 + 1 = 2"] {
            assert!(!has_formula(cell), "{cell}");
        }
    }

    #[test]
    fn only_signs_within_strings_are_escaped_and_loading_restores_them() {
        for (json, cell) in [
            (r#""=1+1""#, r#""=1+1""#),
            (r#""x;=1+1;""#, r#""x;\u003d1+1;""#),
            (r#"["\\",-1,"-1","\";@"]"#, r#"["\\",-1,"\u002d1","\";\u0040"]"#),
            (r#"{"a":1,"+b":"a\u003db"}"#, r#"{"a":1,"\u002bb":"a\u003db"}"#),
        ] {
            let json = JsonText::parse(json.as_bytes()).unwrap();
            assert_eq!(escaped(&json), cell);
            assert_eq!(unescaped(JsonText::parse(cell.as_bytes()).unwrap()), json);
        }
    }
}
