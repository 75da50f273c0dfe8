//! The file `placement` gives a backup's list of spaces in plain text, so that a restore can find a newer list.
//!
//! It is a file of its own, because a manifest refuses unknown fields. It repeats the backup's origin, so it also
//! counts if the rest of the backup is damaged. Backups of earlier releases lack it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Incarnation, RegionId, ReplicaId};
use tombolo_replication::Catalog;
use tombolo_replication::space::Residency;

use super::BackupManifest;
use crate::disk::Disk;
use crate::metadata::small_file;

pub(super) const FILE: &str = "placement";
const HEAD: &str = "format = 1\n";
const FILE_BYTES: u64 = 64 << 10;

/// A backup's list of spaces, and its origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupPlacement {
    /// The cluster, as in the manifest.
    pub cluster: String,
    /// The region and its incarnation, as in the manifest.
    pub author: ReplicaId,
    /// The start of the backup, as in the manifest.
    pub taken_at_ms: u64,
    /// The list.
    pub residency: Residency,
}

#[derive(Serialize, Deserialize)]
struct Text {
    cluster: String,
    region: RegionId,
    incarnation: String,
    taken_at_ms: u64,
    residency: Residency,
}

impl BackupPlacement {
    /// Writes the file; durable at return. It must precede the manifest.
    pub fn write(&self, disk: &dyn Disk) -> io::Result<()> {
        let text = Text {
            cluster: self.cluster.clone(),
            region: self.author.region,
            incarnation: self.author.incarnation.to_string(),
            taken_at_ms: self.taken_at_ms,
            residency: self.residency.clone(),
        };
        let body = toml::to_string(&text).map_err(io::Error::other)?;
        small_file::replace(disk, FILE, format!("{HEAD}{body}").as_bytes())
    }

    /// Reads the file of the backup in `folder`, if it has one.
    pub fn read(folder: &Path) -> io::Result<Option<Self>> {
        let file = match File::open(folder.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let mut bytes = Vec::new();
        file.take(FILE_BYTES).read_to_end(&mut bytes)?;
        Self::parse(&bytes).map(Some)
    }

    /// Parses the content of the file.
    pub fn parse(bytes: &[u8]) -> io::Result<Self> {
        let body = bytes.strip_prefix(HEAD.as_bytes());
        let body = body.ok_or_else(|| io::Error::other("unknown format"))?;
        let text: Text =
            toml::from_slice(body).map_err(|error| io::Error::other(error.message().to_owned()))?;
        let nonce = u64::from_str_radix(&text.incarnation, 16).map_err(io::Error::other)?;
        Ok(Self {
            cluster: text.cluster,
            author: ReplicaId::new(text.region, Incarnation(nonce)),
            taken_at_ms: text.taken_at_ms,
            residency: text.residency,
        })
    }

    /// Returns the placement of a backup of `default`, whose data has the list.
    pub fn of_default(manifest: &BackupManifest, catalog: &Catalog) -> Self {
        Self {
            cluster: manifest.cluster.clone(),
            author: manifest.author,
            taken_at_ms: manifest.taken_at_ms,
            residency: Residency::of_default(catalog.spaces()),
        }
    }

    /// Returns the newest list of this cluster among `others`, if it is newer than this one.
    ///
    /// Versions order the lists, because a region may lag, and its clock may be wrong. But a restore can take the
    /// version back. So only each region's last incarnation counts, and it supersedes the earlier ones.
    pub fn successor<'a>(&self, others: &'a [Self]) -> Option<&'a Self> {
        let mut others: Vec<_> = others.iter().filter(|it| it.cluster == self.cluster).collect();
        others.sort_by_key(|other| other.taken_at_ms);
        let last: BTreeMap<_, _> = others.iter().map(|it| (it.author.region, it.author)).collect();
        others.retain(|other| last.get(&other.author.region) == Some(&other.author));
        others.retain(|other| {
            let is_later_incarnation = other.author.region == self.author.region
                && other.author != self.author
                && other.taken_at_ms > self.taken_at_ms;
            is_later_incarnation || other.residency.version > self.residency.version
        });
        others.into_iter().max_by_key(|other| other.residency.version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    /// If this text no longer parses, existing backups have lost their lists: raise the format number.
    const GOLDEN: &str = r#"format = 1
cluster = "demo"
region = "a"
incarnation = "000000000000feed"
taken_at_ms = 7

[residency]
space = "default"
version = 3
epoch = 0

[[residency.spaces]]
name = "eu"
id = "0000000000000001"
regions = ["a", "b"]
joining = ["b"]
leaving = ["c"]
witness = "d"
refuses_outside = true
"#;

    #[test]
    fn a_placement_keeps_its_format() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(BackupPlacement::read(directory.path()).unwrap(), None);
        let placement = BackupPlacement::parse(GOLDEN.as_bytes()).unwrap();
        placement.write(&RealDisk::open(directory.path()).unwrap()).unwrap();
        assert_eq!(std::fs::read_to_string(directory.path().join(FILE)).unwrap(), GOLDEN);
        assert_eq!(BackupPlacement::read(directory.path()).unwrap(), Some(placement));
        assert!(BackupPlacement::parse(GOLDEN.replacen('1', "2", 1).as_bytes()).is_err());
    }

    fn placement(region: &str, nonce: u64, taken_at_ms: u64, version: u64) -> BackupPlacement {
        BackupPlacement {
            cluster: "demo".to_owned(),
            author: ReplicaId::new(RegionId::new(region).unwrap(), Incarnation(nonce)),
            taken_at_ms,
            residency: Residency { version, ..Residency::default() },
        }
    }

    #[test]
    fn a_later_backup_of_a_lagging_region_has_no_newer_list() {
        let foreign = BackupPlacement { cluster: "other".to_owned(), ..placement("c", 1, 30, 99) };
        let all = [placement("a", 1, 10, 9), placement("b", 1, 20, 5), foreign];
        assert_eq!(all[0].successor(&all), None);
        assert_eq!(all[1].successor(&all), Some(&all[0]));
    }

    #[test]
    fn a_restored_list_supersedes_a_higher_version() {
        let all = [placement("a", 1, 10, 9), placement("a", 2, 20, 5)];
        assert_eq!(all[0].successor(&all), Some(&all[1]));
        assert_eq!(all[1].successor(&all), None);
    }
}
