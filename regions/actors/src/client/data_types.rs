//! Some data types need steps of their own around a write.

pub(super) mod bounded_counter;
pub(super) mod text;
