//! This crate reads, edits and compacts Yjs documents with yrs.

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
