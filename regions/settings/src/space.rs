//! A space runs on settings that are derived from its region's.

mod derive;
pub(super) mod names;
pub(super) mod section;

use tombolo_replication::space::{SpaceId, SpaceName};

use super::Settings;

/// The space for which settings were derived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpaceIdentity {
    /// Its name.
    pub name: SpaceName,
    /// Its id.
    pub id: SpaceId,
}

impl Settings {
    /// Returns the name of the space that runs on these settings.
    pub fn space_name(&self) -> SpaceName {
        self.space.map(|space| space.name).unwrap_or_default()
    }
}
