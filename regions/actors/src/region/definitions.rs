//! An application may repeat the definition that created a table for ever.

use tombolo_replication::leader::{TableCommand, TableOperation};

use super::Region;
use crate::cluster::catalog_order::ConfirmationScope;
use crate::cluster::tables::TableAnswer;
use crate::error::TableError;

impl Region {
    /// Answers a `command` that repeats the definition which created its table. It changes nothing.
    ///
    /// It does not wait for later changes of the table: a failed home cannot confirm its own failover.
    pub async fn repeat_definition(
        &self,
        command: TableCommand,
    ) -> Result<TableAnswer, TableError> {
        let check = TableCommand { operation: TableOperation::Alter(None), ..command };
        let answer = self.0.tables.call(check, ConfirmationScope::Here).await?;
        let table = answer.table.as_ref().ok_or(TableError::Gone)?;
        if table.created_with.is_none() && table.reign.deposed.is_empty() {
            self.0.tables.catalog_order.confirm(table.id.0, ConfirmationScope::Everywhere).await?;
        }
        Ok(answer)
    }
}
