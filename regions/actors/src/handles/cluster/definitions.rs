//! These calls install and delete functions, and repeat the definition that created a table.

use std::sync::Arc;

use tombolo_replication::leader::{
    CatalogCommand, FunctionCommand, FunctionRefusal, TableCommand, TableOperation,
};
use tombolo_replication::{Function, FunctionName};

use super::Cluster;
use crate::cluster::catalog_order::{Agreed, ConfirmationScope};
use crate::cluster::tables::TableAnswer;
use crate::error::{SubmitError, TableError};

impl Cluster<'_> {
    /// Makes `source` the next version of a function, unless it is the present one. Waits until all regions
    /// hold it. The caller has checked the source.
    ///
    /// Returns the latest version, and true if the call created the function.
    pub async fn install_function(
        self,
        name: FunctionName,
        source: Arc<str>,
    ) -> Result<(Arc<Function>, bool), TableError> {
        let agreed = self.call_function(FunctionCommand::Install(name.clone(), source)).await?;
        let function = self.0.data().view().catalog().function(name.as_str()).cloned();
        let function =
            function.ok_or(SubmitError::Refused(FunctionRefusal::Unknown(name).into()))?;
        let is_new = matches!(agreed, Agreed::Done(_)) && function.version == 1;
        Ok((function, is_new))
    }

    /// Deletes a function that no table uses, and waits until all regions have done so.
    pub async fn delete_function(self, name: FunctionName) -> Result<(), TableError> {
        self.call_function(FunctionCommand::Delete(name)).await.map(drop)
    }

    async fn call_function(self, command: FunctionCommand) -> Result<Agreed, TableError> {
        let order = &self.0.tables.catalog_order;
        order.require(Function::PROTOCOL_MIN).await?;
        let agreed = order.agree(CatalogCommand::Function(command)).await?;
        if let Agreed::Done(dot) | Agreed::Unchanged(Some(dot)) = agreed {
            order.confirm(dot, ConfirmationScope::Everywhere).await?;
        }
        Ok(agreed)
    }

    /// Answers a `command` that repeats the definition which created its table. It changes nothing.
    ///
    /// It does not wait for later changes of the table: a failed home cannot confirm its own failover.
    pub async fn repeat_definition(self, command: TableCommand) -> Result<TableAnswer, TableError> {
        let check = TableCommand { operation: TableOperation::Alter(None), ..command };
        let answer = self.0.tables.call(check, ConfirmationScope::Here).await?;
        let table = answer.table.as_ref().ok_or(TableError::Gone)?;
        if table.created_with.is_none() && table.reign.deposed.is_empty() {
            self.0.tables.catalog_order.confirm(table.id.0, ConfirmationScope::Everywhere).await?;
        }
        Ok(answer)
    }
}
