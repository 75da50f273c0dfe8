//! This crate serves the REST API of one region. The region makes all decisions about data.
//!
//! ```text
//!  socket ─▶ route ─▶ guarantees ─▶ body ─▶ items ─ Command ─▶ region (leader, journal) ─▶ response
//!            (raw     (from the     (bounded,  │
//!             path)    query)        strict)   └─ read ─▶ view ─▶ response
//!                                any step ─▶ Problem ─▶ application/problem+json
//! ```
//!
//! - `api` dispatches. A handler takes the shared `ApiContext` and one `ApiRequest`.
//! - All input is bounded in size and time. One table maps each error to a status, a code and an outcome.
//! - Unimplemented parts of the contract are refused by name, never ignored.
//! - Values keep the text in which they were sent.
//!
//! The framework answers an invalid or oversized request head with a status and no body.

mod agreement;
mod api;
mod backups;
pub mod bodies;
mod body;
mod conditions;
mod conflicts;
mod connections;
mod console;
mod context;
mod cors;
mod counts;
mod definition;
mod digests;
mod entity_tags;
mod forwarding;
mod guarantees;
mod history;
mod homes;
mod host_check;
mod idempotency;
#[cfg(test)]
mod import_tests;
mod item_json;
mod items;
mod links;
mod members;
mod metrics;
mod openapi;
mod pages;
mod patch;
mod percent;
mod permits;
mod problem;
mod query;
mod region;
mod reply;
mod request;
mod rfc3339;
mod route;
mod scan;
mod send_budget;
mod series;
mod server;
mod sessions;
mod settings;
mod startup_gate;
mod tables;
mod traces;
mod unread;
mod verify;
mod vocabulary;

pub use agreement::serve_witness;
pub use metrics::DROPPED_LOG_LINES;
pub use rfc3339::text as rfc3339;
pub use server::{
    Listeners, RunningServers, StartingServers, UNAUTHENTICATED_DIVISOR, open, serve,
};
