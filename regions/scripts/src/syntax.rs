//! A source may contain neither a `BigInt` nor an `async` function.
//!
//! One operation on a `BigInt` can take a second and counts no step. An `async` function hides a stack overflow.
//! The parser tells code from strings and comments: only in code does a changed word cause a syntax error.

use tombolo_resolvers::SourceError;

use crate::sandbox::{Fault, Sandbox};

/// Refuses a source that is valid and has such syntax.
pub(crate) fn check(source: &str) -> Result<(), SourceError> {
    refuse(source, "BigInt is not available", |word| {
        let digits =
            word.strip_suffix('n').filter(|it| it.starts_with(|it: char| it.is_ascii_digit()));
        digits.map(|digits| format!("{digits}@"))
    })?;
    refuse(source, "async is not available", |word| (word == "async").then(|| "async$".to_owned()))
}

/// Refuses a valid source that is invalid once its words are changed.
fn refuse(
    source: &str,
    message: &str,
    change: impl Fn(&str) -> Option<String>,
) -> Result<(), SourceError> {
    let is_gap = |letter: char| !letter.is_alphanumeric() && !matches!(letter, '_' | '$');
    let mut changed = String::with_capacity(source.len());
    for piece in source.split_inclusive(is_gap) {
        let word = piece.trim_end_matches(is_gap);
        changed.extend([change(word).as_deref().unwrap_or(word), &piece[word.len()..]]);
    }
    if changed == source || syntax_error(source).is_some() {
        return Ok(());
    }
    let message = message.to_owned();
    syntax_error(&changed).map_or(Ok(()), |error| Err(SourceError { message, ..error }))
}

/// Parses `source`, and runs none of it.
fn syntax_error(source: &str) -> Option<SourceError> {
    match Sandbox::run(|| false, |sandbox| sandbox.load(&format!("throw 0;{source}")).map(drop)) {
        Err(Fault::Threw { message, line }) if message != "0" => {
            Some(SourceError { line, message })
        }
        _ => None,
    }
}
