//! Each module holds one data type: its state, its delta and its [`Crdt`](crate::Crdt) implementation.

pub(crate) mod bounded_counter;
pub(crate) mod counter;
pub(crate) mod document;
pub(crate) mod flag;
pub mod redis;
pub(crate) mod register;
pub(crate) mod revisions;
pub(crate) mod set;
pub(crate) mod text;
