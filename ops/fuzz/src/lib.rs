//! This crate fuzzes every decoder of outside input.
//!
//! A target is a function of bytes that panics if a property is violated. Accepted input must round-trip, and
//! errors must be fit for a log. Two drivers run the targets:
//!
//! - `tests/fuzz/smoke.rs` runs the corpus and seeded mutations of it ([`Smoke`]), and limits memory use.
//! - `ops/fuzz/run TARGET` runs libFuzzer with coverage until it is stopped.
//!
//! The seeds are the golden vectors and `corpus/`, which keeps every failing input. Time is not checked: a
//! slow input shows as a slow test or a libFuzzer timeout.

mod applied;
mod bodies;
mod bounded;
mod certificates;
mod corpus;
mod couch;
mod documents;
mod editors;
mod files;
mod frames;
mod hyperloglogs;
mod journal;
mod keys;
mod lua;
mod mutator;
mod pages;
mod property;
mod relative;
mod resp;
mod selectors;
mod settings;
mod shrink;
mod smoke;
mod target;
mod tokens;
mod whole;

pub use bodies::bodies;
pub use certificates::certificates;
pub use corpus::{CorpusError, Seed, from_hex, seeds, to_hex};
pub use couch::couch;
pub use editors::editors;
pub use files::files;
pub use frames::frames;
pub use hyperloglogs::hyperloglogs;
pub use journal::journal;
pub use keys::keys;
pub use lua::lua;
pub use mutator::Mutator;
pub use resp::resp;
pub use selectors::selectors;
pub use settings::settings;
pub use smoke::{FailingInput, Smoke, SmokeTotals};
pub use target::{Target, target};
pub use tokens::tokens;
pub use whole::whole;
