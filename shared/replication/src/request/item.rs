//! A client sees an item as a version and a resolved value, whatever its data type.
//!
//! A response holds that value and not the item's state. So a forwarded read carries no losing values or tombstones,
//! and needs no code for each data type.

use tombolo_causality::VersionVector;
use tombolo_datatypes::{
    Bounds, DataType, ItemState, JsonText, Projection, Selector, Steps, TooCostly, WriteId,
};
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue};

use crate::{ConflictRecord, ItemKey, Key, conflicts};

/// The content of a response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Returns {
    /// The version and the value.
    #[default]
    Value,
    /// The version alone, at a cost that does not grow with the item. Siblings are still returned: the
    /// version covers them, so a write on it would otherwise replace values that the client never saw.
    Version,
}

/// An item as a client sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// The table and the key.
    pub id: ItemKey,
    /// The changes that have touched the item.
    pub version: VersionVector,
    /// The number of losing values that the version covers. A write conditional on it replaces them.
    pub conflicts: usize,
    /// The value, if the item has one and the response includes it.
    pub value: Option<ItemValue>,
    /// The time at which the item expires, in ms since 1970.
    pub expires_at_ms: Option<u64>,
    /// The floor and the shares, if a bounded counter is read.
    pub bounds: Option<Box<Bounds>>,
}

/// A resolved value with the write that produced it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ItemValue {
    /// One value.
    Json(JsonText, WriteId),
    /// The nearest valid value of a counter that merging has pushed out of range.
    Clamped(i64, WriteId),
    /// Concurrent values, oldest first.
    Siblings(Vec<(JsonText, WriteId)>),
}

/// An item after a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenItem {
    /// The item.
    pub item: Item,
    /// True if the item had a value before.
    pub existed: bool,
    /// The conflict that the write settled, in its new state.
    pub settled: Option<Box<ConflictRecord>>,
    /// True if this repeats a response whose values were not kept. The values are then the current ones, and
    /// all else is as it was.
    pub has_current_values: bool,
}

impl Item {
    /// Resolves `state`, with its value unless it has expired at `now_ms`.
    pub fn at(id: ItemKey, state: &ItemState, resolver: ResolverKind, now_ms: u64) -> Self {
        if resolver.resolver().is_expired(state, now_ms) {
            return Self { version: state.context().clone(), ..Self::absent(id) };
        }
        let value = ItemValue::new(resolver.resolver().visible(state), Returns::Value);
        let bounds = state.bounds().map(Box::new);
        Self { value, bounds, ..Self::without_value(id, state, resolver) }
    }

    /// Describes `state`, without its value.
    pub fn without_value(id: ItemKey, state: &ItemState, resolver: ResolverKind) -> Self {
        let conflicts = resolver.resolver().conflict_count(state);
        let expires_at_ms = resolver.resolver().deadline(state);
        Self {
            id,
            version: state.context().clone(),
            conflicts,
            value: None,
            expires_at_ms,
            bounds: None,
        }
    }

    /// Returns an item that was never written.
    pub fn absent(id: ItemKey) -> Self {
        Self {
            id,
            version: VersionVector::new(),
            conflicts: 0,
            value: None,
            expires_at_ms: None,
            bounds: None,
        }
    }

    /// Tests the item's value. An item without one matches no selector.
    ///
    /// A filter judges exactly what a reader sees as `value`, in a scan as in the feed. An item with siblings matches
    /// if one of them does, so that a conflict hides it from no list.
    pub fn matches(
        &self,
        selector: &Selector,
        data_type: DataType,
        steps: &mut Steps,
    ) -> Result<bool, CostlyFilter> {
        let matches = match &self.value {
            None => Ok(false),
            // An item that cannot be judged must not vanish unseen.
            Some(ItemValue::Json(text, _)) if data_type.is_unrendered(text) => Ok(true),
            Some(ItemValue::Json(text, _)) => {
                selector.matches(data_type.split_shown(text).1, steps)
            }
            Some(ItemValue::Clamped(nearest, _)) => selector.matches(&nearest.to_string(), steps),
            Some(ItemValue::Siblings(siblings)) => {
                let values: Vec<_> = siblings.iter().map(|(text, _)| text.as_str()).collect();
                selector.matches_any(&values, steps)
            }
        };
        matches.map_err(|cause| CostlyFilter { key: self.id.key.clone(), cause })
    }

    /// Reduces the value, or each sibling, to `fields`. Returns the number of bytes that it has read.
    pub fn project(&mut self, fields: &Projection, data_type: DataType) -> usize {
        let project = |text: &mut JsonText| {
            let (before, value, after) = data_type.split_shown(text);
            let mut out = before.to_owned();
            let read_bytes = fields.apply(value, &mut out);
            *text = JsonText::from_checked(&(out + after));
            read_bytes
        };
        match &mut self.value {
            None | Some(ItemValue::Clamped(..)) => 0,
            Some(ItemValue::Json(text, _)) => project(text),
            Some(ItemValue::Siblings(siblings)) => {
                siblings.iter_mut().map(|(text, _)| project(text)).sum()
            }
        }
    }
}

impl WrittenItem {
    /// Takes the values that a record has not kept from the item's current `state`.
    pub fn add_current_values(
        &mut self,
        state: &ItemState,
        resolver: ResolverKind,
        returns: Returns,
    ) {
        let Some(settled) = &mut self.settled else {
            self.item.value = ItemValue::new(resolver.resolver().visible(state), returns);
            return;
        };
        let ItemKey { table, key } = &self.item.id;
        let records = conflicts(table, key, state, resolver);
        if let Some(current) = records.into_iter().find(|record| record.id == settled.id) {
            (settled.lost, settled.kept) = (current.lost, current.kept);
        }
    }
}

impl ItemValue {
    /// Copies as much of `visible` as a response `returns`.
    pub fn new(visible: VisibleItem<'_>, returns: Returns) -> Option<Self> {
        match (visible, returns) {
            (VisibleItem::Siblings(siblings), _) => {
                let values = siblings.values().map(|(value, written)| (value.clone(), written));
                Some(Self::Siblings(values.collect()))
            }
            (VisibleItem::Absent, _) | (_, Returns::Version) => None,
            (VisibleItem::Value(VisibleValue::Clamped(nearest), written), _) => {
                Some(Self::Clamped(nearest, written))
            }
            (VisibleItem::Value(value, written), _) => Some(Self::Json(value.to_json(), written)),
        }
    }

    /// Returns the length of its JSON texts.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Json(text, _) => text.as_str().len(),
            Self::Clamped(..) => size_of::<i64>(),
            Self::Siblings(values) => values.iter().map(|(text, _)| text.as_str().len()).sum(),
        }
    }

    /// Copies as much of `visible` as `selector` reads.
    pub fn for_selector(visible: VisibleItem<'_>, selector: &Selector) -> Option<Self> {
        if let VisibleItem::Value(value, written) = visible {
            return Some(Self::Json(selector.input(value), written));
        }
        Self::new(visible, Returns::Value)
    }
}

/// A filter needs too many steps for one item.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the filter exceeds {} steps on key {:?}, at {}", cause.steps_max, key.as_str(), cause.place)]
pub struct CostlyFilter {
    /// The item's key.
    pub key: Key,
    /// The limit and the place in the selector.
    pub cause: TooCostly,
}
