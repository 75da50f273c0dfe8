//! The simulator runs many regions on one thread in virtual time. They use the production state machines and
//! storage, over a faulty network, clocks and disks.
//!
//! ```text
//!       seed ─▶ WorldPlan ─▶ World ─▶ WorldOutcome { violation, trace, coverage }
//!                              │
//!    clients ─ requests ─▶ regions ─ frames ─▶ network ─▶ regions
//!                              │                 (delay, cuts, damage)
//!                              └─ journal, state ─▶ SimulatedDisk
//!                                                     (power cuts, lies, errors)
//!    Oracle: every change that became durable anywhere, and the expected state
//! ```
//!
//! The same seed gives the same world, call by call. This crate is unfit for production, and no running
//! region depends on it.

mod api;
mod application;
mod bug;
mod campaign;
#[cfg(test)]
mod claims;
mod clients;
mod clock;
mod coverage;
mod database;
#[cfg(test)]
mod deciders;
#[cfg(test)]
mod detours;
pub mod disk;
#[cfg(test)]
mod empty_disks;
mod engine;
mod env;
mod events;
#[cfg(test)]
mod fork_replay;
#[cfg(test)]
mod founding;
pub mod history;
mod invariant;
#[cfg(test)]
mod lagging_homes;
mod log_lines;
#[cfg(test)]
mod lost_donors;
#[cfg(test)]
#[cfg(feature = "planted-bugs")]
mod low_cuts;
mod machine;
mod network;
mod oracle;
mod plan;
mod queue;
#[cfg(test)]
mod quorum_changes;
mod random;
mod recovery;
mod redis_server;
mod region;
mod request;
#[cfg(test)]
mod scale;
mod scenario;
mod scheduled_event;
#[cfg(test)]
mod shipping;
#[cfg(test)]
mod sliced_batches;
#[cfg(test)]
mod slow_links;
#[cfg(test)]
mod slow_loads;
mod snapshots;
#[cfg(test)]
mod space_changes;
#[cfg(test)]
mod split_groups;
#[cfg(test)]
#[cfg(feature = "planted-bugs")]
mod stalls;
#[cfg(test)]
mod stranded_positions;
mod strategies;
mod survey;
#[cfg(test)]
mod takeovers;
#[cfg(test)]
mod test_cluster;
pub mod timeline;
mod trace;
mod versions;
mod wire;
mod world;
#[cfg(test)]
mod write_pipeline;
#[cfg(test)]
mod write_stops;

pub use self::strategies::Weakening;
pub use bug::Bug;
pub use campaign::{
    CampaignSummary, FailedWorld, HuntResult, campaign, direct, hunt, known_seeds, shrink,
};
pub use coverage::{Coverage, FaultKind, PathKind};
pub use invariant::{Invariant, Violation};
pub use oracle::{ModelItem, ModelWrite, OracleCell, WriteContext};
pub use plan::{FixedChoices, Tuning, Workload, WorldPlan};
pub use random::Random;
pub use scenario::Scenario;
pub use trace::Trace;
pub use world::{WorldOutcome, run};
