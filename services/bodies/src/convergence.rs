//! These bodies answer `/v1/digests`, `/v1/verify` and `/v1/verifications`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::region::ExceptionBody;

/// A hash of all visible data.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Digest))]
pub struct DigestBody {
    pub version_vector: BTreeMap<String, u64>,
    /// The quarantined (set aside) changes.
    #[cfg_attr(feature = "openapi", schema(max_items = 1000))]
    pub exceptions: Vec<ExceptionBody>,
    pub digest: String,
    /// The number of items that it covers.
    pub items: u64,
}

/// The results, by region.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Verification))]
pub struct VerificationBody {
    pub regions: Vec<ComparedRegionBody>,
}

/// The result of the comparison with one region.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ComparedRegion))]
pub struct ComparedRegionBody {
    /// The other region.
    pub region: String,
    /// True if both held the same data before any repair.
    pub identical: bool,
    /// Items that were different and no longer are.
    pub repaired_items: u64,
    /// Items that still differ: no region with authority over them was reachable, or they are too large to
    /// send.
    pub unrepaired_items: u64,
    /// Items that were compared, of either region.
    pub compared_items: u64,
    /// Items that changed too often to be compared.
    pub in_flight_items: u64,
    /// Changes that only one of the two has quarantined (`exceptions` of `/v1/region`). No repair resolves
    /// them.
    pub differing_exceptions: usize,
    /// This region's vector at the start. Up to it both hold the same data, except for unrepaired items.
    pub vector: BTreeMap<String, u64>,
    /// The reason why the comparison is incomplete.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub reason: Option<String>,
}

/// The latest comparisons, including resyncs and those after a catch-up.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Verifications))]
pub struct VerificationsBody {
    /// True if a comparison is under way.
    pub running: bool,
    /// One for each peer of each comparison, newest first.
    pub verifications: Vec<PastVerificationBody>,
}

/// A finished comparison with one region.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = PastVerification))]
pub struct PastVerificationBody {
    /// The time at which it ended.
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub at: String,
    #[serde(flatten)]
    pub result: ComparedRegionBody,
}
