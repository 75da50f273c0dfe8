//! These bodies answer `/v1/backups`.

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
