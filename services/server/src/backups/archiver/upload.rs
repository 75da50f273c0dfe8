//! Pieces are uploaded in order, so the bucket always has a start of the archive.
//!
//! One listing tells where to go on, after a start and after a failure. Otherwise a piece costs one request, and the
//! deletion of the empty piece that it replaces costs another.
//!
//! A clean-up job may remove objects at any time. So the listing is repeated now and then, and sooner if the backup
//! cannot be read. Only the listing decides, because a proxy that has lost its route answers 404 too.

use std::fs::File;
use std::io::ErrorKind;

use tombolo_storage::backup::archive::PieceName;
use tombolo_storage::backup::{MANIFEST_FILE, STATE_FILE};

use super::PIECES_PER_LISTING;
use super::open_archive::{ArchivePhase, OpenArchive};
use crate::backups::{Bucket, Repository as _, RetryTime};

/// The number of pieces after which the backup below them is checked.
const PIECES_PER_CHECK: u32 = 30;

/// The pieces of one archive that the bucket has.
#[derive(Debug)]
pub(super) struct UploadedPieces {
    /// The number of uploaded pieces that have frames.
    count: usize,
    /// The empty ones, oldest first.
    empty: Vec<PieceName>,
    checks: CheckSchedule,
}

#[derive(Debug, PartialEq, Eq)]
enum BucketCheck {
    /// Read the backup's manifest, and the start of its state file.
    Backup,
    /// List all its files.
    Listing,
}

/// Counts the uploads since a listing.
#[derive(Debug, Default)]
struct CheckSchedule {
    uploads: u32,
    checked_at: u32,
}

impl CheckSchedule {
    fn take_due(&mut self) -> Option<BucketCheck> {
        if self.uploads - self.checked_at < PIECES_PER_CHECK && self.uploads < PIECES_PER_LISTING {
            return None;
        }
        self.checked_at = self.uploads;
        Some(if self.uploads < PIECES_PER_LISTING {
            BucketCheck::Backup
        } else {
            BucketCheck::Listing
        })
    }
}

impl OpenArchive {
    /// Uploads the pieces that exist now. A gap is no error: it ends the archive.
    pub(super) fn upload(&self, bucket: &Bucket) -> anyhow::Result<()> {
        let mut known = self.uploaded.lock();
        if !self.is_uploading() {
            return Ok(());
        }
        known.take_if(|uploaded| match uploaded.checks.take_due() {
            Some(BucketCheck::Listing) => true,
            Some(BucketCheck::Backup) => self.may_be_lost(bucket),
            None => false,
        });
        if known.is_none() {
            *known = self.list_uploaded(bucket)?;
        }
        let Some(mut uploaded) = known.take() else { return Ok(()) };
        let missing = self.progress().pieces.get(uploaded.count..).unwrap_or_default().to_vec();
        for name in missing {
            if uploaded.empty.contains(&name) || !self.is_uploading() {
                break;
            }
            let file = match File::open(self.path.join(name.to_string())) {
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    // An empty piece has been replaced, and the next round uploads its successor.
                    if !name.is_empty() {
                        self.abandon(format!("the piece {name} has disappeared"));
                    }
                    break;
                }
                file => file?,
            };
            bucket.upload_piece(&file, &self.folder, name)?;
            self.progress().uploaded_ms = Some(name.closed_ms);
            uploaded.checks.uploads += 1;
            if name.is_empty() {
                uploaded.empty.push(name);
            } else {
                uploaded.count += 1;
            }
        }
        self.delete_replaced(bucket, &mut uploaded)?;
        *known = Some(uploaded);
        Ok(())
    }

    fn is_uploading(&self) -> bool {
        let progress = self.progress();
        progress.phase != ArchivePhase::Closed && !progress.pieces.is_empty()
    }

    fn may_be_lost(&self, bucket: &Bucket) -> bool {
        let is_finished = self.progress().is_finished;
        let read = || {
            let manifest = bucket.manifest(&self.folder, RetryTime::Brief)?;
            bucket.check_files(&self.folder, &manifest)
        };
        is_finished && read().is_err()
    }

    /// Returns `None` if the local pieces do not continue what the bucket has.
    fn list_uploaded(&self, bucket: &Bucket) -> anyhow::Result<Option<UploadedPieces>> {
        let is_finished = self.progress().is_finished;
        let files = bucket.list(&self.folder, RetryTime::Brief)?.files;
        if is_finished && !(files.contains_key(MANIFEST_FILE) && files.contains_key(STATE_FILE)) {
            self.progress().is_lost = true;
            self.abandon("the backup has disappeared from the bucket".to_owned());
            return Ok(None);
        }
        let listed: Vec<_> = files.keys().filter_map(|file| PieceName::parse(file)).collect();
        let chain = PieceName::chain(listed.iter().copied());
        let (empty, with_frames): (Vec<PieceName>, Vec<PieceName>) =
            listed.into_iter().partition(|name| name.is_empty());
        let mut progress = self.progress();
        progress.uploaded_ms = Some(chain.last().map_or(0, |last| last.closed_ms));
        let foreign = with_frames.iter().find(|name| progress.pieces.binary_search(name).is_err());
        drop(progress);
        if let Some(name) = foreign {
            self.abandon(format!("the bucket has the piece {name}, which the directory lacks"));
            return Ok(None);
        }
        let count = chain.iter().filter(|name| !name.is_empty()).count();
        Ok(Some(UploadedPieces { count, empty, checks: CheckSchedule::default() }))
    }

    fn delete_replaced(
        &self,
        bucket: &Bucket,
        uploaded: &mut UploadedPieces,
    ) -> anyhow::Result<()> {
        let count = uploaded.count as u64;
        let current = uploaded.empty.pop_if(|last| last.number == count);
        for replaced in uploaded.empty.drain(..) {
            match bucket.delete(&self.folder, &replaced.to_string()) {
                // A bucket may forbid deletions. Readers ignore replaced pieces, and pruning warns of the refusal.
                Err(error) if error.concerns_object() => {
                    tracing::debug!(%error, "a replaced piece stays in the bucket");
                    break;
                }
                deleted => deleted?,
            }
        }
        uploaded.empty.extend(current);
        Ok(())
    }

    /// Ends the archive and its uploads.
    fn abandon(&self, gap: String) {
        let mut progress = self.progress();
        progress.end(Some(gap));
        progress.pieces.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backup_is_checked_every_30_pieces_and_the_bucket_is_listed_after_360() {
        let mut checks = CheckSchedule::default();
        let mut due = Vec::new();
        for uploads in 1..=360 {
            checks.uploads = uploads;
            due.extend(checks.take_due().map(|check| (uploads, check)));
        }
        assert_eq!(due.pop(), Some((360, BucketCheck::Listing)));
        assert_eq!(due, (1..12).map(|nth| (30 * nth, BucketCheck::Backup)).collect::<Vec<_>>());
    }
}
