//! These errors concern the whole relay. An error on one connection only closes that connection.

use std::io;
use std::net::SocketAddr;

use crate::shape::ShapeError;

/// A failure to start or control a relay.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WanError {
    /// A link refers to a place that the plan does not define.
    #[error("a link of the simulated network names the unknown place {place}")]
    UnknownPlace {
        /// The name in the link.
        place: String,
    },
    /// The plan has a path in one direction only; a connection needs both.
    #[error("the simulated network has a path from {from} to {to}, but no return path")]
    NoReturnPath {
        /// The source place.
        from: String,
        /// The destination place.
        to: String,
    },
    /// A port assignment or a call refers to a link that the plan does not define.
    #[error("the simulated network has no link from {from} to {to}")]
    UnknownLink {
        /// The source place.
        from: String,
        /// The destination place.
        to: String,
    },
    /// A path's shape is invalid.
    #[error("invalid delay or jitter for the path from {from} to {to}")]
    Shape {
        /// The source place.
        from: String,
        /// The destination place.
        to: String,
        /// The violated limit.
        source: ShapeError,
    },
    /// The listener of a link could not be opened.
    #[error("cannot listen on {address} for the link from {from} to {to}")]
    Listen {
        /// The source place.
        from: String,
        /// The destination place.
        to: String,
        /// The requested address. Port 0 means any port.
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
    /// A thread or the runtime could not be started.
    #[error("cannot start the proxy that simulates the network")]
    Run {
        /// The underlying error.
        source: io::Error,
    },
}
