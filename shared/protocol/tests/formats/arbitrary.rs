//! Generates arbitrary values of every format.

mod bounded;
mod documents;
pub(crate) mod frames;
mod records;
mod redis;
mod revisions;
mod texts;
pub(crate) mod values;
