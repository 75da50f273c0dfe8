//! This crate reads, edits and compacts Yjs documents with yrs.
