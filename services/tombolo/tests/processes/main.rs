//! The binary as it is run: real processes, sockets, signals, disks and distances.
//!
//! Every test starts processes of its own on ports and directories of its own, waits for what it
//! can ask for instead of for a time, and leaves nothing behind, also when it fails. They run one
//! after the other: several facts hold within a stated time, which a crowded machine would deny.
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
