//! These tests parse documents, valid and invalid.

use serde_json::json;
use tombolo_datatypes::DraftAttachment;

use super::*;

fn parser() -> SubmissionParser {
    let limits =
        RevisionLimits { json_bytes_max: 100, attachments_bytes_max: 6, attachments_max: 2 };
    SubmissionParser::new(limits, RevisionMode::Edit)
}

fn refusal(document: &serde_json::Value) -> Option<&'static str> {
    parser().single(document.to_string().as_bytes()).err().map(|refusal| refusal.error)
}

#[test]
fn a_body_keeps_its_numbers_and_order_and_loses_its_special_members() {
    let text =
        br#"{"z":1.10, "\u005fid":"a","_conflicts":[],"a":{"_b":[1e999, 12345678901234567890123]},
        "_revisions":{"start":5,"ids":["e","d"]},"_deleted":true}"#;
    let Submission { id, ancestry, draft, .. } = parser().single(text).unwrap();
    assert_eq!(draft.json.as_str(), r#"{"z":1.10,"a":{"_b":[1e999,12345678901234567890123]}}"#);
    assert_eq!(id.as_deref(), Some("a"));
    assert!(draft.is_deleted);
    assert_eq!(ancestry, ["5-e".parse().unwrap(), "4-d".parse().unwrap()]);
}

#[test]
fn a_malformed_document_gets_couchdb_s_error() {
    for (document, error) in [
        (json!([]), "bad_request"),
        (json!({"_id": 1}), "illegal_docid"),
        (json!({"_rev": 1}), "bad_request"),
        (json!({"_other": 1}), "doc_validation"),
        (json!({"_revisions": {"start": 1, "ids": ["b", "a"]}}), "doc_validation"),
        (json!({"_revisions": {"start": 1, "ids": []}}), "doc_validation"),
        (json!({"_attachments": {"a": {}}}), "bad_request"),
        (json!({"_attachments": {"a": {"data": "?"}}}), "bad_request"),
        (json!({"_attachments": {"a": {"follows": true}}}), "bad_request"),
        (json!({"_attachments": {"a": {"data": "", "content_type": "a\r\nb: c"}}}), "bad_request"),
        (
            json!({"_attachments": {"a": {"data": "", "digest": "md5-AA=="}}}),
            "content_md5_mismatch",
        ),
    ] {
        assert_eq!(refusal(&document), Some(error), "{document}");
    }
}

#[test]
fn a_revision_s_body_and_attachments_are_limited() {
    let body = |length| refusal(&json!({"a": "x".repeat(length)}));
    assert_eq!(body(92), None);
    assert_eq!(body(93), Some("document_too_large"));
    let pair =
        |data| refusal(&json!({"_attachments": {"a": {"data": "AAAA"}, "b": {"data": data}}}));
    assert_eq!(pair("AAAA"), None);
    assert_eq!(pair("AAAAAA=="), Some("attachment_too_large"));
    let stub = json!({"stub": true});
    assert_eq!(
        refusal(&json!({"_attachments": {"a": stub, "b": stub, "c": stub}})),
        Some("document_too_large")
    );
    let name = |length| refusal(&json!({"_attachments": {"x".repeat(length): {"data": ""}}}));
    assert_eq!(name(1_024), None);
    assert_eq!(name(1_025), Some("bad_request"));
}

#[test]
fn a_bulk_is_limited_in_documents_and_references() {
    let bulk = |count| {
        SubmissionParser::split(&format!(r#"{{"docs":[{}]}}"#, vec!["{}"; count].join(",")).into())
    };
    let (submissions, _) = bulk(BULK_DOCUMENTS_MAX).unwrap();
    assert_eq!(submissions.len(), BULK_DOCUMENTS_MAX);
    assert_eq!(bulk(BULK_DOCUMENTS_MAX + 1).unwrap_err().error, "too_large");

    let mut parser = SubmissionParser { references: REFERENCES_MAX - 1, ..parser() };
    let document = br#"{"_revisions":{"start":1,"ids":["a"]}}"#;
    parser.single(document).unwrap();
    assert_eq!(parser.single(document).unwrap_err().error, "too_large");
}

#[test]
fn parts_follow_in_the_order_of_the_document() {
    let document = r#"{"_attachments":{"z":{"follows":true,"length":3},"a":{"follows":true}}}"#;
    let body = format!("--b\r\n\r\n{document}\r\n--b\r\n\r\nabc\r\n--b\r\n\r\nd\r\n--b--");
    let attachments = parser()
        .related(crate::multipart::parse(&body.into(), "b").unwrap())
        .unwrap()
        .draft
        .attachments;
    let DraftAttachment::Inline(first) = &attachments["z"] else { panic!("a stub") };
    assert_eq!(first.digest, "md5-kAFQmDzST7DWlj99KOF/cg==");
}
