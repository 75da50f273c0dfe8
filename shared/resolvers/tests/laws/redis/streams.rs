//! A stream is the union of its entries, without those that a removal has seen. Its bookkeeping never conflicts.

use std::collections::BTreeSet;

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use tombolo_causality::RegionId;
use tombolo_datatypes::DataType;
use tombolo_datatypes::redis::stream::{
    StreamId, StreamSection, StreamTotals, id_in, is_stream_element, label_in, pack_fields,
};
use tombolo_datatypes::redis::{Draft, Kind};
use tombolo_resolvers::ResolverKind;

use super::{drafted, open};
use crate::history::{Region, Step, region, steps};

const SCRIPTS: [&str; 8] = [
    "XADD a",
    "XADD b",
    "XADD a; XADD b",
    "XADD c; XTRIM 3",
    "XTRIM 1",
    "XDEL 0",
    "XDEL 2; XTRIM 2",
    "DEL",
];

/// `XADD` takes a value, `XDEL` a rank, and `XTRIM` a length.
pub(super) fn execute(region: &Region, draft: &mut Draft, command: &str, argument: &str) {
    let length = draft.section(&StreamSection::ENTRIES).len();
    match (command, argument.parse::<usize>()) {
        ("XADD", _) => add(region, draft, argument),
        ("XDEL", Ok(rank)) if rank < length => {
            let name = draft.range(rank..length).next().unwrap().name.clone();
            draft.remove(&name);
        }
        ("XTRIM", Ok(kept)) if kept < length => draft.remove_range(0..length - kept),
        _ => {}
    }
}

fn add(region: &Region, draft: &mut Draft, value: &str) {
    let members = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap());
    let tag = StreamId::tag(region.replica.region, members.into_iter());
    let last = draft.stream_totals().last.generate(region.wall_ms, Some(tag)).unwrap();
    let name = StreamSection::TOTALS.with_label(region.replica.region.as_str().as_bytes());
    let own = draft.get(&name).and_then(|own| StreamTotals::parse(&own)).unwrap_or_default();
    let fields = pack_fields(&["f", value].map(|text| text.as_bytes().into()));
    draft.insert(Kind::Stream, StreamSection::ENTRIES.with_id(last), fields);
    draft.insert(Kind::Stream, name, StreamTotals { last, added: own.added + 1, ..own }.to_bytes());
}

fn ids(mut draft: Draft) -> BTreeSet<StreamId> {
    let entries = draft.section(&StreamSection::ENTRIES);
    draft.range(entries).map(|entry| id_in(&entry.name)).collect()
}

fn id() -> impl Strategy<Value = StreamId> {
    let number = || prop_oneof![0..12_u64, u64::MAX - 2_000..=u64::MAX, any::<u64>()];
    (number(), number()).prop_map(|(ms, seq)| StreamId { ms, seq })
}

proptest! {
    #[test]
    fn a_stream_holds_exactly_the_entries_that_no_removal_saw(steps in steps()) {
        let mut regions = [0, 1, 2].map(|nth| region(nth, DataType::Redis, ResolverKind::Merge));
        let mut added = BTreeSet::new();
        let mut removed = BTreeSet::new();
        let healing = [(0, 1), (0, 2), (1, 0), (2, 0)].map(|(at, from)| Step::Pull(at, from));
        for step in steps.into_iter().chain(healing) {
            if let Step::Pull(at, from) = step {
                let log = regions[from].log.clone();
                regions[at].pull(&log);
            } else if let Step::Operate(at, choice) = step {
                let region = &mut regions[at];
                let before = ids(open(&region.state, 0));
                let draft = drafted(region, SCRIPTS[usize::from(choice) % SCRIPTS.len()]);
                let after = ids(draft.clone());
                for id in after.difference(&before) {
                    prop_assert!(added.insert(*id) && Some(id) > before.last());
                    // A deleted stream forgets its last id, so the clock must pass that.
                    region.wall_ms = id.ms + 1;
                }
                removed.extend(before.difference(&after));
                if let Some(operation) = draft.into_operation() {
                    region.operate(operation, false).unwrap();
                }
            }
        }
        for region in &regions {
            prop_assert_eq!(&region.state, &regions[0].state);
            prop_assert_eq!(ids(open(&region.state, 0)), &added - &removed);
            prop_assert!(ResolverKind::Merge.resolver().all_conflicts(&region.state).is_empty());
        }
    }

    #[test]
    fn members_generate_different_ids_after_the_same_one(names in btree_set("[a-z]{3}", 1..40), last in id(), now_ms in 0..20_u64) {
        let members: Vec<_> = names.iter().map(|name| RegionId::new(name).unwrap()).collect();
        let mut ids = BTreeSet::new();
        for member in &members {
            let tag = StreamId::tag(*member, members.iter().copied());
            if let Some(id) = last.generate(now_ms, Some(tag)) {
                prop_assert!(id > last && id.ms >= now_ms && id.seq % 1_000 == tag && ids.insert(id));
            } else {
                prop_assert_eq!(last.ms, u64::MAX);
            }
        }
    }

    #[test]
    fn names_keep_the_order_of_labels_and_ids(labels in vec(vec(any::<u8>(), 0..3), 2), ids in vec(id(), 2)) {
        let [one, other] = [0, 1].map(|nth| StreamSection::owned(b"g", &labels[nth]).with_id(ids[nth]));
        prop_assert_eq!(one.cmp(&other), labels[0].cmp(&labels[1]).then(ids[0].cmp(&ids[1])));
        prop_assert!(is_stream_element(&one, b""));
        prop_assert_eq!(id_in(&one), ids[0]);
        prop_assert_eq!(&*label_in(&StreamSection::GROUPS.with_label(&labels[0])), &*labels[0]);
    }
}
