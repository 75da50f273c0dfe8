//! This module encodes the member list for changes and catalogs.
//!
//! Version 2 adds the joining regions.

use tombolo_causality::RegionId;
use tombolo_replication::{Member, MemberAddress, Membership, Removed};

use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::require;
use crate::{DecodeError, EncodeError};

const WHAT: &str = "members";

/// The epoch, the members (name, address, adding change), and the removed regions (name, removing change).
pub(crate) type MembersV1 =
    (u64, Vec<(RegionId, String, Option<WireDot>)>, Vec<(RegionId, WireDot)>);

/// Version 1, the revision, and the number of members at the list's end that are joining.
pub(crate) type MembersV2 = (MembersV1, u64, usize);

pub(crate) fn fits_version_1(list: &Membership) -> bool {
    let (_, revision) = list.version();
    revision == 0 && list.joining().is_empty()
}

pub(crate) fn encode_members_v2(
    list: &Membership,
    replicas: &mut ReplicaTable,
) -> Result<MembersV2, EncodeError> {
    Ok((encode_members(list, replicas)?, list.version().1, list.joining().len()))
}

pub(crate) fn decode_members_v2(
    (list, revision, joining): MembersV2,
    replicas: ReplicaLookup<'_>,
) -> Result<Membership, DecodeError> {
    let list = decode_members(list, replicas)?.with_joining(revision, joining);
    list.map_err(|_| DecodeError::Malformed { what: WHAT })
}

pub(crate) fn encode_members(
    list: &Membership,
    replicas: &mut ReplicaTable,
) -> Result<MembersV1, EncodeError> {
    // The initial list comes from the settings and is never encoded.
    require(WHAT, list.epoch() > 0)?;
    let members = list.listed().iter().map(|member| {
        let since = member.since.map(|dot| replicas.dot(dot)).transpose()?;
        Ok((member.region, member.address.as_str().to_owned(), since))
    });
    let members: Result<_, EncodeError> = members.collect();
    let removed = list.removed().iter();
    let removed = removed.map(|removed| Ok((removed.region, replicas.dot(removed.by)?)));
    let removed: Result<_, EncodeError> = removed.collect();
    Ok((list.epoch(), members?, removed?))
}

pub(crate) fn decode_members(
    (epoch, members, removed): MembersV1,
    replicas: ReplicaLookup<'_>,
) -> Result<Membership, DecodeError> {
    let malformed = DecodeError::Malformed { what: WHAT };
    let members = members.into_iter().map(|(region, address, since)| {
        let address = MemberAddress::new(&address).map_err(|_| malformed.clone())?;
        let since = since.map(|dot| replicas.dot(dot)).transpose()?;
        Ok(Member { region, address, since })
    });
    let members: Result<_, DecodeError> = members.collect();
    let removed = removed.into_iter();
    let removed = removed.map(|(region, by)| Ok(Removed { region, by: replicas.dot(by)? }));
    let removed: Result<_, DecodeError> = removed.collect();
    Membership::from_parts(epoch, members?, removed?).map_err(|_| malformed)
}
