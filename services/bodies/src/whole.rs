//! These answers export a table whole, and import the lines of such an export.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

/// A page of a whole export.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ExportPage))]
pub struct ExportPageBody {
    /// The change that defined the table. It differs if the table was dropped and defined again.
    pub table_id: String,
    /// The body of a `PUT` that defines the table.
    #[cfg_attr(feature = "openapi", schema(value_type = Object))]
    pub definition: Value,
    /// The lines, in key order. An item may have several.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Object>))]
    pub lines: Vec<Box<RawValue>>,
    pub omitted: Vec<OmissionBody>,
    /// The cursor of the next page, or null after the last.
    pub next: Option<String>,
}

/// A part of an item that no line holds.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Omission))]
pub struct OmissionBody {
    pub key: String,
    /// The part, in words.
    pub what: String,
}

/// The results of an import, in the order of its lines.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ImportResults))]
pub struct ImportBody {
    pub results: Vec<ImportResultBody>,
}

/// The result of one line.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = ImportResult))]
pub struct ImportResultBody {
    /// 201: the item is new. 200: it existed. 304: it stays as it is. 410: the line has expired. Any other: the line is refused.
    pub status: u16,
    /// The code of a refusal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// Its cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
}
