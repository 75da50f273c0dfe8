//! Runs every check on this repository.

mod checks;
mod dependencies;
mod documents;
mod restored_builds;
mod runner;
mod sources;
