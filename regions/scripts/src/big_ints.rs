//! A source may not contain a `BigInt`, because one operation on it can take a second and counts no step.
//!
//! The parser tells a literal from a string or a comment: only a literal turns into a syntax error when `@`
//! replaces its `n`.

use tombolo_resolvers::SourceError;

use crate::sandbox::{Fault, Sandbox};

/// Refuses a source that is valid and has a literal such as `1n`.
pub(crate) fn refuse(source: &str) -> Result<(), SourceError> {
    let is_word = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '$');
    let mut altered = String::with_capacity(source.len());
    for piece in source.split_inclusive(|letter| !is_word(letter)) {
        let word = piece.trim_end_matches(|letter| !is_word(letter));
        match word.strip_suffix('n').filter(|it| it.starts_with(|it: char| it.is_ascii_digit())) {
            Some(digits) => altered.extend([digits, "@", &piece[word.len()..]]),
            None => altered.push_str(piece),
        }
    }
    if altered == source || syntax_error(source).is_some() {
        return Ok(());
    }
    let message = "BigInt is not available".to_owned();
    syntax_error(&altered).map_or(Ok(()), |error| Err(SourceError { message, ..error }))
}

/// Parses `source`, and runs none of it.
fn syntax_error(source: &str) -> Option<SourceError> {
    match Sandbox::run(|sandbox| sandbox.load(&format!("throw 0;{source}")).map(drop)) {
        Err(Fault::Threw { message, line }) if message != "0" => {
            Some(SourceError { line, message })
        }
        _ => None,
    }
}
