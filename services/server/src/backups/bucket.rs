//! A repository in S3-compatible storage. It holds the same files as a directory does.
//!
//! All calls block. Files move in parts. One part is in memory at a time, or small pieces of that size together.

mod archive;
mod progress;
mod upload;

use std::fmt;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use anyhow::ensure;
use object_store::list::{PaginatedListOptions, PaginatedListStore as _};
use object_store::path::Path as Key;
use object_store::{GetOptions, ObjectStore as _, ObjectStoreExt as _};
use tombolo_settings::{Backup, S3Url};
use tombolo_storage::backup::archive::{PieceFile, PieceName};
use tombolo_storage::backup::{
    BackupManifest, BackupPlacement, MANIFEST_FILE, PLACEMENT_FILE, STATE_FILE, TOKEN_FILE,
};

use super::client::{S3Client, StopSignal};
use super::failure::{BucketError, BucketErrorKind, if_found};
use super::listing::Listing;
use super::pieces::PieceSizes;
use super::repository::{BackupFault, Repository, check_length};
use super::retry::RetryTime;
use super::series::ScheduledName;

const PART_BYTES: u64 = 8 << 20;

/// The object with the id of a multipart upload. Parts are invisible, and stay until that id is aborted.
const UPLOAD_ID: &str = "upload";

/// The objects below one prefix of a bucket.
pub struct Bucket {
    client: S3Client,
    prefix: Key,
}

/// Leaves out the client, which holds the credentials.
impl fmt::Debug for Bucket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Bucket").field("prefix", &self.prefix).finish_non_exhaustive()
    }
}

