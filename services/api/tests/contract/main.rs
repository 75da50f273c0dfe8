//! These tests check the REST contract over real sockets, against a region in a temporary directory.
#![expect(clippy::unwrap_used, reason = "what a test sets up either works or fails the test")]

mod access;
mod backups;
mod bodies;
mod caching;
mod conditions;
mod conflicts;
mod connections;
mod console;
mod cors;
mod counters;
mod data_types;
mod details;
mod examples;
mod full_disk;
mod hostile;
mod http2;
mod items;
mod keys;
mod large_answers;
mod members;
mod metrics;
mod openapi;
mod operators;
mod overload;
mod peers;
mod reports;
mod requests;
mod retries;
mod scan;
mod sessions;
mod support;
mod table_calls;
mod tables;
mod traces;
