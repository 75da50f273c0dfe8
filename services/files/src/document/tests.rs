//! Tests handwritten and exported JSON files.

use super::*;
use crate::{ReadOptions, read_json};

/// Parses `text` and returns each item as JSON.
fn read(text: &str, key: Option<&str>) -> Result<Vec<String>, String> {
    let key = Vec::from_iter(key.map(str::to_owned));
    let read = read_json(text.as_bytes(), &ReadOptions { key, ..ReadOptions::default() });
    let (items, _) = read.map_err(|error| error.to_string())?;
    Ok(items.iter().map(|item| item.to_json().as_str().to_owned()).collect())
}

fn items(text: &str) -> Vec<String> {
    read(text, None).unwrap()
}

fn refused(text: &str) -> String {
    read(text, None).unwrap_err()
}

const A: &str = r#"{"key":"a","value":1.50}"#;
const B: &str = r#"{"key":"b","value":null}"#;

#[test]
fn items_follow_each_other_on_lines_or_laid_out() {
    let lines = "\n{\"key\":\"a\",\"value\":1.50}\r\n\n {\"value\":null,\"key\":\"b\",\
                 \"version\":\"AQEHdXMtZWFzdJTF-Yr4sdylqAEABQ\",\"written_in\":\"us-east\",\
                 \"written_at\":\"2026-11-24T16:51:15.123Z\",\"conflicts\":2,\"clamped\":true}";
    assert_eq!(items(lines), [A, r#"{"key":"b","value":null,"expires_at":null}"#]);
    assert_eq!(
        items("{\n  \"key\": \"a\",\n  \"value\": 1.50\n}\n{ \"key\": \"b\", \"value\": null }"),
        [A, B]
    );
    assert_eq!(items(" \n "), [""; 0]);
}

#[test]
fn arrays_and_pages_hold_items() {
    assert_eq!(items(&format!("[\n{A},\n{B}\n]")), [A, B]);
    assert_eq!(items("[]"), [""; 0]);
    let page = format!("{{\"items\":[{A},{B}],\"next\":null,\"examined\":2,\"position\":\"AQ\"}}");
    assert_eq!(items(&page), [A, B]);
    assert_eq!(
        items(&format!("{page}\n{{\"examined\":0,\n \"items\": [ ],\n \"next\": \"AQ\" }}{A}")),
        [A, B, A]
    );
    assert_eq!(items(&format!("[{page},{page}]")), [A, B, A, B]);
    assert_eq!(items(&format!("{{\"items\":[{A}]}}")), [A]);
}

#[test]
fn a_page_may_begin_with_its_cursor_and_stand_in_an_array() {
    let is_truncated = |text: &str| {
        let mut document = JsonItems::new(BufReader::new(text.as_bytes()));
        let mut keys = String::new();
        while let Some(item) = document.next_item().unwrap() {
            keys.push_str(&item.key);
        }
        (keys, !document.notes().is_empty())
    };
    let page = |next: &str, item: &str| format!("{{\"next\":{next},\"items\":[{item}]}}");
    let ended = |item: &str, next: &str| format!("{{\"items\":[{item}],\"next\":{next}}}");
    assert_eq!(is_truncated(&page("null", A)), ("a".to_owned(), false));
    assert_eq!(is_truncated(&page("\"AQ\"", A)), ("a".to_owned(), true));
    for [one, two] in [[page("\"AQ\"", A), page("null", B)], [ended(A, "\"AQ\""), ended(B, "null")]]
    {
        assert_eq!(is_truncated(&format!("[{one},{two}]")), ("ab".to_owned(), false));
        assert_eq!(is_truncated(&format!("[{two},{one}]")), ("ba".to_owned(), true));
    }
    // `next` is not a cursor here.
    assert_eq!(is_truncated("{\"next\":1,\"items\":[]}"), ("nextitems".to_owned(), false));
}

#[test]
fn the_depth_limit_is_the_same_in_every_layout() {
    let item = |depth| {
        let value = format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        format!("{{\"key\":\"a\",\"value\":{value}}}")
    };
    let deepest = item(64);
    for text in [
        deepest.clone(),
        format!("[{deepest}]"),
        format!("{{\"items\":[{deepest}],\"next\":null}}"),
        format!("[{{\"items\":[{deepest}]}}]"),
    ] {
        assert_eq!(items(&text), [&*deepest], "{text}");
    }
    assert!(refused(&format!("[{}]", item(65))).contains("nested deeper than 64"));
}

#[test]
fn one_object_has_keys_and_values_however_many() {
    assert_eq!(
        items("{\"b\": {\"x\": 1},\n\"a\": 2}"),
        [r#"{"key":"b","value":{"x":1}}"#, r#"{"key":"a","value":2}"#]
    );
    assert_eq!(items("{\"value\":1}"), [r#"{"key":"value","value":1}"#]);
    // Too many members for an item or an answer: `key` is a key like others.
    let many: Vec<_> = (0..30).map(|nth| format!("\"{nth}\":{nth}")).collect();
    let many = items(&format!("{{\"key\":0,\"items\":[],{}}}", many.join(",")));
    assert_eq!((many.len(), &*many[1]), (32, r#"{"key":"items","value":[]}"#));
}

#[test]
fn a_number_is_a_key_by_its_digits() {
    assert_eq!(items(r#"{"key":42,"value":"x"}"#), [r#"{"key":"42","value":"x"}"#]);
    assert_eq!(items(r#"[{"key":-1.50,"value":0}]"#), [r#"{"key":"-1.50","value":0}"#]);
    assert_eq!(
        refused(r#"{"key":true,"value":0}"#),
        "line 1, column 1: a key must be a string or a number"
    );
}

#[test]
fn siblings_stay_side_by_side() {
    let item = r#"{"key":"a","siblings":[{"value":1,"written_in":"b"},{"value":2}],"version":"AQEHdXMtZWFzdJTF-Yr4sdylqAEABQ"}"#;
    assert_eq!(
        items(item),
        [r#"{"key":"a","siblings":[{"value":1},{"value":2}],"expires_at":null}"#]
    );
    assert!(refused(r#"{"key":"a","siblings":[]}"#).contains("`siblings` must be a list"));
}

#[test]
fn rows_have_their_key_under_a_name() {
    let rows = r#"[{"id":7,"name":"Ann","age":41},{"name":"Bo","id":"b","age":5}]"#;
    assert_eq!(
        read(rows, Some("id")).unwrap(),
        [
            r#"{"key":"7","value":{"name":"Ann","age":41}}"#,
            r#"{"key":"b","value":{"name":"Bo","age":5}}"#
        ]
    );
    assert_eq!(
        read("{\"id\":1,\"value\":2}\n{\"id\":2,\"value\":3}", Some("id")).unwrap(),
        [r#"{"key":"1","value":2}"#, r#"{"key":"2","value":3}"#]
    );
    let twice = read("{\"id\":1,\"a\":2}\n{\"id\":\"1\",\"a\":3}", Some("id")).unwrap_err();
    assert_eq!(twice, "line 2, column 1: the key \"1\" appears twice, first on line 1");
    let missing = read(r#"{"name":1}"#, Some("id")).unwrap_err();
    assert_eq!(missing, "line 1, column 1: the key field \"id\" (from --key) is missing");
}

#[test]
fn rows_are_all_values_or_all_objects() {
    let five = r#"{"id":1,"value":5}"#;
    let six = r#"{"id":2,"value":6,"unit":"kg"}"#;
    for rows in [format!("[{five},\n{six}]"), format!("{six}\n{five}")] {
        let refused = read(&rows, Some("id")).unwrap_err();
        let expected = "line 2, column 1: some rows have only a key and `value`";
        assert!(refused.starts_with(expected), "{refused}");
    }
}

#[test]
fn ambiguous_objects_are_refused() {
    for (text, expected) in [
        (r#"{"key":"a","valeu":1}"#, "unknown field \"valeu\""),
        (r#"{"key":"a"}"#, "the item has no `value` field"),
        (r#"{"Key":"a","Value":1}"#, "the object has no `key` field"),
        (r#"[{"a":1}]"#, "the object has no `key` field"),
        ("{\"a\":1}\n{\"b\":2}", "line 2, column 1: several objects have no `key` field"),
        ("{\"a\":1}\n{\"key\":\"b\",\"value\":2}", "line 2, column 1: several objects"),
        ("{\"key\":\"b\",\"value\":2}{\"a\":1}", "line 1, column 22: several objects"),
        (r#"{"items":[1]}"#, "expected an item"),
        (r#"{"items":[{"items":[]}]}"#, "the object has no `key` field"),
        (r#"{"items":[],"colour":1}"#, "\"colour\" next to `items`"),
        (r#"{"key":"a","key":"b","value":1}"#, "duplicate field \"key\""),
        (r#"{"a":1,"a":2}"#, "duplicate field \"a\""),
        (r#"{"":1}"#, "the key is empty"),
        (r#"{"..":1}"#, "a key cannot be `.` or `..`"),
        ("[1]", "expected an item"),
    ] {
        assert!(refused(text).contains(expected), "{text}: {}", refused(text));
    }
}

#[test]
fn other_answers_of_a_region_are_named() {
    for (text, expected) in [
        (
            r#"{"type":"x","title":"No","status":404,"detail":"","code":"c","retryable":false,"outcome":"not_applied"}"#,
            "an error response",
        ),
        (r#"{"conflicts":[],"next":null}"#, "a list of conflicts"),
        (r#"{"tables":[{"name":"a","type":"register"}]}"#, "a list of tables"),
        (r#"{"links":[]}"#, "a list of links"),
        (r#"{"first":[],"would_write":0}"#, "the preview of a load"),
        (
            r#"{"key":"a","version":"AQEHdXMtZWFzdJTF-Yr4sdylqAEABQ"}"#,
            "the item has no `value` field",
        ),
    ] {
        assert!(refused(text).contains(expected), "{text}: {}", refused(text));
    }
    assert_eq!(items(r#"{"tables":[4],"links":0}"#).len(), 2);
}

#[test]
fn faults_between_items_have_their_place_too() {
    for (text, expected) in [
        (format!("[\n{A},\n{B},\n]"), "line 3, column 25: trailing comma; remove it"),
        (format!("{A},\n{B}"), "line 1, column 25: unexpected comma between items"),
        (format!("[{A} {B}]"), "line 1, column 27: expected a comma or a colon"),
        (format!("[{A}"), "line 1, column 1: unterminated value"),
        ("{\"a\":1,}".to_owned(), "line 1, column 7: trailing comma; remove it"),
        ("{a:1}".to_owned(), "line 1, column 2: a field name needs double quotes"),
        ("{'a':1}".to_owned(), "line 1, column 2: unexpected single quote"),
        ("{\"a\" 1}".to_owned(), "line 1, column 6: expected a colon"),
        ("{\"a\":1".to_owned(), "line 1, column 1: unterminated value"),
    ] {
        assert!(refused(&text).starts_with(expected), "{text}: {}", refused(&text));
    }
}

#[test]
fn a_repeated_name_is_found_at_any_place_of_a_long_row() {
    let members: Vec<_> = (0..20).map(|nth| format!("\"m{nth}\":0")).collect();
    for nth in 0..20 {
        let row = format!("{{{},\"m{nth}\":1}}", members.join(","));
        let refused = read(&row, Some("m0")).unwrap_err();
        assert!(refused.ends_with(&format!("duplicate field \"m{nth}\"")), "{refused}");
    }
}
