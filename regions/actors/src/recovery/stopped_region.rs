//! An offline command reads the data of a stopped region, in a directory or in a database. It changes nothing.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_settings::Settings;
use tombolo_storage::database::Database;
use tombolo_storage::disk::{CopyOnWriteDisk, Disk};
use tombolo_storage::journal::JournalReader;
use tombolo_storage::{
    Follower, Identity, OpenMode, PausedLinks, ReauthoredReader, Removal, StorageError, Store,
    StoreOptions, View, allow_database_reads, token_file,
};

use crate::error::StartError;
use crate::host::data_directory::{check_owner, store_options};

/// A scan reads each row once, so a small cache is enough.
const CACHE_BYTES: usize = 32 << 20;

/// The data of a stopped region, as its next start would find it.
#[derive(Debug)]
pub struct StoppedRegion {
    /// Its cluster and its replica.
    pub identity: Identity,
    /// Its state after the last change.
    pub view: Arc<View>,
    /// Its journal.
    pub journal: JournalReader,
    /// Its small files.
    pub files: Arc<dyn Disk>,
    /// Keeps the state open for `view`.
    _store: Box<dyn Debug>,
}

impl StoppedRegion {
    /// Opens a directory, which must belong to the region of `settings` if they are given. Returns `None` if it
    /// holds no region.
    pub fn in_directory(
        disk: CopyOnWriteDisk,
        settings: Option<&Settings>,
    ) -> Result<Option<Self>, StartError> {
        let files: Arc<dyn Disk> = Arc::new(disk);
        let Some(identity) = Identity::read(&*files)? else {
            match (Store::check_absent(&*files), settings) {
                // A change of the list may end a space's first start. This fails if the store has a change.
                (Err(StorageError::Lost { .. }), Some(settings)) if settings.space.is_some() => {
                    Store::open(&files, OpenMode::Create, &reading_options(settings)?)?;
                }
                (absent, _) => absent?,
            }
            return Ok(None);
        };
        let defaults = Settings::for_region(identity.replica.region, "");
        if let Some(settings) = settings {
            check_owner(&identity, settings)?;
        }
        let options = reading_options(settings.unwrap_or(&defaults))?;
        let store = Store::open(&files, OpenMode::Existing, &options)?;
        let view = store.overlay.views().load_full();
        let journal = store.reader.clone();
        Ok(Some(Self { identity, view, journal, files, _store: Box::new(store) }))
    }

    /// Opens the region of `settings` without taking its lease, so the caller must check that no node runs.
    /// Returns `None` if the database lacks the region.
    pub fn in_database(
        database: Arc<dyn Database>,
        settings: &Settings,
    ) -> Result<Option<Self>, StartError> {
        allow_database_reads();
        let Some(mut follower) = Follower::open(database, &reading_options(settings)?)? else {
            return Ok(None);
        };
        follower.read_to_end()?;
        let files = follower.metadata();
        let Some(identity) = Identity::read(&*files)? else { return Ok(None) };
        check_owner(&identity, settings)?;
        let view = follower.views().load_full();
        let journal = follower.reader();
        Ok(Some(Self { identity, view, journal, files, _store: Box::new(follower) }))
    }
}

fn reading_options(settings: &Settings) -> Result<StoreOptions, StartError> {
    Ok(StoreOptions { cache_bytes: CACHE_BYTES, ..store_options(settings)? })
}

/// The state of an intact data directory.
#[derive(Debug)]
pub struct DirectoryReport {
    /// The region that owns it.
    pub region: RegionId,
    /// True if that region was removed from its cluster.
    pub is_removed: bool,
    /// The peers whose links an operator has paused.
    pub paused: BTreeSet<RegionId>,
    /// The number of quarantined changes.
    pub quarantined: usize,
}

/// Opens a directory as a start would, and reads all of it. It must belong to the region of `settings`, if given.
///
/// Returns `None` if it has no store, as before the first start or in a witness.
pub fn inspect_directory(
    disk: CopyOnWriteDisk,
    settings: Option<&Settings>,
) -> Result<Option<DirectoryReport>, StartError> {
    let disk: Arc<dyn Disk> = Arc::new(disk);
    let Some(identity) = Identity::read(&*disk)? else {
        return Ok(Store::check_absent(&*disk).map(|()| None)?);
    };
    if let Some(settings) = settings {
        check_owner(&identity, settings)?;
        if settings.is_witness() {
            return Ok(None);
        }
    }
    let region = identity.replica.region;
    let options = store_options(settings.unwrap_or(&Settings::for_region(region, "")))?;
    let view = Store::verify(&disk, &options)?;
    token_file::read(&*disk)?;
    ReauthoredReader::open(&*disk)?;
    Ok(Some(DirectoryReport {
        region,
        is_removed: Removal::read(&*disk)?.is_some(),
        paused: PausedLinks::read(&*disk)?.0,
        quarantined: view.exceptions().iter().count(),
    }))
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;
    use tombolo_replication::space::SpaceId;
    use tombolo_settings::SpaceIdentity;
    use tombolo_storage::disk::RealDisk;

    use super::*;

    #[test]
    fn an_interrupted_first_start_of_a_space_leaves_no_region() {
        let directory = tempfile::tempdir().unwrap();
        let space = SpaceIdentity { name: "eu".parse().unwrap(), id: SpaceId(1) };
        let settings =
            Settings::for_region(RegionId::new("a").unwrap(), "").for_stored_space(space);
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        drop(Store::open(&disk, OpenMode::Create, &store_options(&settings).unwrap()).unwrap());
        let files = CopyOnWriteDisk::unlocked(directory.path());
        assert!(StoppedRegion::in_directory(files, Some(&settings)).unwrap().is_none());
    }
}
