//! The unit tests share these constructors. A replica is in its first incarnation unless one is given.

use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};

use crate::{MemberAddress, MemberCommand, Membership};

pub(crate) fn region(name: &str) -> RegionId {
    RegionId::new(name).unwrap()
}

pub(crate) fn replica(name: &str) -> ReplicaId {
    replica_id(name, 1)
}

pub(crate) fn replica_id(name: &str, incarnation: u64) -> ReplicaId {
    ReplicaId::new(region(name), Incarnation(incarnation))
}

pub(crate) fn vector(entries: &[(&str, u64)]) -> VersionVector {
    entries.iter().map(|(name, seq)| (replica(name), *seq)).collect()
}

/// Returns the changes of region `a` up to `seq`.
pub(crate) fn upto(seq: u64) -> VersionVector {
    vector(&[("a", seq)])
}

pub(crate) fn address(host: &str) -> MemberAddress {
    MemberAddress::new(&format!("{host}:1")).unwrap()
}

pub(crate) fn founding(names: &[&str]) -> Membership {
    Membership::founding(names.iter().map(|name| (region(name), address(name))))
}

pub(crate) fn add(name: &str) -> MemberCommand {
    MemberCommand::Add { region: region(name), address: address(name) }
}

pub(crate) fn remove(name: &str) -> MemberCommand {
    MemberCommand::Remove { region: region(name), is_lost: false }
}
