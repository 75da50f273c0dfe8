//! These functions give tools the server's request bodies without a server.
//!
//! The caller must bound the size of a body.

use serde_json::{Map, Value, json};
use tombolo_causality::RegionId;
use tombolo_datatypes::{DataType, Element, JsonText, Operation};
use tombolo_replication::leader::TableOperation;
use tombolo_replication::request::{ItemWrite, Ttl};
use tombolo_replication::{Key, Strategy, TableShape};

use crate::problem::Problem;
use crate::request::body::parse_json;
use crate::request::definition;
use crate::request::definition::strategy::strategy_body;
use crate::request::entries;
use crate::request::patch;

/// The error for a refused body.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{status} {code}: {detail}")]
pub struct BodyRefusal {
    /// The HTTP status.
    pub status: u16,
    /// The stable code of the contract.
    pub code: &'static str,
    /// The explanation for people.
    pub detail: String,
}

/// Parses the body of a PATCH of an item of `data_type`.
pub fn parse_patch(body: &[u8], data_type: DataType) -> Result<Operation, BodyRefusal> {
    patch::parse(&json(body)?, data_type).map_err(|problem| refusal(&problem))
}

/// Parses a JSON merge patch of an item of `data_type`.
pub fn parse_merge_patch(body: &[u8], data_type: DataType) -> Result<Operation, BodyRefusal> {
    patch::parse_merge(&json(body)?, data_type).map_err(|problem| refusal(&problem))
}

/// Parses the body of a transaction on tables of `data_type`.
pub fn parse_writes(body: &[u8], data_type: DataType) -> Result<Vec<ItemWrite>, BodyRefusal> {
    let entries = entries::writes(body, Ttl::Unnamed).map_err(|problem| refusal(&problem))?;
    let parse_key = |_: &str, key: &str| Ok(Key::for_type(key, data_type)?);
    let writes =
        entries.iter().map(|entry| entry.to_write(body.len(), &parse_key, |_| Some(data_type)));
    writes.collect::<Result<_, _>>().map_err(|problem| refusal(&problem))
}

/// Parses the body of a read of several items.
pub fn parse_reads(body: &[u8]) -> Result<Vec<(String, Key)>, BodyRefusal> {
    entries::reads(body, &|_, key| Ok(Key::new(key)?)).map_err(|problem| refusal(&problem))
}

/// Parses the body of a table's PUT, in a cluster of `regions`.
pub fn parse_definition(body: &[u8], regions: &[RegionId]) -> Result<TableShape, BodyRefusal> {
    definition::parse(&json(body)?, regions).map_err(|problem| refusal(&problem))
}

/// Writes the body of a PUT that defines a table of `shape`. It leaves the number of regions to the cluster.
pub fn write_definition(shape: &TableShape) -> serde_json::Result<String> {
    let strategy = match shape.strategy {
        Strategy::Quorum(it) => match it.preset {
            Some(preset) => {
                json!({"mode": "quorum", "ordered": it.is_ordered, "preset": preset.name()})
            }
            None => json!({"mode": "quorum", "ordered": it.is_ordered, "w": it.w, "r": it.r}),
        },
        other => json!(strategy_body(other, 0)),
    };
    let schema = &shape.schema;
    let mut body = json!({
        "type": shape.data_type.name(),
        "resolver": shape.resolver.name(),
        "strategy": strategy,
        "consistency": shape.consistency.name(),
        "fields": serde_json::from_str::<Map<String, Value>>(schema.fields.to_json().as_str())?,
    });
    if let Some(function) = &schema.function {
        body["function"] = function.as_str().into();
    }
    if let Some(ttl_ms) = schema.ttl_ms {
        body["ttl_ms"] = ttl_ms.into();
    }
    if let Some(seconds) = schema.conflict_retention_s {
        body["conflict_retention_s"] = seconds.into();
    }
    if let Some(bytes) = schema.bytes_max {
        body["bytes_max"] = bytes.into();
    }
    if let Some(policy) = schema.eviction.name_unless_default() {
        body["eviction"] = policy.into();
    }
    if schema.keep_history {
        body["keep_history"] = true.into();
    }
    for (name, index) in &schema.indexes {
        body["indexes"][name]["fields"] = index.fields.iter().map(ToString::to_string).collect();
    }
    Ok(body.to_string())
}

/// Returns the method and the body of a request that performs `operation`.
pub fn request_for(operation: Operation) -> Option<(&'static str, Option<String>)> {
    let list = |elements: &[Element]| {
        elements.iter().map(|element| element.text().as_str()).collect::<Vec<_>>().join(",")
    };
    Some(match operation {
        Operation::Put(value) | Operation::Load(value) => ("PUT", Some(value.as_str().to_owned())),
        Operation::Switch(value) => ("PUT", Some(value.to_string())),
        Operation::Increment(by) => ("PATCH", Some(format!(r#"{{"increment":{by}}}"#))),
        Operation::Elements { added, removed } => {
            let body = format!(r#"{{"add":[{}],"remove":[{}]}}"#, list(&added), list(&removed));
            ("PATCH", Some(body))
        }
        Operation::Delete => ("DELETE", None),
        Operation::Patch(patch) => ("PATCH", Some(patch.as_str().to_owned())),
        Operation::Settle(_)
        | Operation::Revise(_)
        | Operation::Redis(_)
        | Operation::Text(_)
        | Operation::Check
        | Operation::Transfer(_) => {
            return None;
        }
    })
}

/// Parses the body of a multi-leader table's PATCH, in a cluster of `regions`.
pub fn parse_alteration(body: &[u8], regions: &[RegionId]) -> Result<TableOperation, BodyRefusal> {
    let present = parse_definition(br#"{"type":"register"}"#, regions)?;
    definition::alteration::parse(&json(body)?, Some(&present), regions)
        .map_err(|problem| refusal(&problem))
}

fn json(body: &[u8]) -> Result<JsonText, BodyRefusal> {
    parse_json(body).map_err(|problem| refusal(&problem))
}

fn refusal(problem: &Problem) -> BodyRefusal {
    let entry = problem.entry();
    BodyRefusal { status: entry.status.as_u16(), code: entry.code, detail: problem.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_match_those_of_the_server() {
        let refused = |body: &str| parse_patch(body.as_bytes(), DataType::Counter).unwrap_err();
        let seen = ["{", "[]", r#"{"add":[1]}"#].map(refused);
        let seen = seen.each_ref().map(|refused| (refused.status, refused.code));
        let expected = [(400, "malformed_json"), (400, "bad_patch"), (422, "wrong_type_operation")];
        assert_eq!(seen, expected);
        assert_eq!(parse_definition(b"{}", &[]).unwrap_err().code, "bad_definition");
        assert_eq!(parse_alteration(b"{}", &[]).unwrap_err().code, "bad_definition");
    }
}
