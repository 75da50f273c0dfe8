//! Tests format detection and arbitrary file contents.

use proptest::prelude::*;

use super::*;

const OPTIONS: ReadOptions = ReadOptions {
    key: Vec::new(),
    format: None,
    keeps_revisions: false,
    encoding: None,
    cells: Cells::Inferred,
    quoting: Quoting::Assumed,
};

/// Loads a file with this name. Returns its items and any error.
fn read(name: &str, bytes: &[u8], options: ReadOptions) -> (Vec<String>, Option<String>) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(name);
    std::fs::write(&file, bytes).unwrap();
    let source = ItemFile::open(&file, options, |_| ProgressBar::hidden()).unwrap();
    let message = |failure: NamedFileError| {
        let message = failure.to_string();
        message.split_once(": ").map(|(_, rest)| rest.to_owned())
    };
    let mut read = Vec::new();
    let mut items = match source.items() {
        Ok(items) => items,
        Err(failure) => return (read, message(failure)),
    };
    loop {
        match items.next_item() {
            Ok(Some(item)) => read.push(item.to_json().as_str().to_owned()),
            Ok(None) => return (read, None),
            Err(failure) => return (read, message(failure)),
        }
    }
}

#[test]
fn json_and_tables_are_told_apart_by_how_they_begin() {
    let a = r#"{"key":"a","value":1}"#;
    for text in [a, "key,value\na,1\n", "\n\n[{\"key\":\"a\",\"value\":1}]", "{\"a\":1}"] {
        assert_eq!(read("items", text.as_bytes(), OPTIONS), (vec![a.to_owned()], None), "{text}");
        let utf_16: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        assert_eq!(read("items", &utf_16, OPTIONS), (vec![a.to_owned()], None), "{text}");
    }
    assert_eq!(read("items", b"", OPTIONS), (Vec::new(), None));
    let comment = read("items.json", b"// mine\n[]", OPTIONS).1.unwrap();
    assert_eq!(comment, "line 1, column 1: JSON does not allow comments");
}

