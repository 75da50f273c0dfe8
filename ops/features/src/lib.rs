//! This empty crate makes cargo choose the same features for one crate as for the whole workspace.
//!
//! Cargo unifies features only among the packages that a command selects. So `cargo test -p tombolo-storage`
//! builds dozens of dependencies again after `cargo test --workspace`. Selecting this package too prevents
//! that, because its tests depend on everything. It has no tests, so nothing more is compiled.
//!
//! It also turns on the features that only tests use, so the tests against the README's build leave it out.
//!
//! `ops/check` selects it for the debug build, and its step `dependencies` fails if a feature is missing here.
