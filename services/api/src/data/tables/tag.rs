//! A table's entity tag changes whenever its definition in a response does.
//!
//! That definition lists the regions, which change without the table's version. So a tag is the version, a
//! dot and a hash of the sorted region names. The bare version of earlier releases is accepted too.

use tombolo_causality::VersionVector;
use tombolo_protocol::{EncodeError, decode_version, encode_version};

/// The hex digits of the hash. Two successive sets collide with a probability of 2^-48.
const HASH_DIGITS: usize = 12;

/// The part of a tag that covers the regions. All tables share it.
#[derive(Debug)]
pub(super) struct RegionsTag(String);

impl RegionsTag {
    /// Hashes `regions`, in any order.
    pub(super) fn new(regions: &[&str]) -> Self {
        let mut regions = regions.to_vec();
        regions.sort_unstable();
        // No name has a comma in it.
        let hash = blake3::hash(regions.join(",").as_bytes()).to_hex();
        Self(hash.as_str().chars().take(HASH_DIGITS).collect())
    }

    pub(super) fn tag(&self, version: &VersionVector) -> Result<String, EncodeError> {
        Ok([&encode_version(version)?, ".", &self.0].concat())
    }

    /// Returns the version in `tag`, unless the tag covers other regions.
    pub(super) fn version(&self, tag: &str) -> Option<VersionVector> {
        let version = match tag.split_once('.') {
            Some((version, regions)) => (regions == self.0).then_some(version)?,
            None => tag,
        };
        decode_version(version).ok()
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId, ReplicaId};

    use super::*;

    #[test]
    fn a_tag_covers_the_version_and_the_regions() {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let version: VersionVector = [(replica, 7)].into_iter().collect();
        let [two, reordered, other, three] =
            [&["a", "b"][..], &["b", "a"], &["a", "c"], &["a", "b", "c"]].map(RegionsTag::new);
        let tag = two.tag(&version).unwrap();
        assert_eq!(two.version(&tag), Some(version.clone()));
        assert_eq!(reordered.tag(&version).unwrap(), tag);
        assert_eq!((other.version(&tag), three.version(&tag)), (None, None));
        let legacy_tag = encode_version(&version).unwrap();
        assert_eq!(three.version(&legacy_tag), Some(version));
        for none in ["", ".", "x", &format!("{tag}."), &tag[..tag.len() - 1]] {
            assert_eq!(two.version(none), None, "{none}");
        }
    }
}
