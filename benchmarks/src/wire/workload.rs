//! Defines the workloads of `wire`: small and large values, spread over many items or one.

use serde_json::json;

use super::texts::TextCorpus;
use crate::load::KeyNumber;

/// Items of a workload that has many.
const ITEMS: u64 = 10_000;

/// A kind of writes; each has a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WireWorkload {
    /// Increments of many counters.
    Counters,
    /// Short texts of about 100 bytes.
    Registers,
    /// JSON of about a kilobyte, most of it text.
    Records,
    /// Members that are added to many sets.
    Sets,
    /// One of those records, written again and again with another revision.
    SameRecord,
}

#[derive(Debug)]
pub(super) struct RequestGenerator {
    short: TextCorpus,
    long: TextCorpus,
}

#[derive(Debug)]
pub(super) struct GeneratedRequest {
    pub(super) method: &'static str,
    pub(super) path: String,
    pub(super) body: String,
}

impl WireWorkload {
    pub(super) const ALL: [Self; 5] =
        [Self::Counters, Self::Registers, Self::Records, Self::Sets, Self::SameRecord];

    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Counters => "counters, incremented",
            Self::Registers => "registers of 100 bytes",
            Self::Records => "JSON records of 1 KB",
            Self::Sets => "sets, one member added",
            Self::SameRecord => "one JSON record of 1 KB, again and again",
        }
    }

    /// The path of its table.
    pub(super) fn table(self) -> &'static str {
        match self {
            Self::Counters => "/v1/tables/counters",
            Self::Registers => "/v1/tables/registers",
            Self::Records => "/v1/tables/records",
            Self::Sets => "/v1/tables/sets",
            Self::SameRecord => "/v1/tables/same_record",
        }
    }

    pub(super) fn data_type(self) -> &'static str {
        match self {
            Self::Counters => "counter",
            Self::Sets => "set",
            Self::Registers | Self::Records | Self::SameRecord => "register",
        }
    }
}

impl RequestGenerator {
    pub(super) fn new() -> Self {
        Self { short: TextCorpus::split(85), long: TextCorpus::split(900) }
    }

    /// Builds the run's `nth` write, for `workload`.
    pub(super) fn write(&self, workload: WireWorkload, nth: u64) -> GeneratedRequest {
        // Ids are incompressible, like real ones.
        let id = format!("{:016x}", (nth + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let record = |text| json!({"id": id, "revision": nth, "text": text}).to_string();
        let (method, body) = match workload {
            WireWorkload::Counters => ("PATCH", json!({"increment": 1 + nth % 9}).to_string()),
            WireWorkload::Registers => ("PUT", json!({"text": self.short.part(nth)}).to_string()),
            WireWorkload::Records => ("PUT", record(self.long.part(nth))),
            WireWorkload::Sets => ("PATCH", json!({"add": [id]}).to_string()),
            WireWorkload::SameRecord => ("PUT", record(self.long.part(0))),
        };
        let item = if workload == WireWorkload::SameRecord { 0 } else { nth * 7_919 % ITEMS };
        let key = KeyNumber(u32::try_from(item).unwrap_or_default());
        GeneratedRequest { method, path: format!("{}/items/{key}", workload.table()), body }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_the_stated_length() {
        let generator = RequestGenerator::new();
        for (workload, expected) in [(WireWorkload::Registers, 100), (WireWorkload::Records, 1_000)]
        {
            let bytes: usize =
                (0..1_000).map(|nth| generator.write(workload, nth).body.len()).sum();
            let mean = bytes / 1_000;
            assert!((expected * 95 / 100..=expected * 105 / 100).contains(&mean), "{mean}");
        }
    }

    #[test]
    fn one_record_is_written_again_and_again_and_the_others_are_many() {
        let generator = RequestGenerator::new();
        let path = |workload, nth| generator.write(workload, nth).path;
        assert_eq!(path(WireWorkload::SameRecord, 1), path(WireWorkload::SameRecord, 2));
        assert_ne!(path(WireWorkload::Records, 1), path(WireWorkload::Records, 2));
    }
}
