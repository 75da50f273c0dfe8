//! Tests the binary with real processes, sockets, signals, disks and latencies.
//!
//! Every test has its own processes, ports and directories, and cleans up even if it fails. Tests wait for
//! conditions instead of sleeping. They run one at a time, because several assert deadlines that a busy
//! machine would miss.
#![expect(clippy::unwrap_used, reason = "what a test sets up either works or fails the test")]
#![expect(clippy::panic, reason = "a condition that is never met fails the test")]

mod agreement;
mod altering;
mod backups;
mod bounded;
mod breakers;
mod catch_up;
mod clock_skew;
mod clocks;
mod collection;
mod commands;
mod compatibility;
mod conflict;
mod conflict_log;
mod crowds;
mod demo;
mod disks;
mod every_type;
mod forks;
mod getting_started;
mod hostile;
mod identity;
mod kill;
mod linearizable;
mod manual;
mod members;
mod mixed_load;
mod named_requests;
mod named_table_calls;
mod ordering;
mod partial_cut;
mod roaming;
mod sessions;
mod slow_link;
mod stop;
mod storm;
mod strategies;
mod support;
mod traces;
mod values;
mod verify;
