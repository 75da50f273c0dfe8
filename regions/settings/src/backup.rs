//! `[backup]` sets the location and the schedule of backups.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use tombolo_replication::space::SpaceName;

use super::field::written_as_text;
use super::reference::Allowed;
use super::section::{range, section};
use super::security::{FILE, FLAG};
use super::{S3Endpoint, S3Url, Settings, SettingsError};

/// The optional root directory for backups.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct BackupDirectory(Option<PathBuf>);

/// A text that is not an absolute path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not an absolute path")]
pub struct BackupDirectoryError;

const DIRECTORY: Allowed = Allowed::Form("an absolute path, or an empty string for none");

impl BackupDirectory {
    /// Returns the directory, if one is set.
    pub fn path(&self) -> Option<&Path> {
        self.0.as_deref()
    }

    pub(super) fn of_space(&self, name: SpaceName) -> Self {
        Self(self.path().map(|root| root.join(Settings::SPACES_FOLDER).join(name.as_str())))
    }
}

impl FromStr for BackupDirectory {
    type Err = BackupDirectoryError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.is_empty() {
            return Ok(Self(None));
        }
        let is_path = Path::new(text).is_absolute() && !text.contains('\0');
        is_path.then(|| Self(Some(text.into()))).ok_or(BackupDirectoryError)
    }
}

impl fmt::Display for BackupDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.as_ref().map_or(Ok(()), |path| path.display().fmt(f))
    }
}

written_as_text!(BackupDirectory);

section! {
    /// The location and the schedule of backups.
    "backup" Backup {
        /// The directory below which backups are written. It must exist. If it is not set, backups
        /// are refused.
        "directory" directory: BackupDirectory [None] = BackupDirectory::default(), DIRECTORY;
        /// The time from one scheduled backup to the next. 0 turns the schedule off.
        "interval_s" interval: Duration [Seconds] = Duration::ZERO, range(0, 366 * 86_400);
        /// The time from one piece of the archive to the next. The archive holds the changes since each scheduled
        /// backup, so that a restore can reach any time. 0 turns it off.
        "archive_interval_s" archive_interval: Duration [Seconds] = Duration::ZERO, range(0, 86_400);
        /// The number of scheduled backups that are kept, in the directory and in the bucket.
        "keep" keep: usize [Count] = 7, range(1, 10_000);
        /// The folder in S3-compatible storage to which scheduled backups are uploaded.
        "s3_url" s3_url: Option<S3Url> [None] = None,
            Allowed::Form("s3://BUCKET/PREFIX, or an empty string for none");
        /// The server of the bucket. The default is `AWS_ENDPOINT_URL`, or else Amazon S3.
        "s3_endpoint" s3_endpoint: Option<S3Endpoint> [None] = None,
            Allowed::Form("https://HOST or http://HOST with an optional port, or an empty string");
        /// The provider's region of the bucket. The default is `AWS_REGION`, or else us-east-1.
        "s3_region" s3_region: String [None] = String::new(), Allowed::Form("a string");
        /// A credentials file in the format of AWS. The default is the keys in the environment.
        "s3_credentials_file" s3_credentials_file: Option<PathBuf> [None] = None, FILE;
        /// Whether to use the role of this cloud instance or pod if no keys are given.
        "s3_machine_role" s3_machine_role: bool [None] = false, FLAG;
        /// The CA that signed the server's certificate. The default is `AWS_CA_BUNDLE`, or else the
        /// system's.
        "s3_ca_file" s3_ca_file: Option<PathBuf> [None] = None, FILE;
    }
}

impl Backup {
    pub(super) fn check(&self) -> Result<(), SettingsError> {
        if !self.interval.is_zero() && self.directory.path().is_none() {
            return Err(SettingsError::NeededBy {
                key: "backup.directory",
                by: "backup.interval_s",
            });
        }
        if self.s3_url.is_some() && self.interval.is_zero() {
            return Err(SettingsError::NeededBy { key: "backup.interval_s", by: "backup.s3_url" });
        }
        if !self.archive_interval.is_zero() && self.interval.is_zero() {
            return Err(SettingsError::NeededBy {
                key: "backup.interval_s",
                by: "backup.archive_interval_s",
            });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upload_needs_a_schedule_and_a_schedule_needs_a_directory() {
        let mut backup = Backup { s3_url: "s3://b".parse().ok(), ..Backup::default() };
        assert!(
            backup.check().unwrap_err().to_string().starts_with("backup.interval_s is not set")
        );
        backup.interval = Duration::from_secs(1);
        assert!(backup.check().unwrap_err().to_string().starts_with("backup.directory is not set"));
        backup.directory = "/b".parse().unwrap();
        backup.check().unwrap();
    }

    #[test]
    fn an_archive_needs_a_schedule() {
        let backup = Backup { archive_interval: Duration::from_secs(10), ..Backup::default() };
        assert!(backup.check().unwrap_err().to_string().contains("backup.archive_interval_s"));
    }

    #[test]
    fn a_directory_is_absolute_or_none() {
        for good in ["", "/", "/var/backups/tombolo"] {
            assert_eq!(good.parse::<BackupDirectory>().unwrap().to_string(), good);
        }
        for bad in ["backups", "./x", "/a\0b", " /a"] {
            assert_eq!(bad.parse::<BackupDirectory>(), Err(BackupDirectoryError), "{bad:?}");
        }
        assert_eq!(BackupDirectory::default().path(), None);
    }
}
