//! Reduces an `OpenAPI` document to the facts that clients rely on.
//!
//! The subjects are operations, their responses by status, and named schemas. `name:type` gives a
//! type and `name=value` an allowed value. `name?` is optional in a request, and `name!` is always
//! in a response.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Facts;

/// A release refuses features that it lacks with this code. The code goes when they are added.
const MISSING_FEATURE: &str = "not_supported_yet";

#[derive(Clone, Copy, Debug)]
enum BodyDirection {
    Request,
    Response,
}

struct OpenApiReader<'a> {
    listener: &'a str,
    document: &'a Value,
    facts: &'a mut Facts,
    visited_schemas: BTreeSet<String>,
}

/// Adds the facts of one listener's document.
pub(super) fn read(listener: &str, document: &Value, facts: &mut Facts) {
    let mut reader = OpenApiReader { listener, document, facts, visited_schemas: BTreeSet::new() };
    for (path, methods) in members(&document["paths"]) {
        for (method, operation) in members(methods) {
            let subject = format!("{listener}.{}", text(&operation["operationId"]));
            reader.facts.add(&subject, format!("{}:{path}", method.to_uppercase()));
            reader.request(&subject, operation);
            for (status, response) in members(&operation["responses"]) {
                reader.response(&format!("{subject}.{status}"), resolve(document, response));
                reader.facts.add(&subject, status);
            }
        }
    }
}

impl OpenApiReader<'_> {
    fn request(&mut self, subject: &str, operation: &Value) {
        for parameter in elements(&operation["parameters"]) {
            let parameter = resolve(self.document, parameter);
            let name = format!("{}.{}", text(&parameter["in"]), text(&parameter["name"]));
            self.presence(subject, &name, parameter["required"] == true, BodyDirection::Request);
            self.schema(subject, &name, &parameter["schema"], BodyDirection::Request);
        }
        self.body(subject, &operation["requestBody"], BodyDirection::Request);
    }

    fn response(&mut self, subject: &str, response: &Value) {
        for (name, header) in members(&response["headers"]) {
            let header = resolve(self.document, header);
            self.facts.add(subject, name);
            self.presence(subject, name, header["required"] == true, BodyDirection::Response);
        }
        // A problem's description lists its codes as "`code`: title".
        for part in text(&response["description"]).split("; ") {
            if let Some((code, _)) = part.strip_prefix('`').and_then(|it| it.split_once("`: "))
                && code != MISSING_FEATURE
            {
                self.facts.add(subject, format!("code={code}"));
            }
        }
        self.body(subject, response, BodyDirection::Response);
    }

    fn body(&mut self, subject: &str, message: &Value, direction: BodyDirection) {
        for (media_type, content) in members(&message["content"]) {
            self.facts.add(subject, media_type);
            self.schema(subject, "body", &content["schema"], direction);
        }
    }

    fn presence(&mut self, subject: &str, name: &str, required: bool, direction: BodyDirection) {
        match (direction, required) {
            (BodyDirection::Request, false) => self.facts.add(subject, format!("{name}?")),
            (BodyDirection::Response, true) => self.facts.add(subject, format!("{name}!")),
            _ => {}
        }
    }

    fn schema(&mut self, subject: &str, name: &str, schema: &Value, direction: BodyDirection) {
        if let Some(reference) = schema["$ref"].as_str() {
            let title = reference.rsplit('/').next().unwrap();
            self.facts.add(subject, format!("{name}:{title}"));
            let named = format!("{}.{direction:?}.{title}", self.listener);
            if self.visited_schemas.insert(named.clone()) {
                self.schema(&named, "", resolve(self.document, schema), direction);
            }
        }
        for kind in elements(&schema["type"]) {
            self.facts.add(subject, format!("{name}:{}", text(kind)));
        }
        for value in elements(&schema["enum"]) {
            self.facts.add(subject, format!("{name}={}", text(value)));
        }
        for (field, inner) in members(&schema["properties"]) {
            let required = elements(&schema["required"]).iter().any(|it| it == field);
            let name = format!("{name}.{field}");
            self.facts.add(subject, &name);
            self.presence(subject, &name, required, direction);
            self.schema(subject, &name, inner, direction);
        }
        let alternatives = [("oneOf", ""), ("anyOf", ""), ("allOf", "")];
        let contents = [("items", "[]"), ("additionalProperties", ".*")];
        for (keyword, suffix) in alternatives.into_iter().chain(contents) {
            for inner in elements(&schema[keyword]) {
                self.schema(subject, &format!("{name}{suffix}"), inner, direction);
            }
        }
    }
}

/// Returns the component that `part` refers to, or else `part` itself.
fn resolve<'a>(document: &'a Value, part: &'a Value) -> &'a Value {
    part["$ref"].as_str().map_or(part, |reference| document.pointer(&reference[1..]).unwrap())
}

fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// A single value counts as a list of one.
fn elements(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(values) => values,
        single => std::slice::from_ref(single),
    }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
