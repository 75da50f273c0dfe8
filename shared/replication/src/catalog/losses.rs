//! The catalog keeps the [record of losses](crate::LossRecords).

use std::sync::Arc;

use tombolo_causality::VersionVector;

use super::Catalog;
use crate::{Loss, LossRecord, LossRecords};

impl Catalog {
    /// Returns the latest events that may have lost acknowledged writes.
    pub fn losses(&self) -> &LossRecords {
        &self.losses
    }

    /// Adds the record of a loss.
    pub fn record_loss(&mut self, record: LossRecord) {
        self.losses.add(record);
    }

    /// Returns this catalog with other `losses`.
    #[must_use]
    pub fn with_losses(self, losses: LossRecords) -> Self {
        Self { losses, ..self }
    }

    /// Returns the catalog of a backup with the changes `imported`, as another cluster begins with it.
    ///
    /// The new cluster has its own members, spaces and losses.
    #[must_use]
    pub fn for_another_cluster(mut self, imported: VersionVector) -> Self {
        // The new members may run the backup's release, which must be able to read the catalog.
        let is_readable = self.gate().allows(Loss::PROTOCOL_MIN);
        let imported = if is_readable { imported } else { VersionVector::new() };
        let losses = LossRecords::after_import(imported);
        for table in &mut self.tables {
            let declaration = table.declaration_in_another_cluster(self.members.as_deref());
            Arc::make_mut(table).declaration = declaration;
        }
        Self { members: None, losses, ..self }.without_spaces()
    }
}
