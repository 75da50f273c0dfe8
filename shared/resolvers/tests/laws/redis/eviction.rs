//! An eviction leaves nothing that it has seen, and beats nothing that it has not.

use proptest::prelude::*;
use tombolo_datatypes::redis::KeySize;
use tombolo_datatypes::{DataType, Operation};
use tombolo_resolvers::ResolverKind;

use super::{drafted, open};
use crate::history::{all_changes, run_with_gc, steps_with_gc};

proptest! {
    #[test]
    fn an_eviction_frees_the_whole_key_and_loses_against_a_concurrent_set(steps in steps_with_gc()) {
        let resolver = ResolverKind::Merge.resolver();
        let mut regions = run_with_gc(DataType::Redis, ResolverKind::Merge, &steps).0;
        let changes = all_changes(&regions);
        let [writer, evictor, ..] = &mut regions[..] else { unreachable!() };
        writer.pull(&changes);
        evictor.pull(&changes);
        writer.operate(drafted(writer, "SET new").into_operation().unwrap(), false).unwrap();
        evictor.wall_ms += 10_000;
        evictor.operate(Operation::eviction(), false).unwrap();
        prop_assert!(evictor.state.is_evicted());
        prop_assert_eq!(evictor.state.key_size(1), KeySize::default());
        evictor.pull(&writer.log);
        prop_assert_eq!(open(&evictor.state, 0).get(b""), Some(b"new"[..].into()));
        prop_assert_eq!(resolver.conflict_count(&evictor.state), 0);
    }

    #[test]
    fn a_key_has_the_same_size_in_its_head_and_after_collection(steps in steps_with_gc()) {
        let regions = run_with_gc(DataType::Redis, ResolverKind::Merge, &steps).0;
        for state in regions.iter().flat_map(|region| &region.snapshots) {
            let size = state.key_size(1);
            prop_assert_eq!(state.head().key_size(1).unwrap_or(size), size);
            let mut collected = state.clone();
            collected.collect_tombstones(state.context());
            prop_assert_eq!(collected.key_size(1), size);
            prop_assert_eq!(collected.last_write_ms(), state.last_write_ms());
        }
    }
}
