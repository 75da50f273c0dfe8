//! Tests the records of each store, in the forms that its programs write.

use crate::layout::tests::{keyed, shown};
use crate::{ReadOptions, read_json};

fn loaded(text: &str) -> String {
    shown(text, &keyed(&[]))
}

fn with_revisions(text: &str) -> String {
    shown(text, &ReadOptions { keeps_revisions: true, ..keyed(&[]) })
}

fn notes(text: &str) -> Vec<String> {
    read_json(text.as_bytes(), &keyed(&[])).unwrap().1
}

#[test]
fn extended_json_is_unwrapped_where_json_has_the_value() {
    let value = |wrapped: &str| loaded(&format!(r#"{{"_id":{{"$oid":"6a"}},"v":[{wrapped}]}}"#));
    for (wrapped, plain) in [
        (r#"{"$numberLong":"9223372036854775807"}"#, "9223372036854775807"),
        (r#"{"$numberDecimal":"1.234567890123456789010E+6144"}"#, "1.234567890123456789010E+6144"),
        (r#"{"$numberDouble":"-Infinity"}"#, r#""-Infinity""#),
        (r#"{"$date":"2024-01-02T03:04:05.5Z"}"#, r#""2024-01-02T03:04:05.500Z""#),
        (r#"{"$date":{"$numberLong":"1704164645500"}}"#, r#""2024-01-02T03:04:05.500Z""#),
        (r#"{"$date":-1000}"#, r#""1969-12-31T23:59:59.000Z""#),
        (r#"{"$date":{"$numberInt":"5"}}"#, r#""1970-01-01T00:00:00.005Z""#),
        (r#"{"$date":1.7041646455E12}"#, r#""2024-01-02T03:04:05.500Z""#),
        (r#"{"$date":"2024-01-02T04:04:05+01:00"}"#, r#""2024-01-02T03:04:05.000Z""#),
        (r#"{"$date":{"$numberLong":"253402300800000"}}"#, r#"{"$date":253402300800000}"#),
        (r#"{"$binary":"aGk=","$type":"00"}"#, r#""aGk=""#),
        (
            r#"{"$binary":{"base64":"AAAAAAAAAAAAAAAAAAAABQ==","subType":"04"}}"#,
            r#""00000000-0000-0000-0000-000000000005""#,
        ),
        (r#"{"$undefined":true},{"$symbol":"s"},{}"#, r#"null,"s",{}"#),
        (r#"{"$ref":"c","$id":{"$oid":"6b"}}"#, r#"{"$ref":"c","$id":"6b"}"#),
        (r#"{"$timestamp":{"t":1,"i":2}}"#, r#"{"$timestamp":{"t":1,"i":2}}"#),
    ] {
        assert_eq!(value(wrapped), format!(r#"6a={{"v":[{plain}]}}"#));
    }
    assert_eq!(
        value(r#"{"$numberLong":"1.5"}"#),
        r#"refused: the field "v" has a value that MongoDB does not write: {"$numberLong":"1.5"}"#
    );
    assert_eq!(loaded(r#"[{"_id":{"a":{"$numberInt":"1"}}}]"#), r#"{"a":1}={}"#);
}

#[test]
fn a_date_that_changes_or_has_no_usual_form_is_counted() {
    let dates = r#"{"_id":1,"at":[{"$date":"soon"},{"$date":"2024-01-02T03:04:05.1239Z"},
        {"$date":"2024-01-02T03:04:05.123000Z"},{"$date":-99999999999999},{"$date":999999999999999}]}"#;
    assert_eq!(
        notes(dates)[1..],
        [
            "dates that are not ISO 8601, loaded as they are: 1",
            "dates that lose their digits below a millisecond: 1",
            "dates outside the years 0 to 9999, loaded as milliseconds: 2",
        ]
    );
}

#[test]
fn an_unknown_member_of_every_envelope_is_counted() {
    let options = ReadOptions { keeps_revisions: true, ..keyed(&[]) };
    for form in [
        r#"{"Item":{"id":{"S":"a"}}@}"#,
        r#"{"Items":[]@,"ScannedCount":0} {"Items":[{"id":{"S":"a"}}],"Count":1}"#,
        r#"{"_id":"a","at":{"$date":{"$numberLong":"1"@}}}"#,
        r#"{"_id":"a","b":{"$binary":{"base64":"","subType":"00"@}}}"#,
        r#"{"total_rows":1@,"rows":[{"id":"a","key":"a","doc":#}]}"#,
        r#"{"total_rows":1,"rows":[{"id":"a","key":"a","doc":#@}]}"#,
        r#"{"seq":1,"id":"a","changes":[{"rev":"1-x"}],"doc":#} {"last_seq":1@}"#,
        r#"{"results":[{"id":"a","docs":[{"ok":#}]@}]}"#,
        r#"{"results":[{"id":"a","docs":[{"ok":#@}]}]}"#,
        r#"{"name":"@cloudant/couchbackup","version":"2.11.0","mode":"full"@} [#]"#,
        r#"{"version":"1.2.6","start_time":"","db_info":{}} {"docs":[#]@} {"seq":1}"#,
        r#"{"_id":"a","_rev":"1-x","_attachments":{"t":{"data":"","contentType":"a/b"@}}}"#,
        r#"{"type":"FeatureCollection"@,"features":[{"type":"Feature","id":1,"geometry":null}]}"#,
        r#"{"key":"a","siblings":[{"value":1,"written_in":"us"@},{"value":2}]}"#,
    ] {
        let unknown = |member: &str| {
            let text = form.replace('#', r#"{"_id":"a","_rev":"1-x"}"#);
            let (before, after) = text.rsplit_once('@').unwrap();
            let (items, mut notes) =
                read_json([before, member, after].concat().as_bytes(), &options).unwrap();
            assert_eq!(items.len(), 1, "{form}");
            notes.retain(|note| note.starts_with("unknown"));
            notes
        };
        assert_eq!(unknown(""), [""; 0], "{form}");
        assert_eq!(unknown(r#","owner":1"#), ["unknown members, skipped (1): owner"], "{form}");
    }
}

#[test]
fn a_note_counts_all_unknown_members_and_names_the_first() {
    let line = |nth| format!(r#"{{"Item":{{"id":{{"N":"{nth}"}}}},"all":0,"m{nth}":0}}"#);
    let lines: Vec<_> = (0..12).map(line).collect();
    assert_eq!(
        notes(&lines.concat())[1],
        "unknown members, skipped (24): all, m0, m1, m2, m3, m4, m5, m6, m7, m8, …"
    );
}

#[test]
fn an_attribute_named_item_is_no_envelope() {
    assert_eq!(
        loaded(r#"[{"id":{"S":"a"},"Item":{"M":{"S":{"S":"x"}}}}]"#),
        r#"a={"Item":{"S":"x"}}"#
    );
}

#[test]
fn every_type_of_dynamodb_is_unwrapped_in_every_form() {
    let digits = "9".repeat(38);
    let item = r#"{"id":{"S":"a"},"n":{"N":"DIGITS"},"m":{"M":{"S":{"M":{}}}},"l":{"L":[{"B":"aGk="},
        {"BOOL":false},{"NULL":true},{"SS":["x"]},{"NS":["1.50"]},{"BS":["eA=="]},{"L":[]}]}}"#;
    let item = item.replace("DIGITS", &digits);
    let plain = r#"a={"n":DIGITS,"m":{"S":{}},"l":["aGk=",false,null,["x"],[1.50],["eA=="],[]]}"#;
    for form in [r#"{"Item":@}"#, r#"{"Count":1,"Items":[@]}"#, "[@]"] {
        for key in [&[][..], &["id"], &["/id/S"], &["/Item/id/S"]] {
            let text = form.replace('@', &item);
            assert_eq!(shown(&text, &keyed(key)), plain.replace("DIGITS", &digits));
        }
    }
}

#[test]
fn a_sort_key_joins_the_partition_key() {
    let scan = r#"{"Items":[{"u":{"S":"a"},"t":{"N":"1"}},{"u":{"S":"a"},"t":{"N":"2"}}]}"#;
    assert!(loaded(scan).ends_with("the attributes are: u, t"));
    assert!(shown(scan, &keyed(&["u"])).ends_with("--key PARTITION --key SORT"));
    assert_eq!(shown(scan, &keyed(&["u", "t"])), r#"a/1={"u":"a","t":1} a/2={"u":"a","t":2}"#);
    assert_eq!(
        notes(r#"{"Items":[{"SK":{"N":"1"},"PK":{"S":"a"}}],"NextToken":"x"}"#),
        [
            "read as DynamoDB's JSON, with the keys from PK and SK",
            "the records are in \"Items\"; not loaded: NextToken",
            "the file may hold only part of the data: its last page has \"NextToken\"",
        ]
    );
}

#[test]
fn every_dump_of_couchdb_gives_its_documents() {
    let document = r#"{"docs":[1],"_id":"a","_rev":"1-x"}"#;
    for form in [
        "#",
        r#"{"total_rows":1,"rows":[{"key":"b","error":"not_found"},{"id":"a","key":"a","doc":#}]}"#,
        r#"{"docs":[#,{"_id":"_local/c","_rev":"0-1"}]}"#,
        r#"{"results":[{"seq":1,"id":"a","changes":[{"rev":"1-x"}],"doc":#}],"last_seq":1}"#,
        r#"{"seq":1,"id":"a","changes":[{"rev":"1-x"}],"doc":#} {"last_seq":1,"pending":0}"#,
        r#"{"results":[{"id":"a","docs":[{"ok":#}]}]}"#,
        r#"{"name":"@cloudant/couchbackup","version":"2.11.0","mode":"full"} [#] []"#,
        r#"{"version":"1.2.6","start_time":"","db_info":{}} {"docs":[#]} {"seq":1}"#,
    ] {
        let text = form.replace('#', document);
        assert_eq!(loaded(&text), r#"a={"docs":[1]}"#, "{form}");
        assert_eq!(with_revisions(&text), format!("a={document}"), "{form}");
    }
}

#[test]
fn a_table_without_revisions_gets_the_live_winners() {
    let dump = r#"{"_id":"a","_rev":"10-a","n":1} {"_id":"a","_rev":"9-z","n":2}
        {"_id":"a","_rev":"11-d","_deleted":true} {"_id":"_design/d","_rev":"1-x"} {"_id":"b","_rev":"1-x"}
        {"_id":"b","_rev":"2-y","_deleted":true,"_revisions":{"start":2,"ids":["y","x"]}}"#;
    assert_eq!(loaded(dump), r#"a={"n":1}"#);
    assert_eq!(
        notes(dump)[1..],
        [
            "deleted documents, skipped: 1",
            "replaced or deleted revisions, skipped: 2",
            "documents that lose their _rev, which only a `revisions` table keeps: 1",
            "design documents (1): _design/d",
            "losing revisions (1): a"
        ]
    );
    assert_eq!(with_revisions(dump).split(' ').count(), 6);
    let apart = format!(r#"{dump}{{"_id":"a","_rev":"11-e","_deleted":true}}"#);
    assert!(loaded(&apart).contains("appears twice"));
}

#[test]
fn an_attachment_in_a_buffer_of_node_becomes_base64() {
    let document = r#"{"_id":"a","_rev":"1-x","_attachments":{"t":{"data":@}}}"#;
    let dump = document.replace('@', r#"{"type":"Buffer","data":[104,105]}"#);
    assert_eq!(with_revisions(&dump), format!("a={}", document.replace('@', r#""aGk=""#)));
}

#[test]
fn an_attachment_keeps_its_type_in_both_spellings() {
    let document = r#"{"_id":"a","_rev":"1-x","_attachments":{"t":{@:"image/png","data":"aGk="}}}"#;
    let expected = document.replace('@', r#""content_type""#);
    for name in [r#""content_type""#, r#""encodedLength":9,"contentType""#] {
        let dump = document.replace('@', name);
        assert_eq!(with_revisions(&dump), format!("a={expected}"));
        assert_eq!(loaded(&dump), expected.replace(r#"{"_id":"a","_rev":"1-x","#, "a={"));
    }
}

#[test]
fn a_dump_without_its_content_is_refused() {
    for (text, cause) in [
        (r#"{"rows":[{"id":"a","key":"a","value":{"rev":"1-x"}}]}"#, "include_docs=true"),
        (r#"{"_id":"a","_rev":"1-x","_attachments":{"t":{"stub":true}}}"#, "attachments=true"),
        (r#"{"error":"unauthorized","reason":"No."}"#, "an error of CouchDB"),
        (r#"{"Metadata":{},"Keys":{"id":{"S":"a"}}}"#, "an incremental export"),
        (r#"{"type":"Point","coordinates":[1,2]}"#, "expected a GeoJSON feature"),
        (r#"{"type":"Feature","properties":{"name":"a"}}"#, "the properties are: name"),
    ] {
        assert!(with_revisions(text).contains(cause), "{}", with_revisions(text));
    }
}

#[test]
fn an_empty_export_has_no_items() {
    for text in [
        r#"{"total_rows":0,"offset":0,"rows":[]}"#,
        r#"{"Items":[],"Count":0,"ScannedCount":0}"#,
        r#"{"type":"FeatureCollection","features":[]}"#,
    ] {
        assert_eq!(loaded(text), "");
    }
}

#[test]
fn features_are_found_in_collections_and_sequences() {
    let feature = r#"{"id":7,"type":"Feature","properties":{"name":"a"},"geometry":null}"#;
    for form in ["#", "\x1e#\n", r#"{"features":[#],"name":"all","type":"FeatureCollection"}"#] {
        let text = form.replace('#', feature);
        assert_eq!(loaded(&text), feature.replace(r#"{"id":7,"#, "7={"));
        for key in ["name", "/properties/name"] {
            assert_eq!(shown(&text, &keyed(&[key])), format!("a={feature}"));
        }
    }
}
