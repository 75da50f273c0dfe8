//! A piece of an archive is an object in its backup's folder. It appears whole or not at all.

use std::fs::File;
use std::io::{self, Read as _, Seek as _};

use object_store::ObjectStoreExt as _;
use object_store::multipart::MultipartStore as _;
use object_store::path::Path as Key;
use tombolo_storage::backup::archive::{PieceFile, PieceName};

use super::upload::{part_bytes, warn_if_refused, warn_of_open_upload};
use super::{Bucket, DownloadError, PART_BYTES};
use crate::backups::BackupFault;
use crate::backups::client::S3Attempt;
use crate::backups::connector::CONCURRENT_REQUESTS_MAX;
use crate::backups::failure::{BucketError, if_found};
use crate::backups::retry::RetryTime::{Brief, Long};

/// Returns the first of `pieces`, and the next ones for as long as all fit the size of one part.
///
/// A day has 8,640 pieces, and most are small. One at a time, their round trips would take minutes.
pub(super) fn batch(pieces: &[(PieceName, u64)]) -> &[(PieceName, u64)] {
    let mut total = 0_u64;
    let fits = |(_, bytes): &&(PieceName, u64)| {
        total = total.saturating_add(*bytes);
        total <= PART_BYTES
    };
    let count = pieces.iter().take(CONCURRENT_REQUESTS_MAX).take_while(fits).count();
    &pieces[..count.max(1).min(pieces.len())]
}

/// Returns a reader of the `content` of a piece, which is `None` if the piece is gone.
pub(super) fn in_memory(content: Result<Option<Vec<u8>>, BucketError>) -> io::Result<PieceFile> {
    let content = content.map_err(BackupFault::from)?.ok_or(io::ErrorKind::NotFound)?;
    Ok(Box::new(io::Cursor::new(content)))
}

impl Bucket {
    /// Reads small pieces at the same time.
    pub(super) fn read_pieces(
        &self,
        folder: &str,
        pieces: &[(PieceName, u64)],
    ) -> Vec<io::Result<PieceFile>> {
        let requests = pieces.iter().map(|(name, _)| {
            let key = self.key(folder, &name.to_string());
            let action = format!("read {key}");
            let request = async move |attempt: &S3Attempt| {
                Ok(Vec::from(attempt.store.get(&key).await?.bytes().await?))
            };
            (action, request)
        });
        let answers = self.client.send_all(requests.collect(), Long);
        answers.into_iter().map(if_found).map(in_memory).collect()
    }

    /// Copies a piece of several parts to a temporary file, which ends with its reader.
    pub(super) fn download_piece(
        &self,
        folder: &str,
        name: PieceName,
        bytes: u64,
    ) -> io::Result<PieceFile> {
        let mut copy = tempfile::tempfile()?;
        let key = self.key(folder, &name.to_string());
        self.download_parts(&key, bytes, &mut copy, &|_, _| {}).map_err(|error| match error {
            DownloadError::Backup(fault) => io::Error::from(fault),
            DownloadError::Copy(error) => error,
        })?;
        copy.rewind()?;
        Ok(Box::new(copy))
    }

    /// Copies `file` to the piece `name` in `folder`.
    pub(in crate::backups) fn upload_piece(
        &self,
        mut file: &File,
        folder: &str,
        name: PieceName,
    ) -> anyhow::Result<()> {
        let name = name.to_string();
        if file.metadata()?.len() <= PART_BYTES {
            let mut body = Vec::new();
            file.read_to_end(&mut body)?;
            return Ok(self.write(folder, &name, &body)?);
        }
        let key = self.key(folder, &name);
        // A crash or a stop may have left an upload of this piece open.
        warn_if_refused(self.abort_listed(&key, None))?;
        let id =
            self.client.send(&format!("begin the upload of {key}"), Long, async |attempt| {
                Ok(attempt.store.create_multipart(&key).await?)
            })?;
        let sent = self.send_piece(file, &key, &id);
        if sent.is_err()
            && let Err(error) = self.abort(&key, &id)
        {
            warn_of_open_upload(&error);
        }
        sent
    }

    fn send_piece(&self, file: &File, key: &Key, id: &String) -> anyhow::Result<()> {
        let length = file.metadata()?.len();
        let count = usize::try_from(length.div_ceil(part_bytes(length)))?;
        let parts = (0..count).map(|index| self.send_part(file, key, id, index));
        let parts = parts.collect::<anyhow::Result<Vec<_>>>()?;
        Ok(self.client.send(&format!("complete the upload of {key}"), Long, async |attempt| {
            attempt.store.complete_multipart(key, id, parts.clone()).await?;
            Ok(())
        })?)
    }

    /// Deletes one file of a backup, if it exists.
    pub(in crate::backups) fn delete(&self, folder: &str, file: &str) -> Result<(), BucketError> {
        let key = self.key(folder, file);
        let deleted = self.client.send(&format!("delete {key}"), Brief, async |attempt| {
            Ok(attempt.store.delete(&key).await?)
        });
        if_found(deleted).map(|_| ())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_of_pieces_is_bounded_in_number_and_in_size() {
        let name = PieceName { number: 0, closed_ms: 2, earliest_ms: Some(1) };
        let count =
            |sizes: &[u64]| batch(&sizes.iter().map(|it| (name, *it)).collect::<Vec<_>>()).len();
        assert_eq!(count(&[100; 1_000]), CONCURRENT_REQUESTS_MAX);
        assert_eq!(count(&[PART_BYTES / 2; 3]), 2);
        assert_eq!(count(&[1, 1, u64::MAX, 1]), 2);
        assert_eq!(count(&[PART_BYTES + 1, 1]), 1);
        assert_eq!(count(&[]), 0);
    }
}
