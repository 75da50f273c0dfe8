//! A piece of an archive is an object in its backup's folder. It appears whole or not at all.

use std::fs::File;
use std::io::Read as _;

use object_store::ObjectStoreExt as _;
use object_store::multipart::MultipartStore as _;
use object_store::path::Path as Key;
use tombolo_storage::backup::archive::PieceName;

use super::upload::{part_bytes, warn_if_refused, warn_of_open_upload};
use super::{Bucket, PART_BYTES};
use crate::backups::failure::{BucketError, if_found};
use crate::backups::retry::RetryTime::{Brief, Long};

impl Bucket {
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
