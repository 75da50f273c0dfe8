//! This module serves the API reference: each listener's `OpenAPI` 3.1 document, and a page that shows it.
//!
//! The documents are generated and committed, so that a build of the server compiles neither the generator nor
//! `utoipa`. A test fails when they are out of date. To rewrite them, run
//! `ops/manual/generate`.

mod documents;
pub(crate) mod pages;

// The generator and the descriptions that it reads.
#[cfg(test)]
mod access;
#[cfg(test)]
mod changes;
#[cfg(test)]
mod conflicts;
#[cfg(test)]
mod console;
#[cfg(test)]
mod entries;
#[cfg(test)]
mod examples;
#[cfg(test)]
mod generator;
#[cfg(test)]
mod items;
#[cfg(test)]
mod operations;
#[cfg(test)]
mod operators;
#[cfg(test)]
mod parameters;
#[cfg(test)]
mod problems;
#[cfg(test)]
mod redis_key;
#[cfg(test)]
mod resolvers;
#[cfg(test)]
mod schemas;
#[cfg(test)]
mod spaces;
#[cfg(test)]
mod tables;

pub(crate) use self::documents::{get, parameters_read};

#[cfg(test)]
mod manual_tests;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod whole;
