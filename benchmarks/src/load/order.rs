//! An order is the document of the `documents` benchmark. It has four fields and a fixed length.
//!
//! The customer and the note follow from the item, so an update keeps them. The status and the total follow
//! from the write's number. A reader can thus compute what a write has stored.

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::{KeyNumber, WriteNumber};

pub(crate) const BYTES: usize = 160;
/// The values of the indexed field. They have one length.
pub(crate) const STATUSES: [&str; 5] = ["placed", "billed", "packed", "posted", "closed"];

#[rustfmt::skip]
const WORDS: [&str; 64] = [
    "please", "leave", "parcel", "with", "neighbour", "behind", "gate", "ring", "twice", "before", "noon",
    "after", "five", "call", "first", "fragile", "glass", "gift", "wrap", "without", "invoice", "office",
    "closed", "Monday", "Friday", "use", "side", "door", "third", "floor", "lift", "broken", "dog",
    "garden", "replace", "blue", "large", "size", "if", "sold", "out", "birthday", "card", "inside", "keep",
    "dry", "reception", "will", "sign", "for", "the", "locker", "near", "station", "urgent", "spare",
    "parts", "workshop", "do", "not", "bend", "thanks", "again", "porch",
];

/// Returns the text that stands for an order in a template.
pub(super) fn placeholder() -> String {
    "#".repeat(BYTES)
}

/// Returns the order that write `stamp` stores in item `key`.
pub(super) fn json(key: KeyNumber, stamp: WriteNumber) -> String {
    const END: &str = "\"}";
    let mut of_item = SmallRng::seed_from_u64(key.0.into());
    // The write's number itself seeds its idempotency key.
    let mut of_write = SmallRng::seed_from_u64(!stamp.0);
    let customer: u32 = of_item.random();
    let code = of_item.random_range(100_000..1_000_000);
    let status = STATUSES[of_write.random_range(0..STATUSES.len())];
    let cents = of_write.random_range(10_000..100_000);
    let mut order = format!(
        r#"{{"customer":"c-{customer:08x}","status":"{status}","total":{cents},"note":"Ref {code}:"#
    );
    while order.len() < BYTES {
        order.push(' ');
        order += WORDS[of_item.random_range(0..WORDS.len())];
    }
    order.truncate(BYTES - END.len());
    order + END
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::Value;

    use super::*;

    /// Counts the different values of each field, in the order of the fields' names below.
    fn distinct(writes: impl Iterator<Item = (u32, u64)>) -> [usize; 4] {
        let parse = |(key, stamp)| {
            let order = json(KeyNumber(key), WriteNumber(stamp));
            assert_eq!(order.len(), BYTES);
            serde_json::from_str::<Value>(&order).unwrap()
        };
        let orders: Vec<_> = writes.map(parse).collect();
        ["customer", "note", "status", "total"].map(|field| {
            orders.iter().map(|order| order[field].to_string()).collect::<BTreeSet<_>>().len()
        })
    }

    #[test]
    fn an_update_changes_only_the_status_and_the_total() {
        let [customers, notes, statuses, totals] = distinct((0..100).map(|stamp| (7, stamp)));
        assert_eq!([customers, notes, statuses], [1, 1, STATUSES.len()]);
        assert!(totals > 90);
    }

    #[test]
    fn each_item_has_its_own_customer_and_note() {
        assert_eq!(distinct((0..100).map(|key| (key, 7))), [100, 100, 1, 1]);
    }
}
