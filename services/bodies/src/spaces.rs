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
    /// The `ETag` without its quotes. It changes with `id`, `regions`, `witness` and `outside`; null for `default`.
    pub etag: Option<String>,
    /// The regions that are meant to hold it.
    pub regions: Vec<String>,
    /// The outsider that votes in its agreement.
    pub witness: Option<String>,
    /// The answer of the other regions: `relay` or `refuse`.
    pub outside: String,
    /// `creating`, `active`, `changing` or `dropping`. `unavailable` replaces `active` while no copy answers.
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
    /// The paths of the backups that the region deletes if it leaves the space. Only the `GET` of one space has them,
    /// if the region answers and the caller may monitor the space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<Vec<String>>,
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

impl SpaceHereBody {
    pub fn has_failed(&self) -> bool {
        self.status.as_deref() == Some("failed")
    }
}

/// The name of the space that every region holds.
pub const DEFAULT_SPACE: &str = "default";

impl SpaceBody {
    pub fn is_dropped(&self) -> bool {
        self.state == "dropping"
    }

    /// Returns true if no change of its copies is under way.
    pub fn is_settled(&self) -> bool {
        matches!(&*self.state, "active" | "unavailable")
    }

    /// Calls an active space `unavailable` if the copies in all its regions are dead.
    pub fn judge_copies(&mut self, is_dead: impl Fn(&Self, &str) -> bool) {
        if self.state == "active" && self.serving().all(|region| is_dead(self, region)) {
            "unavailable".clone_into(&mut self.state);
        }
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
