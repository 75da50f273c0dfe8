//! This adapter serializes a version vector as an ascending list of pairs.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serializer};
use tombolo_causality::{ReplicaId, VersionVector};

pub(crate) fn serialize<S: Serializer>(vector: &VersionVector, to: S) -> Result<S::Ok, S::Error> {
    to.collect_seq(vector.iter())
}

pub(crate) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<VersionVector, D::Error> {
    let pairs = Vec::<(ReplicaId, u64)>::deserialize(from)?;
    if pairs.is_sorted_by(|a, b| a.0 < b.0) && pairs.iter().all(|(_, seq)| *seq > 0) {
        Ok(pairs.into_iter().collect())
    } else {
        Err(D::Error::custom("version vector is not sorted"))
    }
}