#[test]
fn a_title_in_brackets_does_not_make_a_table_json() {
    let a = vec![r#"{"key":"a","value":1}"#.to_owned()];
    for text in ["[Draft] Stock\nkey,value\na,1\n", r#"[ {"key":"a","value":1}]"#] {
        assert_eq!(read("stock.CSV", text.as_bytes(), OPTIONS), (a.clone(), None), "{text}");
    }
}

#[test]
fn a_bare_number_in_the_last_row_types_the_first() {
    let rows: Vec<_> = (0..10_000).map(|nth| format!("\"k{nth}\",\"{nth}\"\n")).collect();
    let text = format!("key,value\n{}\"last\",1\n", rows.concat());
    let (items, refused) = read("items", text.as_bytes(), OPTIONS);
    assert_eq!((items.len(), refused), (10_001, None));
    assert!(items[..10_000].iter().all(|item| item.ends_with("\"}")));
    assert_eq!(items[10_000], r#"{"key":"last","value":1}"#);
}

#[test]
fn a_named_code_page_is_decoded() {
    let bytes = b"id;name\n1;Andr\xe9\n";
    let options = ReadOptions {
        key: vec!["id".to_owned()],
        encoding: Encoding::for_label(b"windows-1252"),
        ..OPTIONS
    };
    let andre = r#"{"key":"1","value":{"name":"André"}}"#;
    assert_eq!(read("names.csv", bytes, options), (vec![andre.to_owned()], None));
    let refused = read("names.csv", bytes, ReadOptions { key: vec!["id".to_owned()], ..OPTIONS }).1;
    assert!(refused.unwrap().starts_with("line 2, column 7: the text is not valid UTF-8"));
}

#[test]
fn a_file_is_read_from_its_beginning_each_time() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("items");
    std::fs::write(&file, "{\"a\":1,\"b\":2}").unwrap();
    let source = ItemFile::open(&file, OPTIONS, |_| ProgressBar::hidden()).unwrap();
    for _ in 0..2 {
        let mut items = source.items().unwrap();
        assert_eq!(items.next_item().unwrap().unwrap().key, "a");
    }
}

fn gzip(text: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut encoder = flate2::read::GzEncoder::new(text.as_bytes(), flate2::Compression::fast());
    encoder.read_to_end(&mut bytes).unwrap();
    bytes
}

#[test]
fn all_members_of_a_gzip_file_are_read() {
    let bytes = [gzip("[Draft]\nid,value\na,"), gzip(""), gzip("1\n")].concat();
    let options = ReadOptions { key: vec!["/id".to_owned()], ..OPTIONS };
    let a = vec![r#"{"key":"a","value":1}"#.to_owned()];
    assert_eq!(read("stock.csv.GZ", &bytes, options), (a, None));
}

#[test]
fn gzip_that_is_cut_off_or_damaged_is_refused() {
    let whole = gzip("{\"a\":1}");
    let mut wrong_checksum = whole.clone();
    wrong_checksum[whole.len() - 5] ^= 1;
    for bytes in (2..whole.len()).map(|end| &whole[..end]).chain([&wrong_checksum[..]]) {
        let refused = read("items", bytes, OPTIONS).1.unwrap();
        assert!(refused.contains("the gzip data is cut off or damaged"), "{refused}");
    }
}

#[test]
fn a_dump_that_no_load_reads_is_refused_by_its_name() {
    let late = format!(
        "{}{{\"_id\":2,\"n\":[NumberLong(5)]}}",
        "{\"_id\":1}".to_owned() + &" ".repeat(BUFFER_BYTES)
    );
    for (text, format) in [
        ("$ion_1_0 {Item:{id:\"a\",n:1.}}\n", UnsupportedFormat::Ion),
        ("{ Item: { id: \"a\" } }", UnsupportedFormat::Ion),
        ("{ \"_id\" : ObjectId(\"65a1\"), \"n\" : 1 }\n", UnsupportedFormat::MongoShell),
        ("[{\"_id\":1,\"at\":new Date(5)}]", UnsupportedFormat::MongoShell),
        ("[\n  { _id: 'a' }\n]", UnsupportedFormat::MongoShell),
        ("{ n: Long('5') }", UnsupportedFormat::MongoShell),
        (
            "MongoDB shell version v4.4.29\n{ \"_id\" : 1, \"n\" : 2 }\n",
            UnsupportedFormat::MongoShell,
        ),
        ("shop> db.a.find()\n[ { _id: ObjectId('65a1'), n: 1 } ]\n", UnsupportedFormat::MongoShell),
        (&late, UnsupportedFormat::MongoShell),
    ] {
        let utf_16 = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes().to_vec(), gzip(text), utf_16] {
            for name in ["dump", "dump.json"] {
                let refused = read(name, &bytes, OPTIONS).1.unwrap();
                assert!(refused.ends_with(&format.to_string()), "{text:.60}: {refused}");
            }
        }
    }
}

#[test]
fn a_file_that_only_mentions_such_a_dump_keeps_its_own_fault() {
    for (text, fault) in [
        (r#"{"a":"id: ObjectId(1)","b":None}"#, "is not a JSON value"),
        ("{name:1}", "a field name needs double quotes"),
        ("_id,n\nObjectId(65a1),1\n", "the header has no column"),
        ("[\0\r\0\n\0x\0", "is not a JSON value"),
    ] {
        let refused = read("items", text.as_bytes(), OPTIONS).1.unwrap();
        assert!(refused.contains(fault), "{refused}");
    }
    assert_eq!(read("items", b"key,value\na,id: ObjectId(1)\n", OPTIONS).1, None);
}

proptest! {
    /// Every file is either read to its end or refused with a position.
    #[test]
    fn any_file_has_items_or_a_fault_with_its_place(
        parts in prop::collection::vec(prop_oneof![
            prop::sample::select(vec![
                &b"{\"key\":\"a\",\"value\":1}"[..], b"{\"items\":[", b"],\"next\":null}", b"key,value\n",
                b"a;b;key\r\n", b"\"", b"[", b"]", b"{", b"}", b",", b":", b"\\", b"\n", b"sep=;\n", b"\xFF\xFE",
                b"\xEF\xBB\xBF", b"\0", b"\"key\"", b"null", b"7",
            ]).prop_map(<[u8]>::to_vec),
            prop::collection::vec(any::<u8>(), 0..4),
        ], 0..12),
        has_name in any::<bool>(),
    ) {
        let name = if has_name { "items.json" } else { "items" };
        let (_, refused) = read(name, &parts.concat(), OPTIONS);
        if let Some(refused) = refused {
            prop_assert!(refused.starts_with("line "), "{}", refused);
        }
    }
}
