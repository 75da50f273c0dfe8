//! A watch shows a candidate that the database has lost nothing since the holder's last renewal.
//!
//! A server that restarts or fails over may lose commits between two polls. It also ends its pins, so a watch always
//! has one. It keeps taking the next, because an old pin holds back the database's vacuum.

use std::sync::Arc;
use std::time::Instant;

use tombolo_causality::Incarnation;
use tombolo_replication::incarnation::Continuity;

use super::{LeaseOptions, Renewal};
use crate::database::{Area, Database, DatabaseError, DatabaseReader, pages};

#[derive(Debug)]
pub(super) struct Watch {
    continuity: Continuity,
    polled_at: Instant,
    pin: Arc<dyn DatabaseReader>,
}

impl Watch {
    /// Continues `watch` after a poll that has found `revision`, or begins a new one.
    pub(super) fn advance(
        watch: Option<Self>,
        database: &dyn Database,
        revision: u64,
        options: LeaseOptions,
    ) -> Result<Self, DatabaseError> {
        let polled_at = (options.now)();
        let before = watch.and_then(|watch| watch.extend(revision, polled_at));
        let pin = database.shared_pin()?;
        let continuity = match before {
            Some(before) if Arc::ptr_eq(&before.pin, &pin) => before.continuity,
            Some(before) => before.finish()?,
            None => {
                // A shared pin may have ended already, or be older than the region.
                pages::revision(&*pin, Area::Nodes)?;
                Continuity::new(database.lease()?.revision, options.duration)
            }
        };
        Ok(Self { continuity, polled_at, pin })
    }

    pub(super) fn covers(&self, revision: u64) -> bool {
        self.continuity.covers(revision)
    }

    /// Returns the incarnation whose changes are all in the database. Call it after the transfer of the lease.
    pub(super) fn inherit(
        self,
        database: &dyn Database,
        options: LeaseOptions,
    ) -> Result<Option<Incarnation>, DatabaseError> {
        let (renewal, revision) = Renewal::read(database)?;
        let Some(watch) = self.extend(revision, (options.now)()) else { return Ok(None) };
        let continuity = watch.finish()?;
        Ok(if continuity.covers(renewal.revision) { renewal.incarnation } else { None })
    }

    fn extend(self, revision: u64, now: Instant) -> Option<Self> {
        let continuity = self.continuity.extend(revision, now - self.polled_at)?;
        Some(Self { continuity, polled_at: now, ..self })
    }

    /// Fails unless the pin has lasted until now.
    fn finish(self) -> Result<Continuity, DatabaseError> {
        pages::revision(&*self.pin, Area::Nodes).map(|_| self.continuity)
    }
}

#[cfg(test)]
mod tests;
