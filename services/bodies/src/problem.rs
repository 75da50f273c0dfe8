//! This body answers every request that fails.
//!
//! A refused entry of a batch has the same form, but lacks `type`, `title` and `remedy`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The reason why a request failed (RFC 9457).
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Problem))]
pub struct ProblemBody {
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub r#type: String,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub title: Cow<'static, str>,
    pub status: u16,
    /// The explanation for people. It names the cause without the title.
    pub detail: String,
    /// The stable code, in snake case.
    pub code: Cow<'static, str>,
    /// True if repeating this exact request is safe and may succeed.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub retryable: bool,
    /// The request's effect: `not_applied`, `applied_locally` or `unknown`.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub outcome: Cow<'static, str>,
    /// Advice for people. It is missing where the detail says enough.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Cow<'static, str>>,
    /// The error's position in the body, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offset: Option<usize>,
    /// The error's line in a resolver's source, from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// The position of the refused entry in a call on several items, from 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub index: Option<usize>,
    /// The regions that the request waits for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub regions: Option<Vec<String>>,
    /// For an unconfirmed change of a strategy or of the members: the guarantee that does not hold yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The size of a quorum that was not met.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub needed: Option<usize>,
    /// The number of regions that answered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub received: Option<usize>,
    /// The cause for each region that did not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub causes: Option<BTreeMap<String, String>>,
    /// For `allowance_exhausted`: each region's share of the bounded counter, if the client may read it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shares: Option<BTreeMap<String, i64>>,
    /// For a refused definition of an existing table: each difference from the table.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub differences: Option<Vec<DifferenceBody>>,
    /// The body of the table's `PATCH` that makes the safe changes among `differences`, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<Object>))]
    pub patch: Option<Value>,
    /// The `If-Match` for that `PATCH`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etag: Option<String>,
    /// For `outside_space`: the space.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub space: Option<String>,
    /// The regions that serve it, the nearest first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<String>>,
    /// Their URLs of the same listener, without a path, as far as they are known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub urls: Option<BTreeMap<String, String>>,
}

/// One difference between a table and a definition.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = TableDifference))]
pub struct DifferenceBody {
    /// The member of the definition, such as `type` or `indexes`.
    pub member: String,
    /// The pointer of a field, or the name of an index.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The table's value, or null for none.
    pub current: Value,
    /// The definition's value, or null for none.
    pub requested: Value,
    /// True if the action is `patch` or `keep`.
    pub safe: bool,
    /// `patch`: the problem's `patch` changes it. `keep`: nothing needs to change. `manual`: a `PATCH` of your own can
    /// change it. `new_table`: it cannot change.
    pub action: String,
    /// The difference for people, with the remedy if it is not safe.
    pub detail: String,
}
