//! These strategies generate the deltas and states of texts.

use std::sync::Arc;

use proptest::collection::vec;
use proptest::prelude::*;
use tombolo_datatypes::{TextDelta, TextState, TextUpdate, TextWrite, UpdateKind};

use super::values::{live, vector};

fn bytes() -> impl Strategy<Value = Arc<[u8]>> {
    vec(any::<u8>(), 0..12).prop_map(Arc::from)
}

pub(crate) fn delta() -> BoxedStrategy<TextDelta> {
    let delta = |(kind, bytes, replaced)| match kind {
        0 => TextDelta::Edited(bytes),
        1 => TextDelta::Created(bytes, replaced),
        2 => TextDelta::Compacted(bytes, replaced),
        _ => TextDelta::Deleted,
    };
    (0..4, bytes(), vector()).prop_map(delta).boxed()
}

pub(crate) fn state() -> BoxedStrategy<TextState> {
    let compaction = vector().prop_map(|merged| UpdateKind::Compaction(merged.into()));
    let kind = prop_oneof![Just(UpdateKind::Edit), Just(UpdateKind::Creation), compaction];
    let updates = live((bytes(), kind).prop_map(|(bytes, kind)| TextUpdate { bytes, kind }));
    (live(prop_oneof![Just(TextWrite::Edit), Just(TextWrite::Deletion)]), updates)
        .prop_map(|(live, updates)| TextState { live, updates: updates.all().cloned().collect() })
        .boxed()
}
