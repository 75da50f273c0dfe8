//! These tests check an item's entries, and that a search finds it beyond both limits.

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
use tombolo_datatypes::{DataType, Delta, ItemLimits, JsonText, Operation, RegisterDelta};

use super::*;

const DIRECTIONS: [Direction; 2] = [Direction::Ascending, Direction::Descending];

fn json(text: &str) -> JsonText {
    JsonText::parse(text.as_bytes()).unwrap()
}

fn index() -> Index {
    index_over(["/a", "/b"])
}

fn index_over(fields: [&str; 2]) -> Index {
    let fields = fields.map(|field| Pointer::parse(field).unwrap().split_at_wildcards()).into();
    let eviction = EvictionPolicy::default();
    Index { id: IndexId([0; 16]), fields, resolver: ResolverKind::Siblings, eviction }
}

fn siblings(values: &[&str]) -> ItemState {
    let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
    let mut state = ItemState::new(DataType::Register);
    for (seq, value) in (1..).zip(values) {
        let delta = Delta::new(vec![], RegisterDelta(Some(Some(json(value)).into())).into());
        state.apply(Dot::new(replica, seq), HybridTimestamp::ZERO, &delta);
    }
    state
}

/// Returns the entry of the item `k`. An empty text stands for a missing field.
fn entry_of(values: [&str; 2]) -> Box<[u8]> {
    let [a, b] = values.map(|it| if it.is_empty() { vec![MISSING] } else { json(it).sort_key() });
    entry(&[&a, &b], b"k")
}

/// Returns the position of the item `k`, after checking that the search visits that entry.
fn position(
    state: &ItemState,
    equal: &[&str],
    bounds: [Option<&str>; 2],
    direction: Direction,
) -> Option<Box<[u8]>> {
    let equal = equal.iter().copied().map(json);
    let [from, to] = bounds.map(|it| it.map(json));
    let search = IndexSearch::new(
        index(),
        &equal.collect::<Vec<_>>(),
        [from.as_ref(), to.as_ref()],
        direction,
    );
    let search = search.unwrap();
    let position = search.position(b"k", state)?;
    assert!(index().entries(b"k", state).contains(&position));
    assert!(search.ranges().iter().any(|range| range.contains(&position.to_vec())));
    Some(position)
}

