//! A clearing has the effect of a list of removals, apart from the resets of increments.

use proptest::prelude::*;
use tombolo_datatypes::{DataType, ItemLimits, ItemState, OperationError};
use tombolo_resolvers::ResolverKind;

use super::{drafted, open};
use crate::forgetting::deliver;
use crate::history::{Region, all_changes, region, run_in, steps, steps_with_gc};

const TABLE: (DataType, ResolverKind) = (DataType::Redis, ResolverKind::Merge);

fn listing() -> ItemLimits {
    ItemLimits { removal_bytes_max: usize::MAX, ..ItemLimits::default() }
}

fn clearing() -> ItemLimits {
    ItemLimits { removal_bytes_max: 0, ..ItemLimits::default() }
}

/// Every key counts as large, so that keys with increments are cleared too.
fn always_clearing() -> ItemLimits {
    ItemLimits { item_bytes_max: 0, ..clearing() }
}

fn regions(limits: ItemLimits) -> [Region; 3] {
    [0, 1, 2].map(|nth| {
        let mut region = region(nth, TABLE.0, TABLE.1);
        region.limits = limits;
        region
    })
}

fn run(region: &mut Region, script: &str) -> Result<(), OperationError> {
    let operation = drafted(region, script).into_operation().unwrap();
    let Region { state, replica, limits, .. } = region;
    let delta = TABLE.1.resolver().operate(state, *replica, operation.clone(), None, limits)?;
    region.write(operation, delta);
    Ok(())
}

#[test]
fn only_in_a_large_key_a_concurrent_increment_keeps_its_regions_total() {
    for (limits, total) in [(clearing(), b"1"), (always_clearing(), b"6")] {
        let [mut one, mut other, _] = regions(limits);
        run(&mut one, "HINCR f 5; HINCR g 5").unwrap();
        other.pull(&one.log);
        run(&mut other, "HINCR f 100").unwrap();
        run(&mut other, "DEL").unwrap();
        run(&mut one, "HINCR f 1").unwrap();
        one.pull(&other.log);
        let key = open(&one.state, 0);
        assert_eq!(key.len(), 1);
        assert_eq!(*key.get(b"f").unwrap(), *total);
    }
}

#[test]
fn a_collection_outgrows_other_items_up_to_its_own_limit() {
    // A member of one letter counts 22 bytes.
    let [mut region, ..] =
        regions(ItemLimits { item_bytes_max: 44, redis_bytes_max: 66, ..clearing() });
    let full = Err(OperationError::CollectionTooLarge { bytes_max: 66 });
    assert_eq!(run(&mut region, "SADD a; SADD b"), Ok(()));
    assert_eq!(run(&mut region, "SADD c"), Ok(()));
    assert_eq!(run(&mut region, "SADD d"), full);
    assert_eq!(run(&mut region, "KEEP 1; SADD d; SADD e; SADD f"), full);
    assert_eq!(run(&mut region, "KEEP 1; SADD d; SADD e"), Ok(()));
    assert_eq!(run(&mut region, "DEL; SADD x; SADD y; SADD z"), Ok(()));
}

proptest! {
    #[test]
    fn clearings_and_lists_leave_the_same_states(steps in steps_with_gc()) {
        let [listed, cleared] = [listing(), clearing()].map(|limits| run_in(regions(limits).into(), &steps).0);
        for (listed, cleared) in listed.iter().zip(&cleared) {
            prop_assert_eq!(&listed.snapshots, &cleared.snapshots);
        }
    }

    #[test]
    fn cleared_increments_converge_by_changes_and_by_joins(steps in steps()) {
        let (mut regions, _) = run_in(regions(always_clearing()).into(), &steps);
        let changes = all_changes(&regions);
        let mut joined = ItemState::new(DataType::Redis);
        for region in &regions {
            joined.join(&region.state);
        }
        for region in &mut regions {
            region.pull(&changes);
            prop_assert_eq!(&region.state, &joined);
        }
    }

    #[test]
    fn cleared_increments_converge_whenever_regions_collect(steps in steps_with_gc()) {
        let (mut regions, horizons) = run_in(regions(always_clearing()).into(), &steps);
        let changes = all_changes(&regions);
        let all = deliver(TABLE, &changes, &horizons, &[2]);
        for region in &mut regions {
            region.pull(&changes);
            prop_assert_eq!(region.state.normalized(&region.applied), all.normalized(&region.applied));
        }
    }
}
