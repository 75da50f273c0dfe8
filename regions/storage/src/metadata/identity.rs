//! The identity file names the cluster and the replica that own a data directory.
//!
//! It cannot prove that the directory holds all of that replica's writes, because any directory may be an old
//! copy. The region reuses the incarnation only after its peers confirm this.

use std::io;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Incarnation, RegionId, ReplicaId};

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

pub(crate) const FILE: &str = "identity";
const FORMAT: u32 = 1;

/// The owner of a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster name.
    pub cluster: String,
    /// The region and the directory's current incarnation.
    pub replica: ReplicaId,
}

/// The field that all formats share.
#[derive(Deserialize)]
struct IdentityFormat {
    format: u32,
}

/// The stored form. Extra fields from earlier releases are ignored.
#[derive(Serialize, Deserialize)]
struct File {
    format: u32,
    cluster: String,
    region: RegionId,
    incarnation: String,
}

impl Identity {
    /// Reads the identity, or returns `None` if the directory has none yet.
    pub fn read(disk: &dyn Disk) -> Result<Option<Self>, StorageError> {
        let malformed =
            |detail: &str| StorageError::IdentityMalformed { detail: detail.to_owned() };
        let bytes = small_file::read(disk, FILE).map_err(StorageError::Identity)?;
        let Some(bytes) = bytes else { return Ok(None) };
        let text = core::str::from_utf8(&bytes).map_err(|_| malformed("invalid UTF-8"))?;
        let IdentityFormat { format } =
            toml::from_str(text).map_err(|error| malformed(error.message()))?;
        if format > FORMAT {
            return Err(StorageError::IdentityNewer { format });
        }
        let file: File = toml::from_str(text).map_err(|error| malformed(error.message()))?;
        let nonce = u64::from_str_radix(&file.incarnation, 16);
        let nonce = nonce.map_err(|_| malformed("the incarnation is not a hexadecimal number"))?;
        let replica = ReplicaId::new(file.region, Incarnation(nonce));
        Ok(Some(Self { cluster: file.cluster, replica }))
    }

    /// Writes the identity; durable at return.
    pub fn write(&self, disk: &dyn Disk) -> Result<(), StorageError> {
        self.put(|text| small_file::replace(disk, FILE, text))
    }

    /// Writes the identity, but tolerates a full disk if the file already matches. Valid only as a process's
    /// first attempt.
    pub fn ensure(&self, disk: &dyn Disk) -> Result<(), StorageError> {
        self.put(|text| small_file::ensure(disk, FILE, text))
    }

    fn put(&self, put: impl FnOnce(&[u8]) -> io::Result<()>) -> Result<(), StorageError> {
        let text = toml::to_string(&File {
            format: FORMAT,
            cluster: self.cluster.clone(),
            region: self.replica.region,
            incarnation: self.replica.incarnation.to_string(),
        });
        let put = text.map_err(io::Error::other).and_then(|text| put(text.as_bytes()));
        put.map_err(StorageError::Identity)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn an_identity_round_trips_and_can_be_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        assert_eq!(Identity::read(&disk).unwrap(), None);
        let region = RegionId::new("us-east").unwrap();
        for nonce in [0xfeed, 1] {
            let replica = ReplicaId::new(region, Incarnation(nonce));
            let identity = Identity { cluster: "demo".into(), replica };
            identity.write(&disk).unwrap();
            assert_eq!(Identity::read(&disk).unwrap(), Some(identity));
        }
    }

    #[test]
    fn extra_fields_of_earlier_releases_are_ignored() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        let text = "format = 1\ncluster = \"demo\"\nregion = \"b\"\nincarnation = \"feed\"\n\
                    last_stop = \"clean\"\nbirth = \"1-2\"\n";
        disk.create(FILE).unwrap().write_all_at(text.as_bytes(), 0).unwrap();
        let replica = ReplicaId::new(RegionId::new("b").unwrap(), Incarnation(0xfeed));
        let identity = Identity { cluster: "demo".into(), replica };
        assert_eq!(Identity::read(&disk).unwrap(), Some(identity));
    }

    #[test]
    fn a_damaged_file_is_reported_as_malformed() {
        for text in ["", "format = 1", "\u{0}", "format = 1\ncluster = \"c\"\nregion = \"A\""] {
            let directory = tempfile::tempdir().unwrap();
            let disk = RealDisk::open(directory.path()).unwrap();
            disk.create(FILE).unwrap().write_all_at(text.as_bytes(), 0).unwrap();
            let read = Identity::read(&disk);
            assert!(matches!(read, Err(StorageError::IdentityMalformed { .. })), "{text:?}");
        }
    }

    #[test]
    fn a_newer_format_is_not_damage() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        disk.create(FILE).unwrap().write_all_at(b"format = 2\nname = \"b\"\n", 0).unwrap();
        let error = Identity::read(&disk).unwrap_err();
        assert!(matches!(error, StorageError::IdentityNewer { format: 2 }), "{error}");
        assert!(error.is_newer_release() && !error.is_damage());
    }
}
