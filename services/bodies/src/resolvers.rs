//! These bodies answer `/v1/resolvers` and a rehearsal.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::present;

/// The latest version of a custom resolver.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Resolver))]
pub struct ResolverBody {
    pub name: String,
    /// It starts at 1, and rises with each new source.
    pub version: u64,
    /// The JavaScript. A list leaves it out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The tables that use it.
    pub tables: Vec<String>,
}

/// All custom resolvers, by name.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Resolvers))]
pub struct ResolversBody {
    pub resolvers: Vec<ResolverBody>,
}

/// An item whose function throws or passes a limit.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ResolverFailure))]
pub struct ResolverFailureBody {
    pub table: String,
    pub function: String,
    /// The function's version.
    pub version: u64,
    pub key: String,
    /// Without the scope `read`, it lacks what the function has said.
    pub error: String,
    /// The number of reads that have met the failure.
    pub count: u64,
}

/// A page of the items that have concurrent writes. It may be empty before the end.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Rehearsal, bound = ""))]
pub struct RehearsalBody<V = Box<RawValue>> {
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<RehearsedItemBody>))]
    pub items: Vec<RehearsedItemBody<V>>,
    /// The `after` of the next page; null on the last page.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub next: Option<String>,
}

/// An item as readers see it now, and as they would see it.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = RehearsedItem, bound = ""))]
#[serde(bound(deserialize = "V: Deserialize<'de>"))]
pub struct RehearsedItemBody<V = Box<RawValue>> {
    pub key: String,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Value, required = false))]
    pub now: Option<V>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Value>, required = false))]
    pub now_siblings: Vec<V>,
    /// True if a deletion wins, or the winning value has expired.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    #[cfg_attr(feature = "openapi", schema(required = false))]
    pub now_deleted: bool,
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Value, required = false))]
    pub would_be: Option<V>,
    /// The values that the function would leave to people.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Value>, required = false))]
    pub would_be_siblings: Vec<V>,
    /// The reason why the function has no result.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub error: Option<String>,
}
