//! This module serves the API reference: each listener's `OpenAPI` 3.1 document, and a page that shows it.
//!
//! The documents are generated and committed, so that a build of the server compiles neither the generator nor
//! `utoipa`. With the feature `openapi`, a test fails when they are out of date. To rewrite them, run
//! `ops/manual/generate`.

mod documents;
pub(crate) mod pages;

// The generator and the descriptions that it reads.
#[cfg(test)]
#[cfg(feature = "openapi")]
mod access;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod changes;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod conflicts;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod console;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod entries;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod examples;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod generator;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod items;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod operations;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod operators;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod parameters;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod problems;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod redis_key;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod references;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod resolvers;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod schemas;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod spaces;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod tables;

pub(crate) use self::documents::{get, parameters_read};

#[cfg(test)]
mod manual_tests;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod tests;
#[cfg(test)]
#[cfg(feature = "openapi")]
mod whole;
