//! This crate holds a region's certificates, and wraps its sockets in TLS.
//!
//! ```text
//!  [tls] + files ─▶ Credentials ─▶ Tls ─┬─ accept_https ─▶ HTTP/1.1 or HTTP/2
//!        ▲                              ├─ accept_peer, connect ─▶ a stream and its region
//!   SIGHUP, changed files               └─ outdated, distrusted ─▶ when a connection must end
//! ```
//!
//! A region's certificate has the name `tombolo://CLUSTER/REGION`. Regions speak TLS 1.3, and both sides show one. A
//! reload is all or nothing. This crate knows no frames and no HTTP. It reads no revocation lists, because a cluster
//! has so few certificates that it can replace its authority instead.

mod authority;
mod certificate;
mod client;
mod credentials;
pub mod der;
mod error;
mod expiry;
mod handshake;
mod pinned;
mod refusals;
mod state;
mod verifier;

pub use authority::{Authority, IssuedFiles, Validity};
pub use client::{
    DatabaseTls, Verification, client_config, client_config_with, explain_handshake, https_agent,
    probe_config, server_end_point,
};
pub use error::{HandshakeError, TlsError};
pub use expiry::CertificateExpiry;
pub use handshake::{Accepted, HandshakeSide, PeerStream, PlainConnection, TlsStream};
pub use pinned::connect_pinned;
pub use refusals::{Throttle, TlsRefusal};
pub use state::Tls;
