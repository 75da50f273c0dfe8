//! Runs regions and their storage on simulated disks and networks.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

mod application;
mod archives;
mod coverage;
mod devices;
mod documents;
mod failovers;
mod journal_crash;
mod journal_damage;
mod journal_faults;
mod redb_crash;
mod retries;
mod snapshots;
mod stock;
mod store_crash;
mod strategies;
mod token_exchange;
mod worlds;
