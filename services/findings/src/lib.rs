//! This crate says what is wrong with a cluster, and what to do. The console, `tombolo status` and `tombolo doctor`
//! all show its findings, so they agree on each severity, each remedy and its cost.
//!
//! ```text
//!  admin calls ─▶ ClusterStatus ─┬─ alarms ─▶ faults of the present
//!                                └─ risks  ─▶ choices that would hurt in an outage
//! ```
//!
//! A [`Survey`] does that for several spaces. [`by_cause`] leaves one alarm for each cause, an [`AlarmSummary`] is
//! its short form, and the [`Verdict`] is one sentence for all.
//!
//! Every rule is a function of the regions' reports. The crate makes no call, reads no clock and stores nothing.

mod alarms;
mod capacity;
mod cause;
mod check;
pub mod command;
mod figures;
mod finding;
pub mod format;
mod impact;
mod remedy;
mod risks;
mod status;
mod summary;
mod survey;
#[cfg(test)]
mod tests;
mod verdict;

pub use alarms::alarms;
pub use alarms::capacity::low_space;
pub use alarms::homes::refused_move;
pub use alarms::regions::{quarantined, removed};
pub use alarms::security::{RENEW, expiring, unprotected};
pub use cause::by_cause;
pub use check::Check;
pub use figures::{CapacityFigures, LinkFigures};
pub use finding::{Finding, Severity};
pub use impact::{ImpactLevel, PauseImpact, TableImpact};
pub use remedy::{Remedy, RemedyAction};
pub use risks::risks;
pub use risks::survival::needs_every_member;
pub use status::{ClusterStatus, RegionReport, admin_url_of};
pub use summary::{AlarmSummary, Step, TableLine};
pub use survey::{ExaminedSpace, Survey, unused_section};
pub use verdict::{Health, RegionState, Verdict};
