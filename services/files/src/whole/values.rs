//! Most items are their values, and a put stores them. But a counter that is loaded twice must not count twice.
//!
//! So counters and first writes are only created, and a value that would lose under `max` or `min` is left out.

use core::cmp::Ordering;
use std::collections::BTreeMap;

use serde_json::value::RawValue;
use tombolo_datatypes::{ItemState, JsonText, Operation};
use tombolo_replication::TableShape;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{Item, ItemValue};
use tombolo_resolvers::{ResolverKind, VisibleItem};

use crate::whole::line::{LineError, LineJson, LineWrite};
use crate::whole::page::{ExportError, ExportPage};

/// One value, or several siblings.
#[derive(Debug)]
pub(crate) struct PlainValues {
    values: Vec<JsonText>,
    floor: Option<i64>,
}

impl ExportPage {
    /// Adds an item that is no [more than its value](crate::whole::is_more_than_value).
    pub fn add_item(&mut self, item: &Item) -> Result<(), ExportError> {
        let key = &item.id.key;
        if item.conflicts > 0 {
            self.omit(Self::LOSING_VALUES, key);
        }
        let values = match &item.value {
            None => return Ok(()),
            Some(ItemValue::Json(value, _)) => vec![value.clone()],
            Some(ItemValue::Clamped(nearest, _)) => {
                self.omit("the excess of clamped counters", key);
                vec![JsonText::from(*nearest)]
            }
            Some(ItemValue::Siblings(all)) => all.iter().map(|(value, _)| value.clone()).collect(),
        };
        let mut line = LineJson {
            floor: item.bounds.as_ref().map(|bounds| bounds.floor),
            expires_at_ms: item.expires_at_ms,
            ..LineJson::default()
        };
        let texts = values.iter().map(|value| serde_json::from_str(value.as_str()));
        // A stored value is valid JSON, so nothing else makes this fail.
        let reserved_name = |_| ExportError::ReservedName { key: key.as_str().to_owned() };
        match &texts.collect::<Result<Vec<&RawValue>, _>>().map_err(reserved_name)?[..] {
            [value] => line.value = Some(*value),
            siblings => line.siblings = Some(siblings.to_vec()),
        }
        self.push(key, line, item.value.as_ref().map_or(0, ItemValue::bytes))
    }
}

impl PlainValues {
    pub(crate) fn parse(texts: &[&RawValue], floor: Option<i64>) -> Result<Self, LineError> {
        if texts.is_empty() {
            return Err(LineError::Malformed("`siblings` is empty"));
        }
        let values = texts.iter().map(|text| JsonText::parse(text.get().as_bytes()));
        Ok(Self { values: values.collect::<Result<_, _>>()?, floor })
    }

    pub(crate) fn fit(&self, shape: &TableShape, bytes_max: usize) -> Result<bool, LineError> {
        all_fit(self.values.iter().map(JsonText::as_str), shape, bytes_max)
    }

    pub(crate) fn into_write(
        mut self,
        shape: &TableShape,
        stored: Option<&ItemState>,
        now_ms: u64,
    ) -> Result<LineWrite, LineError> {
        if self.values.len() > 1 {
            if !shape.resolver.keeps_siblings() {
                return Err(LineError::Malformed("the table's resolver keeps no siblings"));
            }
            return Ok(LineWrite::Siblings(self.values));
        }
        let value = self.values.swap_remove(0);
        let creation = if let Some(floor) = self.floor {
            let counter = format!(r#"{{"floor":{floor},"value":{}}}"#, value.as_str());
            Operation::Put(JsonText::parse(counter.as_bytes())?)
        } else if shape.data_type.name() == "counter" {
            Operation::Increment(serde_json::from_str(value.as_str())?)
        } else if shape.resolver == ResolverKind::FirstWriteWins {
            Operation::Put(value)
        } else if stored.is_some_and(|stored| would_lose(&value, stored, shape.resolver, now_ms)) {
            return Ok(LineWrite::Needless);
        } else if !shape.schema.fields.is_empty() {
            return Ok(LineWrite::One(Operation::Load(value), None));
        } else {
            return Ok(LineWrite::One(Operation::Put(value), None));
        };
        Ok(LineWrite::One(creation, Some(Condition::Absent)))
    }
}

/// Returns true if each value fits `bytes_max`. Sets and documents grow in parts, so only their parts must fit.
fn all_fit<'a>(
    values: impl IntoIterator<Item = &'a str>,
    shape: &TableShape,
    bytes_max: usize,
) -> Result<bool, LineError> {
    let has_sets = shape.data_type.is_set() || !shape.schema.fields.is_empty();
    let is_long = |value: &&str| value.len() > bytes_max;
    let mut long: Vec<_> = values.into_iter().filter(is_long).collect();
    while let Some(value) = long.pop() {
        let parts: Vec<&RawValue> = if value.starts_with('{') && shape.data_type.has_fields() {
            serde_json::from_str::<BTreeMap<String, _>>(value)?.into_values().collect()
        } else if value.starts_with('[') && has_sets {
            serde_json::from_str(value)?
        } else {
            return Ok(false);
        };
        long.extend(parts.into_iter().map(RawValue::get).filter(is_long));
    }
    Ok(true)
}

fn would_lose(value: &JsonText, stored: &ItemState, kind: ResolverKind, now_ms: u64) -> bool {
    if !kind.ranks_values() || kind.resolver().is_expired(stored, now_ms) {
        return false;
    }
    let VisibleItem::Value(current, _) = kind.resolver().visible(stored) else { return false };
    let current = current.to_json();
    let winning = if kind == ResolverKind::Max { Ordering::Greater } else { Ordering::Less };
    current.is_equivalent(value) || value.cmp_value(&current) != winning
}
