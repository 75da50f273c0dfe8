//! The manifest describes a backup in a short text whose last line is the hash of the rest.
//!
//! A backup is invalid if that hash is wrong or if the state file does not match the manifest.

use std::io;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{decode_version, encode_version};
use tombolo_replication::Digest;

use super::BackupWriteError;
use crate::disk::{Disk, DiskFile};
use crate::metadata::small_file;

pub(super) const FILE: &str = "manifest";
const FORMAT: u32 = 1;

const HASH_PREFIX: &str = "# blake3 ";

const CHUNK_BYTES: usize = 1 << 20;

/// The origin, content and checksum of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupManifest {
    /// The cluster of the region.
    pub cluster: String,
    /// The region and its incarnation at the time of the backup.
    pub author: ReplicaId,
    /// The start of the backup, in Unix milliseconds on that region's wall clock.
    pub taken_at_ms: u64,
    /// The changes that the backup covers, including quarantined ones.
    pub vector: VersionVector,
    /// The number of items in the digest.
    pub items: u64,
    /// The digest of all items.
    pub digest: Digest,
    /// The length of the state file.
    pub state_bytes: u64,
    /// The BLAKE3 hash of the state file.
    pub state_hash: [u8; 32],
}

/// A failure to parse a manifest.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ManifestError {
    /// The last line is not the hash of the rest.
    #[error("the file is corrupt or truncated")]
    Damaged,
    /// A newer release wrote the manifest.
    #[error("format {format} needs a newer release")]
    Format {
        /// The format number.
        format: u32,
    },
    /// A field is missing or invalid.
    #[error("malformed content: {detail}")]
    Malformed {
        /// A description of the defect.
        detail: String,
    },
}

#[derive(Serialize, Deserialize)]
struct ManifestFormat {
    format: u32,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Text {
    format: u32,
    cluster: String,
    region: RegionId,
    incarnation: String,
    taken_at_ms: u64,
    /// Encoded like an item version, which is compact and holds full 64-bit numbers.
    vector: String,
    items: u64,
    digest: String,
    state_bytes: u64,
    state_blake3: String,
}

impl BackupManifest {
    /// Writes the manifest; durable at return.
    pub(super) fn write(&self, disk: &dyn Disk) -> io::Result<()> {
        small_file::replace(disk, FILE, self.to_text()?.as_bytes())
    }

    fn to_text(&self) -> io::Result<String> {
        let text = Text {
            format: FORMAT,
            cluster: self.cluster.clone(),
            region: self.author.region,
            incarnation: self.author.incarnation.to_string(),
            taken_at_ms: self.taken_at_ms,
            vector: encode_version(&self.vector).map_err(io::Error::other)?,
            items: self.items,
            digest: self.digest.to_string(),
            state_bytes: self.state_bytes,
            state_blake3: blake3::Hash::from_bytes(self.state_hash).to_hex().to_string(),
        };
        let text = toml::to_string(&text).map_err(io::Error::other)?;
        let hash = blake3::hash(text.as_bytes());
        Ok(format!("{text}{HASH_PREFIX}{}\n", hash.to_hex()))
    }

