//! This crate runs the data commands of Redis on the keys of one database, with the replies of Redis 7.0.
//!
//! A [`Transaction`] reads from a [`KeyStore`] and yields one operation for each key that it has written. Connections,
//! waiting, subscriptions and the Lua interpreter are the caller's.

mod acquisitions;
mod arguments;
mod bitmap;
mod blocking;
mod budget;
mod command;
mod commands;
mod events;
mod fault;
mod glob;
mod open_key;
mod random;
mod script;
mod store;
mod succession;
#[cfg(test)]
mod tests;
mod transaction;
mod usage;

pub use acquisitions::{Acquisition, AcquisitionKind};
pub use blocking::{Awaited, Blocking};
pub use budget::{BudgetLimits, MemoryMeter};
pub use command::{Command, KeyAccess, check_arity};
pub use commands::KeyCopy;
pub use events::{EventClass, EventLog, KeyEvent, WantedEvents};
pub use fault::Abort;
pub use glob::matches;
pub use script::{Eval, Script};
pub use store::{
    ChannelKind, DATABASES, ElementCursors, KeyStore, Rivals, item_key, long_key_error,
};
pub use succession::{Attendance, Readiness, Succession};
pub use transaction::Transaction;
pub use usage::KeyLookups;