#[test]
fn each_sibling_has_an_entry_for_each_combination_of_its_elements() {
    let state =
        siblings(&[r#"{"a":[2,1,1.0],"b":["x",["y"]]}"#, r#"{"a":null,"b":[]}"#, r#"{"b":1}"#]);
    let expected =
        [["null", ""], ["1", r#""x""#], ["1", r#"["y"]"#], ["2", r#""x""#], ["2", r#"["y"]"#]];
    assert_eq!(index().entries(b"k", &state), expected.map(entry_of));
    assert!(index().entries(b"k", &siblings(&[r#"{"a":[],"b":1}"#, "7"])).is_empty());
    assert_eq!(Index::key_of(&entry(&[&[MISSING]], b"k\0l")), Some(&b"k\0l"[..]));
}

#[test]
fn an_item_is_listed_at_its_first_match() {
    let state = siblings(&[r#"{"a":[1,2],"b":[3,5,7]}"#, r#"{"a":2}"#]);
    for (equal, bounds, expected) in [
        (&[][..], [None, None], [Some(["1", "3"]), Some(["2", "7"])]),
        (&["2.0"], [None, None], [Some(["2", ""]), Some(["2", "7"])]),
        (&["2"], [None, Some("7")], [Some(["2", "3"]), Some(["2", "5"])]),
        (&["1"], [Some("5"), None], [Some(["1", "5"]), Some(["1", "7"])]),
        (&["1", "5"], [None, None], [Some(["1", "5"]); 2]),
        (&["2"], [None, Some("3")], [None; 2]),
        (&[r#""2""#], [None, None], [None; 2]),
    ] {
        let found = DIRECTIONS.map(|direction| position(&state, equal, bounds, direction));
        assert_eq!(found, expected.map(|it| it.map(entry_of)), "{equal:?} {bounds:?}");
    }
}

#[test]
fn a_search_cannot_name_more_fields_than_its_index() {
    let one = json("1");
    let fits = |count, from| {
        IndexSearch::new(index(), &vec![one.clone(); count], [from, None], DIRECTIONS[0]).is_some()
    };
    assert_eq!(
        [fits(2, None), fits(1, Some(&one)), fits(3, None), fits(2, Some(&one))],
        [true, true, false, false]
    );
}

#[test]
fn an_item_with_too_many_entries_has_one_and_is_still_found() {
    let with =
        |count| siblings(&[&format!(r#"{{"a":{:?},"b":1}}"#, (0..count).collect::<Vec<_>>())]);
    assert_eq!(index().entries(b"k", &with(ITEM_ENTRIES_MAX)).len(), ITEM_ENTRIES_MAX);
    let state = with(ITEM_ENTRIES_MAX + 1);
    assert_eq!(index().entries(b"k", &state), [entry(&[], b"k")]);
    for direction in DIRECTIONS {
        assert!(position(&state, &["1000", "1"], [None, None], direction).is_some());
        assert!(position(&state, &["1001"], [None, None], direction).is_none());
    }
}

#[test]
fn arrays_that_multiply_a_small_item_give_one_entry() {
    let with =
        |count| siblings(&[&format!(r#"{{"a":{0:?},"b":{0:?}}}"#, (0..count).collect::<Vec<_>>())]);
    assert_eq!(index().entries(b"k", &with(5)).len(), 25);
    assert_eq!(index().entries(b"k", &with(31)), [entry(&[], b"k")]);
    assert!(position(&with(31), &["30", "7"], [None, None], Direction::Ascending).is_some());
}

#[test]
fn values_longer_than_an_entry_are_compared_in_full() {
    for length in VALUES_BYTES_MAX - 10..VALUES_BYTES_MAX + 3 {
        let [low, own, high] =
            ["1", "2", "3"].map(|last| format!("\"{}{last}\"", "x".repeat(length)));
        let state = siblings(&[&format!(r#"{{"a":{own},"b":5}}"#)]);
        assert!(index().entries(b"k", &state)[0].len() <= VALUES_BYTES_MAX + 2);
        for (equal, bounds, expected) in [
            (&[&*own][..], [None, None], true),
            (&[&*own, "5"], [None, None], true),
            (&[&*own], [Some("5"), Some("6")], true),
            (&[], [Some(&*own), Some(&*high)], true),
            (&[&*low], [None, None], false),
            (&[&*own], [Some("6"), None], false),
            (&[], [Some(&*low), Some(&*own)], false),
        ] {
            let found = DIRECTIONS.map(|it| position(&state, equal, bounds, it).is_some());
            assert_eq!(found, [expected; 2], "{length}");
        }
    }
}

fn document(value: &str) -> ItemState {
    let author = crate::fixtures::replica("a");
    let mut state = ItemState::new(DataType::Document);
    let put = Operation::Put(json(value));
    let resolver = ResolverKind::Merge.resolver();
    let delta = resolver.operate(&state, author, put, None, &ItemLimits::default()).unwrap();
    state.apply(Dot::new(author, 1), HybridTimestamp::ZERO, &delta);
    state
}

#[test]
fn a_wildcard_visits_elements_and_members_and_keeps_the_fields_of_each_together() {
    let lines = ["/l/*/a", "/l/*/b"];
    for (fields, value, expected) in [
        (lines, r#"{"l":[{"a":1,"b":4},{"a":2,"b":3}]}"#, &[["1", "4"], ["2", "3"]][..]),
        (lines, r#"{"l":{"*":{"a":1,"b":4},"x":{"a":2}}}"#, &[["1", "4"], ["2", ""]]),
        (lines, r#"{"l":[{"a":[1,2]},{"a":1.0},{"b":3},7,[]]}"#, &[["1", ""], ["2", ""]]),
        (lines, r#"{"l":[]}"#, &[]),
        (lines, r#"{"l":"[1]"}"#, &[]),
        (["/c", "/l/*/a"], r#"{"c":1,"l":[{},{"a":null}]}"#, &[["1", "null"]]),
        (["/c", "/l/*/a"], r#"{"c":1,"l":[{}]}"#, &[["1", ""]]),
        (["/l/*", "/m/*"], r#"{"l":[1,2],"m":{"x":3}}"#, &[["1", "3"], ["2", "3"]]),
        (
            ["/*/p/*/a", "/*/b"],
            r#"{"x":{"b":5,"p":[{"a":1},{"a":3}]},"y":{"b":6,"p":[{"a":2}]}}"#,
            &[["1", "5"], ["2", "6"], ["3", "5"]],
        ),
    ] {
        let expected: Vec<_> = expected.iter().copied().map(entry_of).collect();
        for (resolver, state) in
            [(ResolverKind::Siblings, siblings(&[value])), (ResolverKind::Merge, document(value))]
        {
            let index = Index { resolver, ..index_over(fields) };
            assert_eq!(index.entries(b"k", &state), expected, "{value}");
            for direction in DIRECTIONS {
                let search = IndexSearch::new(index.clone(), &[], [None; 2], direction).unwrap();
                let position = search.position(b"k", &state);
                assert_eq!(position.as_ref(), direction.first(expected.iter()), "{value}");
            }
        }
    }
}

#[test]
fn only_different_elements_count_towards_the_limit_and_all_are_found_beyond_it() {
    let index = index_over(["/*/a", "/*/b"]);
    for (different, entries) in [(ITEM_ENTRIES_MAX, ITEM_ENTRIES_MAX), (ITEM_ENTRIES_MAX + 9, 1)] {
        let numbers = (0..different).chain(0..different);
        let lines: Vec<_> = numbers.map(|nth| format!(r#"{{"a":{nth},"b":{nth}}}"#)).collect();
        let state = siblings(&[&format!("[{}]", lines.join(","))]);
        let stored = index.entries(b"k", &state);
        assert_eq!(stored.len(), entries);
        let find = |values: [usize; 2]| {
            let equal = values.map(|value| json(&value.to_string()));
            let search = IndexSearch::new(index.clone(), &equal, [None; 2], Direction::Ascending);
            search.unwrap().position(b"k", &state)
        };
        assert_eq!(find([different - 1; 2]).as_ref(), stored.last());
        assert_eq!(find([0, 1]), None);
    }
}

#[test]
fn a_value_without_arrays_has_the_entry_of_its_only_combination() {
    let long = format!("\"{}\"", "x".repeat(2 * VALUES_BYTES_MAX));
    let fields = ["", "null", "-1.50", r#""a\u0062""#, r#"{"c":[1]}"#, "[]", "[2,1]", &long];
    let key = vec![b'k'; Key::BYTES_MAX];
    for a in fields {
        for b in fields {
            let members = [("a", a), ("b", b)].into_iter().filter(|(_, value)| !value.is_empty());
            let members: Vec<_> = members.map(|(name, it)| format!("\"{name}\":{it}")).collect();
            let text = format!("{{{}}}", members.join(","));
            let short = index().entries_without_arrays(&key, VisibleValue::Json(&json(&text)));
            let has_array = a.starts_with('[') || !a.is_empty() && b.starts_with('[');
            let combined = index().combined_entries(&key, &siblings(&[&text]));
            assert_eq!(short, (!has_array).then_some(combined), "{text}");
        }
    }
}
