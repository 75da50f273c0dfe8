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

/// The pages of the navigation, as paths below `/console/`.
pub const PAGES: [&str; 17] = [
    "overview",
    "map",
    "links",
    "latency",
    "event-log",
    "tables",
    "items",
    "conflicts",
    "resolvers",
    "changes",
    "failover",
    "convergence",
    "members",
    "spaces",
    "settings",
    "tokens",
    "audit",
];
