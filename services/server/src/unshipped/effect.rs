//! An effect says what a write did, in the terms of the request that made it.

use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::{RawValue, to_raw_value};
use tombolo_api::{bodies, rfc3339};
use tombolo_datatypes::{JsonText, Operation, RevisionBody, RevisionId, RevisionsState, TextState};
use tombolo_replication::space::Space;
use tombolo_replication::{Function, TableDefinition};
use tombolo_resolvers::TextEngine as _;
use tombolo_text::Yrs;

use crate::unshipped::UnshippedError;

/// The members of a line that describe the write itself.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ExportedEffect {
    pub(crate) operation: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) redis_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) encoding: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) value: Option<Box<RawValue>>,
    /// A Yjs update in base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) update: Option<String>,
    /// The part of a counter's value that the cluster lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) missing_amount: Option<i128>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) expires_at: Option<String>,
    /// The reason why a value is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) incomplete: Option<String>,
}

/// A Redis value, as REST shows it.
#[derive(Debug, Deserialize)]
pub(crate) struct RedisValue {
    pub(crate) r#type: String,
    pub(crate) encoding: Option<String>,
    pub(crate) value: Box<RawValue>,
}

impl RedisValue {
    pub(crate) fn parse(json: &JsonText) -> Result<Self, UnshippedError> {
        Ok(serde_json::from_str(json.as_str())?)
    }
}

impl ExportedEffect {
    pub(crate) fn new(operation: &'static str) -> Self {
        Self { operation, ..Self::default() }
    }

    /// Creates an effect whose value keeps the text `json`.
    pub(crate) fn with_json(operation: &'static str, json: &str) -> Result<Self, UnshippedError> {
        Ok(Self { value: Some(serde_json::from_str(json)?), ..Self::new(operation) })
    }

    pub(crate) fn with_value(
        operation: &'static str,
        value: &impl Serialize,
    ) -> Result<Self, UnshippedError> {
        Ok(Self { value: Some(to_raw_value(value)?), ..Self::new(operation) })
    }

    #[must_use]
    pub(crate) fn expiring(self, at_ms: Option<u64>) -> Self {
        Self { expires_at: at_ms.map(rfc3339), ..self }
    }

    /// Adds the part of a counter's value that the cluster lacks, or else says that it is unknown.
    #[must_use]
    pub(crate) fn missing(self, amount: Option<i128>) -> Self {
        let incomplete = amount.is_none().then(|| "the missing amount is unknown".to_owned());
        Self { missing_amount: amount, incomplete, ..self }
    }

    /// Describes the REST request that performs `operation`, if there is one.
    pub(crate) fn of_request(operation: Operation) -> Result<Option<Self>, UnshippedError> {
        Ok(match bodies::request_for(operation) {
            Some(("PUT", Some(body))) => Some(Self::with_json("put", &body)?),
            Some((_, Some(body))) => Some(Self::with_json("patch", &body)?),
            Some((_, None)) => Some(Self::new("delete")),
            None => None,
        })
    }

    pub(crate) fn of_redis_value(json: &JsonText) -> Result<Self, UnshippedError> {
        let RedisValue { r#type, encoding, value } = RedisValue::parse(json)?;
        Ok(Self { redis_type: Some(r#type), encoding, value: Some(value), ..Self::new("put") })
    }

    pub(crate) fn of_revision(
        key: &str,
        tree: &RevisionsState,
        id: &RevisionId,
        body: &RevisionBody,
    ) -> Result<Self, UnshippedError> {
        let document = tombolo_couch::replicated_revision(key, tree, id, body);
        let document = document.map_err(serde_json::Error::io)?;
        Ok(Self { value: Some(serde_json::from_slice(&document)?), ..Self::new("revise") })
    }

    /// Creates an effect whose value is the whole string of `text`.
    pub(crate) fn of_text(
        operation: &'static str,
        text: &TextState,
    ) -> Result<Self, UnshippedError> {
        match Yrs.load(text, 0).and_then(|document| document.string()) {
            Ok(string) => Self::with_value(operation, &string),
            Err(error) => Ok(Self { incomplete: Some(error.to_string()), ..Self::new(operation) }),
        }
    }

    pub(crate) fn of_table(
        operation: &'static str,
        table: &TableDefinition,
    ) -> Result<Self, UnshippedError> {
        Self::with_json(operation, &bodies::write_definition(&table.shape)?)
    }

    pub(crate) fn of_function(function: &Function) -> Result<Self, UnshippedError> {
        let value = json!({"name": function.name.as_str(), "source": &*function.source});
        Self::with_value("install_function", &value)
    }

    pub(crate) fn of_space(space: &Space) -> Result<Self, UnshippedError> {
        if space.is_dropped {
            return Self::with_value("drop_space", &json!({"name": space.name}));
        }
        let value = json!({
            "name": space.name,
            "regions": space.regions().collect::<Vec<_>>(),
            "witness": space.witness,
            "outside": space.outside.name(),
        });
        Self::with_value("change_space", &value)
    }
}
