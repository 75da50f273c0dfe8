//! Findings count the results of a comparison.

/// The counts of one comparison with a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Findings {
    /// Spans that were compared.
    pub spans: u64,
    /// Items that were compared, of either region.
    pub compared_items: u64,
    /// Items that were different.
    pub differing_items: u64,
    /// Differing items that were repaired.
    pub repaired_items: u64,
    /// Differing items that were too large to send.
    pub oversized_items: u64,
    /// Items that had changes in flight in every round.
    pub in_flight_items: u64,
    /// Tables that the peer lacks although it has applied their definitions.
    pub missing_tables: u64,
}

impl Findings {
    /// Returns true if both regions held the same data, apart from changes in flight.
    pub fn is_identical(&self) -> bool {
        self.differing_items == 0 && self.missing_tables == 0
    }
}
