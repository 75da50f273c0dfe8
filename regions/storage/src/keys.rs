//! Layers, sorted runs and tables all sort by the same stored keys. These modules build, select and merge them.

pub(crate) mod byte_range;
pub(crate) mod filter;
pub(crate) mod hasher;
pub(crate) mod indexes;
pub(crate) mod item_bytes;
pub(crate) mod key_range;
pub(crate) mod merge;
