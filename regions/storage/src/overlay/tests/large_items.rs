//! One add costs about the same in a large set as in a small one: in allocations, and in a layer's size.

use core::ops::Range;

use tombolo_causality::HybridTimestamp;
use tombolo_datatypes::{DataType, Element, ItemLimits, Operation};
use tombolo_replication::leader::{Applier, Leader};
use tombolo_replication::{Catalog, ItemKey};

use crate::OverlayOptions;
use crate::test_store::{NEVER_SEALS, TestStore, item, replica};

const SMALL: u32 = 100;
const LARGE: u32 = 20_000;
const ADDS: u32 = 32;

/// The cache holds the large set, and a layer holds a fraction of it.
const OPTIONS: OverlayOptions =
    OverlayOptions { seal_bytes: 1 << 20, recent_bytes_max: 64 << 20, ..NEVER_SEALS };

fn ids(range: Range<u32>) -> Vec<Element> {
    range.map(|nth| Element::from_checked(&format!("\"{:036}\"", nth.reverse_bits()))).collect()
}

pub(super) fn add(range: Range<u32>) -> Operation {
    Operation::Elements { added: ids(range), removed: Vec::new() }
}

fn remove(range: Range<u32>) -> Operation {
    Operation::Elements { added: Vec::new(), removed: ids(range) }
}

/// Returns the leader of another region that has reached the horizon.
fn peer(region: &TestStore, name: &str) -> Leader {
    let applied = region.leader.applied();
    let catalog = Catalog::clone(region.leader.catalog());
    Leader::resume(replica(name), Applier::resume(applied.clone(), HybridTimestamp::ZERO, catalog))
}

/// Returns a region with a set in its state file. The set has a conflict, and tombstones that must still wait.
fn with_set(elements: u32, options: OverlayOptions) -> (TestStore, ItemKey) {
    let mut region = TestStore::new(options);
    let limits = ItemLimits { value_bytes_max: 8 << 20, ..ItemLimits::default() };
    region.leader = region.leader.with_limits(limits);
    let set = item(region.define("sets", DataType::Set), "k");
    region.operate(&set, add(0..elements));
    region.commit_and_install();
    region.advance_horizon();
    region.operate(&set, remove(0..elements / 4));
    region.relay_blind(&mut peer(&region, "rival"), &set, remove(elements - 1..elements));
    region.commit_and_install();
    if region.overlay.bytes() > 0 {
        region.install_active();
    }
    let state = region.overlay.latest(&set).unwrap().unwrap();
    assert!(state.is_contested() && state.may_have_tombstones());
    (region, set)
}

/// Returns the bytes allocated for local adds, and for the adds of another region.
fn allocated(elements: u32) -> [u64; 2] {
    let (mut region, set) = with_set(elements, OPTIONS);
    let mut other = peer(&region, "there");
    [false, true].map(|is_remote| {
        let first = elements + u32::from(is_remote) * ADDS;
        let allocations = allocation_counter::measure(|| {
            for nth in first..first + ADDS {
                if is_remote {
                    region.relay_blind(&mut other, &set, add(nth..nth + 1));
                } else {
                    region.operate(&set, add(nth..nth + 1));
                }
                assert!(region.commit().is_none(), "an add sealed a layer");
            }
        });
        allocations.bytes_total
    })
}

#[test]
fn an_add_allocates_at_most_twice_as_much_in_a_large_set() {
    let (small, large) = (allocated(SMALL), allocated(LARGE));
    assert!(large[0] <= 2 * small[0], "in the writer: {large:?} against {small:?}");
    assert!(large[1] <= 2 * small[1], "in a peer: {large:?} against {small:?}");
}
