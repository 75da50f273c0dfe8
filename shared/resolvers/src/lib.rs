//! Resolvers decide an item's visible value after concurrent writes.
//!
//! A table's [`ResolverKind`] selects its [`Resolver`]. Each resolver is a pure function of its inputs, and
//! its join is commutative, associative and idempotent. So every region reaches the same result.

#![warn(clippy::wildcard_enum_match_arm)]

mod engine;
mod extreme;
mod first_write_wins;
mod kind;
mod last_write_wins;
mod merge;
mod permanent_winner;
mod resolver;
mod settlement;
mod siblings;
mod text_engine;
mod visible;

pub use engine::{Engine, FoldError, Input, SourceError, Watchdog};
pub use kind::{ResolverKind, ResolverKindError};
pub use resolver::{Resolver, Terms};
pub use text_engine::{DeletedContent, Edited, TextDocument, TextEngine, TextError};
pub use tombolo_datatypes::{LossReason, VisibleSet, VisibleValue, WriteId};
pub use visible::{LostWrite, Siblings, VisibleItem, WriteView};
