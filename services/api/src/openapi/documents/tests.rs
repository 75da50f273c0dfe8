//! These tests hold the committed documents to the generator.
//!
//! None reads the embedded copies, which are still the old ones in the run that rewrites the files.

use tombolo_generated::assert_file_current;

use super::{Calls, compact};
use crate::http::route::ListenerKind;
use crate::openapi::{generator, operations};

const FILES: [(ListenerKind, &str); 2] = [
    (ListenerKind::Api, "services/api/src/openapi/documents/api.json"),
    (ListenerKind::Admin, "services/api/src/openapi/documents/admin.json"),
];

/// Returns the text that the listener's file must have.
fn generated(listener: ListenerKind) -> String {
    serde_json::to_string_pretty(&generator::document(listener)).unwrap() + "\n"
}

#[test]
fn each_committed_document_is_generated() {
    for (listener, file) in FILES {
        assert_file_current(file, &generated(listener));
    }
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
    for operation in operations::all() {
        let found = calls.query_parameters(operation.route, operation.verb);
        assert_eq!(found, operation.query_parameters(), "{}", operation.id);
    }
}
