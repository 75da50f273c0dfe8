//! Three real regions and a headless Chromium, for the console's tests and screenshots.
//!
//! Every step waits for a condition and panics if it never holds. No process outlives its test.

mod cluster;
mod driver;
mod region;
pub mod sample;
mod tab;

use std::time::Duration;

pub use cluster::{ConsoleCluster, TIMEOUTS};
pub use region::ConsoleRegion;
pub use tab::{ENTER, TAB, Tab};

/// A page or a call that does not succeed within this time fails the test.
const PATIENCE: Duration = Duration::from_secs(45);

/// The entries of the navigation, each with its tabs as paths below `/console/`.
pub const ENTRIES: [(&str, &[&str]); 6] = [
    ("Overview", &["overview"]),
    ("Tables", &["tables", "items", "changes", "resolvers"]),
    ("Conflicts", &["conflicts"]),
    ("Regions", &["members", "links", "storage", "convergence", "spaces", "settings"]),
    ("Activity", &["event-log", "latency", "audit"]),
    ("Access", &["tokens"]),
];

/// The tabs of all entries.
pub fn pages() -> impl Iterator<Item = &'static str> {
    ENTRIES.into_iter().flat_map(|(_, tabs)| tabs).copied()
}