/// The reason why a backup was not downloaded.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    /// The backup cannot be read from the bucket.
    #[error(transparent)]
    Backup(#[from] BackupFault),
    /// Its copy cannot be written.
    #[error(transparent)]
    Copy(#[from] io::Error),
}

impl From<BucketError> for BackupFault {
    fn from(error: BucketError) -> Self {
        if error.concerns_object() {
            Self::Unreadable { cause: error.message }
        } else {
            Self::Unavailable { cause: error.message }
        }
    }
}

impl Bucket {
    /// Checks the settings, and sends no request. `report` gets a line for each repeated request and each warning.
    pub fn open(
        url: &S3Url,
        settings: &Backup,
        report: impl Fn(&str) + 'static,
    ) -> anyhow::Result<Self> {
        let (bucket, prefix) = url.parts();
        let client = S3Client::new(bucket, settings, Box::new(report))?;
        Ok(Self { client, prefix: Key::parse(prefix)? })
    }

    /// Makes all calls fail at once after `stop`.
    pub(super) fn until(mut self, stop: StopSignal) -> Self {
        self.client.stop = Some(stop);
        self
    }

    fn key(&self, folder: &str, file: &str) -> Key {
        Key::from(format!("{}/{folder}/{file}", self.prefix))
    }

    /// Copies the backup at this URL into `local`. A restore verifies the copy.
    /// `progress` gets the bytes that are copied, and their total.
    pub fn download(&self, local: &Path, progress: &dyn Fn(u64, u64)) -> Result<(), DownloadError> {
        let read = |file| self.read_optional("", file, RetryTime::Long).map_err(BackupFault::from);
        let text = self.read("", MANIFEST_FILE, RetryTime::Long).map_err(BackupFault::from)?;
        let text = text.ok_or(BackupFault::Unfinished)?;
        let manifest = BackupManifest::parse(&text).map_err(BackupFault::from)?;
        // Tokens are optional, so read them first: pruning removes the state file before them.
        if let Some(tokens) = read(TOKEN_FILE)? {
            fs::write(local.join(TOKEN_FILE), tokens)?;
        }
        let length = self.state_bytes("", RetryTime::Long).map_err(BackupFault::from)?;
        check_length(&manifest, length)?;
        progress(0, length);
        let mut file = File::create(local.join(STATE_FILE))?;
        self.download_parts(&self.key("", STATE_FILE), length, &mut file, progress)?;
        Ok(fs::write(local.join(MANIFEST_FILE), text)?)
    }

    fn download_parts(
        &self,
        key: &Key,
        length: u64,
        file: &mut File,
        progress: &dyn Fn(u64, u64),
    ) -> Result<(), DownloadError> {
        let count = length.div_ceil(PART_BYTES);
        for index in 0..count {
            let start = index * PART_BYTES;
            let end = length.min(start + PART_BYTES);
            let action = format!("download part {} of {count} of {key}", index + 1);
            let part = self.client.send(&action, RetryTime::Long, async |attempt| {
                let part = attempt.store.get_range(key, start..end).await?;
                ensure!(part.len() as u64 == end - start, "the answer has the wrong length");
                Ok(part)
            });
            file.write_all(&part.map_err(BackupFault::from)?)?;
            progress(end, length);
        }
        Ok(())
    }

    /// Lists the folders and files directly below `folder`. It leaves out the keys that no request can name.
    pub(super) fn list(&self, folder: &str, time: RetryTime) -> Result<Listing, BucketError> {
        let key = self.key(folder, "");
        let prefix = (!key.as_ref().is_empty()).then(|| format!("{key}/"));
        let action =
            if folder.is_empty() { "list the backups".to_owned() } else { format!("list {key}") };
        let mut options =
            PaginatedListOptions { delimiter: Some("/".into()), ..PaginatedListOptions::default() };
        let mut listing = Listing::default();
        loop {
            let page = self.client.send(&action, time, async |attempt| {
                Ok(attempt.store.list_paginated(prefix.as_deref(), options.clone()).await?)
            })?;
            listing.add(prefix.as_deref().unwrap_or_default(), &page.result);
            options.page_token = page.page_token.filter(|token| !token.is_empty());
            if options.page_token.is_none() {
                return Ok(listing);
            }
        }
    }

    /// Reads a small file that not every backup has.
    ///
    /// Keys that may not list get the same answer for a missing file and for a forbidden one. The file then counts
    /// as missing, with a warning.
    pub(super) fn read_optional(
        &self,
        folder: &str,
        file: &str,
        time: RetryTime,
    ) -> Result<Option<Vec<u8>>, BucketError> {
        let denial = match self.read(folder, file, time) {
            Err(error) if error.kind == BucketErrorKind::Denied => error,
            read => return read,
        };
        match self.list(folder, time) {
            Ok(listing) if listing.has(MANIFEST_FILE) && !listing.has(file) => Ok(None),
            Ok(_) => Err(denial),
            Err(error) if error.concerns_object() => {
                (self.client.report)(&format!(
                    "warning: going on without the file `{file}`, which not every backup has; \
                     keys that may not list cannot tell whether it is missing or forbidden: {denial}"
                ));
                Ok(None)
            }
            Err(outage) => Err(outage),
        }
    }

    /// Reads a small object, if it exists.
    fn read(
        &self,
        folder: &str,
        file: &str,
        time: RetryTime,
    ) -> Result<Option<Vec<u8>>, BucketError> {
        let key = self.key(folder, file);
        if_found(self.client.send(&format!("read {key}"), time, async |attempt| {
            Ok(attempt.store.get(&key).await?.bytes().await?.into())
        }))
    }

    /// Returns the length of a state file. It reads one byte, because `HEAD` succeeds for an archived object too.
    fn state_bytes(&self, folder: &str, time: RetryTime) -> Result<u64, BucketError> {
        let key = self.key(folder, STATE_FILE);
        self.client.send(&format!("read {key}"), time, async |attempt| {
            let first_byte = GetOptions::new().with_range(Some(0..1));
            Ok(attempt.store.get_opts(&key, first_byte).await?.meta.size)
        })
    }
}

impl Repository for Bucket {
    fn folders(&self, time: RetryTime) -> anyhow::Result<Vec<String>> {
        Ok(Vec::from_iter(self.list("", time)?.folders))
    }

    fn manifest(&self, folder: &str, time: RetryTime) -> Result<BackupManifest, BackupFault> {
        // Some policies allow a listing, and still deny a missing object. A folder of the schedule never counts as
        // foreign, because pruning would remove it.
        let is_foreign = || {
            ScheduledName::parse(folder).is_none()
                && self.list(folder, time).is_ok_and(|listing| !listing.has(MANIFEST_FILE))
        };
        let text = match self.read(folder, MANIFEST_FILE, time) {
            Err(error) if error.kind == BucketErrorKind::Denied && is_foreign() => None,
            read => read?,
        };
        Ok(BackupManifest::parse(&text.ok_or(BackupFault::Unfinished)?)?)
    }

    fn check_files(&self, folder: &str, manifest: &BackupManifest) -> Result<(), BackupFault> {
        self.read_optional(folder, TOKEN_FILE, RetryTime::Brief)?;
        check_length(manifest, self.state_bytes(folder, RetryTime::Brief)?)
    }

    fn placement(
        &self,
        folder: &str,
        time: RetryTime,
    ) -> Result<Option<BackupPlacement>, BackupFault> {
        let Some(text) = self.read(folder, PLACEMENT_FILE, time)? else { return Ok(None) };
        BackupPlacement::parse(&text).map(Some).map_err(|error| BackupFault::Unreadable {
            cause: format!("cannot read {}: {error}", self.key(folder, PLACEMENT_FILE)),
        })
    }

    fn tokens(&self, folder: &str) -> Result<Option<Vec<u8>>, BackupFault> {
        Ok(self.read_optional(folder, TOKEN_FILE, RetryTime::Long)?)
    }

    fn pieces(&self, folder: &str, time: RetryTime) -> Result<PieceSizes, BackupFault> {
        let files = self.list(folder, time)?.files.into_iter();
        Ok(files.filter_map(|(file, bytes)| Some((PieceName::parse(&file)?, bytes))).collect())
    }

    fn open_piece(&self, folder: &str, name: PieceName, bytes: u64) -> io::Result<PieceFile> {
        if bytes > PART_BYTES {
            return self.download_piece(folder, name, bytes);
        }
        let content = self.read(folder, &name.to_string(), RetryTime::Long);
        archive::in_memory(content)
    }

    fn open_batch(&self, folder: &str, pieces: &[(PieceName, u64)]) -> Vec<io::Result<PieceFile>> {
        match archive::batch(pieces) {
            [(name, bytes)] => vec![self.open_piece(folder, *name, *bytes)],
            small => self.read_pieces(folder, small),
        }
    }

    fn remove(&self, folder: &str) -> anyhow::Result<()> {
        self.abort_recorded(folder)?;
        for file in [MANIFEST_FILE, UPLOAD_ID, STATE_FILE, TOKEN_FILE, PLACEMENT_FILE] {
            self.delete(folder, file)?;
        }
        let files = self.list(folder, RetryTime::Brief)?.files;
        for piece in files.keys().filter(|file| PieceName::parse(file).is_some()) {
            self.delete(folder, piece)?;
        }
        Ok(())
    }
}
