//! A source may contain neither a `BigInt` nor an `async` function.
//!
//! One operation on a `BigInt` can take a second and counts no step. An `async` function hides a stack overflow.
//! The parser tells code from strings and comments: only in code does a changed word cause a syntax error.
//! For example, `2n` becomes `2@`, which is invalid, while `'2n'` becomes `'2@'`, which is still a string.

use tombolo_resolvers::SourceError;

use crate::sandbox::{CallFault, Sandbox};

/// Refuses a source that has such syntax, or that cannot be shown to have none.
pub(crate) fn check(source: &str) -> Result<(), SourceError> {
    refuse(source, "BigInt is not available", change_big_int)?;
    refuse(source, "async is not available", change_async)
}

fn change_big_int(word: &str) -> Option<String> {
    let digits = word.strip_suffix('n')?;
    let is_number = digits.starts_with(|first: char| first.is_ascii_digit());
    is_number.then(|| format!("{digits}@"))
}

/// The result is an ordinary name, so a property that is called `async` stays valid.
fn change_async(word: &str) -> Option<String> {
    (word == "async").then(|| "async$".to_owned())
}

/// Refuses a source that is invalid once its words are changed.
fn refuse(
    source: &str,
    message: &str,
    change: impl Fn(&str) -> Option<String>,
) -> Result<(), SourceError> {
    let is_gap = |letter: char| !letter.is_alphanumeric() && !matches!(letter, '_' | '$');
    let mut changed = String::with_capacity(source.len());
    for piece in source.split_inclusive(is_gap) {
        let word = piece.trim_end_matches(is_gap);
        let gap = &piece[word.len()..];
        changed.push_str(change(word).as_deref().unwrap_or(word));
        changed.push_str(gap);
    }
    if changed == source {
        return Ok(());
    }
    // An error in the source itself keeps its own message.
    parse(source)?;
    parse(&changed).map_err(|error| SourceError { message: message.to_owned(), ..error })
}

/// Parses `source`, and runs none of it: a `throw` comes before its first statement.
fn parse(source: &str) -> Result<(), SourceError> {
    // A hashbang is a comment only at the very start.
    let guard = if source.starts_with("#!") { "throw 0;//" } else { "throw 0;" };
    match Sandbox::run(|| false, |sandbox| sandbox.load(&format!("{guard}{source}")).map(drop)) {
        Err(CallFault::Threw { message, .. }) if message == "0" => Ok(()),
        other => Ok(other?),
    }
}
