//! CouchDB's clients read JSON as JavaScript does: numbers are doubles, and the last of two equal names counts.
//!
//! So their selectors and documents are parsed in that way, before the shared [`Selector`] sees them.

use serde_json::Value;
use tombolo_datatypes::{JsonText, Selector, Steps, TooCostly};

use crate::error::CouchError;

pub(crate) fn parse(json: &Value) -> Result<Selector, CouchError> {
    Selector::for_couchdb(JsonText::from_checked(&json.to_string()))
        .map_err(|error| CouchError::bad_request(format!("Selector error: {error}")))
}

/// Tests a document. It fails if that takes too many steps.
pub(crate) fn matches(selector: &Selector, document: &Value) -> Result<bool, CouchError> {
    let matches = selector.matches(&document.to_string(), &mut Steps::default());
    matches.map_err(|TooCostly { steps_max, place }| {
        let id = &document["_id"];
        CouchError::bad_request(format!(
            "The selector exceeds {steps_max} steps on document {id}, at {place}"
        ))
    })
}

/// Reads `bytes` as a selector and a document. Panics if both the selector and its negation match.
pub(crate) fn fuzz(bytes: &[u8]) {
    if let Ok((json, document)) = serde_json::from_slice::<(Value, Value)>(bytes)
        && let Ok(selector) = parse(&serde_json::json!({"$and": [json]}))
        && let Ok(negation) = parse(&serde_json::json!({"$not": json}))
        && matches(&selector, &document) == Ok(true)
    {
        assert_ne!(matches(&negation, &document), Ok(true));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_costly_selector_names_the_document() {
        let selector = parse(&json!({"text": {"$regex": "a{500}b"}})).unwrap();
        let error = matches(&selector, &json!({"_id": "long", "text": "a".repeat(1 << 20)}));
        assert_eq!(
            error.unwrap_err().reason,
            r#"The selector exceeds 20000000 steps on document "long", at "/text/$regex""#
        );
    }
}
