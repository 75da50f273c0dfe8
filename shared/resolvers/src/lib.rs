//! Resolvers decide an item's visible value after concurrent writes.
//!
//! A table's [`ResolverKind`] selects its [`Resolver`]. Each resolver is a pure function of its inputs, and
//! its join is commutative, associative and idempotent. So every region reaches the same result.
//!
//! To add a resolver:
//!
//! 1. Implement `Resolver` in a new module here. `last_write_wins.rs` is a short model.
//! 2. Add a variant in `kind.rs`. The compiler misses `ALL`, `for_type` and the methods that use `matches!`.
//!    The API, the command line and `tests/laws.rs` read those two lists.
//! 3. In `shared/replication/src`, give it the newest protocol in `TableShape::protocol_min` (`gate.rs`), because
//!    older members cannot read its name. If a replaced write can still win, see `allows_expiry` and
//!    `collects_tombstones` (`table.rs`).
//! 4. In `regions/simulation/src`, add a table to `clients.rs` and the rule to `oracle/item.rs` and `history/`.
//! 5. Run `ops/manual/generate`, and describe the rule in `docs/concepts/data-types.md`.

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
pub use tombolo_datatypes::{ConflictReason, VisibleSet, VisibleValue, WriteId};
pub use visible::{LostWrite, Siblings, VisibleItem, WriteView};
