//! A space's directory and schema are named by its id. An offline command finds that in the stored list of `default`.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_postgres::Postgres;
use tombolo_region::{StartError, StoppedRegion};
use tombolo_replication::Catalog;
use tombolo_replication::space::{Space, SpaceId, SpaceName};
use tombolo_settings::{Settings, SpaceIdentity};
use tombolo_storage::StorageError;
use tombolo_storage::disk::{CopyOnWriteDisk, DiskOpenError};

/// The reason why an offline command finds no copy of a space.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StoredSpaceError {
    #[error("the region has no data of `default`, which lists the spaces; restore that first")]
    NoList,
    #[error("the region still runs; stop it first")]
    Running,
    #[error("cannot read the list of spaces")]
    Unreadable(#[from] Box<StartError>),
    #[error("the region's list has no space {0}; if the space is newer, start the region once")]
    Unknown(SpaceName),
    #[error("{region} is outside the space {space}")]
    Outside { region: RegionId, space: SpaceName },
}

impl StoredSpaceError {
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::Unreadable(_) => 1,
            Self::NoList | Self::Unknown(_) => 3,
            Self::Running | Self::Outside { .. } => 4,
        }
    }
}

/// The catalog of `default`, as a region has stored it.
#[derive(Debug)]
pub(crate) struct StoredSpaces {
    pub(crate) region: RegionId,
    pub(crate) catalog: Arc<Catalog>,
}

impl StoredSpaces {
    /// Reads the storage of `settings`. The nodes of a database may run meanwhile.
    pub(crate) fn read(settings: &Settings) -> Result<Self, StoredSpaceError> {
        Self::of(open_stopped(settings)?)
    }

    pub(crate) fn in_directory(
        directory: &Path,
        settings: Option<&Settings>,
    ) -> Result<Self, StoredSpaceError> {
        Self::of(open_directory(directory, settings)?)
    }

    fn of(stopped: Option<StoppedRegion>) -> Result<Self, StoredSpaceError> {
        let stopped = stopped.ok_or(StoredSpaceError::NoList)?;
        Ok(Self {
            region: stopped.identity.replica.region,
            catalog: Arc::clone(stopped.view.catalog()),
        })
    }

    /// Returns the spaces of which the region runs a copy.
    pub(crate) fn held(&self) -> impl Iterator<Item = &Space> {
        self.catalog.spaces().live().filter(|space| space.is_run_by(self.region))
    }

    /// Returns the name and the id of a space, whether the region holds it or not.
    pub(crate) fn identity(&self, name: SpaceName) -> Result<SpaceIdentity, StoredSpaceError> {
        let space = self.catalog.spaces().named(name).ok_or(StoredSpaceError::Unknown(name))?;
        Ok(SpaceIdentity { name, id: space.id })
    }
}

/// Opens the storage of `settings` for reading. Returns `None` if it holds no region.
pub(crate) fn open_stopped(settings: &Settings) -> Result<Option<StoppedRegion>, StoredSpaceError> {
    if settings.storage.url.is_none() {
        return open_directory(&settings.region.data_dir, Some(settings));
    }
    let opened = match Postgres::open(settings) {
        Ok(Some(database)) => StoppedRegion::in_database(Arc::new(database), settings),
        Ok(None) => Ok(None),
        Err(error) => Err(StorageError::from(error).into()),
    };
    Ok(opened.map_err(Box::new)?)
}

fn open_directory(
    directory: &Path,
    settings: Option<&Settings>,
) -> Result<Option<StoppedRegion>, StoredSpaceError> {
    let opened = match CopyOnWriteDisk::open(directory) {
        Ok(disk) => StoppedRegion::in_directory(disk, settings),
        Err(DiskOpenError::Locked { .. }) => return Err(StoredSpaceError::Running),
        Err(error) => Err(error.into()),
    };
    Ok(opened.map_err(Box::new)?)
}

/// Derives the settings of the region's copy of `space`. Without a space, returns them as they are.
pub(crate) fn copy_settings(
    settings: Settings,
    space: Option<SpaceName>,
) -> Result<Settings, StoredSpaceError> {
    let Some(name) = space else { return Ok(settings) };
    let stored = StoredSpaces::read(&settings)?;
    let id = stored.identity(name)?.id;
    let outside = StoredSpaceError::Outside { region: stored.region, space: name };
    let space = stored.held().find(|space| space.id == id).ok_or(outside)?;
    let mut addresses = BTreeMap::new();
    for member in stored.catalog.members().iter().flat_map(|members| members.listed()) {
        if let Ok(address) = member.address.as_str().parse() {
            addresses.insert(member.region, address);
        }
    }
    // As in a running region, an address in the settings overrides the agreed one.
    let configured = settings.cluster.regions.iter();
    addresses.extend(configured.map(|member| (member.name, member.replication.clone())));
    Ok(settings.for_space(space, &addresses))
}

/// Applies the section of `space`, for its database and its bucket. The space need not exist, so no copy is named.
pub(crate) fn section_settings(settings: Settings, space: Option<SpaceName>) -> Settings {
    match space {
        Some(name) => settings.for_stored_space(SpaceIdentity { name, id: SpaceId(0) }),
        None => settings,
    }
}
