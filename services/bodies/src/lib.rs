//! The API writes these REST answers, and the console, the findings and the command line read them.
//!
//! A reader may run another release than the region that answers. For example, `tombolo links` must list the
//! links of 0.1.0, which have no `breakers`, and those of a later release, which may have a new `state`. So:
//!
//! - A field that an earlier release lacks is an `Option`, or has `#[serde(default)]`. Each body keeps some fields
//!   required, so that the answer of another server is an error and not an empty report.
//! - Unknown fields are ignored.
//! - A word is a `String`, or an enum that says what an unknown word means.
//!
//! A parameter `V` holds a stored value, so that the API can borrow its text. The bodies of requests are not
//! here: only the API reads them, and it refuses what it does not know.
//!
//! With the feature `openapi`, the types and their comments become the schemas of the `OpenAPI` documents. Only
//! tests enable it.

#![expect(missing_docs, reason = "comments enter the OpenAPI documents, so plain fields have none")]

pub mod anomalies;
pub mod audit;
pub mod backlog;
pub mod backups;
pub mod capacity;
pub mod cluster;
pub mod conflicts;
pub mod convergence;
pub mod events;
pub mod homes;
pub mod items;
pub mod links;
pub mod members;
pub mod problem;
pub mod redis;
pub mod region;
pub mod resolvers;
pub mod series;
pub mod settings;
pub mod spaces;
pub mod tables;
pub mod tokens;
pub mod whole;

use serde::{Deserialize, Deserializer};

/// Reads an optional field for which `null` is a value.
fn present<'de, D: Deserializer<'de>, V: Deserialize<'de>>(from: D) -> Result<Option<V>, D::Error> {
    V::deserialize(from).map(Some)
}
