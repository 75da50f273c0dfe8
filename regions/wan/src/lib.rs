//! This crate emulates a wide-area network on one machine. A transparent TCP relay adds delay, jitter,
//! bandwidth limits and partitions for the demo, the benchmarks and the tests.
//!
//! ```text
//!   us-east ──► 127.0.0.1:p  [ us-east → eu-west ] ──►  eu-west's real address
//!           ◄──              [ eu-west → us-east ] ◄──
//!                              WanPath: DelayLine, connectivity, counters
//! ```
//!
//! A *link* `(from, to)` is a loopback listener that `from` dials to reach `to`. A *path* `from → to` carries
//! all traffic in that direction, whichever side opened the connection. [`Wan`] runs on its own thread, so
//! load in the host program does not appear as delay.
//!
//! Guarantees:
//!
//! - All bytes arrive in order, no earlier than [`LinkShape::delay_min`] after they were sent.
//! - Opening a connection costs one round trip.
//! - Each direction of a connection has a bounded buffer and applies backpressure.
//! - Dropping the [`Wan`] closes every socket and stops the thread.
//!
//! Deliberately absent: packet loss (TCP would turn it into delay), encryption and knowledge of the payload.

mod connection;
mod delay_line;
mod error;
mod jitter;
mod lane;
mod link;
mod path;
mod plan;
mod pump;
mod relay;
mod shape;
mod timer;
mod wan;

pub use error::WanError;
pub use link::LinkCounters;
pub use plan::WanPlan;
pub use shape::{LinkShape, ShapeError};
pub use wan::Wan;
