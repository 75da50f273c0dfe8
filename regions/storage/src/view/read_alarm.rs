//! The read alarm reports that a region's state has become unreadable.
//!
//! After one failed read, redb refuses every uncached page until the database is reopened. Most readers hold
//! only a view and cannot notify the region, so the file that they all read raises the alarm.

use core::fmt;
use std::io;
use std::sync::{Arc, OnceLock};

/// A callback for failed reads of the state. Clones share it.
#[derive(Clone, Default)]
pub struct ReadAlarm(Arc<OnceLock<Box<dyn Fn() + Send + Sync>>>);

impl ReadAlarm {
    /// Registers the callback, which runs on the thread whose read fails. Only the first registration counts.
    pub fn on_raise(&self, callback: impl Fn() + Send + Sync + 'static) {
        self.0.get_or_init(|| Box::new(callback));
    }

    pub(crate) fn raise(&self, error: &io::Error) {
        tracing::error!(%error, "cannot read the state file; the region must restart");
        if let Some(callback) = self.0.get() {
            callback();
        }
    }
}

impl fmt::Debug for ReadAlarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Alarm").field(&self.0.get().is_some()).finish()
    }
}
