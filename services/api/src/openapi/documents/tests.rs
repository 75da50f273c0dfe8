//! These tests hold the committed documents to the generator.
//!
//! None reads the embedded copies, which are still the old ones in the run that rewrites the files.

use std::{env, fs};

use super::{Calls, compact};
use crate::http::route::{ListenerKind, RouteClass};
use crate::openapi::{generator, operations};

const FILES: [(ListenerKind, &str); 2] = [
    (ListenerKind::Api, "src/openapi/documents/api.json"),
    (ListenerKind::Admin, "src/openapi/documents/admin.json"),
];

/// Returns the text that the listener's file must have.
fn generated(listener: ListenerKind) -> String {
    serde_json::to_string_pretty(&generator::document(listener)).unwrap() + "\n"
}

/// Describes the first line in which the texts differ.
fn first_difference(committed: &str, generated: &str) -> Option<String> {
    let mut committed = committed.split('\n');
    let mut generated = generated.split('\n');
    let mut line = 1;
    loop {
        match (committed.next(), generated.next()) {
            (None, None) => return None,
            (old, new) if old == new => line += 1,
            (old, new) => {
                let [old, new] = [old, new].map(|text| text.unwrap_or("(end of file)"));
                return Some(format!("line {line}\n  committed: {old}\n  generated: {new}"));
            }
        }
    }
}

#[test]
fn the_committed_documents_are_up_to_date() {
    for (listener, path) in FILES {
        let generated = generated(listener);
        if env::var_os("TOMBOLO_WRITE_PAGE").is_some() {
            fs::write(path, &generated).unwrap();
        }
        let committed = fs::read_to_string(path).unwrap();
        if let Some(difference) = first_difference(&committed, &generated) {
            panic!(
                "services/api/{path} is out of date at {difference}\n\
                 To rewrite the documents, run: TOMBOLO_WRITE_PAGE=1 ops/check api"
            );
        }
    }
}

#[test]
fn the_first_difference_names_its_line_and_both_texts() {
    assert_eq!(first_difference("a\nb\n", "a\nb\n"), None);
    let changed = first_difference("a\nb\nc\n", "a\nx\ny\n");
    assert_eq!(changed.unwrap(), "line 2\n  committed: b\n  generated: x");
    let cut = first_difference("a", "a\nb");
    assert_eq!(cut.unwrap(), "line 2\n  committed: (end of file)\n  generated: b");
}

#[test]
fn compacting_a_document_drops_only_its_indentation() {
    for (listener, _) in FILES {
        let expected = serde_json::to_string(&generator::document(listener)).unwrap();
        let is_same = compact(&generated(listener)).as_str() == expected;
        assert!(is_same, "{listener:?}");
    }
}

#[test]
fn the_admin_document_has_the_query_parameters_of_every_call_in_order() {
    let document = generated(ListenerKind::Admin);
    let calls = Calls::parse(&document);
    for operation in RouteClass::ALL.into_iter().flat_map(operations::for_class) {
        let found = calls.query_parameters(operation.class, operation.verb);
        assert_eq!(found, operation.query_parameters(), "{}", operation.id);
    }
}
