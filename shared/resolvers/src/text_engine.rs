//! A text engine interprets the updates of a text. A region is handed one, and its leader never calls it.

use core::fmt::Debug;
use core::ops::Range;

use tombolo_datatypes::{EditError, TextEdit, TextState};

/// Loads Yjs documents. No call of it or of a document panics, but any may block.
pub trait TextEngine: Debug + Send + Sync {
    /// Loads the updates of `text`, even if it is deleted, and leaves out their invalid parts.
    ///
    /// The document's own edits take their client id from `random`.
    fn load(&self, text: &TextState, random: u64) -> Result<Box<dyn TextDocument>, TextError>;

    /// Estimates the memory that loading or compacting `text` takes, in one pass over its updates.
    fn memory_bytes(&self, text: &TextState) -> usize;

    /// Merges all updates of `text` into one, and changes no value. It fails rather than lose any part.
    fn compact(&self, text: &TextState, deleted: DeletedContent) -> Result<Vec<u8>, TextError>;

    /// Returns the document of `update`, with all other insertions of `text` as deleted ones without content.
    fn replace(
        &self,
        text: &TextState,
        update: &[u8],
        deleted: DeletedContent,
    ) -> Result<Vec<u8>, TextError>;
}

/// The fate of the content that editors have deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeletedContent {
    /// Only its place remains.
    Discarded,
    /// It remains, so that Yjs snapshots open.
    Kept,
}

/// A Yjs document in memory. Drop it after an error, and if one of its own updates is not stored.
pub trait TextDocument: Debug + Send {
    /// Returns the `Y.Text` named `text` as a string.
    fn string(&self) -> Result<String, TextError>;

    /// Applies updates in any order. A part whose dependencies are missing waits for them.
    fn apply(&mut self, updates: &[&[u8]]) -> Result<(), TextError>;

    /// Makes `edits` in order. One that does not fit has no effect.
    fn edit(&mut self, edits: &[&TextEdit]) -> Result<Edited, TextError>;

    /// Returns the ascending positions of the characters that `update` has inserted, and that are not deleted.
    fn locate(&mut self, update: &[u8]) -> Result<Vec<Range<u32>>, TextError>;
}

/// The effect of several edits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edited {
    /// One update for all that fit.
    pub update: Vec<u8>,
    /// The result of each.
    pub results: Vec<Result<(), EditError>>,
    /// True if the string has become shorter.
    pub is_shorter: bool,
}

/// The reason why a document cannot be used. It quotes no content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// An update is malformed, or contradicts the document.
    #[error("a Yjs update is invalid")]
    InvalidUpdate,
    /// A merger lacks some of its updates.
    #[error("the merged Yjs update is incomplete")]
    Incomplete,
    /// The engine has panicked.
    #[error("the Yjs engine failed")]
    Panicked,
    /// The region was handed no engine.
    #[error("this region has no Yjs engine")]
    NoEngine,
}
