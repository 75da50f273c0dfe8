//! A sweep visits a listed row at each advance of the horizon, and must not load a large item each time. These rules
//! decide by its head where they can. Both engines follow them.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::{Horizon, ItemState};

use crate::StorageError;
use crate::collections::{RowSource, head_of};
use crate::layer::weight;

/// The effect of a sweep on a row.
#[derive(Default)]
pub(super) enum SweptItem {
    #[default]
    Unchanged,
    Changed(Arc<ItemState>),
    Removed,
}

/// The result of a sweep's visit to a row. The default is that of a missing row.
#[derive(Default)]
pub(super) struct SweptRow {
    pub(super) item: SweptItem,
    /// True if a later horizon may collect more tombstones.
    pub(super) stays_listed: bool,
    /// The memory of the item, if the visit reads or removes all of it.
    pub(super) cost_bytes: usize,
}

/// Decides whether `horizon` drops an item whose deadline is due.
pub(super) fn expire(
    source: &impl RowSource,
    (key, row): (&[u8], &[u8]),
    horizon: Horizon<'_>,
) -> Result<SweptRow, StorageError> {
    let cost_bytes;
    let is_removed;
    if let Some(head) = head_of(row)? {
        is_removed = head.item.has_expired(horizon);
        cost_bytes = if is_removed { head.item.memory_bytes } else { row.len() };
    } else {
        let state = source.load_row(key, row)?;
        cost_bytes = weight(&state);
        is_removed = state.without_tombstones(horizon).is_none();
    }
    let item = if is_removed { SweptItem::Removed } else { SweptItem::Unchanged };
    Ok(SweptRow { item, stays_listed: false, cost_bytes })
}

/// Collects the tombstones within `horizon`.
///
/// A paged item waits until the horizon covers all its changes, so that one load suffices. If writes keep it ahead of
/// the horizon, their layers collect its tombstones.
pub(super) fn collect_tombstones(
    source: &impl RowSource,
    (key, row): (&[u8], &[u8]),
    horizon: &VersionVector,
) -> Result<SweptRow, StorageError> {
    let head = head_of(row)?.map(|head| head.item);
    if let Some(head) = &head
        && !(head.may_have_tombstones && horizon.descends(&head.context))
    {
        return Ok(SweptRow { stays_listed: head.may_have_tombstones, ..SweptRow::default() });
    }
    let before = source.load_row(key, row)?;
    let cost_bytes = weight(&before);
    let Some(after) = Arc::clone(&before).without_tombstones(horizon.into()) else {
        return Ok(SweptRow { item: SweptItem::Removed, stays_listed: false, cost_bytes });
    };
    let stays_listed = head.is_none() && after.may_have_tombstones();
    let item = if after == before { SweptItem::Unchanged } else { SweptItem::Changed(after) };
    Ok(SweptRow { item, stays_listed, cost_bytes })
}
