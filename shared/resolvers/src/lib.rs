//! Resolvers decide an item's visible value after concurrent writes.
//!
//! A table's [`ResolverKind`] selects its [`Resolver`]. Each resolver is a pure function of its inputs, and
//! its join is commutative, associative and idempotent. So every region reaches the same result.

mod extreme;
mod first_write_wins;
mod flag_wins;
mod keeping;
mod kind;
mod last_write_wins;
mod merge;
mod resolver;
mod set_wins;
mod settlement;
mod shown;
mod siblings;

pub use kind::{ResolverKind, ResolverKindError};
pub use resolver::Resolver;
pub use shown::{Lost, Reason, Shown, ShownSet, ShownValue, Siblings, Told};
pub use tombolo_datatypes::Written;
