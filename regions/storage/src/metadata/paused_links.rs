//! This file keeps the links that an operator has paused across restarts.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tombolo_causality::RegionId;

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "paused_links";

/// The peers whose links are paused.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PausedLinks(pub BTreeSet<RegionId>);

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    paused: Vec<RegionId>,
}

impl PausedLinks {
    /// Reads the paused links. A missing file yields an empty set.
    pub fn read(disk: &dyn Disk) -> Result<Self, StorageError> {
        let file = small_file::read_toml::<File>(disk, FILE, "invalid list of paused links")?;
        Ok(file.map(|file| Self(file.paused.into_iter().collect())).unwrap_or_default())
    }

    /// Writes the paused links; durable at return.
    pub fn write(&self, disk: &dyn Disk) -> Result<(), StorageError> {
        let file = File { paused: self.0.iter().copied().collect() };
        small_file::replace_toml(disk, FILE, &file)
    }
}
