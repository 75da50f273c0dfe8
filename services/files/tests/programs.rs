//! These tests read the files that other stores' own programs wrote. `programs/README.md` has their commands.
#![expect(clippy::unwrap_used, reason = "what fails fails the test, and says where")]

use std::path::Path;

use indicatif::ProgressBar;
use serde_json::{Value, json};
use tombolo_files::{ItemFile, NamedFileError, ReadOptions, UnsupportedFormat};

/// Returns the items as `KEY=VALUE`. The load must know every member of the file.
fn load(name: &str, options: ReadOptions) -> Result<Vec<String>, NamedFileError> {
    let file = ItemFile::open(&Path::new("tests/programs").join(name), options, |_| {
        ProgressBar::hidden()
    })?;
    let mut items = file.items()?;
    let mut shown = Vec::new();
    while let Some(item) = items.next_item()? {
        shown.push(format!("{}={}", item.key, item.content.member().1.as_str()));
    }
    let notes = items.notes();
    assert!(notes.iter().all(|note| !note.contains("unknown")), "{name}: {notes:?}");
    Ok(shown)
}

fn items(name: &str) -> Vec<String> {
    load(name, ReadOptions::default()).unwrap()
}

fn keyed(name: &str, key: &str) -> Vec<String> {
    load(name, ReadOptions { key: vec![key.to_owned()], ..ReadOptions::default() }).unwrap()
}

#[test]
fn every_export_of_mongodb_gives_the_same_items() {
    for name in [
        "mongoexport-relaxed.json",
        "mongoexport-canonical.json",
        "mongoexport-array.json",
        "bsondump.json",
    ] {
        assert_eq!(
            items(name),
            [
                r#"65a1b2c3d4e5f60718293a41={"at":-62198755200000}"#,
                r#"moon={"at":"1969-07-20T20:17:40.000Z"}"#,
                r#"second={"at":"2024-01-02T03:04:05.000Z","total":19.90,"n":9007199254740993,"city":"Tromsø"}"#,
                r#"fraction={"at":"2024-01-02T03:04:05.120Z","bytes":"aGk=","tags":[1,2.5,null]}"#,
                r#"7={"at":{"$date":253402300800000}}"#,
            ],
            "{name}"
        );
    }
}

#[test]
fn a_scan_and_a_query_of_dynamodb_give_the_same_items() {
    for name in ["aws-scan.json", "aws-query.json"] {
        assert_eq!(
            items(name),
            [
                r#"ann/1={"pk":"ann","sk":1,"total":12345678901234567890.5,"tags":["a","b"],"bytes":"aGk="}"#,
                r#"ann/2={"pk":"ann","sk":2,"more":{"list":[true,null,"Tromsø"]}}"#,
            ],
            "{name}"
        );
    }
}

#[test]
fn every_dump_of_couchdb_keeps_its_revisions_and_the_types_of_attachments() {
    let all = &["1-c", "1-d", "2-b", "2-f"][..];
    for (name, expected) in [
        ("couchbackup.txt", all),
        ("pouchdb-stream.txt", all),
        ("couchdb-bulk-get.json", all),
        ("couchdb-changes.json", &all[1..]),
        ("couchdb-all-docs.json", &all[1..3]),
        ("couchbackup-shallow.txt", &all[1..3]),
    ] {
        let options = ReadOptions { keeps_revisions: true, ..ReadOptions::default() };
        let parse = |item: &String| serde_json::from_str(item.split_once('=').unwrap().1).unwrap();
        let documents: Vec<Value> = load(name, options).unwrap().iter().map(parse).collect();
        let mut revs: Vec<_> = documents.iter().map(|one| one["_rev"].as_str().unwrap()).collect();
        revs.sort_unstable();
        assert_eq!(revs, expected, "{name}");
        let may = documents.iter().find(|one| one["_id"] == "may").unwrap();
        for (file, content_type, data) in
            [("map.png", "image/png", "iVBORw=="), ("note.txt", "text/plain", "aGk=")]
        {
            let attachment = &may["_attachments"][file];
            let found = json!([attachment["content_type"], attachment["data"]]);
            assert_eq!(found, json!([content_type, data]), "{name}");
        }
    }
}

#[test]
fn a_plain_table_gets_the_winners_of_pouchdb_dump() {
    assert_eq!(
        items("pouchdb-dump.txt"),
        [r#"june={"city":"Bergen"}"#, r#"may={"city":"Tromsø"}"#]
    );
}

#[test]
fn a_collection_and_a_sequence_of_gdal_give_the_same_features() {
    let features = items("gdal.geojson");
    assert_eq!(features, items("gdal.geojsons"));
    assert_eq!(features.len(), 2);
    assert_eq!(
        features[1],
        r#"2={"type":"Feature","properties":{"id":2,"name":"Tromsø"},"geometry":{"type":"Point","coordinates":[18.5,69.25]}}"#
    );
}

#[test]
fn the_rows_of_sqlite_load_as_csv_tsv_and_json() {
    let first = r#"1={"name":"Tromsø, \"north\"","n":7.5}"#;
    let second = r#"2={"name":"007","n":""}"#;
    assert_eq!(keyed("sqlite.csv", "id"), [first, second]);
    assert_eq!(keyed("sqlite.tsv", "id"), [r#"1={"name":"Tromsø, north","n":7.5}"#, second]);
    assert_eq!(keyed("sqlite.json", "id"), [first, r#"2={"name":"007","n":null}"#]);
}

#[test]
fn a_dump_that_cannot_be_loaded_is_refused_by_its_name() {
    for (name, cause) in [
        ("mongodump.bson", UnsupportedFormat::Bson.to_string()),
        ("mongodump.archive.gz", UnsupportedFormat::MongoArchive.to_string()),
        ("mongodump.metadata.json", "the metadata of mongodump".to_owned()),
        ("mongosh.txt", UnsupportedFormat::MongoShell.to_string()),
        ("ion-binary.ion", UnsupportedFormat::Ion.to_string()),
        ("ion-text.ion", UnsupportedFormat::Ion.to_string()),
        ("couchbackup-stubs.txt", "couchbackup --attachments".to_owned()),
    ] {
        let options = ReadOptions { keeps_revisions: true, ..ReadOptions::default() };
        let refused = load(name, options).unwrap_err().to_string();
        assert!(refused.contains(&cause), "{refused}");
    }
}
