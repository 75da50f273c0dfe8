//! These cases pin what readers of a document see, and which conflicts they find.

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::{
    DataType, ItemLimits, ItemState, JsonText, Operation, OperationError, Renaming, SettleAction,
    Settlement, Tally,
};
use tombolo_resolvers::ResolverKind::Merge;
use tombolo_resolvers::Terms;

use crate::documents::{FIELDS, shown};
use crate::history::{Region, region};

/// Parses `DELETE`, `PUT` and a value, or a patch.
pub(crate) fn operation(text: &str) -> Operation {
    let json = |text: &str| JsonText::parse(text.as_bytes()).unwrap();
    match text.strip_prefix("PUT ") {
        Some(value) => Operation::Put(json(value)),
        None if text == "DELETE" => Operation::Delete,
        None => Operation::Patch(json(text)),
    }
}

fn after(texts: &[&str]) -> Region {
    let mut region = region(0, DataType::Document, Merge);
    for text in texts {
        region.operate(operation(text), false).unwrap();
    }
    region
}

/// Merges what two regions do concurrently to the value `start`. The second one's writes are later.
fn merged(start: &str, earlier: &[&str], later: &[&str]) -> Region {
    let mut one = after(&[&format!("PUT {start}")]);
    let mut other = region(1, DataType::Document, Merge);
    other.pull(&one.log);
    other.wall_ms += 1_000;
    for (region, texts) in [(&mut one, earlier), (&mut other, later)] {
        for text in texts {
            region.operate(operation(text), false).unwrap();
        }
    }
    one.pull(&other.log);
    other.pull(&one.log);
    assert_eq!(one.state, other.state);
    one
}

/// Returns the value, and then each open conflict's path and lost value.
pub(crate) fn seen(region: &Region) -> String {
    let conflicts = Merge.resolver().open_conflicts(&region.state).into_iter().map(|it| {
        let lost = it.lost.value.map_or("removed".into(), |it| it.to_json().as_str().to_owned());
        format!(" {}={lost}", it.element.unwrap().pointer())
    });
    shown(&region.state, "").unwrap_or("absent".into()) + &conflicts.collect::<String>()
}

fn delta_of(state: &ItemState, text: &str, limits: &ItemLimits) -> Result<usize, OperationError> {
    let terms = Terms { fields: Some(&FIELDS), ..Terms::default() };
    let author = region(0, DataType::Document, Merge).replica;
    let delta = Merge.resolver().operate_on(state, author, operation(text), terms, limits)?;
    Ok(delta.superseded_in_leaves().len())
}

#[test]
fn a_document_reads_back_unchanged() {
    let value =
        r#"{"":{"":null},"*":[{"b":1,"a":2}],"a/b":{},"e":"\u0061","q\"\\":1.10,"~":1e400}"#;
    let region = after(&[&format!("PUT {value}")]);
    assert_eq!(seen(&region), value);
    let pointers = ["//", "/*/0/a", "/a~1b", "/~0", "/~0/x", "/x"];
    let found = pointers.map(|pointer| shown(&region.state, pointer).unwrap_or_default());
    assert_eq!(found, ["null", "2", "{}", "1e400", "", ""]);
}

