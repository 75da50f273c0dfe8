//! The parts of an unfinished upload are invisible, and cost money until it is aborted.
//!
//! So a failure or a stop aborts the upload. If a crash or an outage prevents that, the next attempt resumes it.
//! If a newer backup comes first, pruning finds the id in the bucket and aborts it.

use std::cell::Cell;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use object_store::ObjectStoreExt as _;
use object_store::client::{HttpRequestBody, HttpService as _};
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::path::Path as Key;
use object_store::signer::{SignedUrlOptions, Signer as _};
use tombolo_storage::backup::{MANIFEST_FILE, PLACEMENT_FILE, STATE_FILE, TOKEN_FILE};
use ureq::http::{Method, Request};

use super::progress::UploadProgress;
use super::{Bucket, PART_BYTES, UPLOAD_ID};
use crate::backups::failure::{BucketError, BucketErrorKind, elements, if_found};
use crate::backups::retry::RetryTime::{Brief, Long};

/// The most parts that S3 takes for one object. A larger file gets larger parts.
const UPLOAD_PARTS_MAX: u64 = 10_000;

/// S3 allows the same difference of clocks for a signature in a header.
const SIGNED_URL_LIFETIME: Duration = Duration::from_mins(15);

impl Bucket {
    /// Copies the backup in `local` to `folder`, the manifest last.
    pub(in crate::backups) fn upload(&mut self, local: &Path, folder: &str) -> anyhow::Result<()> {
        let state = File::open(local.join(STATE_FILE))?;
        let mut progress = UploadProgress::read(local)?;
        if let Err(error) = self.upload_state(&state, folder, &mut progress) {
            let stop = self.client.stop.take();
            self.give_up(folder, &mut progress);
            self.client.stop = stop;
            return Err(error);
        }
        let tokens = local.join(TOKEN_FILE).try_exists()?.then_some(TOKEN_FILE);
        let placement = local.join(PLACEMENT_FILE).try_exists()?.then_some(PLACEMENT_FILE);
        for file in tokens.into_iter().chain(placement).chain([MANIFEST_FILE]) {
            self.write(folder, file, &fs::read(local.join(file))?)?;
        }
        progress.clear();
        Ok(())
    }

    fn upload_state(
        &self,
        file: &File,
        folder: &str,
        progress: &mut UploadProgress,
    ) -> anyhow::Result<()> {
        if let Some(id) = progress.id().cloned() {
            match self.send_parts(file, folder, &id, progress) {
                Err(error) if error.downcast_ref().is_some_and(BucketError::concerns_object) => {
                    tracing::warn!(folder, %error, "cannot resume an upload, so it begins again");
                }
                resumed => return resumed,
            }
        }
        self.give_up(folder, progress);
        // This first request fails within seconds, so that an outage raises the alert and delays no local backup.
        warn_if_refused(self.abort_recorded(folder))?;
        let id = self.create_upload(folder, progress)?;
        warn_if_refused(self.write(folder, UPLOAD_ID, id.as_bytes()))?;
        self.send_parts(file, folder, &id, progress)
    }

    fn create_upload(
        &self,
        folder: &str,
        progress: &mut UploadProgress,
    ) -> Result<String, BucketError> {
        let key = self.key(folder, STATE_FILE);
        let attempts = Cell::new(0);
        progress.begin();
        let id =
            self.client.send(&format!("begin the upload of {key}"), Long, async |attempt| {
                attempts.set(attempts.get() + 1);
                Ok(attempt.store.create_multipart(&key).await?)
            })?;
        progress.push(id.clone());
        // An attempt whose answer was lost has begun an upload too.
        if attempts.get() > 1
            && let Err(error) = self.abort_listed(&key, Some(&id))
        {
            warn_of_open_upload(&error);
        }
        Ok(id)
    }

    /// Sends the parts that `progress` lacks, and has the bucket join them all.
    fn send_parts(
        &self,
        file: &File,
        folder: &str,
        id: &String,
        progress: &mut UploadProgress,
    ) -> anyhow::Result<()> {
        let key = self.key(folder, STATE_FILE);
        let length = file.metadata()?.len();
        let count = usize::try_from(length.div_ceil(part_bytes(length)))?;
        for index in progress.parts().len()..count {
            progress.push(self.send_part(file, &key, id, index)?.content_id);
        }
        let joined =
            self.client.send(&format!("complete the upload of {key}"), Long, async |attempt| {
                let parts = progress.parts().iter().map(|tag| PartId { content_id: tag.clone() });
                attempt.store.complete_multipart(&key, id, parts.collect()).await?;
                Ok(())
            });
        match joined {
            // An earlier attempt has joined them, and its answer was lost.
            Err(error)
                if error.kind == BucketErrorKind::Missing
                    && if_found(self.state_bytes(folder, Long))? == Some(length) =>
            {
                Ok(())
            }
            joined => Ok(joined?),
        }
    }

