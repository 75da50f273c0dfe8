//! These bodies answer `/v1/backups`, and describe the backups in a region's report.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A durable backup.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Backup))]
pub struct BackupBody {
    pub path: String,
    /// Exactly the changes that were visible when the backup began.
    pub vector: BTreeMap<String, u64>,
    /// Their digest, as `/v1/digests` computes it.
    pub digest: String,
    /// The number of items in the digest.
    pub items: u64,
    /// The length of its state file.
    pub bytes: u64,
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub taken_at: String,
    pub duration_ms: u64,
    /// In a backup of `default`, the other spaces. Each needs a backup of its own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omitted_spaces: Vec<String>,
}

/// Tells whether a region's latest backup has the present list of spaces.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = BackupPlacement))]
pub struct BackupPlacementBody {
    /// The number of changes to the list that the region knows.
    pub version: u64,
    /// False if the latest backup lacks one of them, or there is no backup. A restore would then undo it.
    pub is_backed_up: bool,
    /// True if the region has a schedule, which then takes an extra backup.
    pub is_scheduled: bool,
    /// The time of the latest failed backup, unless one has succeeded since.
    #[cfg_attr(feature = "openapi", schema(required, format = DateTime))]
    pub failed_at: Option<String>,
}

/// The state of a region's archive of changes. With a bucket, only uploaded changes count.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = BackupArchive))]
pub struct BackupArchiveBody {
    /// The start of the latest range without a gap that a restore can reach. It is null until a backup is finished.
    #[cfg_attr(feature = "openapi", schema(required, format = DateTime))]
    pub from: Option<String>,
    /// The end of that range.
    #[cfg_attr(feature = "openapi", schema(required, format = DateTime))]
    pub until: Option<String>,
    /// The size of the archived changes of all scheduled backups.
    pub bytes: u64,
    /// True if writing or uploading the changes fails, or is overdue.
    pub is_stalled: bool,
    /// The time at which the latest gap was found.
    #[cfg_attr(feature = "openapi", schema(required, format = DateTime))]
    pub gap_at: Option<String>,
}
