//! This crate runs the binary and other servers for the process tests, the browser's tests and the benchmarks.
//!
//! They run side by side and may fail at any point, yet must share no port and leave no process. So a test takes
//! a [`free_address`], starts a [`Process`] that ends on drop, and waits [`until`] a [`RegionClient`] gets an answer.
//!
//! All calls block, and a step that cannot be done panics. The benchmarks therefore have their own HTTP client:
//! their calls share a thread with their load.
#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::missing_panics_doc,
    reason = "a step either works or fails its test"
)]

mod command;
mod demo;
mod http;
mod ports;
pub mod postgres;
mod process;
mod region;
#[cfg(feature = "settings")]
pub mod settings;
#[cfg(feature = "tls")]
pub mod tls;
mod wait;

pub use command::{ProcessSession, Tether, demo_command, serve_command, without_settings};
pub use demo::RunningDemo;
pub use http::{
    HttpCallError, HttpClient, HttpCredentials, HttpReply, escaped, read_head, read_message,
};
pub use ports::{base_port, free_address, loopback};
pub use process::{Process, is_gone};
pub use region::{RegionClient, item, metric_in};
pub use wait::{WAIT_TIMEOUT, eventually, throttle, until};
