//! Fields are declared after they hold values, and each region hears of that at its own time.

use proptest::prelude::*;
use tombolo_datatypes::{
    Crdt, DataType, DocumentState, FieldKind, Fields, JsonText, Operation, SettleAction, Settlement,
};
use tombolo_resolvers::ResolverKind::Merge;
use tombolo_resolvers::Terms;

use crate::documents::{is_in_effect, is_listed, shown, writes};
use crate::fields::{operation, seen};
use crate::history::{Region, Step, all_changes, region, run_in, steps_with_gc};

const DECLARED: &str = r#"{"/n":{"type":"counter"},"/s":{"type":"set"},"/r":{"type":"register"},
    "/m":{"type":"register","resolver":"max"}}"#;
const INCREMENT: &str = r#"{"increment":{"/n":1}}"#;
const CONVERT: &str = r#"{"set":{"/n":7}}"#;

fn undeclared(nth: usize) -> Region {
    let mut region = region(nth, DataType::Document, Merge);
    region.fields = Fields::default();
    region
}

/// Returns three regions that hold `start`. The last has not heard of the declarations, and its writes are the latest.
fn holding(start: &str) -> [Region; 3] {
    let mut regions = [0, 1, 2].map(undeclared);
    let put = regions[2].operate(operation(&format!("PUT {start}")), false).unwrap();
    regions[2].wall_ms += 1_000;
    for region in &mut regions[..2] {
        region.receive(&put);
        region.fields = Fields::parse(DECLARED).unwrap();
    }
    regions
}

fn accepts(region: &mut Region, text: &str) -> bool {
    region.operate(operation(text), false).is_some()
}

fn heal(regions: &mut [Region]) -> String {
    let changes = all_changes(regions);
    for region in &mut *regions {
        region.pull(&changes);
    }
    assert!(regions.iter().all(|region| seen(region) == seen(&regions[0])));
    seen(&regions[0])
}

fn first_conflict(region: &Region, action: SettleAction) -> Option<Settlement> {
    let first = *Merge.resolver().open_conflicts(&region.state).first()?;
    Some(Settlement { element: first.element.cloned(), dot: first.lost.written.dot, action })
}

