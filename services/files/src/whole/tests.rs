//! Tests the frame of a file, and the refusals of lines.

use tombolo_datatypes::DataType;

use crate::whole::{ExportFileError, ExportReader, WholeLine};

const FILE: &str = include_str!("../../golden/revisions.ndjson");

fn count_lines(file: &str) -> Result<usize, ExportFileError> {
    let (mut reader, _) = ExportReader::open(file.as_bytes())?;
    let mut count = 0;
    while reader.next_line()?.is_some() {
        count += 1;
    }
    Ok(count)
}

#[test]
fn a_file_that_is_cut_anywhere_is_truncated() {
    let file = FILE.trim_end();
    assert_eq!(count_lines(file).unwrap(), 3);
    assert_eq!(count_lines(&FILE.replace('\n', "\r\n\n")).unwrap(), 3);
    for end in 0..file.len() {
        assert!(matches!(count_lines(&file[..end]), Err(ExportFileError::Truncated)), "{end}");
    }
}

#[test]
fn a_missing_line_a_second_export_and_a_later_version_are_refused() {
    let shorter = FILE.replace(FILE.lines().nth(2).unwrap(), "");
    assert!(matches!(count_lines(&shorter), Err(ExportFileError::Count { found: 2 })));
    assert!(matches!(count_lines(&FILE.repeat(2)), Err(ExportFileError::AfterEnd)));
    assert!(matches!(count_lines("{\"tombolo_export\":2}\n"), Err(ExportFileError::Version(2))));
}

#[test]
fn a_faulty_line_is_refused_with_its_cause() {
    let redis = |kind, elements| {
        format!(r#"{{"key":"k","redis":{{"type":"{kind}","offset":0,"elements":{elements}}}}}"#)
    };
    let revision = |old, new| FILE.lines().nth(2).unwrap().replace(old, new);
    let line = |members| format!(r#"{{"key":"k",{members}}}"#);
    for (data_type, text, cause) in [
        (DataType::Redis, redis("graph", r#"["a"]"#), "`type` must be"),
        (DataType::Redis, redis("stream", r#"["e a1-a0","1:f9:v"]"#), "no entry"),
        (DataType::Redis, redis("stream", r#"["e a10-a0","1:f1:v"]"#), "no entry"),
        (DataType::Redis, redis("hash", r#"["a"]"#), "needs pairs"),
        (DataType::Redis, redis("set", "[]"), "is empty"),
        (DataType::Redis, redis("bitmap", r#"["0"]"#), "needs pairs"),
        (DataType::Redis, redis("bitmap", r#"["1","a"]"#), "multiples of 128"),
        (DataType::Redis, redis("bitmap", r#"["0",""]"#), "1 to 128 bytes"),
        (DataType::Redis, redis("bitmap", r#"["128","a","0","a"]"#), "must ascend"),
        (DataType::Redis, redis("bitmap", r#"["536870912","a"]"#), "must ascend"),
        (DataType::Redis, redis("bitmap", r#"["18446744073709551488","a"]"#), "must ascend"),
        (DataType::Redis, redis("zset", r#"["a","NaN"]"#), "no number"),
        (DataType::Redis, redis("string", r#"["a","b"]"#), "only one"),
        (DataType::Redis, redis("list", r#"[{"base64":"!"}]"#), "invalid base64"),
        (DataType::Revisions, revision("\"YQ==", "\"Yg=="), "digest"),
        (DataType::Revisions, revision("2-b", "3-b"), "consecutive"),
        (DataType::Revisions, revision("plain", r"\n"), "content type"),
        (DataType::Revisions, revision("\"f\"", "\"_f\""), "invalid name"),
        (DataType::Text, line(r#""yjs":"AQE=""#), "invalid Yjs update"),
        (DataType::Text, line(r#""value":"a""#), "does not fit"),
        (DataType::Counter, line(r#""value":1,"floor":0"#), "does not fit"),
        (DataType::Register, line(r#""value":1,"siblings":[1]"#), "needs one of"),
        (DataType::Register, line(r#""siblings":[]"#), "is empty"),
        (DataType::Register, line(r#""value":1,"ttl":1"#), "unknown field"),
    ] {
        let error = WholeLine::parse(&text, data_type).unwrap_err().to_string();
        assert!(error.contains(cause), "{text}: {error}");
    }
}
