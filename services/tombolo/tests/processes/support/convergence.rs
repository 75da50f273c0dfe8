//! Checks that the regions of a cluster converge.

use std::collections::BTreeMap;

use serde_json::Value;
use tombolo_causality::{Dot, ReplicaId};

use super::{LocalCluster, LocalRegion, WAIT_TIMEOUT, until};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DataSummary {
    /// The highest applied sequence of each replica.
    pub(crate) vector: BTreeMap<String, u64>,
    /// The digest of all tables.
    pub(crate) digest: String,
    pub(crate) items: u64,
}

impl DataSummary {
    /// Reads the vector and digest of `region` from one snapshot.
    #[track_caller]
    pub(crate) fn of(region: &LocalRegion) -> Self {
        Self::unless_catching_up(region).unwrap()
    }

    #[track_caller]
    fn unless_catching_up(region: &LocalRegion) -> Result<Self, String> {
        let reply = region.call_admin("GET", "/v1/digests");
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

impl LocalCluster {
    /// Waits until all regions have applied the same changes. Every poll asserts that equal vectors have
    /// equal digests.
    #[track_caller]
    pub(crate) fn converge(&self) -> DataSummary {
        converge(&self.all())
    }
}

/// Waits until `regions` converge, and asserts that equal vectors have equal digests.
#[track_caller]
pub(crate) fn converge(regions: &[&LocalRegion]) -> DataSummary {
    until(WAIT_TIMEOUT, "all regions have the same vector", || {
        let summaries = regions.iter().map(|region| DataSummary::unless_catching_up(region));
        let mut summaries = summaries.collect::<Result<Vec<_>, _>>()?;
        for (nth, one) in summaries.iter().enumerate() {
            for other in &summaries[nth + 1..] {
                if one.vector == other.vector {
                    assert_eq!(one, other);
                }
            }
        }
        let are_equal = summaries.windows(2).all(|pair| pair[0] == pair[1]);
        if are_equal { Ok(summaries.swap_remove(0)) } else { Err(format!("{summaries:#?}")) }
    })
}

/// Parses a dot in the API's format.
pub(crate) fn dot(text: &str) -> Dot {
    let (replica, seq) = text.rsplit_once(':').unwrap();
    Dot::new(replica.parse().unwrap(), seq.parse().unwrap())
}
