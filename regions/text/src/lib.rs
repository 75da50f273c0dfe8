//! This crate reads, edits and compacts Yjs documents with yrs.

mod awareness;
pub mod lib0;
mod outline;
mod validate;

pub use awareness::AwarenessState;
pub use outline::{Difference, Outline, merge};
pub use validate::{InvalidUpdate, validate};
