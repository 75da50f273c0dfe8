//! Operators inspect and change the cluster here: its tables, functions, members, spaces, links and agreement.
//!
//! These calls check no grant.

mod links;
mod members;
mod space_list;

use std::net::SocketAddr;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_datatypes::DataType;
use tombolo_replication::leader::{
    CatalogCommand, FunctionCommand, FunctionRefusal, TableCommand, TableOperation,
};
use tombolo_replication::{Catalog, Function, FunctionName};

pub use self::links::{PauseError, ResyncError};
pub use self::members::MembershipReport;
use crate::boot::actors::Actors;
use crate::cluster::agreement::AgreementReport;
use crate::cluster::catalog_order::{Agreed, CatalogOrder, ConfirmationScope};
use crate::cluster::homes::Homes;
use crate::cluster::tables::TableAnswer;
use crate::error::{MemberError, SubmitError, TableError};
use crate::host::supervisor::spawn;

/// A region's part in its cluster.
#[derive(Clone, Copy, Debug)]
pub struct Cluster<'a>(pub(super) &'a Actors);

impl<'a> Cluster<'a> {
    /// Returns the agreement's status as this region knows it.
    pub fn agreement(self) -> AgreementReport {
        let catalog_order = &self.0.members.catalog_order;
        AgreementReport {
            has_begun: catalog_order.has_begun(),
            upgrade_needed: catalog_order.outdated(),
            ..AgreementReport::new(&catalog_order.agreement)
        }
    }

    /// Lets the reachable regions agree without the others, unless a majority answers. The caller vouches
    /// that the others are down. Returns those others, which stay members.
    pub async fn promote(self) -> Result<Vec<RegionId>, MemberError> {
        let catalog_order = self.0.members.catalog_order.clone();
        // Long enough for an election.
        let majority_timeout = 3 * self.0.settings().replication.silence_max;
        // It runs to its end even if the caller goes away, so that no region stays declared lost.
        let promoted = spawn(async move { catalog_order.promote(majority_timeout).await });
        promoted.await.map_err(|_| SubmitError::Stopping)?
    }

    /// Defines, alters or drops a table, and waits for the required confirmations.
    ///
    /// Writes nothing if the table is already as requested. An idempotent request runs once, and repeats get
    /// the first answer.
    pub async fn call_table(
        self,
        command: TableCommand,
        scope: ConfirmationScope,
    ) -> Result<TableAnswer, TableError> {
        self.0.homes.call_table(command, scope).await
    }

    /// The homes of leader-follower tables.
    pub fn homes(self) -> &'a Homes {
        &self.0.homes
    }

    /// Hands the tables that fail over by themselves, and the agreement's lead, to other regions. Call it
    /// before a planned stop. It takes `replication.definition_timeout_ms` at most.
    pub async fn hand_over(self) {
        self.0.homes.hand_over(&self.0.handlers).await;
    }

    /// The address on which other regions connect.
    pub fn replication_address(self) -> SocketAddr {
        self.0.replication_address
    }

    /// The order of the catalog's changes, and the protocol that the members share.
    pub fn catalog_order(self) -> &'a CatalogOrder {
        &self.0.tables.catalog_order
    }

    /// Waits until a table has a data type that `is_wanted`, or the region has stopped. The future does not keep the
    /// region alive.
    pub fn await_table(self, is_wanted: fn(DataType) -> bool) -> impl Future<Output = ()> + use<> {
        let mut catalogs = self.0.membership.watch_catalog();
        let has_table = move |catalog: &Arc<Catalog>| {
            catalog.iter().any(|table| is_wanted(table.shape.data_type))
        };
        async move {
            catalogs.wait_for(has_table).await.ok();
        }
    }
}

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
