//! A candidate watches the lease, and takes it once it is free or no longer renewed.
//!
//! It also notices a database that was restored to an earlier time: the lease's revision is below one that this node
//! has seen, or the fence has refused a holder whom nobody replaced. A file in the node's directory keeps that revision.
//!
//! That file is up to one duration of the lease old, so a restarted node can miss a restore that loses less. The
//! peers' identity check then finds the lost writes, but only those that were shipped.

use core::time::Duration;
use std::sync::Arc;
use std::time::Instant;

use serde::{Deserialize, Serialize};

use super::watch::Watch;
use super::{Lease, LeaseOptions, Renewal};
use crate::database::{Database, DatabaseError, StoredLease};
use crate::disk::Disk;
use crate::metadata::{identity, small_file};
use crate::{MetadataDisk, StorageError};

/// The file in a node's directory.
const FILE: &str = "lease";
/// The file that marks a restored database until the region has a new incarnation.
const ROLLED_BACK: &str = "rolled-back";

#[derive(Default, Serialize, Deserialize)]
struct File {
    revision: u64,
}

/// A node that may become the holder.
#[derive(Debug)]
pub struct Candidate {
    database: Arc<dyn Database>,
    directory: Arc<dyn Disk>,
    options: LeaseOptions,
    /// The lease, and the time since which every poll has found it.
    seen: Option<(StoredLease, Instant)>,
    watch: Option<Watch>,
    /// The least revision of a database that has lost nothing.
    revision: u64,
    is_rolled_back: bool,
    /// This node's latest lease.
    own: Option<Arc<Lease>>,
}

impl Candidate {
    /// Creates the candidate of the node that owns `directory`.
    pub fn new(
        database: Arc<dyn Database>,
        directory: Arc<dyn Disk>,
        options: LeaseOptions,
    ) -> Result<Self, StorageError> {
        if directory.exists(identity::FILE).map_err(StorageError::Disk)? {
            return Err(StorageError::OtherEngine {
                found: "holds a region, but storage.url is set",
            });
        }
        let revision = Self::saved_revision(&*directory)?;
        Ok(Self {
            database,
            directory,
            options,
            seen: None,
            watch: None,
            revision,
            is_rolled_back: false,
            own: None,
        })
    }

    /// Returns the revision that [`Self::save`] has stored, or 0.
    pub(crate) fn saved_revision(directory: &dyn Disk) -> Result<u64, StorageError> {
        let File { revision } = small_file::read_toml(directory, FILE, "file")?.unwrap_or_default();
        Ok(revision)
    }

    /// Refuses to create a store in a node's directory, where the region would seem to have lost its data.
    pub fn refuse_directory(directory: &dyn Disk) -> Result<(), StorageError> {
        if directory.exists(FILE).map_err(StorageError::Disk)? {
            let found = "belongs to a region in a database, but storage.url is not set";
            return Err(StorageError::OtherEngine { found });
        }
        Ok(())
    }

    /// Returns the holder that the last poll has found.
    pub fn holder(&self) -> Option<u64> {
        self.seen.map(|(stored, _)| stored.holder).filter(|holder| *holder != 0)
    }

    /// Returns true if this node has watched enough renewals to keep the incarnation.
    pub fn is_watching(&self) -> bool {
        let watched = self.watch.as_ref().zip(self.seen);
        watched.is_some_and(|(watch, (stored, _))| watch.covers(stored.revision))
    }

    /// Returns true if the lease is free, or has missed half of its renewals.
    pub fn expects_vacancy(&self) -> bool {
        self.seen.is_some_and(|(stored, since)| {
            stored.holder == 0 || (self.options.now)() - since > self.options.duration / 2
        })
    }

    /// Reads the lease, and takes it under the random `id` if it may. An id serves for one lease.
    pub fn poll(&mut self, id: u64) -> Result<Option<Arc<Lease>>, StorageError> {
        self.poll_after(id, Duration::ZERO)
    }

