//! This crate reads, edits and compacts Yjs documents with yrs.
//!
//! yrs trusts its input, but updates come from any editor. So each passes two checks first:
//!
//! ```text
//! update ─▶ validate (its syntax) ─▶ Outline (its place in the document) ─▶ yrs
//! ```

mod awareness;
mod document;
mod editor;
mod engine;
pub mod lib0;
mod outline;
mod validate;

pub use awareness::AwarenessState;
pub use engine::Yrs;
pub use outline::{Difference, Outline, merge};
pub use validate::{InvalidUpdate, validate};