    pub(super) fn send_part(
        &self,
        file: &File,
        key: &Key,
        id: &String,
        index: usize,
    ) -> anyhow::Result<PartId> {
        let length = file.metadata()?.len();
        let part_bytes = part_bytes(length);
        let start = index as u64 * part_bytes;
        let mut part = vec![0; part_bytes.min(length - start).try_into()?];
        file.read_exact_at(&mut part, start)?;
        let count = length.div_ceil(part_bytes);
        let action = format!("upload part {} of {count} of {key}", index + 1);
        Ok(self
            .client
            .put(&action, part, async |store, part| store.put_part(key, id, index, part).await)?)
    }

    /// Writes a small object.
    pub(super) fn write(&self, folder: &str, file: &str, body: &[u8]) -> Result<(), BucketError> {
        let key = self.key(folder, file);
        let action = format!("write {key}");
        let written = self
            .client
            .put(&action, body.to_vec(), async |store, body| store.put(&key, body).await);
        let is_stored =
            || self.read(folder, file, Brief).is_ok_and(|stored| stored.as_deref() == Some(body));
        match written {
            // A bucket that forbids overwriting refuses the repetition of a write whose answer was lost.
            Err(error) if error.concerns_object() && is_stored() => Ok(()),
            written => written.map(|_| ()),
        }
    }

    /// Aborts the upload of `progress`. If that fails, the progress stays for the next attempt.
    fn give_up(&self, folder: &str, progress: &mut UploadProgress) {
        let key = self.key(folder, STATE_FILE);
        let aborted = match progress.id() {
            Some(id) => self.abort(&key, id),
            None if progress.has_begun() => self.abort_listed(&key, None),
            None => return,
        };
        match aborted {
            Ok(()) => progress.clear(),
            Err(error) => warn_of_open_upload(&error),
        }
    }

    /// Aborts the upload whose id is in `folder`, unless it is complete.
    pub(super) fn abort_recorded(&self, folder: &str) -> Result<(), BucketError> {
        match self.state_bytes(folder, Brief) {
            Err(error) if error.kind == BucketErrorKind::Missing => {}
            Err(error) if !error.concerns_object() => return Err(error),
            // The state file exists, though it may be archived.
            _ => return Ok(()),
        }
        let Some(id) = self.read(folder, UPLOAD_ID, Brief)? else { return Ok(()) };
        self.abort(&self.key(folder, STATE_FILE), &String::from_utf8_lossy(&id))
    }

    /// Aborts all uploads of `key` but `kept`. It needs a further permission, so it serves only for unknown ids.
    pub(super) fn abort_listed(&self, key: &Key, kept: Option<&str>) -> Result<(), BucketError> {
        // `object_store` lacks this call.
        let query = SignedUrlOptions::new().with_query([("uploads", ""), ("prefix", key.as_ref())]);
        let root = Key::default();
        let listed =
            self.client.send(&format!("list the uploads of {key}"), Brief, async |attempt| {
                let url =
                    attempt.store.signed_url_opts(Method::GET, &root, SIGNED_URL_LIFETIME, &query);
                let request = Request::get(url.await?.as_str()).body(HttpRequestBody::empty())?;
                let response = attempt.connector.call(request).await?;
                ensure!(response.status().is_success(), "{}", response.status());
                Ok(response.into_body().bytes().await?)
            })?;
        let listed = String::from_utf8_lossy(&listed);
        let mut others = elements(&listed, "<UploadId>").filter(|id| Some(*id) != kept);
        others.try_for_each(|id| self.abort(key, id))
    }

    pub(super) fn abort(&self, key: &Key, id: &str) -> Result<(), BucketError> {
        let id = id.to_owned();
        let aborted =
            self.client.send(&format!("abort the upload of {key}"), Brief, async |attempt| {
                Ok(attempt.store.abort_multipart(key, &id).await?)
            });
        if_found(aborted).map(|_| ())
    }
}

/// Returns the size of each part of a file, but for the last.
pub(super) fn part_bytes(file_bytes: u64) -> u64 {
    PART_BYTES.max(file_bytes.div_ceil(UPLOAD_PARTS_MAX))
}

/// A backup matters more than the removal of old parts, so a missing permission for that stops none.
pub(super) fn warn_if_refused(result: Result<(), BucketError>) -> Result<(), BucketError> {
    match result {
        Err(error) if error.concerns_object() => {
            warn_of_open_upload(&error);
            Ok(())
        }
        other => other,
    }
}

pub(super) fn warn_of_open_upload(error: &BucketError) {
    tracing::warn!(%error, "an unfinished upload may stay open");
}
