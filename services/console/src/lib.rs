//! The operator's console: server-rendered pages on a region and its cluster.
//!
//! The console is a client of the admin REST contract, which it reaches through a [`Backend`].
//! Every action is therefore a REST call with an equal command, and none bypasses a check.
//! All files are embedded and links within the console are relative.
//!
//! The crate has no server and no authentication: both belong to the admin listener.
//! It offers only what the viewer may do, but the backend decides.

mod assets;
mod backend;
mod cluster;
mod console;
mod context;
mod data;
mod error;
mod events;
mod http;
mod layout;
mod login;
mod navigation;
mod notices;
mod peer_cache;
mod permission;
mod regions;
mod security;
mod spaces;
#[cfg(test)]
mod tests;
mod time;
mod url;
mod view;

use tombolo_findings::{command, format};

pub use backend::{AdminCall, AdminReply, Backend};
pub use console::{AlarmHeading, Console, ConsoleAccess};
pub use data::difference::{FieldDifference, ValueDifference};
pub use data::rehearsal::{RehearsedItem, RehearsedItemExt};
pub use events::ENDED_EVENT;
pub use http::{ConsoleRequest, ConsoleResponse, ResponseContent};
pub use login::page_after_login;
pub use time::TypedTime;
