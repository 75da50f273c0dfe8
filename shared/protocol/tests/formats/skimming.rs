//! A skimmed row shows what every resolver shows of the decoded one.

use std::sync::LazyLock;

use proptest::prelude::*;
use tombolo_datatypes::{ItemState, JsonText, Selector};
use tombolo_protocol::{RowReplicas, Skimmed, encode_row, skim_row};
use tombolo_resolvers::ResolverKind;

/// They read the whole value, no member, and some members.
static SELECTORS: LazyLock<[Selector; 4]> = LazyLock::new(|| {
    [
        r#"{"$ne":0}"#,
        "{}",
        r#"{"a.a":0,"sum":0,"null":0,"\"\\":0}"#,
        r#"{"":0,"set":0,"max":0,"null]":0,"😀":0,"\u0000":0}"#,
    ]
    .map(|text| Selector::parse(text).unwrap())
});

/// Compares both kinds of row with `state`. Returns true if they can be skimmed.
pub(crate) fn check_skimming(state: &ItemState, now_ms: u64) -> bool {
    let rows = [encode_row(state).unwrap(), RowReplicas::default().encode_row(state).unwrap()];
    let mut buffer = Vec::new();
    let mut is_skimmed = true;
    for selector in &*SELECTORS {
        let skimmed = skim_row(&rows[0], selector.members(), now_ms, &mut buffer);
        assert_eq!(skim_row(&rows[1], selector.members(), now_ms, &mut Vec::new()), skimmed);
        let Some(skimmed) = skimmed else {
            is_skimmed = false;
            continue;
        };
        for kind in ResolverKind::for_type(state.value().data_type()) {
            let resolver = kind.resolver();
            let value = resolver.exists_at(state, now_ms).then(|| resolver.visible(state));
            let value = value.map(|visible| selector.input(visible.value().unwrap()));
            let expected = value.as_ref().map(JsonText::as_str);
            assert_eq!(skimmed, expected.map_or(Skimmed::Absent, Skimmed::Value), "{state:?}");
        }
    }
    is_skimmed
}

proptest! {
    #[test]
    fn any_row_is_skimmed_as_it_is_decoded(state in crate::arbitrary::values::state(), now_ms: u64) {
        check_skimming(&state, now_ms);
    }
}
