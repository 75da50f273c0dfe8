//! This module parses an item's PATCH: one object whose operations are applied together.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{DataType, JsonText, Operation, Patch, PatchError};
use tombolo_replication::request::ErrorCode;

use crate::http::vocabulary::OPERATIONS;
use crate::problem::{Problem, excerpt};

/// The operation that takes a JSON merge patch. A data type that has it names its fields by paths.
const MERGE: &str = "merge";

/// Parses a JSON merge patch (RFC 7396).
pub(crate) fn parse_merge(text: &JsonText, data_type: DataType) -> Result<Operation, Problem> {
    if !data_type.operations().contains(&MERGE) {
        let operation = "JSON merge patch".to_owned();
        return Err(Problem::WrongOperation { data_type, operation });
    }
    operation(&Patch::from([(MERGE, text.as_str())]), data_type)
}

/// Parses an object of operations.
pub(crate) fn parse(text: &JsonText, data_type: DataType) -> Result<Operation, Problem> {
    if !text.as_str().starts_with('{') {
        return Err(bad("expected a JSON object"));
    }
    let members = serde_json::from_str(text.as_str());
    let members: BTreeMap<String, &RawValue> = members.map_err(|error| bad(format!("{error}")))?;
    if let Some(name) = members.keys().find(|name| !OPERATIONS.contains(&name.as_str())) {
        let known = OPERATIONS.join(", ");
        return Err(bad(format!("unknown operation {:?}; expected one of {known}", excerpt(name))));
    }
    if members.is_empty() {
        return Err(bad("no operation given"));
    }
    let wrong = |name: &str| Err(Problem::WrongOperation { data_type, operation: name.to_owned() });
    let fits = |name: &&String| data_type.operations().contains(&name.as_str());
    if let Some(name) = members.keys().find(|name| !fits(name)) {
        return wrong(name);
    }
    // A document's operations have the same names but take paths: `{"increment":{"/views":1}}`.
    let has_paths = |(name, operand): &(&String, &&RawValue)| {
        let is_shared = ["increment", "add", "remove"].contains(&name.as_str());
        is_shared && operand.get().starts_with('{')
    };
    if !data_type.operations().contains(&MERGE)
        && let Some((name, _)) = members.iter().find(has_paths)
    {
        return wrong(name);
    }
    let patch = members.iter().map(|(name, operand)| (name.as_str(), operand.get())).collect_few();
    operation(&patch, data_type)
}

fn operation(patch: &Patch<'_>, data_type: DataType) -> Result<Operation, Problem> {
    data_type.parse_patch(patch).map_err(|error| match error {
        PatchError::NumberTooLarge => Problem::NumberTooLarge,
        PatchError::BadPointer(error) => Problem::coded(ErrorCode::BadPointer, error.to_string()),
        error => bad(error.to_string()),
    })
}

fn bad(detail: impl Into<String>) -> Problem {
    Problem::BadPatch { detail: detail.into() }
}

#[cfg(test)]
mod tests {
    use tombolo_datatypes::Element;

    use super::*;

    fn parsed(text: &str, data_type: DataType) -> Result<Operation, &'static str> {
        let text = JsonText::parse(text.as_bytes()).unwrap();
        parse(&text, data_type).map_err(|problem| problem.entry().code)
    }

    #[test]
    fn increment_and_decrement_are_summed() {
        for (text, by) in [
            (r#"{"increment":3}"#, 3),
            (r#"{"decrement":2}"#, -2),
            (r#"{"increment":-3}"#, -3),
            (r#"{"increment":5,"decrement":7}"#, -2),
            (r#"{"increment":-0}"#, 0),
            (r#"{"increment":9007199254740991}"#, 9_007_199_254_740_991),
        ] {
            assert_eq!(parsed(text, DataType::Counter), Ok(Operation::Increment(by)), "{text}");
        }
    }

    #[test]
    fn non_integers_are_bad_and_huge_integers_overflow() {
        for text in [
            r#"{"increment":1.5}"#,
            r#"{"increment":3.0}"#,
            r#"{"increment":1e3}"#,
            r#"{"increment":"3"}"#,
            r#"{"increment":null}"#,
            r#"{"increment":[1]}"#,
            r#"{"raise":1}"#,
            r#"{"increment":1,"raise":1}"#,
            "{}",
            "[]",
            "3",
        ] {
            assert_eq!(parsed(text, DataType::Counter), Err("bad_patch"), "{text}");
        }
        for text in [
            r#"{"increment":99999999999999999999999999}"#,
            r#"{"decrement":9223372036854775808}"#,
            r#"{"increment":9223372036854775807}"#,
        ] {
            assert_eq!(parsed(text, DataType::Counter), Err("counter_overflow"), "{text}");
        }
    }

    #[test]
    fn an_operation_of_another_type_does_not_fit() {
        let wrong = Err("wrong_type_operation");
        assert_eq!(parsed(r#"{"add":["a"]}"#, DataType::Counter), wrong);
        assert_eq!(parsed(r#"{"increment":1,"enable":true}"#, DataType::Counter), wrong);
        assert_eq!(parsed(r#"{"increment":1}"#, DataType::Register), wrong);
        assert_eq!(parsed(r#"{"increment":{"/views":1}}"#, DataType::Counter), wrong);
        assert_eq!(parsed(r#"{"add":{"/tags":["x"]}}"#, DataType::Set), wrong);
        assert_eq!(parsed("{}", DataType::Register), Err("bad_patch"));
    }

    #[test]
    fn elements_are_added_and_removed_together_each_once() {
        let element =
            |text: &str| Element::new(&JsonText::parse(text.as_bytes()).unwrap()).unwrap();
        let expected = Operation::Elements {
            added: vec![element("1"), element(r#""a""#)],
            removed: vec![element("null")],
        };
        let text = r#"{"remove":[null],"add":["\u0061",1,"a"]}"#;
        assert_eq!(parsed(text, DataType::Set), Ok(expected));
        let nothing = Operation::Elements { added: vec![], removed: vec![] };
        assert_eq!(parsed(r#"{"add":[]}"#, DataType::Set), Ok(nothing));
    }

    #[test]
    fn invalid_or_contradictory_elements_are_refused() {
        for text in [
            r#"{"add":"a"}"#,
            r#"{"add":[["a"]]}"#,
            r#"{"remove":[{}]}"#,
            r#"{"add":["a"],"remove":["b","\u0061"]}"#,
            r#"{"add":[1000000],"remove":[1e6]}"#,
            r#"{"add":["a"],"raise":1}"#,
        ] {
            assert_eq!(parsed(text, DataType::Set), Err("bad_patch"), "{text}");
        }
        assert_eq!(parsed(r#"{"enable":true}"#, DataType::Set), Err("wrong_type_operation"));
    }

    #[test]
    fn a_flag_is_switched_one_way_by_true_alone() {
        assert_eq!(parsed(r#"{"enable":true}"#, DataType::Flag), Ok(Operation::Switch(true)));
        assert_eq!(parsed(r#"{"disable":true}"#, DataType::Flag), Ok(Operation::Switch(false)));
        for text in [
            r#"{"enable":false}"#,
            r#"{"disable":1}"#,
            r#"{"enable":true,"disable":true}"#,
            r#"{"enable":true,"disable":false}"#,
            r#"{"enable":{}}"#,
        ] {
            assert_eq!(parsed(text, DataType::Flag), Err("bad_patch"), "{text}");
        }
        assert_eq!(parsed(r#"{"add":[]}"#, DataType::Flag), Err("wrong_type_operation"));
    }
}
