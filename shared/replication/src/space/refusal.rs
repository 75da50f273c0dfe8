//! Each refusal of a change to the spaces names its cause and its remedy.

use tombolo_causality::RegionId;

use super::{SpaceName, Spaces};
use crate::leader::WriteRefusal;
use crate::request::ErrorCode;

/// The reason why a call on a space, or the removal of a region, is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SpaceRefusal {
    /// No live space has that name.
    #[error("space \"{0}\" not found")]
    Unknown(SpaceName),
    /// The call's condition expects no space of that name.
    #[error("space \"{0}\" already exists")]
    Exists(SpaceName),
    /// The call's condition expects a space of that name.
    #[error("space \"{0}\" does not exist")]
    Missing(SpaceName),
    /// The call's condition names another tag.
    #[error("space \"{0}\" has changed since it was read; check it with `tombolo spaces`")]
    Changed(SpaceName),
    /// The call names `default`.
    #[error(
        "the space \"default\" cannot be changed or dropped: every member of the cluster holds it"
    )]
    Default,
    /// The space would have no region.
    #[error("a space needs at least one region in `regions`")]
    NoRegions,
    /// A region is named twice.
    #[error("`regions` lists \"{0}\" twice")]
    Repeated(RegionId),
    /// A region or the witness is no member of the cluster.
    #[error("region \"{0}\" is not a member of the cluster")]
    NotInCluster(RegionId),
    /// The witness is among the regions.
    #[error(
        "region \"{0}\" cannot both hold the space and be its witness; name another witness, or none"
    )]
    WitnessInside(RegionId),
    /// The region's earlier copy has not ended.
    #[error(
        "region \"{0}\" must first leave the space and erase its copy; name it again after that"
    )]
    StillLeaving(RegionId),
    /// No member would stay. The region is one of the present members.
    #[error(
        "no region that has the data would stay; first add the new regions and keep \"{0}\", then remove it once they are members"
    )]
    NoMemberStays(RegionId),
    /// No region has reported its first start.
    #[error(
        "no region has started the space yet, so its regions cannot change; wait for one, or drop the space"
    )]
    NotFounded,
    /// The limit of spaces is reached.
    #[error("the limit of {max} spaces is reached; drop one first", max = Spaces::MAX)]
    TooMany,
    /// Too many dropped spaces await an erasure.
    #[error("{max} dropped spaces are not erased yet; start the regions that `tombolo spaces` shows as erasing, or remove them as lost", max = Spaces::DROPPING_MAX)]
    TooManyDropping,
    /// The region's memory bound allows only this many copies.
    #[error(
        "the memory bound of region \"{0}\" allows {1} spaces beside \"default\"; raise region.memory_bytes_max"
    )]
    NoRoom(RegionId, usize),
    /// A region that is to leave the cluster has a copy.
    #[error(
        "region \"{0}\" has a copy of space \"{1}\"; take it out with `tombolo spaces alter {1} --regions …`, and wait until the copy is erased"
    )]
    HasCopy(RegionId, SpaceName),
    /// A region that is to leave the cluster has not confirmed an erasure.
    #[error(
        "region \"{0}\" has not yet erased its copy of space \"{1}\"; keep it running until it has, or remove it as lost"
    )]
    NotErased(RegionId, SpaceName),
    /// A region that is to leave the cluster is a witness.
    #[error(
        "region \"{0}\" is the witness of space \"{1}\"; first run `tombolo spaces alter {1}` with --witness or --no-witness"
    )]
    IsWitness(RegionId, SpaceName),
    /// A lost region has the last serving copy.
    #[error(
        "region \"{0}\" has the last copy of space \"{1}\"; restore the region from its backups, or give the data up with `tombolo spaces drop {1}`"
    )]
    LastCopy(RegionId, SpaceName),
}

impl SpaceRefusal {
    /// Returns the code of the answer.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Unknown(_) => ErrorCode::NoSuchSpace,
            Self::Exists(_) | Self::Missing(_) | Self::Changed(_) => ErrorCode::VersionMismatch,
            Self::Default => ErrorCode::BadSpace,
            Self::NoRegions
            | Self::Repeated(_)
            | Self::NotInCluster(_)
            | Self::WitnessInside(_) => ErrorCode::RegionsMismatch,
            Self::TooMany | Self::TooManyDropping | Self::NoRoom(..) => ErrorCode::TooManySpaces,
            Self::StillLeaving(_)
            | Self::NoMemberStays(_)
            | Self::NotFounded
            | Self::HasCopy(..)
            | Self::NotErased(..)
            | Self::IsWitness(..)
            | Self::LastCopy(..) => ErrorCode::SpaceConflict,
        }
    }
}

impl From<SpaceRefusal> for WriteRefusal {
    fn from(refusal: SpaceRefusal) -> Self {
        Self::Space(Box::new(refusal))
    }
}
