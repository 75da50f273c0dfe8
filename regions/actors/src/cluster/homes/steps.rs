//! The steps of many tables share one agreed change, as far as its size allows.
//!
//! A group takes one step, which is never split.

use std::collections::BTreeSet;

use tombolo_agreement::CHANGE_BYTES_MAX;
use tombolo_protocol::encode_definition;
use tombolo_replication::leader::{CatalogCommand, ReignStep};

use super::Homes;
use crate::cluster::catalog_order::{Agreed, ConfirmationScope};
use crate::error::TableError;

/// The most bytes of definitions in one change. The rest is left for its dependencies.
const DEFINITIONS_BYTES_MAX: usize = CHANGE_BYTES_MAX / 4 * 3;
/// The allowance for a table's id and version.
const TABLE_OVERHEAD_BYTES: usize = 32;

impl Homes {
    /// Proposes `steps`, and waits until this region has applied them.
    pub(super) async fn propose(&self, steps: Vec<ReignStep>) -> Result<(), TableError> {
        let catalog_order = &self.tables.catalog_order;
        for batch in self.batches(steps) {
            if let Agreed::Done(dot) = catalog_order.agree(CatalogCommand::Reigns(batch)).await? {
                catalog_order.confirm(dot, ConfirmationScope::Here).await?;
            }
        }
        Ok(())
    }

    fn batches(&self, steps: Vec<ReignStep>) -> Vec<Vec<ReignStep>> {
        let view = self.replicas.views.load();
        let mut batches = Vec::<Vec<_>>::new();
        let mut room = 0;
        let mut groups = BTreeSet::new();
        for step in steps {
            let table = view.catalog().by_id(&step.table);
            if table.and_then(|table| table.group()).is_some_and(|group| !groups.insert(group)) {
                continue;
            }
            let next =
                table.and_then(|it| view.catalog().reconfigured(it, step.change.clone()).ok());
            let size =
                |next| TABLE_OVERHEAD_BYTES + encode_definition(next).map_or(0, |it| it.len());
            let bytes = next.iter().flatten().map(size).sum();
            match batches.last_mut() {
                Some(batch) if bytes <= room => batch.push(step),
                _ => {
                    batches.push(vec![step]);
                    room = DEFINITIONS_BYTES_MAX;
                }
            }
            room = room.saturating_sub(bytes);
        }
        batches
    }
}
