//! This crate validates and compacts Yjs documents, and reads and edits their text with yrs.
//!
//! Updates come from any editor, so each passes two checks. Content is stored as its author encoded it:
//!
//! ```text
//! update ─▶ validate (its syntax) ─▶ Outline (its place in the document) ─┬▶ compact ─▶ storage
//!                                                                         └▶ placeholders ─▶ yrs
//! ```

mod awareness;
mod block;
mod compaction;
mod delete_set;
mod deleted_content;
mod document;
mod editor;
mod engine;
mod insertions;
pub mod lib0;
mod outline;
mod placeholders;
mod update_reader;
mod update_writer;
mod validate;

pub use awareness::AwarenessState;
pub use compaction::compact;
pub use deleted_content::{Reduced, without_deleted_content};
pub use engine::Yrs;
pub use outline::{Difference, Outline, merge};
pub use placeholders::with_placeholders;
pub use tombolo_resolvers::DeletedContent;
pub use validate::{InvalidUpdate, validate};
