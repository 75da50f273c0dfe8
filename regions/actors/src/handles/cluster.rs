//! Operators inspect and change the cluster here: its tables, functions, members, spaces, links and agreement.
//!
//! These calls check no grant.

mod definitions;
mod links;
mod members;
mod space_list;

use std::net::SocketAddr;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_datatypes::DataType;
use tombolo_replication::Catalog;
use tombolo_replication::leader::TableCommand;

pub use self::links::{PauseError, ResyncError};
pub use self::members::MembershipReport;
use crate::boot::actors::Actors;
use crate::cluster::agreement::AgreementReport;
use crate::cluster::catalog_order::{CatalogOrder, ConfirmationScope};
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
