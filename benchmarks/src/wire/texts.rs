//! Supplies real text from this repository, so that values compress like application data.

/// Documents of several kinds.
const DOCUMENTS: [&str; 17] = [
    include_str!("../../../README.md"),
    include_str!("../../../LICENSE-APACHE"),
    include_str!("../../../services/console/assets/live.js"),
    include_str!("../../../ARCHITECTURE.md"),
    include_str!("../../../services/console/templates/cluster/overview.html"),
    include_str!("../../../regions/simulation/FINDINGS.md"),
    include_str!("../../../regions/settings/tombolo.example.toml"),
    include_str!("../../../shared/protocol/FORMAT.md"),
    include_str!("../../../docs/reference/limits/requests.md"),
    include_str!("../../../docs/design/conflicts.md"),
    include_str!("../../../docs/design/membership.md"),
    include_str!("../../../docs/design/recovery.md"),
    include_str!("../../../docs/design/replication.md"),
    include_str!("../../../docs/design/storage.md"),
    include_str!("../../../docs/design/write-path.md"),
    include_str!("../../../regions/simulation/FAULTS.md"),
    include_str!("../../../benchmarks/METHOD.md"),
];

/// All documents, split into parts and interleaved. No part repeats before all were used.
#[derive(Debug)]
pub(super) struct TextCorpus(Vec<&'static str>);

impl TextCorpus {
    /// Splits the documents into parts of `bytes`, rounded down to a character boundary.
    pub(super) fn split(bytes: usize) -> Self {
        let mut rests = DOCUMENTS;
        let mut parts = Vec::new();
        // Each document's short remainder is dropped.
        while rests.iter().any(|rest| rest.len() >= bytes) {
            for rest in rests.iter_mut().filter(|rest| rest.len() >= bytes) {
                let (part, behind) = rest.split_at(rest.floor_char_boundary(bytes));
                parts.push(part);
                *rest = behind;
            }
        }
        Self(parts)
    }

    /// Returns the `nth` part, wrapping around.
    pub(super) fn part(&self, nth: u64) -> &'static str {
        let count = u64::try_from(self.0.len()).unwrap_or(u64::MAX);
        let place = usize::try_from(nth % count.max(1)).unwrap_or_default();
        self.0.get(place).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn parts_are_distinct_and_have_the_requested_length() {
        // A batch aims at 256 KiB before it is compressed, and is cut where a group of writes ends.
        let texts = TextCorpus::split(900);
        let parts: BTreeSet<_> = texts.0.iter().collect();
        assert_eq!(parts.len(), texts.0.len());
        assert!(parts.len() > 2 * 64, "{}", parts.len());
        assert!(parts.iter().all(|part| (897..=900).contains(&part.len())));
    }
}
