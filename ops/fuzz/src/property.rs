//! Checks the properties that all decoders share.

use core::fmt::{Debug, Display};

/// The longest error that fits a log line or a response.
const ERROR_CHARS_MAX: usize = 1_500;

/// Asserts that an error is not empty, is short, and has no control characters except newlines.
#[track_caller]
pub(crate) fn check_error(error: &impl Display) {
    let message = error.to_string();
    assert!(!message.trim().is_empty(), "an error that says nothing");
    assert!(message.chars().count() <= ERROR_CHARS_MAX, "an error of {} bytes", message.len());
    let is_printable = |c: char| !c.is_control() || c == '\n';
    assert!(message.chars().all(is_printable), "an error with control characters: {message:?}");
}

/// Asserts that a decoded value can be encoded and decodes to the same value.
#[track_caller]
pub(crate) fn check_round_trip<Value, Encoded, Unwritable, Unreadable>(
    value: &Value,
    write: impl Fn(&Value) -> Result<Encoded, Unwritable>,
    read: impl Fn(&Encoded) -> Result<Value, Unreadable>,
) where
    Value: Debug + PartialEq,
    Encoded: Debug + PartialEq,
    Unwritable: Display,
    Unreadable: Display,
{
    let encoded = match write(value) {
        Ok(encoded) => encoded,
        Err(error) => unreachable!("what was read cannot be written: {error}: {value:?}"),
    };
    let again = match read(&encoded) {
        Ok(again) => again,
        Err(error) => unreachable!("what was written cannot be read: {error}: {value:?}"),
    };
    assert_eq!(again, *value, "another value comes back");
    // Equal values have equal bytes.
    assert_eq!(write(&again).ok().as_ref(), Some(&encoded), "other bytes for the same value");
}
