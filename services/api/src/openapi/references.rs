//! Most calls have the same headers and errors. This module moves each repeated one into the document's
//! `components`, and leaves a `$ref` wherever it stood.
//!
//! A component has its header's name or its status's reason, such as `Unauthorized`. If that name has several
//! definitions, each adds the first call that uses it, as in `BadRequest.put_item`.

use std::collections::BTreeMap;
use std::mem;

use actix_web::http::StatusCode;
use serde::Serialize;
use utoipa::openapi::header::Header;
use utoipa::openapi::path::{Operation, Parameter, ParameterIn};
use utoipa::openapi::{OpenApi, Paths, Ref, RefOr, Response};

/// A place where a call defines a header or a response.
struct Definition<'a, T> {
    name: String,
    operation_id: String,
    place: &'a mut RefOr<T>,
}

/// Makes `document` say each header and each response once.
pub(super) fn replace_repetitions(document: &mut OpenApi) {
    let paths = &mut document.paths;
    let components = document.components.get_or_insert_default();
    components.parameters = extract("parameters", request_headers(paths));
    // Responses hold headers, so the headers go first.
    components.headers = extract("headers", response_headers(paths));
    components.responses = extract("responses", responses(paths));
}

/// Returns the repeated definitions by their names in `section` of the components, and refers to them there.
fn extract<T: Serialize>(
    section: &str,
    definitions: Vec<Definition<'_, T>>,
) -> BTreeMap<String, RefOr<T>> {
    let mut by_name_and_text = BTreeMap::<String, BTreeMap<String, Vec<_>>>::new();
    for definition in definitions {
        let text = serde_json::to_string(&definition.place).unwrap();
        let by_text = by_name_and_text.entry(definition.name.clone()).or_default();
        by_text.entry(text).or_default().push(definition);
    }
    let mut components = BTreeMap::new();
    for (name, by_text) in by_name_and_text {
        let is_ambiguous = by_text.len() > 1;
        for equals in by_text.into_values().filter(|equals| equals.len() > 1) {
            let first_call = &equals[0].operation_id;
            let component =
                if is_ambiguous { format!("{name}.{first_call}") } else { name.clone() };
            for definition in equals {
                let reference = Ref::new(format!("#/components/{section}/{component}"));
                let defined = mem::replace(definition.place, RefOr::Ref(reference));
                components.insert(component.clone(), defined);
            }
        }
    }
    components
}

fn request_headers(paths: &mut Paths) -> Vec<Definition<'_, Parameter>> {
    let mut definitions = Vec::new();
    for (operation_id, operation) in operations(paths) {
        for place in operation.parameters.iter_mut().flatten() {
            if let RefOr::T(parameter) = place
                && parameter.parameter_in == ParameterIn::Header
            {
                let name = parameter.name.clone();
                definitions.push(Definition { name, operation_id: operation_id.clone(), place });
            }
        }
    }
    definitions
}

fn response_headers(paths: &mut Paths) -> Vec<Definition<'_, Header>> {
    let mut definitions = Vec::new();
    for Definition { operation_id, place, .. } in responses(paths) {
        let RefOr::T(response) = place else { continue };
        for (name, place) in &mut response.headers {
            let name = name.clone();
            definitions.push(Definition { name, operation_id: operation_id.clone(), place });
        }
    }
    definitions
}

fn responses(paths: &mut Paths) -> Vec<Definition<'_, Response>> {
    let mut definitions = Vec::new();
    for (operation_id, operation) in operations(paths) {
        for (status, place) in &mut operation.responses.responses {
            let status: StatusCode = status.parse().unwrap();
            let name = status.canonical_reason().unwrap().replace(' ', "");
            definitions.push(Definition { name, operation_id: operation_id.clone(), place });
        }
    }
    definitions
}

/// Returns each operation with its id.
fn operations(paths: &mut Paths) -> impl Iterator<Item = (String, &mut Operation)> {
    let methods = paths.paths.values_mut().flat_map(|item| {
        [&mut item.get, &mut item.put, &mut item.patch, &mut item.delete, &mut item.post]
    });
    methods.flatten().map(|operation| (operation.operation_id.clone().unwrap(), operation))
}
