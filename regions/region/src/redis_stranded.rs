//! A Redis key's delta holds the result of its commands, and not the commands.
//!
//! The pop of a list's only job looks like `DEL`, and `APPEND` or `SETNX` like `SET`. They agree only on the key as
//! the command found it. Once the list has other jobs, a deletion would remove those too.

use std::collections::BTreeMap;

use tombolo_actors::StrandedWrite;
use tombolo_actors::host::clock::wall_ms;
use tombolo_datatypes::ItemState;
use tombolo_datatypes::redis::Draft;
use tombolo_replication::leader::Condition;
use tombolo_replication::{ItemKey, TableDefinition};
use tombolo_storage::{StorageError, View};

const NO_REQUEST: &str = "the change does more than delete keys and set texts without a deadline";
const KEY_CHANGED: &str =
    "a key of the change is no longer as its command found it, and the command is not recorded";

/// Lets a change of Redis keys be repeated only as a whole, and only while its keys are as it found them.
pub(crate) fn restrict(
    view: &View,
    table: &TableDefinition,
    writes: &mut [StrandedWrite],
) -> Result<(), StorageError> {
    if !table.shape.data_type.is_redis() {
        return Ok(());
    }
    let now_ms = view.catalog().expiry_ms(wall_ms());
    let mut refusals = BTreeMap::new();
    for write in &mut *writes {
        let state = view.get(&ItemKey { table: table.id, key: write.key.clone() })?;
        if write.operation.is_none() {
            refusals.insert(write.change, NO_REQUEST);
        } else if !is_as_found(write, state.as_deref()) {
            refusals.entry(write.change).or_insert(KEY_CHANGED);
        }
        let exists = !Draft::new(state.clone(), now_ms).is_empty();
        write.condition = Some(match state {
            Some(state) if exists => Condition::version(state.context().clone()),
            _ => Condition::Absent,
        });
    }
    for write in writes {
        write.refusal = refusals.get(&write.change).copied();
        write.condition.take_if(|_| write.refusal.is_some());
    }
    Ok(())
}

/// Every change writes the root cell, and a `SET` or a deletion replaces all that it finds there.
fn is_as_found(write: &StrandedWrite, state: Option<&ItemState>) -> bool {
    let root = state.map(|state| state.root().writes(None)).unwrap_or_default();
    let mut dots: Vec<_> = root.iter().map(|(write, _)| write.written.dot).collect();
    dots.sort_unstable();
    dots == write.replaced
}
