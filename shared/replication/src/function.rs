//! A function is the source of a custom resolver. The catalog holds its latest version, and never runs it.

use core::fmt;
use std::borrow::Borrow;
use std::sync::Arc;

use tombolo_causality::Dot;

use crate::TableName;

/// A function's name. It has the form of a table's.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FunctionName(TableName);

/// An invalid function name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid resolver name {name:?}: use 1 to 63 characters of a-z, 0-9, _ and -, starting with a letter"
)]
pub struct FunctionNameError {
    /// The rejected text, truncated to fit a log line.
    pub name: String,
}

/// One version of a function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Function {
    /// The name by which tables call it.
    pub name: FunctionName,
    /// The version, from 1. It starts again if the function is deleted.
    pub version: u64,
    /// The JavaScript.
    pub source: Arc<str>,
    /// The change that installed this version. Unlike a name and a version, it is never reused.
    pub installed_by: Dot,
}

impl Function {
    /// The longest source. It fits an agreed change.
    pub const SOURCE_BYTES_MAX: usize = 32 << 10;
}

impl FunctionName {
    /// Validates `text` as a function's name.
    pub fn new(text: &str) -> Result<Self, FunctionNameError> {
        TableName::new(text).map(Self).map_err(|error| FunctionNameError { name: error.name })
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl Borrow<str> for FunctionName {
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl fmt::Display for FunctionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
