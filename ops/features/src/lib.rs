//! This empty crate makes cargo choose the same features for one crate as for the whole workspace.
//!
//! Cargo unifies features only among the packages that a command selects. So `cargo test -p tombolo-storage`
//! builds dozens of dependencies again after `cargo test --workspace`. Selecting this package too prevents
//! that, because its tests depend on everything. It has no tests, so nothing more is compiled.
//!
//! `ops/check` selects it, and its step `dependencies` fails if a feature is missing here.