#[test]
fn a_plain_value_stays_until_its_field_is_set_or_unset() {
    let add = r#"{"add":{"/s":[1]}}"#;
    for plain in ["0", "7", "1.5", "null", r#""many""#, "[2,1,2]", "{}", r#"{"x":{"y":1}}"#] {
        for conversion in [
            r#"{"set":{"/n":0,"/s":[]}}"#,
            r#"{"merge":{"n":0,"s":[]}}"#,
            r#"{"unset":["/n","/s"]}"#,
        ] {
            let [mut region, ..] = holding(&format!(r#"{{"n":{plain},"s":{plain}}}"#));
            let saved = format!(r#"{{"n":{plain},"s":{plain},"t":1}}"#);
            assert!(accepts(&mut region, &format!("PUT {saved}")));
            for refused in [INCREMENT, add, r#"{"remove":{"/s":[1]}}"#] {
                assert!(!accepts(&mut region, refused), "{refused} on {plain}");
            }
            assert_eq!(seen(&region), saved);
            assert!([conversion, INCREMENT, add].iter().all(|text| accepts(&mut region, text)));
            assert_eq!(seen(&region), r#"{"n":1,"s":[1],"t":1}"#, "{conversion} of {plain}");
        }
    }
}

#[test]
fn two_conversions_add_up_and_two_saves_of_other_fields_do_not() {
    for (write, expected) in
        [(CONVERT, r#"{"n":14}"#), (r#"PUT {"n":7,"t":1}"#, r#"{"n":7,"t":1}"#)]
    {
        let mut regions = holding(r#"{"n":7}"#);
        assert!(regions[..2].iter_mut().all(|region| accepts(region, write)));
        assert_eq!(heal(&mut regions), expected);
    }
}

#[test]
fn a_later_write_without_the_declaration_becomes_a_conflict() {
    for (write, conflict, restored) in [
        (r#"{"set":{"/n":50}}"#, "/n=50", Some(r#"{"m":3,"n":50} /n=8"#)),
        (r#"{"unset":["/n"]}"#, "/n=removed", Some(r#"{"m":3} /n=8"#)),
        (r#"{"set":{"/n":{"x":1}}}"#, "/n/x=1", None),
        (r#"{"set":{"/m":4}}"#, "/m=4", Some(r#"{"m":4,"n":8}"#)),
        (r#"{"set":{"/m":2}}"#, "/m=2", None),
    ] {
        let mut regions = holding(r#"{"m":9,"n":7}"#);
        assert!(accepts(&mut regions[0], r#"{"set":{"/m":3,"/n":8}}"#));
        assert!(accepts(&mut regions[2], write));
        let healed = heal(&mut regions);
        assert_eq!(healed, format!(r#"{{"m":3,"n":8}} {conflict}"#));
        let region = &mut regions[1];
        let restore = first_conflict(region, SettleAction::Restore).unwrap();
        let undo = Settlement { action: SettleAction::Undo, ..restore.clone() };
        let change = region.operate(Operation::Settle(restore), false);
        assert_eq!(change.map(|_| seen(region)).as_deref(), restored);
        region.operate(Operation::Settle(undo), false);
        assert_eq!(seen(region), healed);
        assert!(accepts(&mut regions[2], INCREMENT), "the counter came before its declaration");
    }
}

#[test]
fn an_edit_makes_an_older_object_one_value_with_all_its_members() {
    let mut regions = holding(r#"{"r":{"x":1,"y":1}}"#);
    assert!(accepts(&mut regions[0], r#"{"set":{"/r/x":2}}"#));
    assert!(accepts(&mut regions[1], r#"{"merge":{"r":{"y":3}}}"#));
    assert!(accepts(&mut regions[2], r#"{"set":{"/r/z":4}}"#));
    assert_eq!(heal(&mut regions), r#"{"r":{"x":1,"y":3}} /r={"x":2,"y":1} /r/z=4"#);
}

#[test]
fn a_load_keeps_the_values_that_do_not_fit() {
    let value = r#"{"n":"many","s":[{}]}"#;
    let [mut region, ..] = holding("{}");
    assert!(accepts(&mut region, INCREMENT) && !accepts(&mut region, &format!("PUT {value}")));
    region.operate(Operation::Load(JsonText::from_checked(value)), false).unwrap();
    assert_eq!(seen(&region), value);
}

#[test]
fn the_rewrite_of_a_claim_converts_nothing() {
    let value = r#"{"n":"many","s":[2,1,2]}"#;
    let [mut region, ..] = holding(value);
    let terms = Terms { version: None, fields: Some(&region.fields), is_claim: true };
    let delta = Merge.resolver().operate_on(
        &region.state,
        region.replica,
        operation("{}"),
        terms,
        &region.limits,
    );
    region.write(operation("{}"), delta.unwrap());
    assert_eq!(seen(&region), value);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn regions_agree_and_lose_nothing_whenever_they_hear_of_the_declarations(
        mut steps in steps_with_gc(),
        moments: [usize; 3],
        objects: [bool; 3],
    ) {
        let mut regions = Vec::from([0, 1, 2].map(undeclared));
        for (nth, region) in regions.iter_mut().enumerate() {
            steps.insert(moments[nth] % steps.len(), Step::Declare(nth));
            if objects[nth] {
                let put = r#"PUT {"a":{"m":{"x":1},"n":{"x":1},"s":{}}}"#;
                prop_assert!(accepts(region, put));
            }
        }
        let (mut regions, _) = run_in(regions, &steps);
        heal(&mut regions);
        let changes = all_changes(&regions);
        let region = &mut regions[0];
        let state = region.state.clone();
        for (change, path, kind) in writes(&changes) {
            if let FieldKind::Value(value) | FieldKind::Max(value) = kind
                && is_in_effect(&state, change, path)
                && !is_listed(&state, change, path)
            {
                prop_assert_eq!(shown(&state, &path.pointer()), Some(value.as_str().to_owned()));
            }
        }
        let document = state.document().unwrap();
        let (live, cells) = document.cells();
        prop_assert_eq!(document, &DocumentState::from_parts(cells.unwrap().clone(), live.clone()));
        for text in [r#"PUT {"a":{"n":70,"s":[3]}}"#, r#"{"increment":{"/a/n":1},"add":{"/a/s":[4]}}"#] {
            prop_assert!(accepts(region, text));
        }
        prop_assert_eq!(shown(&region.state, "").unwrap(), r#"{"a":{"n":71,"s":[3,4]}}"#);
    }
}
