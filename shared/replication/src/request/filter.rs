//! A filter must judge exactly what a reader sees as `value`, in a scan as in the feed.
//!
//! An item with siblings matches if one of them does, so that a conflict hides it from no list.

use tombolo_datatypes::{DataType, JsonText, Projection, Selector, Steps, TooCostly};
use tombolo_resolvers::VisibleItem;

use super::{Item, ItemValue};
use crate::Key;

/// A filter needs too many steps for one item.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the filter exceeds {} steps on key {:?}, at {}", cause.steps_max, key.as_str(), cause.place)]
pub struct CostlyFilter {
    /// The item's key.
    pub key: Key,
    /// The limit and the place in the selector.
    pub cause: TooCostly,
}

impl Item {
    /// Tests the item's value. An item without one matches no selector.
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

impl ItemValue {
    /// Copies as much of `visible` as `selector` reads.
    pub fn for_selector(visible: VisibleItem<'_>, selector: &Selector) -> Option<Self> {
        if let VisibleItem::Value(value, written) = visible {
            return Some(Self::Json(selector.input(value), written));
        }
        Self::new(visible, super::Returns::Value)
    }
}
