//! This module serves the API reference: each listener's `OpenAPI` 3.1 document, and a page that shows it.
//!
//! The documents are generated and committed, so that a build of the server compiles neither the generator nor
//! `utoipa`. With the feature `openapi`, a test fails when they are out of date. To rewrite them, run
//! `ops/manual/generate`.

mod documents;
pub(crate) mod pages;

// The generator and the descriptions that it reads.
#[cfg(all(test, feature = "openapi"))]
mod access;
#[cfg(all(test, feature = "openapi"))]
mod changes;
#[cfg(all(test, feature = "openapi"))]
mod conflicts;
#[cfg(all(test, feature = "openapi"))]
mod console;
#[cfg(all(test, feature = "openapi"))]
mod entries;
#[cfg(all(test, feature = "openapi"))]
mod examples;
#[cfg(all(test, feature = "openapi"))]
mod generator;
#[cfg(all(test, feature = "openapi"))]
mod items;
#[cfg(all(test, feature = "openapi"))]
mod operations;
#[cfg(all(test, feature = "openapi"))]
mod operators;
#[cfg(all(test, feature = "openapi"))]
mod parameters;
#[cfg(all(test, feature = "openapi"))]
mod problems;
#[cfg(all(test, feature = "openapi"))]
mod redis_key;
#[cfg(all(test, feature = "openapi"))]
mod resolvers;
#[cfg(all(test, feature = "openapi"))]
mod schemas;
#[cfg(all(test, feature = "openapi"))]
mod spaces;
#[cfg(all(test, feature = "openapi"))]
mod tables;

pub(crate) use self::documents::{get, parameters_read};

#[cfg(test)]
mod manual_tests;
#[cfg(all(test, feature = "openapi"))]
mod tests;
#[cfg(all(test, feature = "openapi"))]
mod whole;
