//! These tests check that the document matches the code.

use std::collections::BTreeSet;

use serde_json::{Map, Value};
use tombolo_replication::request::ErrorCode as Code;

use super::generator::document;
use super::operations;
use crate::http::route::{ListenerKind, Route, Verb};
use crate::http::vocabulary::PARAMETERS;

#[test]
fn exactly_the_served_routes_and_methods_are_documented() {
    for listener in [ListenerKind::Api, ListenerKind::Admin] {
        let document = document(listener);
        let mut served = BTreeSet::new();
        for route in Route::ALL.into_iter().filter(|route| listener.serves(*route)) {
            for verb in route.verbs() {
                served.insert((route.template(), verb.name()));
            }
        }
        let mut documented = BTreeSet::new();
        for (path, item) in &document.paths.paths {
            let of = |verb: &Verb| match verb {
                Verb::Get => &item.get,
                Verb::Put => &item.put,
                Verb::Patch => &item.patch,
                Verb::Delete => &item.delete,
                Verb::Post => &item.post,
            };
            let verbs = Verb::ALL.iter().filter(|verb| of(verb).is_some());
            documented.extend(verbs.map(|verb| (path.as_str(), verb.name())));
            assert!(Verb::ALL.iter().any(|verb| of(verb).is_some()), "{path} takes nothing");
        }
        assert_eq!(documented, served, "{listener:?}");
    }
}

#[test]
fn every_code_is_documented() {
    let document = serde_json::to_value(document(ListenerKind::Admin)).unwrap();
    let calls = format!("{}{}", document["paths"], document["components"]["responses"]);
    let introduction = document["info"]["description"].to_string();
    for &code in Code::ALL {
        let is_general = matches!(
            code,
            Code::NoSuchRoute
                | Code::MethodNotAllowed
                | Code::PathTooLong
                | Code::HeadTimeout
                | Code::OutsideSpace
        );
        assert!(!is_general || introduction.contains(code.name()), "{code:?}");
        // No call is meant to get the fallback code.
        let has_no_call = is_general || code == Code::Refused;
        let is_listed = calls.contains(&format!("`{}`: {}", code.name(), code.title()));
        assert_eq!(is_listed, !has_no_call, "list {code:?} among the problems of its calls");
    }
}

#[test]
fn every_parameter_that_is_documented_is_a_word_of_the_contract() {
    let mut documented = BTreeSet::new();
    for operation in operations::all() {
        let read = operation.query_parameters();
        for name in &read {
            assert!(PARAMETERS.contains(name), "{}: {name}", operation.id);
        }
        assert!(read.contains(&"session"), "{}", operation.id);
        documented.extend(read);
    }
    let undocumented: Vec<_> =
        PARAMETERS.iter().filter(|name| !documented.contains(*name)).collect();
    assert!(undocumented.is_empty(), "{undocumented:?}");
}

#[test]
fn references_resolve_and_ids_are_unique() {
    for listener in [ListenerKind::Api, ListenerKind::Admin] {
        let text = serde_json::to_string(&document(listener)).unwrap();
        let document: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(document["openapi"], "3.1.0");
        for reference in text.split(r##""$ref":"#"##).skip(1) {
            let pointer = reference.split('"').next().unwrap();
            assert!(document.pointer(pointer).is_some(), "{pointer}");
        }
        let tags = document["tags"].as_array().unwrap();
        for operation in operations::all() {
            assert!(tags.iter().any(|tag| tag["name"] == operation.tag), "{}", operation.id);
            assert!(
                !operation.summary.is_empty() && !operation.replies.is_empty(),
                "{}",
                operation.id
            );
        }
        let ids: Vec<_> = text.split("\"operationId\":\"").skip(1).collect();
        let distinct: BTreeSet<_> = ids.iter().map(|id| id.split('"').next()).collect();
        assert_eq!(ids.len(), distinct.len());
    }
}

#[test]
fn each_header_and_each_response_is_defined_once() {
    for listener in [ListenerKind::Api, ListenerKind::Admin] {
        let document = serde_json::to_value(document(listener)).unwrap();
        let components = &document["components"];
        let mut responses: Vec<_> = values(&components["responses"]).collect();
        let mut headers: Vec<_> = values(&components["headers"]).collect();
        headers.extend(values(&components["parameters"]));
        for operation in values(&document["paths"]).flat_map(values) {
            responses.extend(values(&operation["responses"]));
            let parameters = operation["parameters"].as_array().unwrap();
            headers.extend(parameters.iter().filter(|parameter| parameter["in"] == "header"));
        }
        headers.extend(responses.iter().flat_map(|response| values(&response["headers"])));
        let mut seen = BTreeSet::new();
        for defined in headers.into_iter().chain(responses).filter(|it| it.get("$ref").is_none()) {
            assert!(seen.insert(defined.to_string()), "{listener:?} repeats {defined}");
        }
    }
}

fn values(object: &Value) -> impl Iterator<Item = &Value> {
    object.as_object().into_iter().flat_map(Map::values)
}
