//! These bodies answer `/v1/cluster`.

use serde::{Deserialize, Serialize};

use crate::capacity::CapacityBody;
use crate::links::LinksBody;
use crate::members::MembersBody;
use crate::region::RegionBody;
use crate::settings::SettingsBody;

/// The reports of all regions that hold data.
#[derive(Debug, Deserialize)]
pub struct ClusterBody {
    /// The regions that answered. The first is the one that was asked.
    pub regions: Vec<RegionReportsBody>,
    pub unreachable: Vec<UnreachableRegionBody>,
}

/// One region's answers to the calls of the same names.
#[derive(Debug, Deserialize)]
pub struct RegionReportsBody {
    pub region: RegionBody,
    pub links: LinksBody,
    pub members: MembersBody,
    pub settings: SettingsBody,
    pub capacity: Option<CapacityBody>,
}

/// A region that did not answer.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = UnreachableRegion))]
pub struct UnreachableRegionBody {
    pub region: String,
    pub reason: String,
}
