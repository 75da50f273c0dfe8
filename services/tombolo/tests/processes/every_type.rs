//! Writes every data type under every resolver in three partitioned regions. After healing, each must return
//! the specified values and list every losing write.
//!
//! The simulation's oracle supplies the expected results. The test tells it only that later writes
//! have larger stamps, and lets the shared clock advance between any two writes.

mod statuses;
mod tables;
mod world;

use self::tables::TABLES;
use self::world::CheckedCluster;
use crate::support::TestSeed;

/// The tables in which nothing is ever discarded.
const MERGING: [&str; 3] = ["siblings", "counter", "bounded_counter"];

#[test]
fn concurrent_writes_resolve_identically_in_all_regions() {
    let test = "concurrent_writes_resolve_identically_in_all_regions";
    let seed = TestSeed::of(test, 1);
    let mut world = CheckedCluster::new(seed.get());
    for _ in 0..3 {
        world.control_links("pause");
        world.write_partitioned(6);
        world.control_links("resume");
        world.compare();
        // Overwrite contested items from regions that have applied all earlier writes.
        world.write_sequentially();
        world.compare();
    }
    for table in TABLES {
        let conflicts = world.tally.get(table.name).copied().unwrap_or_default();
        assert_eq!(conflicts > 0, !MERGING.contains(&table.name), "{}: {conflicts}", table.name);
    }
}

#[test]
fn settlements_apply_identically_in_all_regions() {
    let test = "settlements_apply_identically_in_all_regions";
    let seed = TestSeed::of(test, 2);
    let mut world = CheckedCluster::new(seed.get());
    for _ in 0..3 {
        world.control_links("pause");
        world.write_partitioned(4);
        world.control_links("resume");
        world.compare();
        // Settle one conflict at a time in a random region, and converge after each.
        for _ in 0..6 {
            world.settle(1);
            world.compare();
        }
        // Settle the same conflicts concurrently in several regions, in different ways.
        world.control_links("pause");
        world.settle(30);
        world.write_partitioned(1);
        world.settle(30);
        world.control_links("resume");
        world.compare();
    }
    for what in ["restored", "dismissed", "open", "already_written", "would_lose_again"] {
        assert!(world.tally.contains_key(what), "never {what}: {:?}", world.tally);
    }
}
