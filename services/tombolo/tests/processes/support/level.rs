//! Checks that the regions of a cluster converge.

use std::collections::BTreeMap;

use serde_json::Value;
use tombolo_causality::{Dot, ReplicaId};

use super::{Cluster, PATIENCE, Region, until};

/// A summary of a region's data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Level {
    /// The highest applied sequence of each replica.
    pub(crate) vector: BTreeMap<String, u64>,
    /// The digest of all tables.
    pub(crate) digest: String,
    /// The number of items.
    pub(crate) items: u64,
}

impl Level {
    /// Reads the vector and digest of `region` from one snapshot.
    #[track_caller]
    pub(crate) fn of(region: &Region) -> Self {
        Self::unless_catching_up(region).unwrap()
    }

    #[track_caller]
    fn unless_catching_up(region: &Region) -> Result<Self, String> {
        let reply = region.ask_admin("GET", "/v1/digests");
        if reply.body["code"] == "catching_up" {
            return Err(format!("{} is catching up", region.name));
        }
        let shown = reply.expect(200);
        let vector = shown["version_vector"].as_object().unwrap().iter();
        assert_eq!(shown["exceptions"], Value::Array(Vec::new()));
        Ok(Self {
            vector: vector.map(|(replica, seq)| (replica.clone(), seq.as_u64().unwrap())).collect(),
            digest: shown["digest"].as_str().unwrap().to_owned(),
            items: shown["items"].as_u64().unwrap(),
        })
    }

    /// Returns the replicas of `region` that have written items. The agreed stream is left out: any region
    /// may lead.
    pub(crate) fn replicas(&self, region: &str) -> Vec<&str> {
        let own = |replica: &&String| {
            let replica: ReplicaId = replica.parse().unwrap();
            replica.region.as_str() == region && !replica.is_agreed()
        };
        self.vector.keys().filter(own).map(String::as_str).collect()
    }
}

impl Cluster {
    /// Waits until all regions have applied the same changes. Every poll asserts that equal vectors have
    /// equal digests.
    #[track_caller]
    pub(crate) fn level(&self) -> Level {
        level(&self.all())
    }
}

/// Waits until `regions` converge, and asserts that equal vectors have equal digests.
#[track_caller]
pub(crate) fn level(regions: &[&Region]) -> Level {
    until(PATIENCE, "all regions have the same vector", || {
        let levels = regions.iter().map(|region| Level::unless_catching_up(region));
        let mut levels = levels.collect::<Result<Vec<_>, _>>()?;
        for (nth, one) in levels.iter().enumerate() {
            for other in &levels[nth + 1..] {
                if one.vector == other.vector {
                    assert_eq!(one, other);
                }
            }
        }
        let are_level = levels.windows(2).all(|pair| pair[0] == pair[1]);
        if are_level { Ok(levels.swap_remove(0)) } else { Err(format!("{levels:#?}")) }
    })
}

/// Parses a dot in the API's format.
pub(crate) fn dot(text: &str) -> Dot {
    let (replica, seq) = text.rsplit_once(':').unwrap();
    Dot::new(replica.parse().unwrap(), seq.parse().unwrap())
}
