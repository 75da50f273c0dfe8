//! A file in the data directory keeps the outcomes of the latest backups over a restart.

use std::io;

use serde::{Deserialize, Serialize};
use tombolo_replication::space::Residency;

use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "last_backups";
const HEAD: &str = "format = 1\n";

/// The outcomes of a region's latest backups. Times are in ms since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastBackups {
    /// The latest success, or 0.
    pub succeeded_at_ms: u64,
    /// The latest failure, or 0.
    pub failed_at_ms: u64,
    /// The latest gap in the archive, if there was one.
    pub gap_at_ms: Option<u64>,
    /// The list of spaces in the latest success, if it is known.
    pub residency: Option<Residency>,
}

impl LastBackups {
    /// Reads the times. Without a file both are 0.
    pub fn read(disk: &dyn Disk) -> io::Result<Self> {
        let Some(bytes) = small_file::read(disk, FILE)? else { return Ok(Self::default()) };
        let body = bytes.strip_prefix(HEAD.as_bytes());
        toml::from_slice(body.ok_or_else(|| io::Error::other("unknown format"))?)
            .map_err(io::Error::other)
    }

    /// Replaces the file; durable at return.
    pub fn write(&self, disk: &dyn Disk) -> io::Result<()> {
        let body = toml::to_string(self).map_err(io::Error::other)?;
        small_file::replace(disk, FILE, format!("{HEAD}{body}").as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn the_times_of_backups_keep_their_format() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        assert_eq!(LastBackups::read(&disk).unwrap(), LastBackups::default());
        let times = LastBackups { succeeded_at_ms: 7, failed_at_ms: 5, ..LastBackups::default() };
        times.write(&disk).unwrap();
        let golden = b"format = 1\nsucceeded_at_ms = 7\nfailed_at_ms = 5\n";
        assert_eq!(small_file::read(&disk, FILE).unwrap().unwrap(), golden);
        assert_eq!(LastBackups::read(&disk).unwrap(), times);
        let with_list =
            LastBackups { gap_at_ms: Some(3), residency: Some(Residency::default()), ..times };
        with_list.write(&disk).unwrap();
        assert_eq!(LastBackups::read(&disk).unwrap(), with_list);
        small_file::replace(&disk, FILE, b"format = 2\n").unwrap();
        assert!(LastBackups::read(&disk).is_err());
    }
}
