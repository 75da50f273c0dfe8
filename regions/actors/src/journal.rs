//! The region's journal, as its leader has it: one write and one fdatasync for each group.
//!
//! An error is the end: what was being written may or may not be durable, a sync is never tried
//! again, and the process is to stop. A full disk is none, and neither are file descriptors that have run
//! out: both are met where the next segment is made ready, before anything is written to it, and a full
//! disk in a write as well where the file system copies what is overwritten. From then on nothing new is
//! taken in, and a group that cannot be written waits until it can.

use std::sync::Arc;

use tombolo_protocol::encode_position;
use tombolo_storage::journal::{Journal as Log, Position, Preparer};
use tombolo_storage::{Exhausted, Group, Room, Shortage, StorageError};

use crate::clock::instant;
use crate::meters::Meters;

/// See the module.
#[derive(Debug)]
pub(crate) struct Journal {
    log: Log,
    meters: Arc<Meters>,
    room: Arc<Room>,
    is_preparing: bool,
    /// There while no next segment can be made ready.
    shortage: Option<Shortage>,
}

impl Journal {
    pub(crate) fn new(log: Log, room: Arc<Room>, meters: Arc<Meters>) -> Self {
        Self { log, meters, room, is_preparing: false, shortage: None }
    }

    /// Makes a group durable, and answers where the journal ends after it, or what the group has to
    /// wait for. Blocks for as long as the disk takes.
    pub(crate) fn append(
        &mut self,
        group: &Group,
    ) -> Result<Result<Position, Exhausted>, StorageError> {
        match self.write(group) {
            Ok(end) => Ok(Ok(end)),
            Err(error) => match error.exhausted() {
                Some(exhausted) if self.room.waits() => Ok(Err(exhausted)),
                _ => Err(error),
            },
        }
    }

    fn write(&mut self, group: &Group) -> Result<Position, StorageError> {
        let head = encode_position(group.before())?;
        let begun = instant();
        self.log.append(&[&group.payload], || head)?;
        self.log.sync()?;
        self.meters.sync.observe((instant() - begun).as_secs_f64());
        self.meters.journal_bytes.inc_by(group.payload.len() as u64);
        Ok(self.log.end())
    }

    /// Segments before this one are needed by nobody.
    pub(crate) fn release_before(&mut self, segment: u64) {
        self.log.release_before(segment);
    }

    /// What has work to do on another thread, unless it is at it.
    pub(crate) fn prepares(&mut self) -> Option<Preparer> {
        let preparer = self.log.preparer();
        let begins = !self.is_preparing && preparer.has_work();
        self.is_preparing |= begins;
        begins.then_some(preparer)
    }

    pub(crate) fn has_prepared(&mut self) {
        self.is_preparing = false;
    }

    pub(crate) fn is_preparing(&self) -> bool {
        self.is_preparing
    }

    /// Lets nothing new be taken in; whether that is new.
    pub(crate) fn runs_short(&mut self, of: Exhausted) -> bool {
        let is_new = self.shortage.is_none();
        if is_new {
            self.shortage = Some(self.room.shortage(of));
        }
        is_new
    }

    pub(crate) fn has_room(&mut self) {
        self.shortage = None;
    }

    pub(crate) fn is_short(&self) -> bool {
        self.shortage.is_some()
    }
}
