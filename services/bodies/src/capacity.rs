//! These bodies answer `/v1/capacity`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The use of everything that can fill up in a region.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Capacity))]
pub struct CapacityBody {
    pub resources: Vec<CapacityResourceBody>,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub refusals: RefusalsBody,
    /// It is null unless a member stays away.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub held: Option<HeldCollectionBody>,
}

/// The urgency of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = CapacityLevel))]
#[serde(rename_all = "snake_case")]
pub enum CapacityLevel {
    Ok,
    Warning,
    // An unknown level must not go unnoticed.
    #[serde(other)]
    Critical,
}

/// Something that has a limit and can fill up.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = CapacityResource))]
pub struct CapacityResourceBody {
    /// Its label in the metrics.
    pub name: String,
    pub description: String,
    /// It can exceed the limit.
    pub used: u64,
    pub limit: u64,
    pub unit: CapacityUnit,
    /// The setting that gives the limit.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub setting: Option<String>,
    pub remedy: String,
    pub level: CapacityLevel,
    /// Its steady growth in the last half hour. It is null in a region's first seconds, and for a resource that
    /// follows the load.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub growth_per_s: Option<f64>,
    /// The time until that growth reaches the limit. It is null without growth.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub full_in_s: Option<u64>,
    /// The items nearest to the limit, if it applies to each item. It lists only those that the caller may read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<CapacityItemBody>,
}

/// An item, and its use of a limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = CapacityItem))]
pub struct CapacityItemBody {
    pub table: String,
    pub key: String,
    pub bytes: u64,
}

/// The unit of `used` and `limit`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = CapacityUnit))]
#[serde(rename_all = "snake_case")]
pub enum CapacityUnit {
    Bytes,
    #[serde(other)]
    Count,
}

/// The recent requests of applications, and those that were refused for lack of room.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Refusals))]
pub struct RefusalsBody {
    /// The period of these numbers. A younger region counts from its start.
    pub window_s: u64,
    /// Requests for tables and items, and Redis commands.
    pub requests: u64,
    /// A batch counts once if any of its entries was refused.
    pub refused: u64,
    /// The part of the period that had refusals, in steps of 5 s.
    pub refusing_s: u64,
    /// The refused requests by their code.
    pub codes: BTreeMap<String, u64>,
}

/// Members that stay away. This region keeps deleted and expired items, tombstones and journal for them, until
/// they return or are removed.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = HeldCollection))]
pub struct HeldCollectionBody {
    pub members: Vec<String>,
    /// The longest of their absences, at most the time since this region started.
    pub since_s: u64,
    /// The writes that collection has not passed. A transaction or a batch counts once.
    pub uncollected_items: u64,
    /// The names of the resources that grow meanwhile.
    pub resources: Vec<String>,
    /// The one of them that will be full first, or else the first.
    pub resource: String,
    /// The time until then. It is null if none grows steadily.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub full_in_s: Option<u64>,
}

impl CapacityBody {
    pub fn resource(&self, name: &str) -> Option<&CapacityResourceBody> {
        self.resources.iter().find(|resource| resource.name == name)
    }
}

impl CapacityResourceBody {
    #[expect(clippy::cast_precision_loss, reason = "a share needs few digits")]
    pub fn used_ratio(&self) -> f64 {
        self.used as f64 / self.limit as f64
    }
}
