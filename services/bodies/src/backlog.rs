//! This answer tells a bulk load which regions still lack its writes.

use serde::{Deserialize, Serialize};

/// The connected regions that lack the session's writes, or those of the region that answers.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Backlog))]
pub struct BacklogBody {
    pub backlog: Vec<BacklogEntryBody>,
}

/// A region that lacks changes of one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = BacklogEntry))]
pub struct BacklogEntryBody {
    /// The region that is behind.
    pub region: String,
    /// The writer of the changes, which numbers them in order.
    pub replica: String,
    /// The number of the last of those changes.
    pub written: u64,
    /// The number up to which the region has them.
    pub received: u64,
}
