//! A stopped region holds changes in its journal, and in the file of a fork recovery that has not finished.

use std::io;

use tombolo_actors::StoppedRegion;
use tombolo_replication::Change;
use tombolo_storage::{ReauthoredReader, StorageError};

use crate::unshipped::UnshippedError;

/// Calls `visit` for each change of `region`, in causal order.
pub(crate) fn for_each(
    region: &StoppedRegion,
    visit: &mut dyn FnMut(&Change) -> Result<(), UnshippedError>,
) -> Result<(), UnshippedError> {
    let mut failure = None;
    let walked = region.journal.each_change(|retained| {
        visit(&retained.sealed.change).map_err(|error| {
            // Only a storage error ends the walk.
            failure = Some(error);
            StorageError::Disk(io::ErrorKind::Interrupted.into())
        })
    });
    if let Some(failure) = failure {
        return Err(failure);
    }
    walked?;

    let Some(mut recovered) = ReauthoredReader::open(&*region.files)? else { return Ok(()) };
    while let Some(batch) = recovered.read_batch()? {
        for sealed in &batch.changes {
            if !region.view.vector().contains(&sealed.change.dot) {
                visit(&sealed.change)?;
            }
        }
    }
    Ok(())
}
