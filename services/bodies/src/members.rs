//! These bodies answer `/v1/members` and `/v1/promotion`.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The members, in their order.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Members))]
pub struct MembersBody {
    /// The number of changes to the list since the cluster began.
    pub epoch: u64,
    /// The first member. It founds the Raft group, and starts the garbage collections of tombstones.
    pub orderer: String,
    pub members: Vec<MemberBody>,
    /// Regions that were members, and were not added again.
    pub removed: Vec<RemovedMemberBody>,
    /// The latest events that may have lost acknowledged writes, the oldest first.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub losses: Vec<LossBody>,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub agreement: AgreementBody,
    /// The protocol that the catalog has recorded; null before the first record. Earlier releases are refused.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub protocol: Option<u8>,
    /// Names the tables whose fixed quorum fails if one region is down.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A member of the cluster.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Member))]
pub struct MemberBody {
    pub region: String,
    /// The address that the others dial.
    pub replication: String,
    /// Members that have not confirmed that it was added.
    pub unconfirmed_by: Vec<String>,
    /// True until it has caught up. It counts for no acknowledgement, quorum, bound or failover meanwhile.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub joining: bool,
    /// The state transfer that it receives, if it is reachable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub transfer: Option<TransferBody>,
    /// After an addition: no region answers at the address, or a table's quorum needs every region.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The progress of a state transfer.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Transfer))]
pub struct TransferBody {
    /// The region whose state is copied.
    pub donor: String,
    /// `copying` the items and idempotency records, then `replaying` the changes that were made meanwhile.
    pub phase: String,
    /// The items and records, or the changes, that this phase has finished.
    pub done: u64,
    /// Their estimated total. It is null until the donor has counted, and with a donor of an earlier release.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub total: Option<u64>,
    /// The estimated time until this phase ends. It is null unless the remaining work shrinks.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub left_ms: Option<u64>,
}

/// A former member.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = RemovedMember))]
pub struct RemovedMemberBody {
    pub region: String,
    /// Members that have not confirmed that it was removed.
    pub unconfirmed_by: Vec<String>,
    /// Its last changes: the highest sequence that any member has, per replica.
    pub last: BTreeMap<String, u64>,
    /// Members that have not applied those changes yet.
    pub behind: Vec<String>,
}

/// An event that may have lost acknowledged writes.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Loss))]
pub struct LossBody {
    /// The region whose writes may be lost.
    pub region: String,
    /// It came back `empty`, `restored`, `outdated` or `recovered`, its database was `rolled_back`, or it was `removed` as lost.
    /// With `voided`, a failover discarded writes that it had committed.
    /// With `partial`, a region has copied a part of some of its changes, and the rest is lost.
    pub cause: String,
    /// The time at which that was noticed.
    pub at: String,
    /// Its last known changes: the highest sequence, per replica. Only later ones can be lost. It is empty for those two.
    pub last: BTreeMap<String, u64>,
}

/// The Raft group that decides tables and members, as far as this region knows.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Agreement))]
pub struct AgreementBody {
    /// False until the group has formed. Until then tables and members cannot change.
    pub begun: bool,
    /// The region that leads; null while none is known.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub leader: Option<String>,
    /// Rises with each election.
    pub term: u64,
    /// The regions of which a majority must answer.
    pub voters: Vec<String>,
    /// The regions that follow without a vote.
    pub learners: Vec<String>,
    /// The regions that hold no data.
    pub witnesses: Vec<String>,
    /// Members and witnesses that do not answer.
    pub silent: Vec<String>,
    /// Members and witnesses that run an earlier release.
    pub upgrade_needed: Vec<String>,
}

/// The result of a promotion.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Promotion))]
pub struct PromotionBody {
    /// The regions that the new majority excludes; empty if a majority answered anyway.
    pub without: Vec<String>,
    pub agreement: AgreementBody,
}

/// States the event and its effect, without a capital or a full stop.
impl fmt::Display for LossBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { region, at, .. } = self;
        let event = match self.cause.as_str() {
            "partial" => {
                return write!(
                    f,
                    "a copy of writes of {region} was given up at {at}, so its transactions may be incomplete"
                );
            }
            "empty" => "came back empty",
            "restored" => "came back from a backup",
            "outdated" => "came back with an old copy of its data",
            "recovered" => "came back from `tombolo recover-fork`",
            "rolled_back" => "found its database rolled back",
            "removed" => "was removed as lost",
            "voided" => {
                return write!(
                    f,
                    "{region} found at {at} that a failover discarded writes which it had committed"
                );
            }
            _ => "lost data",
        };
        write!(f, "{region} {event} at {at}, so writes that only it held may be lost")
    }
}

impl AgreementBody {
    pub fn is_silent(&self, region: &str) -> bool {
        self.silent.iter().any(|name| name == region)
    }

    pub fn lacks_leader(&self) -> bool {
        self.begun && self.leader.is_none()
    }
}
