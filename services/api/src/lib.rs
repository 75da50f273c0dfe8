//! This crate serves the REST API of one region. The region makes all decisions about data.
//!
//! ```text
//!  socket ─▶ route ─▶ guarantees ─▶ body ─▶ items ─ Command ─▶ region (leader, journal) ─▶ response
//!            (raw     (from the     (bounded,  │
//!             path)    query)        strict)   └─ read ─▶ view ─▶ response
//!                                any step ─▶ Problem ─▶ application/problem+json
//! ```
//!
//! - Each folder uses only those before it: `http`, `problem`, `telemetry`, `request`, `access`, `data`,
//!   `mount`, `admin`, `openapi`, `server`.
//! - `server/api.rs` dispatches. A handler takes the shared `ApiContext` and one `ApiRequest`.
//! - All input is bounded in size and time. One table maps each error to a status, a code and an outcome.
//! - Unimplemented parts of the contract are refused by name, never ignored.
//! - Values keep the text in which they were sent.
//!
//! The framework answers an invalid or oversized request head with a status and no body.

mod access;
mod admin;
mod data;
mod http;
pub mod mount;
mod openapi;
mod problem;
mod request;
mod server;
mod telemetry;

pub use access::jwks::key_set::{KeySet, KeySetError};
pub use request::bodies;
pub use server::{
    Listeners, ServedRegion, Servers, SpaceDispatcher, UNAUTHENTICATED_DIVISOR, serve_witness,
};
pub use telemetry::metrics::DROPPED_LOG_LINES;
pub use tombolo_causality::rfc3339::text as rfc3339;
