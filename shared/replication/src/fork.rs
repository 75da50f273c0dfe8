//! Fork recovery rescues the writes of a replica whose history has diverged.
//!
//! ```text
//!                 ┌─ c+1 … m   the peers' history, which stays
//!   1 … c ────────┤
//!                 └─ c+1 … n   the writes of an old copy of the directory
//! ```
//!
//! A directory that is restored from a copy and written to before it meets its peers reuses dots.
//! [`CommonPoint`] finds where the histories diverge. [`Reauthorer`] moves the later changes to a new
//! replica. They keep their values, stamps and causes, so they stay concurrent with the peers' history.
//! Changes of later incarnations depend on the replaced dots and are reauthored too.
//!
//! A stream that the members refuse as behind their horizon counts as forked at their position. [`RefusalScan`]
//! finds it.
//!
//! Recovery deliberately undoes nothing. Contexts and counters' totals are maxima, so a state that mixes both histories
//! cannot be separated. Recovery discards that state, and the peers supply a new one.

mod attachments;
mod common_point;
mod left_over;
mod reauthoring;
mod refusals;
mod start_ids;

pub use self::attachments::AttachmentEmbedder;
pub use self::common_point::{CommonPoint, SearchStep};
pub use self::left_over::{LeftOver, LeftOverCause};
pub use self::reauthoring::{ForkedReplica, ReauthoredChange, Reauthorer};
pub use self::refusals::{MemberProgress, RefusalScan};
pub use self::start_ids::{StartIds, fork_points, start_ids};

#[cfg(test)]
mod tests;
