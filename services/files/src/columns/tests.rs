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

fn exported(items: &[FileItem], separator: u8) -> String {
    let mut columns = Columns::default();
    for item in items {
        columns.observe(item);
    }
    let mut table = csv::WriterBuilder::new().delimiter(separator).from_writer(Vec::new());
    table.write_record(columns.names()).unwrap();
    for item in items {
        table.write_record(columns.row(item)).unwrap();
    }
    String::from_utf8(table.into_inner().unwrap()).unwrap()
}

fn loaded(table: &str, cells: Cells) -> Vec<FileItem> {
    let mut text = BufReader::new(table.as_bytes());
    std::io::BufRead::fill_buf(&mut text).unwrap();
    let mut table = CsvTable::new(text, "key", cells, crate::Quoting::Assumed).unwrap();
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
        (&[r#"{"key":"a","value":"x;=1"}"#], "key,value:json\na,\"\"\"x;\\u003d1\"\"\"\n"),
        (&[], "key,value\n"),
    ] {
        let items: Vec<_> = items.iter().map(|json| item(json)).collect();
        assert_eq!(exported(&items, b','), table);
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
        "-?7[0-9]{0,3}(\\.[0-9]{1,2})?",
        r#"[ a1=+@,;|"\\\t\r\n-]{0,5}"#.prop_map(|text| quoted(&text).as_str().to_owned()),
    ];
    let name = prop_oneof![
        Just("value"),
        Just("key"),
        Just("a"),
        Just("b"),
        Just("a:json"),
        Just("=c"),
        Just("c;=d"),
        Just("c,key"),
        Just(",c"),
        Just("")
    ];
    let object = prop::collection::btree_map(name, scalar.clone(), 0..4).prop_map(|members| {
        let members: Vec<_> =
            members.iter().map(|(name, value)| format!("\"{name}\":{value}")).collect();
        format!("{{{}}}", members.join(","))
    });
    prop_oneof![scalar, object]
}

/// The cells that begin with a sign if a spreadsheet splits `table` at `separator`. A negative number
/// and a sign alone are no formulas.
fn formulas(table: &str, separator: u8) -> Vec<String> {
    let mut reader = csv::ReaderBuilder::new();
    reader.delimiter(separator).has_headers(false).flexible(true);
    let rows: Vec<_> = reader.from_reader(table.as_bytes()).records().map(Result::unwrap).collect();
    let is_formula = |cell: &&str| {
        cell.len() > 1 && cell.starts_with(['=', '+', '-', '@']) && !cell.starts_with("-7")
    };
    rows.iter().flatten().map(str::trim_start).filter(is_formula).map(str::to_owned).collect()
}

proptest! {
    #[test]
    fn exported_items_load_unchanged_and_hold_no_formula(
        values in prop::collection::btree_map("[ a=,;\"\\t\\n1]{1,3}", value(), 0..5),
        separator in prop::sample::select(&b",\t"[..]),
    ) {
        let items: Vec<_> = values.iter().map(|(key, value)| {
            item(&format!("{{\"key\":{},\"value\":{value}}}", quoted(key).as_str()))
        }).collect();
        let table = exported(&items, separator);
        let meaning = |items: &[FileItem]| items.iter().map(|item| {
            serde_json::from_str::<serde_json::Value>(item.to_json().as_str()).unwrap()
        }).collect::<Vec<_>>();
        for cells in [Cells::Inferred, Cells::QuotedTexts] {
            prop_assert_eq!(meaning(&loaded(&table, cells)), meaning(&items), "{}", table);
        }
        for separator in *b",;\t|: " {
            prop_assert_eq!(formulas(&table, separator), [""; 0], "{}", table);
        }
    }
}

#[test]
fn deadlines_have_a_column_that_no_member_can_take() {
    let items = [
        item(r#"{"key":"a","value":{"expires_at":1},"expires_at":"2030-01-31T12:00:00Z"}"#),
        item(r#"{"key":"b","value":{"expires_at":2},"expires_at":null}"#),
    ];
    let table = exported(&items, b',');
    assert_eq!(table, "key,expires_at,expires_at:deadline\na,1,2030-01-31T12:00:00.000Z\nb,2,\n");
    let loaded = loaded(&table, Cells::Inferred);
    assert!(loaded.iter().map(FileItem::to_json).eq(items.iter().map(FileItem::to_json)));
    let own = item(r#"{"key":"a","value":{"expires_at:deadline":1}}"#);
    assert!(exported(&[own], b',').starts_with("key,value:json\n"));
}
