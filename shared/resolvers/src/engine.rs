//! An engine runs the function of a custom resolver. A region is handed one, and calls it only for readers.

use core::fmt::Debug;

use tombolo_datatypes::{ItemState, JsonText, WriteId};

use crate::Siblings;

/// Returns true once the caller has given a call up. The engine then fails it soon.
pub type Watchdog = fn() -> bool;

/// Runs functions. Its answers depend on its arguments alone, the watchdog among them.
///
/// A call may block, and may need 2 MiB of stack.
pub trait Engine: Debug + Send + Sync {
    /// Returns the most memory that one call takes.
    fn call_bytes(&self) -> usize {
        0
    }

    /// Checks that `source` defines a function that can be run.
    fn check(&self, source: &str, watchdog: Watchdog) -> Result<(), SourceError>;

    /// Folds concurrent `writes` into one value. Returns `None` if the function leaves them to people.
    fn fold(
        &self,
        source: &str,
        writes: &[Input],
        result_bytes_max: usize,
        watchdog: Watchdog,
    ) -> Result<Option<JsonText>, FoldError>;
}

/// A live write of a register.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Input {
    /// The value, or `None` for a deletion.
    pub value: Option<JsonText>,
    /// The change.
    pub written: WriteId,
}

/// The reason why a source is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SourceError {
    /// The line at fault, from 1, if there is one.
    pub line: Option<u32>,
    /// The cause.
    pub message: String,
}

/// The reason why a function has no result. Only the text after its first colon may quote an item.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct FoldError(pub String);

impl Input {
    /// Returns the writes in effect, oldest first, if they need a function: there are several, and not all
    /// are deletions.
    pub fn contested(state: &ItemState) -> Option<Vec<Self>> {
        let writes = Siblings::inputs(state);
        writes.clone().nth(1)?;
        writes.clone().find(|(value, _)| value.is_some())?;
        Some(writes.map(|(value, written)| Self { value: value.cloned(), written }).collect())
    }
}

impl FoldError {
    /// Returns the text without anything that the function has said.
    pub fn summary(&self) -> &str {
        self.0.split_once(':').map_or(&self.0, |(summary, _)| summary)
    }
}
