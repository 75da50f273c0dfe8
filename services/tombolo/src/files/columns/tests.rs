//! Tests that exported tables load unchanged.

use std::io::BufReader;

use proptest::prelude::*;
use tombolo_datatypes::JsonText;

use super::super::position::TextPosition;
use super::super::table::{Cells, CsvTable};
use super::*;

fn item(json: &str) -> FileItem {
    FileItem::read(TextPosition::START, &JsonText::parse(json.as_bytes()).unwrap()).unwrap()
}

fn exported(items: &[FileItem]) -> String {
    let mut columns = Columns::default();
    for item in items {
        columns.observe(item);
    }
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record(columns.names()).unwrap();
    for item in items {
        table.write_record(columns.row(item)).unwrap();
    }
    String::from_utf8(table.into_inner().unwrap()).unwrap()
}

fn loaded(table: &str) -> Vec<FileItem> {
    let mut text = BufReader::new(table.as_bytes());
    std::io::BufRead::fill_buf(&mut text).unwrap();
    let mut table = CsvTable::new(text, "key", Cells::Inferred).unwrap();
    core::iter::from_fn(|| table.next_item().unwrap()).collect()
}

#[test]
fn values_get_the_simplest_lossless_columns() {
    for (items, table) in [
        (
            &[r#"{"key":"a","value":1.50}"#, r#"{"key":"b","value":"x,y"}"#][..],
            "key,value\na,1.50\nb,\"x,y\"\n",
        ),
        (
            &[r#"{"key":"a","value":1}"#, r#"{"key":"b","value":"1"}"#],
            "key,value:json\na,1\nb,\"\"\"1\"\"\"\n",
        ),
        (
            &[
                r#"{"key":"a","value":{"age":4,"city":"Bern"}}"#,
                r#"{"key":"b","value":{"city":"Rome","age":5}}"#,
            ],
            "key,age,city\na,4,Bern\nb,5,Rome\n",
        ),
        (
            &[
                r#"{"key":"a","value":{"age":4}}"#,
                r#"{"key":"b","value":{"city":"Rome","tags":[1]}}"#,
            ],
            "key,age:json,city:json,tags:json\na,4,,\nb,,\"\"\"Rome\"\"\",[1]\n",
        ),
        (
            &[r#"{"key":"=a","value":"=1+1"}"#],
            "key:json,value:json\n\"\"\"=a\"\"\",\"\"\"=1+1\"\"\"\n",
        ),
        (
            &[r#"{"key":"a","value":7}"#, r#"{"key":"b","siblings":[{"value":1},{"value":2}]}"#],
            "key,value:json,siblings:json\na,7,\nb,,\"[{\"\"value\"\":1},{\"\"value\"\":2}]\"\n",
        ),
        (&[], "key,value\n"),
    ] {
        let items: Vec<_> = items.iter().map(|json| item(json)).collect();
        assert_eq!(exported(&items), table);
    }
}

#[test]
fn too_many_members_are_one_column() {
    let item = |members: usize| {
        let all: Vec<_> = (0..members).map(|nth| format!("\"m{nth}\":{nth}")).collect();
        item(&format!("{{\"key\":\"a\",\"value\":{{{}}}}}", all.join(",")))
    };
    let names = |members| {
        let mut columns = Columns::default();
        columns.observe(&item(members));
        columns.names()
    };
    assert_eq!(names(COLUMNS_MAX).len(), 1 + COLUMNS_MAX);
    assert_eq!(names(COLUMNS_MAX + 1), ["key", "value:json"]);
}

/// Any small JSON value.
fn value() -> impl Strategy<Value = String> {
    let scalar = prop_oneof![
        Just("null".to_owned()),
        Just("true".to_owned()),
        "-?[1-9][0-9]{0,3}(\\.[0-9]{1,2})?",
        r#"[ a-c0-9=,;"\\\n]{0,4}"#.prop_map(|text| quoted(&text).as_str().to_owned()),
    ];
    let name = prop_oneof![
        Just("value"),
        Just("key"),
        Just("a"),
        Just("b"),
        Just("a:json"),
        Just("=c"),
        Just("")
    ];
    let object = prop::collection::btree_map(name, scalar.clone(), 0..4).prop_map(|members| {
        let members: Vec<_> =
            members.iter().map(|(name, value)| format!("\"{name}\":{value}")).collect();
        format!("{{{}}}", members.join(","))
    });
    prop_oneof![scalar, object]
}

proptest! {
    #[test]
    fn exported_items_load_unchanged(
        values in prop::collection::btree_map("[ a-c=\"\\n1]{1,3}", value(), 0..5),
    ) {
        let items: Vec<_> = values.iter().map(|(key, value)| {
            item(&format!("{{\"key\":{},\"value\":{value}}}", quoted(key).as_str()))
        }).collect();
        let table = exported(&items);
        let meaning = |items: &[FileItem]| items.iter().map(|item| {
            serde_json::from_str::<serde_json::Value>(item.to_json().as_str()).unwrap()
        }).collect::<Vec<_>>();
        prop_assert_eq!(meaning(&loaded(&table)), meaning(&items), "{}", table);
    }
}
