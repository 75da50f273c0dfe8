//! These tests check that the document matches the code.

use std::collections::BTreeSet;

use tombolo_replication::request::ErrorCode;

use super::generator::document;
use super::{operations, problems};
use crate::http::route::{ListenerKind, Route, Verb};
use crate::http::vocabulary::PARAMETERS;

/// Returns a path of `route` with its variables filled in.
fn sample(route: Route) -> String {
    route.template().replace(['{', '}'], "")
}

#[test]
fn exactly_the_served_routes_and_methods_are_documented() {
    for listener in [ListenerKind::Api, ListenerKind::Admin] {
        let document = document(listener);
        let mut served = BTreeSet::new();
        for route in Route::ALL {
            let path = sample(route);
            let Some(route) = Route::parse(&path, listener) else { continue };
            for verb in Verb::ALL.into_iter().filter(|verb| route.rule(*verb).is_some()) {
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

/// Extracts the codes from the error table's source. Each needs a sample and an operation that returns it.
fn codes_in_the_table() -> BTreeSet<String> {
    let source = include_str!("../problem/table.rs");
    let code = source.split("#[cfg(test)]").next().unwrap_or_default();
    let literals = code.split('"').skip(1).step_by(2);
    let all = literals.chain(ErrorCode::ALL.iter().map(|code| code.name()));
    // No call is meant to get the fallback code.
    let is_code = |text: &&str| {
        text.bytes().all(|b| b.is_ascii_lowercase() || b == b'_') && !["", "refused"].contains(text)
    };
    all.filter(is_code).map(str::to_owned).collect()
}

#[test]
fn every_code_is_documented_and_refuses_something() {
    let table = codes_in_the_table();
    assert!(table.len() > 30, "{table:?}");
    let sampled: BTreeSet<_> =
        problems::entries().iter().map(|entry| entry.code.to_owned()).collect();
    assert_eq!(sampled, table);

    let common =
        problems::ADMIN_CALL.iter().chain(problems::GUARDED_CALL).chain(problems::EVERY_CALL);
    let common =
        common.chain(problems::V1_CALL).chain(problems::DATA_CALL).chain(problems::PAGE_CALL);
    let refusing: BTreeSet<_> = Route::ALL
        .into_iter()
        .flat_map(operations::for_route)
        .flat_map(|operation| operation.problems.iter().copied().flatten())
        .chain(common)
        // These belong to no operation. The document's introduction describes them.
        .chain(&["no_such_route", "method_not_allowed", "path_too_long"])
        .map(|code| (*code).to_owned())
        .collect();
    assert_eq!(refusing, table);
}

#[test]
fn every_parameter_that_is_documented_is_a_word_of_the_contract() {
    let mut documented = BTreeSet::new();
    for route in Route::ALL {
        for operation in operations::for_route(route) {
            let read = operation.query_parameters();
            for name in &read {
                assert!(PARAMETERS.contains(name), "{}: {name}", operation.id);
            }
            assert!(read.contains(&"session"), "{}", operation.id);
            documented.extend(read);
        }
    }
    let undocumented: Vec<_> =
        PARAMETERS.iter().filter(|name| !documented.contains(*name)).collect();
    assert!(undocumented.is_empty(), "{undocumented:?}");
}

#[test]
fn referenced_schemas_exist_and_ids_are_unique() {
    for listener in [ListenerKind::Api, ListenerKind::Admin] {
        let text = serde_json::to_string(&document(listener)).unwrap();
        let document: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(document["openapi"], "3.1.0");
        let schemas = document["components"]["schemas"].as_object().unwrap();
        for named in text.split("\"#/components/schemas/").skip(1) {
            let name = named.split('"').next().unwrap();
            assert!(schemas.contains_key(name), "{name}");
        }
        let tags = document["tags"].as_array().unwrap();
        for route in Route::ALL {
            for operation in operations::for_route(route) {
                assert!(tags.iter().any(|tag| tag["name"] == operation.tag), "{}", operation.id);
            }
        }
        let ids: Vec<_> = text.split("\"operationId\":\"").skip(1).collect();
        let distinct: BTreeSet<_> = ids.iter().map(|id| id.split('"').next()).collect();
        assert_eq!(ids.len(), distinct.len());
    }
}