    /// Verifies and parses a manifest.
    pub fn parse(bytes: &[u8]) -> Result<Self, ManifestError> {
        let text = verified_body(bytes).ok_or(ManifestError::Damaged)?;
        let malformed = |detail: &str| ManifestError::Malformed { detail: detail.to_owned() };
        let ManifestFormat { format } =
            toml::from_str(text).map_err(|error| malformed(error.message()))?;
        if format != FORMAT {
            return Err(ManifestError::Format { format });
        }
        let text: Text = toml::from_str(text).map_err(|error| malformed(error.message()))?;
        let nonce = u64::from_str_radix(&text.incarnation, 16);
        let nonce = nonce.map_err(|_| malformed("the incarnation is not a hexadecimal number"))?;
        let vector = decode_version(&text.vector);
        let digest = u128::from_str_radix(&text.digest, 16);
        let state_hash = blake3::Hash::from_hex(&text.state_blake3);
        Ok(Self {
            cluster: text.cluster,
            author: ReplicaId::new(text.region, Incarnation(nonce)),
            taken_at_ms: text.taken_at_ms,
            vector: vector.map_err(|_| malformed("invalid version vector"))?,
            items: text.items,
            digest: Digest(digest.map_err(|_| malformed("invalid digest"))?.to_be_bytes()),
            state_bytes: text.state_bytes,
            state_hash: *state_hash.map_err(|_| malformed("invalid state file hash"))?.as_bytes(),
        })
    }
}

/// Returns the text before the last line if its hash matches.
fn verified_body(bytes: &[u8]) -> Option<&str> {
    let text = core::str::from_utf8(bytes).ok()?;
    let (body, hash) = text.strip_suffix('\n')?.rsplit_once(HASH_PREFIX)?;
    (blake3::hash(body.as_bytes()).to_hex().as_str() == hash).then_some(body)
}

pub(super) fn hash(
    file: &dyn DiskFile,
    check_cancelled: &dyn Fn() -> Result<(), BackupWriteError>,
) -> Result<(u64, [u8; 32]), BackupWriteError> {
    let mut hasher = blake3::Hasher::new();
    let length = file.len_bytes()?;
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut at = 0;
    while at < length {
        check_cancelled()?;
        let part = usize::try_from(length - at).unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES);
        file.read_exact_at(&mut chunk[..part], at)?;
        hasher.update(&chunk[..part]);
        at += part as u64;
    }
    Ok((length, *hasher.finalize().as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> BackupManifest {
        let author = ReplicaId::new(RegionId::new("us-east").unwrap(), Incarnation(0xfeed));
        BackupManifest {
            cluster: "demo".to_owned(),
            author,
            taken_at_ms: 1_790_000_000_000,
            vector: [(author, u64::MAX)].into_iter().collect(),
            items: 3,
            digest: Digest([0x0a; 16]),
            state_bytes: 4_096,
            state_hash: [7; 32],
        }
    }

    /// If this test fails, existing backups have become unreadable: raise the format number.
    #[test]
    fn the_manifest_format_is_stable() {
        let text = manifest().to_text().unwrap();
        let (body, _) = text.rsplit_once(HASH_PREFIX).unwrap();
        let expected = "format = 1\ncluster = \"demo\"\nregion = \"us-east\"\n\
             incarnation = \"000000000000feed\"\ntaken_at_ms = 1790000000000\n\
             vector = \"AQEHdXMtZWFzdO39AwD___________8B\"\nitems = 3\n\
             digest = \"0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a\"\nstate_bytes = 4096\n\
             state_blake3 = \"0707070707070707070707070707070707070707070707070707070707070707\"\n";
        assert_eq!(body, expected);
        assert_eq!(BackupManifest::parse(text.as_bytes()), Ok(manifest()));
    }

    #[test]
    fn every_byte_of_a_manifest_is_checked() {
        let text = manifest().to_text().unwrap().into_bytes();
        for at in 0..text.len() {
            let mut damaged = text.clone();
            damaged[at] ^= 1;
            assert!(BackupManifest::parse(&damaged).is_err(), "byte {at}");
            assert_eq!(
                BackupManifest::parse(&text[..at]),
                Err(ManifestError::Damaged),
                "cut at {at}"
            );
        }
    }

    #[test]
    fn a_newer_format_is_reported() {
        let body = "format = 2\nwhatever = 1\n";
        let text = format!("{body}{HASH_PREFIX}{}\n", blake3::hash(body.as_bytes()).to_hex());
        assert_eq!(
            BackupManifest::parse(text.as_bytes()),
            Err(ManifestError::Format { format: 2 })
        );
    }
}
