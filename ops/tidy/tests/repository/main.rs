//! Runs every check on this repository.

mod dependencies;
mod documents;
mod sources;
