//! A file of tables holds definitions by name, or a list of definitions with a `name` each, in JSON or TOML.
//!
//! Either may lie under `tables`, so the output of `tombolo tables` is such a file. The region checks the definitions.

use serde_json::{Map, Value};
use tombolo_datatypes::JsonText;
use tombolo_replication::TableName;

/// The members of a printed table that describe its cluster's state.
const PRINTED_STATE: [&str; 6] = ["id", "original_name", "regions", "epoch", "deposed", "warning"];

#[derive(Debug, PartialEq)]
pub(super) struct NamedDefinition {
    pub(super) name: String,
    pub(super) definition: Value,
}

/// Returns the tables of `text`, or the fault for people.
pub(super) fn parse(text: &str) -> Result<Vec<NamedDefinition>, String> {
    let is_definition = |value: &Value| value["type"].is_string();
    let mut root = parse_syntax(text)?;
    if root.as_object().is_some_and(|members| members.keys().eq(["tables"]))
        && !is_definition(&root["tables"])
    {
        root = root["tables"].take();
    }
    let listed = match root {
        one if is_definition(&one) => vec![(None, one)],
        Value::Array(all) => all.into_iter().map(|table| (None, table)).collect(),
        Value::Object(all) => all.into_iter().map(|(name, table)| (Some(name), table)).collect(),
        _ => return Err("`tables` must be an object or an array".to_owned()),
    };
    let mut tables: Vec<NamedDefinition> = Vec::new();
    for (number, (key, table)) in (1_usize..).zip(listed) {
        let place = key.as_ref().map_or_else(|| number.to_string(), |key| format!("{key:?}"));
        let Value::Object(members) = table else {
            return Err(format!(
                r#"table {place} must be an object such as {{"type":"document"}}"#
            ));
        };
        let table = named(key, members).map_err(|fault| format!("table {place}: {fault}"))?;
        if tables.iter().any(|other| other.name == table.name) {
            return Err(format!("table {:?} is defined twice", table.name));
        }
        tables.push(table);
    }
    Ok(tables)
}

fn parse_syntax(text: &str) -> Result<Value, String> {
    let start: Vec<_> =
        text.chars().filter(|character| !character.is_whitespace()).take(2).collect();
    match start[..] {
        [] => Err("it is empty".to_owned()),
        // No TOML begins so.
        ['{', ..] | ['[', '{' | ']'] => {
            let root =
                serde_json::from_str(text).map_err(|error| format!("invalid JSON: {error}"))?;
            // Only this parser refuses a name that occurs twice.
            JsonText::parse(text.as_bytes()).map_err(|error| format!("invalid JSON: {error}"))?;
            Ok(root)
        }
        _ => toml::from_str(text).map_err(|error| format!("expected JSON or TOML: {error}")),
    }
}

fn named(key: Option<String>, mut members: Map<String, Value>) -> Result<NamedDefinition, String> {
    let name = match (key, members.remove("name")) {
        (Some(key), Some(name)) if name != key => return Err(format!("its `name` is {name}")),
        (Some(name), _) | (None, Some(Value::String(name))) => name,
        (None, _) => return Err("it needs a string as its `name`".to_owned()),
    };
    TableName::new(&name).map_err(|error| error.to_string())?;
    if members.contains_key("id") {
        members.retain(|member, _| !PRINTED_STATE.contains(&member.as_str()));
        // The printed strategy names the acting home, which a failover may have chosen.
        if let Some(declared) = members.remove("declared_home")
            && let Some(home) = members.get_mut("strategy").and_then(|it| it.get_mut("home"))
        {
            *home = declared;
        }
    }
    Ok(NamedDefinition { name, definition: members.into() })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_form_gives_the_same_table() {
        for text in [
            r#"{"tables":{"type":"set"}}"#,
            r#"{"tables":{"tables":{"type":"set"}}}"#,
            r#"{"name":"tables","type":"set"}"#,
            r#" [ {"name":"tables","type":"set"}]"#,
            r#"{"tables":[{"name":"tables","id":"a:1","regions":["a"],"epoch":2,"type":"set"}]}"#,
            "[tables]\ntype = 'set'",
            "# All tables\n[[tables]]\nname = 'tables'\ntype = 'set'",
        ] {
            let table =
                NamedDefinition { name: "tables".to_owned(), definition: json!({"type": "set"}) };
            assert_eq!(parse(text), Ok(vec![table]), "{text}");
        }
    }

    #[test]
    fn a_printed_table_gets_its_declared_home() {
        let printed = r#"[{"name":"t","id":"a:1","strategy":{"home":"b"},"declared_home":"a"}]"#;
        assert_eq!(parse(printed).unwrap()[0].definition, json!({"strategy": {"home": "a"}}));
        let edited = printed.replace(r#""home":"b""#, r#""mode":"quorum""#);
        assert_eq!(parse(&edited).unwrap()[0].definition, json!({"strategy": {"mode": "quorum"}}));
    }

    #[test]
    fn a_fault_is_named() {
        for (text, fault) in [
            (" ", "it is empty"),
            ("{\n,", "line 2"),
            ("a: 1", "expected JSON or TOML"),
            (r#"{"a":{},"a":{}}"#, r#"duplicate field "a""#),
            (r#"[{"name":"a"},{"name":"a"}]"#, r#"table "a" is defined twice"#),
            (r#"{"type":"set"}"#, "table 1: it needs a string as its `name`"),
            (r#"{"a":{"name":"b"}}"#, r#"table "a": its `name` is "b""#),
            (r#"{"a":"set"}"#, r#"table "a" must be an object"#),
        ] {
            let found = parse(text).unwrap_err();
            assert!(found.contains(fault), "{text}: {found}");
        }
    }
}
