//! Tests the binary with real processes, sockets, signals, disks and latencies.
//!
//! Every test has its own processes, ports and directories, and cleans up even if it fails. Tests wait for
//! conditions instead of sleeping. They run side by side, except those that `.config/nextest.toml` names.
#![expect(clippy::unwrap_used, reason = "what a test sets up either works or fails the test")]
#![expect(clippy::panic, reason = "a condition that is never met fails the test")]

mod agreement;
mod alter_table;
mod backups;
mod bounded;
mod bounded_counters;
mod breakers;
mod capacity;
mod clock_skew;
mod clocks;
mod collection;
mod commands;
mod compatibility;
mod conflict;
mod conflict_log;
mod connection_limits;
mod console;
mod custom_resolvers;
mod demo;
mod disks;
mod doctor;
mod documents;
mod every_type;
mod expiry;
mod feed;
mod forks;
mod functions;
mod getting_started;
mod hostile;
mod huge_text;
mod idempotency;
mod identity;
mod indexes;
mod init;
mod kill;
mod linearizable;
mod local_region;
mod man_pages;
mod manual;
mod members;
mod memory;
mod mixed_load;
mod mixed_releases;
mod nodes;
mod partial_cut;
mod postgres;
mod pruning;
mod queries;
mod redis;
mod rest;
mod roaming;
mod rooms;
mod sequencer;
mod sessions;
mod slow_link;
mod spaces;
mod state_transfer;
mod stop;
mod storm;
mod strategies;
mod supervision;
mod support;
mod surroundings;
mod table_idempotency;
mod threads;
mod tls;
mod tokens;
mod tour;
mod traces;
mod values;
mod verify;
mod whole;