#[test]
fn the_operations_of_a_patch_apply_together() {
    let patch = r#"{"merge":{"a":{"x":null,"y":{"z":null}},"c":{"d":1}},"increment":{"/a/n":2},
        "add":{"/a/s":[10,9.0,"x"]},"remove":{"/a/s":[1.0]},"unset":["/b","/no/such"]}"#;
    let region = after(&[r#"PUT {"a":{"n":5,"s":[1,9],"x":1},"b":{"k":1},"c":3}"#, patch]);
    assert_eq!(seen(&region), r#"{"a":{"n":7,"s":[9,10,"x"],"y":{}},"c":{"d":1}}"#);
}

#[test]
fn concurrent_writes_merge_field_by_field() {
    let start = r#"{"a":{"m":5,"n":1,"s":["x"]},"b":0,"c":0}"#;
    let one = r#"PUT {"a":{"m":9,"n":3,"s":[]},"b":1,"c":0,"d":1,"e":1}"#;
    let other =
        r#"{"merge":{"a":{"m":7},"c":2,"d":2,"e":1},"increment":{"/a/n":4},"add":{"/a/s":["x"]}}"#;
    let expected = r#"{"a":{"m":9,"n":7,"s":["x"]},"b":1,"c":2,"d":2,"e":1}"#;
    let conflicts = r#" /a/m=7 /a/s/"x"=removed /d=1"#;
    assert_eq!(seen(&merged(start, &[one], &[other])), format!("{expected}{conflicts}"));
}

#[test]
fn a_deletion_hides_concurrent_writes_beneath_it() {
    let start = r#"{"a":{"x":0,"y":0}}"#;
    let edit = r#"{"merge":{"a":{"x":1,"z":{"w":2}}}}"#;
    for (deletion, value) in [
        (&["DELETE"][..], "absent"),
        (&[r#"{"unset":["/a"]}"#], "{}"),
        (&[r#"{"merge":{"a":5}}"#], r#"{"a":5}"#),
        (&[r#"PUT {"a":5}"#, r#"PUT {"a":{"y":3}}"#], r#"{"a":{"y":3}}"#),
        (&["DELETE", r#"PUT {"a":{"x":3}}"#], r#"{"a":{"x":3}}"#),
    ] {
        for region in [merged(start, deletion, &[edit]), merged(start, &[edit], deletion)] {
            assert_eq!(seen(&region), format!("{value} /a/x=1 /a/z/w=2"));
        }
    }
}

#[test]
fn of_two_new_starts_the_later_wins_whole() {
    let one = ["DELETE", r#"PUT {"a":1,"b":1}"#];
    let other = ["DELETE", r#"PUT {"b":2}"#];
    let mut region = merged(r#"{"c":0}"#, &one, &other);
    assert_eq!(seen(&region), r#"{"b":2} /a=1 /b=1"#);
    region.operate(operation(r#"{"merge":{"c":3}}"#), false).unwrap();
    assert_eq!(seen(&region), r#"{"b":2,"c":3} /a=1 /b=1"#);
    assert_eq!(seen(&merged("{}", &["DELETE"], &other)), "absent /b=2");
}

#[test]
fn an_object_that_has_lost_to_a_value_does_not_return() {
    let mut region = merged("{}", &[r#"PUT {"a":{"x":1}}"#], &[r#"PUT {"a":5}"#]);
    assert_eq!(seen(&region), r#"{"a":5} /a/x=1"#);
    region.operate(operation(r#"{"merge":{"a":{"y":2}}}"#), false).unwrap();
    assert_eq!(seen(&region), r#"{"a":{"y":2}} /a/x=1"#);
}

#[test]
fn a_hidden_increment_is_restored_as_its_region_s_share() {
    let mut region =
        merged(r#"{"a":{"n":5}}"#, &["DELETE"], &[r#"{"increment":{"/a/n":2},"merge":{"b":1}}"#]);
    assert_eq!(seen(&region), "absent /a/n=2 /b=1");
    let lost = Merge.resolver().open_conflicts(&region.state)[0];
    let element = lost.element.cloned();
    let dot = lost.lost.written.dot;
    let settlement = Settlement { element, dot, action: SettleAction::Restore };
    region.operate(Operation::Settle(settlement), false).unwrap();
    assert_eq!(seen(&region), r#"{"a":{"n":2}} /b=1"#);
}

#[test]
fn a_refusal_names_the_field() {
    let state = after(&[r#"PUT {"a":{"m":{"k":[1]},"n":1},"c":[1]}"#]).state;
    let overlap = "another operation names this field, or one above or beneath it";
    for (text, expected) in [
        ("PUT []", "the value of a document must be an object"),
        (r#"PUT {"b":{"n":1.5}}"#, r#"field "/b/n" must be an integer within ±(2^53 - 1)"#),
        (r#"{"merge":{"a":{"s":[[]]}}}"#, r#"field "/a/s" must be an array of scalars"#),
        (r#"{"increment":{"/a/x":1}}"#, r#"field "/a/x" is not declared as a counter"#),
        (r#"{"remove":{"/b/s":[1]}}"#, r#"field "/b/s" is not declared as a set"#),
        (r#"{"unset":["/c/0"]}"#, r#"field "/c" is not an object"#),
        (r#"{"set":{"/a/m/k/0":2}}"#, r#"field "/a/m/k" is not an object"#),
        (r#"{"increment":{"/a/m/j":1}}"#, r#"field "/a/m/j" lies within a declared register"#),
        (r#"{"unset":["a"]}"#, r#""a" is not a JSON pointer: it must begin with /"#),
        (r#"{"merge":{"a":1},"unset":["/a/b"]}"#, &format!(r#"field "/a/b": {overlap}"#)),
        (r#"{"increment":{"/a/n":1},"unset":["/a"]}"#, &format!(r#"field "/a": {overlap}"#)),
        (r#"{"increment":{"/a/n":"1"}}"#, r#"field "/a/n": `increment` needs an integer, not "1""#),
        (
            r#"{"increment":{"/a/n":9007199254740991}}"#,
            r#"field "/a/n" would exceed a counter's range of ±(2^53 - 1)"#,
        ),
    ] {
        let refusal = delta_of(&state, text, &ItemLimits::default()).unwrap_err();
        assert_eq!(refusal.to_string(), expected);
    }
}

#[test]
fn a_pointer_and_its_value_nest_64_levels_together() {
    let state = after(&[]).state;
    let pointer = "/x".repeat(61);
    let set = |value: &str| {
        let patch = format!(r#"{{"set":{{"{pointer}":{value}}}}}"#);
        delta_of(&state, &patch, &ItemLimits::default()).map(drop).map_err(|it| it.to_string())
    };
    assert_eq!(set(r#"{"a":"[[[[","b":{"c":[1]}}"#), Ok(()));
    let too_deep = format!("field {pointer:?}: the document would nest deeper than 64 levels");
    for value in [r#"{"a":{"b":{"c":{"d":1}}}}"#, "[1,[[[]]]]"] {
        assert_eq!(set(value), Err(too_deep.clone()));
    }
}

#[test]
fn a_document_is_no_larger_than_the_item_limit_and_stays_deletable() {
    let fields: Vec<_> = (0..10_000).map(|nth| format!(r#""f{nth:04}":1"#)).collect();
    let put = format!("PUT {{{}}}", fields.join(","));
    let state = after(&[&put]).state;
    let item_bytes_max = 26 + 10_000 * (9 + 24 + 1);
    let limits = ItemLimits {
        item_bytes_max,
        change_bytes_max: 2 * item_bytes_max,
        ..ItemLimits::default()
    };
    let touched = |text| delta_of(&state, text, &limits);
    assert_eq!(touched(r#"{"merge":{"f0000":2}}"#), Ok(1));
    let too_large = OperationError::ItemTooLarge { bytes_max: item_bytes_max };
    assert_eq!(touched(r#"{"merge":{"f0000":22}}"#), Err(too_large.clone()));
    assert_eq!((touched(&put), touched("DELETE")), (Ok(0), Ok(10_002)));
    let repeated = format!(r#"{{"merge":{{"{}":{}}}}}"#, "n".repeat(1_000), &put[4..]);
    assert_eq!(touched(&repeated), Err(too_large));
    let removals = repeated.replace(":1", ":null");
    assert_eq!(touched(&removals), Err(OperationError::TooLarge { bytes_max: 2 * item_bytes_max }));
}

#[test]
fn a_delta_converts_to_a_patch_with_its_effect() {
    let start = r#"PUT {"a":{"m":1,"n":1,"s":[1],"x":{"y":1}},"b":{"n":1},"c":1}"#;
    let region = after(&[start, r#"PUT {"a":{"n":4,"s":[2],"x":3},"b":{"k":{},"z":null}}"#]);
    let mut again = after(&[start]);
    again.operate(region.log[1].delta.operation(None).unwrap(), false).unwrap();
    assert_eq!(seen(&again), seen(&region));
}

#[test]
fn of_two_claims_the_later_wins_whole_and_a_rewrite_keeps_it() {
    let claim = |region: &mut Region, operation: Operation| {
        let terms = Terms { fields: Some(&FIELDS), is_claim: true, version: None };
        let limits = ItemLimits::default();
        let delta = Merge.resolver().operate_on(
            &region.state,
            region.replica,
            operation.clone(),
            terms,
            &limits,
        );
        region.write(operation, delta.unwrap());
    };
    let [mut one, mut other] = [0, 1].map(|nth| region(nth, DataType::Document, Merge));
    claim(&mut one, operation(r#"PUT {"a":{"n":1}}"#));
    claim(&mut other, operation(r#"PUT {"b":2}"#));
    let first = one.log.clone();
    one.wall_ms += 1_000;
    let (_, neutral) = one.state.latest_write().unwrap();
    claim(&mut one, neutral);
    other.pull(&first);
    assert_eq!(seen(&other), r#"{"b":2} /a/n=1"#);
    other.pull(&one.log);
    assert_eq!(seen(&other), r#"{"a":{"n":1}} /b=2"#);
}

/// The first replica's changes after its first move to the second.
struct Fork(ReplicaId, ReplicaId);

impl Renaming for Fork {
    fn dot(&self, dot: Dot) -> Dot {
        if dot.replica == self.0 && dot.seq > 1 { Dot::new(self.1, dot.seq - 1) } else { dot }
    }

    fn successor(&self, replica: ReplicaId) -> Option<ReplicaId> {
        (replica == self.0).then_some(self.1)
    }

    fn vector(&self, vector: &VersionVector) -> VersionVector {
        vector.clone()
    }

    fn split(&self, _: ReplicaId, _: Tally) -> Option<(Tally, Tally)> {
        None
    }
}

#[test]
fn increments_of_both_histories_of_a_fork_count_once() {
    let history = |amounts: &[i64]| {
        let texts: Vec<_> =
            amounts.iter().map(|by| format!(r#"{{"increment":{{"/a/n":{by}}}}}"#)).collect();
        after(&texts.iter().map(String::as_str).collect::<Vec<_>>())
    };
    for (amounts, expected) in [(&[100, 10, 20][..], "128"), (&[100], "98")] {
        let mut kept = history(amounts);
        let forked = history(&[100, 3, -5]);
        let fork = Fork(kept.replica, region(1, DataType::Document, Merge).replica);
        for change in &forked.log[1..] {
            let delta = change.delta.renamed(fork.0, &fork).unwrap();
            kept.state.apply(fork.dot(change.written.dot), change.written.stamp, &delta);
        }
        assert_eq!(seen(&kept), format!(r#"{{"a":{{"n":{expected}}}}}"#));
    }
}
