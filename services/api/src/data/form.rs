//! The value of a Redis key is an object with `type`, `value` and perhaps `encoding`. Answers show those members
//! in place of `value`, and `key_base64` beside a key that is escaped.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_datatypes::JsonText;
use tombolo_datatypes::redis::key_bytes;
use tombolo_region::Region;
use tombolo_replication::TableDefinition;
use tombolo_replication::request::{Item, ItemValue};

use super::conflicts::raw;

/// The way in which answers show the keys and values of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Plain,
    Typed,
}

/// The members that show one value.
#[derive(Clone, Copy, Debug, Deserialize)]
pub(crate) struct ShownValue<'a> {
    pub(crate) r#type: Option<&'a str>,
    pub(crate) encoding: Option<&'a str>,
    #[serde(borrow)]
    pub(crate) value: &'a RawValue,
}

impl Form {
    pub(crate) fn of(table: &TableDefinition) -> Self {
        if table.shape.data_type.is_redis() { Self::Typed } else { Self::Plain }
    }

    /// Looks the table up only if that could change the answer.
    pub(crate) fn of_item(region: &Region, item: &Item) -> Self {
        let has_type = matches!(&item.value, Some(ItemValue::Json(text, _)) if text.as_str().starts_with(r#"{"type":"#));
        if !has_type && item.id.key.as_str().is_ascii() {
            return Self::Plain;
        }
        region
            .data()
            .view()
            .catalog()
            .by_id(&item.id.table)
            .map_or(Self::Plain, |table| Self::of(table))
    }

    pub(crate) fn key_base64(self, key: &str) -> Option<String> {
        let bytes = (self == Self::Typed).then(|| key_bytes(key))?;
        (*bytes != *key.as_bytes()).then(|| BASE64_STANDARD.encode(bytes))
    }

    pub(crate) fn value(self, text: &JsonText) -> Option<ShownValue<'_>> {
        match self {
            Self::Plain => Some(ShownValue { r#type: None, encoding: None, value: raw(text)? }),
            Self::Typed => serde_json::from_str(text.as_str()).ok(),
        }
    }
}
