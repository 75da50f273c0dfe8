//! These bodies answer `/v1/spaces`.

use serde::{Deserialize, Serialize};

/// The spaces. `default` comes first, and a dropped space stays until all its copies are erased.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Spaces))]
pub struct SpacesBody {
    pub spaces: Vec<SpaceBody>,
}

/// A set of tables with its own regions and its own log.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Space))]
pub struct SpaceBody {
    pub name: String,
    /// The id in the names of its files; null for `default`.
    pub id: Option<String>,
    /// The regions that are meant to hold it.
    pub regions: Vec<String>,
    /// The outsider that votes in its agreement.
    pub witness: Option<String>,
    /// The answer of the other regions: `relay` or `refuse`.
    pub outside: String,
    /// `creating`, `active`, `changing` or `dropping`.
    pub state: String,
    /// Every region that may hold its data now.
    pub copies: Vec<CopyBody>,
    /// The part of the region that answers.
    pub here: SpaceHereBody,
}

/// One region's copy of a space.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = SpaceCopy))]
pub struct CopyBody {
    pub region: String,
    /// `founding`, `joining`, `member`, `leaving`, `erasing` or `lost`.
    pub state: String,
}

/// A region's part in a space.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = SpaceHere))]
pub struct SpaceHereBody {
    /// `member` while it has a copy, or else `witness` or `outsider`.
    pub role: String,
    /// `starting`, `serving`, `stopped` or `failed`; null for an outsider.
    pub status: Option<String>,
    /// The cause of the failure.
    pub error: Option<String>,
    /// The node that holds the space's lease, if the region has nodes.
    pub holder: Option<String>,
}

/// The name of the space that every region holds.
pub const DEFAULT_SPACE: &str = "default";

impl SpaceBody {
    pub fn is_dropped(&self) -> bool {
        self.state == "dropping"
    }

    pub fn copy(&self, region: &str) -> Option<&CopyBody> {
        self.copies.iter().find(|copy| copy.region == region)
    }

    /// Returns the regions that take the requests of applications.
    pub fn serving(&self) -> impl Iterator<Item = &str> {
        let copies =
            self.copies.iter().filter(|copy| matches!(&*copy.state, "founding" | "member"));
        copies.map(|copy| copy.region.as_str())
    }
}
