//! Tests which files hold items, which hold records, and which leave a doubt.

use crate::{InputFormat, ReadOptions, read_json};

pub(crate) fn keyed(key: &[&str]) -> ReadOptions {
    ReadOptions { key: key.iter().map(|&name| name.to_owned()).collect(), ..ReadOptions::default() }
}

/// Returns the items as `KEY=VALUE` with spaces between them, or the error.
pub(crate) fn shown(text: &str, options: &ReadOptions) -> String {
    let items = match read_json(text.as_bytes(), options) {
        Ok((items, _)) => items,
        Err(error) => return format!("refused: {}", error.fault),
    };
    let items =
        items.iter().map(|item| format!("{}={}", item.key, item.content.member().1.as_str()));
    items.collect::<Vec<_>>().join(" ")
}

fn as_object() -> ReadOptions {
    ReadOptions { format: Some(InputFormat::Object), ..keyed(&[]) }
}

#[test]
fn a_wrapper_is_refused_unless_the_user_calls_it_an_object() {
    for text in [
        r#"{"data":[{"n":1}],"count":1}"#,
        r#"{"count":0,"data":[]}"#,
        r#"{"users":[],"total":0}"#,
        r#"{"next":2,"items":[{"n":1}]}"#,
        r#"{"users":[{"id":1}]}"#,
        r#"{"company":"Acme","staff":[{"id":1},{"id":2}]}"#,
        r#"{"staff":[{"n":1},{"n":2}]}"#,
        r#"{"object":"list","data":[],"has_more":false,"url":"/v1"}"#,
        r#"{"T":[{"PutRequest":{"Item":{"id":{"S":"a"}}}}]}"#,
        r#"{"users":[{"_id":{"$oid":"65"}}],"posts":[]}"#,
        r#"{"users":[{"n":1}],"tags":[],"nextPageToken":"x"}"#,
        r#"{"took":1,"timed_out":false,"hits":{"hits":[{"_id":"a"}]}}"#,
        r#"{"columns":["n"],"data":[[1]]}"#,
        r#"{"status":"ok","result":{"ann":1}}"#,
    ] {
        assert!(shown(text, &keyed(&[])).contains("seems to wrap records"), "{text}");
        assert!(!shown(text, &as_object()).starts_with("refused"), "{text}");
    }
    assert_eq!(shown(r#"{"items":[1],"key":2}"#, &as_object()), "items=[1] key=2");
}

#[test]
fn a_plain_object_holds_items() {
    for text in [
        r#"{"ann":[{"id":1},{"id":2}],"bo":[]}"#,
        r#"{"page:1":[{"n":1}],"page:2":[{"n":2}]}"#,
        r#"{"ann":{"orders":[{"id":1}]}}"#,
        r#"{"rows":3,"total_rows":3,"type":"Feature","features":["a"],"Item":{"n":1}}"#,
        r#"{"theme":"dark","menu":[{"t":"a"},{"t":"b"}]}"#,
        r#"{"admins":[{"n":"a"}],"links":[{"u":"b"}]}"#,
        r#"{"home":{"t":"x"},"content":{"blocks":[{"t":"p"}]}}"#,
        r#"{"a":{"S":"small"}}"#,
        r#"{"a":{"$oid":"65"}}"#,
    ] {
        assert_eq!(shown(text, &keyed(&[])), shown(text, &as_object()));
    }
}

#[test]
fn an_object_of_many_members_is_no_wrapper_and_is_sampled_in_part() {
    let count = |before: usize, last: &str| {
        let members: Vec<_> = (0..before).map(|nth| format!("\"{nth}\":0,")).collect();
        let text = format!("{{{}{last}}}", members.concat());
        read_json(text.as_bytes(), &keyed(&[])).ok().map(|(items, _)| items.len())
    };
    assert_eq!(count(31, r#""data":[{"n":1}]"#), None);
    assert_eq!(count(32, r#""data":[{"n":1}]"#), Some(33));
    assert_eq!(count(9_999, r#""_id":1"#), Some(1));
    assert_eq!(count(10_000, r#""_id":1"#), Some(10_001));
}

#[test]
fn a_key_loads_the_records_of_any_wrapper() {
    let pages = r#"{"data":[{"id":1,"n":2}],"count":1} {"count":1,"data":[{"id":2,"n":3}]}"#;
    assert_eq!(shown(pages, &keyed(&["id"])), r#"1={"n":2} 2={"n":3}"#);
    let row = r#"{"id":1,"data":[{"id":2}]}"#;
    assert_eq!(shown(row, &keyed(&["id"])), r#"1={"data":[{"id":2}]}"#);
}

#[test]
fn an_answer_without_records_loads_nothing() {
    assert_eq!(shown(r#"{"docs":[],"bookmark":"nil","warning":"no index"}"#, &keyed(&[])), "");
    assert!(shown(r#"{"Count":2,"ScannedCount":2}"#, &keyed(&[])).contains("a count of DynamoDB"));
}

#[test]
fn rows_that_only_resemble_an_export_stay_rows() {
    let plain = ReadOptions { format: Some(InputFormat::Json), ..keyed(&["id"]) };
    for rows in [
        r#"{"lines":[{"id":1,"q":1}]} {"id":"o2","lines":[{"id":2,"q":1}]}"#,
        r#"{"id":"a","value":{"q":{"$regex":"^a"}}}"#,
        r#"{"id":"a","type":"FeatureCollection","features":[]} {"id":"b","features":[]}"#,
        r#"{"id":"a","type":"Feature","properties":{}} {"id":"b","type":"Bug"}"#,
        r#"{"id":"a","changes":[{"rev":"1-draft"}]}"#,
    ] {
        assert_eq!(shown(rows, &keyed(&["id"])), shown(rows, &plain));
    }
}

#[test]
fn a_key_is_a_name_or_a_pointer() {
    let row = r#"{"a/b":{"~":[5,6]},"id":7}"#;
    assert_eq!(shown(row, &keyed(&["/id"])), r#"7={"a/b":{"~":[5,6]}}"#);
    assert_eq!(shown(row, &keyed(&["/a~1b/~0/1"])), format!("6={row}"));
    assert_eq!(shown(row, &keyed(&["id", "/a~1b/~0/0"])), format!("7/5={row}"));
    assert!(shown(row, &keyed(&["/id/x"])).ends_with("is missing"));
    assert_eq!(shown(r#"{"/id":1,"id":2}"#, &keyed(&["/id"])), r#"1={"id":2}"#);
}

#[test]
fn rows_with_an_id_stay_rows_unless_some_value_names_a_type() {
    let row = r#"{"_id":1,"value":5}"#;
    assert_eq!(shown(row, &keyed(&["_id"])), "1=5");
    assert_eq!(shown(r#"{"_id":1}"#, &keyed(&["_id"])), "1={}");
    let rows = format!(r#"{row}{{"_id":2,"value":{{"$numberInt":"6"}}}}"#);
    assert_eq!(shown(&rows, &keyed(&["_id"])), r#"1={"value":5} 2={"value":6}"#);
    let plain = ReadOptions { format: Some(InputFormat::Json), ..keyed(&["_id"]) };
    assert_eq!(shown(&rows, &plain), r#"1=5 2={"$numberInt":"6"}"#);
}