    /// Works like [`Self::poll`], but leaves a vacant lease to other nodes for `delay`.
    pub fn poll_after(
        &mut self,
        id: u64,
        delay: Duration,
    ) -> Result<Option<Arc<Lease>>, StorageError> {
        // A failed poll begins the wait again, because the holder could not renew either.
        let before = self.seen.take();
        let watch = self.watch.take();
        let stored = self.database.lease()?;
        let now = (self.options.now)();
        let since = match before {
            Some((earlier, since)) if earlier == stored => since,
            _ => now,
        };
        self.seen = Some((stored, since));
        self.watch = Watch::advance(watch, &*self.database, stored.revision, self.options)
            .inspect_err(|cause| tracing::debug!(%cause, "the watch of the lease was interrupted"))
            .ok();
        let own = self.own.as_ref().filter(|own| own.holder == stored.holder && own.has_ended());
        // A node that lacks a right would take its lease back before any other has a turn.
        let may_resume = own.is_some_and(|own| {
            delay.is_zero() || !matches!(own.check(), Err(DatabaseError::Refused(_)))
        });
        let is_free = stored.holder == 0 || stored.holder == id || may_resume;
        let is_renewed = before.is_some_and(|(earlier, _)| {
            earlier.holder == stored.holder && earlier.revision < stored.revision
        });
        if !is_free && is_renewed {
            // Another holder is at work, and has decided about the incarnation.
            self.revision = stored.revision;
            self.is_rolled_back = false;
            self.own = None;
            return Ok(None);
        }
        self.is_rolled_back |= stored.revision < self.least_revision()
            || own.is_some_and(|own| own.check() == Err(DatabaseError::Fenced));
        let waited = now - since;
        if stored.holder == 0 && waited < delay {
            return Ok(None);
        }
        if !is_free && !self.has_run_out(waited.saturating_sub(delay))? {
            return Ok(None);
        }
        match self.take(stored, id) {
            Err(error) if error.database() == Some(&DatabaseError::Fenced) => Ok(None),
            taken => taken.map(Some),
        }
    }

    /// True if `waited` covers both this node's duration and the holder's, which may be longer.
    fn has_run_out(&self, waited: Duration) -> Result<bool, DatabaseError> {
        if waited < self.options.duration {
            return Ok(false);
        }
        let (renewal, _) = Renewal::read(&*self.database)?;
        Ok(waited >= renewal.duration)
    }

    fn take(&mut self, stored: StoredLease, id: u64) -> Result<Arc<Lease>, StorageError> {
        self.database.transfer(stored, id)?;
        let stored = StoredLease { holder: id, revision: stored.revision + 1 };
        let lease = Arc::new(Lease::new(
            Arc::clone(&self.database),
            Arc::clone(&self.directory),
            stored,
            self.options,
        ));
        if let Some(watch) = self.watch.take() {
            match watch.inherit(&*self.database, self.options) {
                Ok(inherited) => lease.status().incarnation = inherited,
                Err(cause) => tracing::debug!(%cause, "the watch of the lease was interrupted"),
            }
        }
        if self.is_rolled_back {
            tracing::warn!("the database was restored to an earlier time, or has lost commits");
            let metadata = MetadataDisk::open(&lease)?;
            small_file::replace(&metadata, ROLLED_BACK, &[]).map_err(StorageError::Disk)?;
        }
        // A renewal makes the other candidates forget a restore, so it follows the mark.
        lease.renew()?;
        self.revision = stored.revision;
        self.is_rolled_back = false;
        self.seen = None;
        self.own = Some(Arc::clone(&lease));
        Ok(lease)
    }

    fn least_revision(&self) -> u64 {
        self.own.as_ref().map_or(self.revision, |own| own.status().revision)
    }

    /// Stores the latest revision in the node's directory; durable at return.
    pub fn save(&self) -> Result<(), StorageError> {
        small_file::replace_toml(&*self.directory, FILE, &File { revision: self.least_revision() })
    }

    /// Returns true if the database of `metadata` has lost commits, so that the incarnation must end.
    pub fn is_rolled_back(metadata: &dyn Disk) -> Result<bool, StorageError> {
        metadata.exists(ROLLED_BACK).map_err(StorageError::Disk)
    }

    /// Removes that mark, once a new incarnation is stored.
    pub fn clear_rolled_back(metadata: &dyn Disk) -> Result<(), StorageError> {
        small_file::remove(metadata, ROLLED_BACK).map_err(StorageError::Disk)
    }
}
