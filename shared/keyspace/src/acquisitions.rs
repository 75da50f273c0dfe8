//! A pop or a lock is meant for one client. Without a home, each region can give it to one of its own.
//!
//! So a transaction reports its *acquisitions*, and the regions compare them.

use tombolo_datatypes::redis::Kind;
use tombolo_replication::Key;

use crate::fault::Outcome;
use crate::{Transaction, item_key};

/// The acquisitions that one transaction reports. A sample is enough to find a shared queue.
const REPORTED: usize = 256;

/// The way in which a client has acquired something for itself alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcquisitionKind {
    /// It has popped an element.
    Pop,
    /// It has created a key on the condition that none existed.
    Lock,
}

/// A successful pop or lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acquisition {
    /// The kind of command.
    pub kind: AcquisitionKind,
    /// The queue or the lock.
    pub key: Key,
}

impl Transaction<'_> {
    /// Returns the acquisitions so far. There are none where one region decides all commands.
    pub fn take_acquisitions(&mut self) -> Vec<Acquisition> {
        if self.acquisitions.is_empty() || self.store.rivals().is_none() {
            return Vec::new();
        }
        core::mem::take(&mut self.acquisitions)
    }

    pub(crate) fn record_acquisition(&mut self, kind: AcquisitionKind, key: &[u8]) {
        if self.acquisitions.len() < REPORTED {
            self.acquisitions.extend(item_key(key).map(|key| Acquisition { kind, key }));
        }
    }

    /// Records a pop that is about to happen, unless the collection is empty.
    pub(crate) fn record_pop(&mut self, key: &[u8], kind: Kind) -> Outcome<()> {
        if !self.open(key, kind)?.is_empty() {
            self.record_acquisition(AcquisitionKind::Pop, key);
        }
        Ok(())
    }

    /// Records the locks among the keys that a script has opened. Redlock and Redisson use no `SET NX`: their
    /// scripts find with `EXISTS` that a key is missing, and then create it with a deadline.
    pub(crate) fn record_locks_of_script(&mut self, opened: impl Iterator<Item = Key>) {
        let is_lock = |key: &Key| {
            self.heads.get(key).is_some_and(Option::is_none)
                && self.drafts.get(key).is_some_and(|draft| draft.deadline().is_some())
        };
        let locks = opened.filter(is_lock).take(REPORTED - self.acquisitions.len());
        self.acquisitions.extend(locks.map(|key| Acquisition { kind: AcquisitionKind::Lock, key }));
    }
}
