//! This crate describes the settings and locations of regions.
//!
//! - [`settings`]: every setting of a region, with its unit, default and range. They come from a file and the
//!   environment, and one invalid value refuses them all.
//! - [`places`]: fifteen places with coordinates that a region can be named after.
//! - [`latency`]: the measured round trips between them.
//!
//! The only I/O is reading the settings file. The crate neither watches it nor opens the addresses or
//! directories in it.

pub mod latency;
pub mod places;
pub mod settings;

pub use latency::{LatencyMatrix, Rtt};
pub use places::Place;
pub use settings::{Settings, SettingsError};
