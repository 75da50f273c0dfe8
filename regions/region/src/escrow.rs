//! A region keeps its shares of bounded counters: it borrows, lends, balances and inherits.
//!
//! The [rules](tombolo_replication::escrow) decide the amounts. Each transfer is an ordinary change of its giver.

mod activation;
mod balancer;
mod borrowing;
mod inheritance;
mod status;

use std::sync::Arc;

use tombolo_actors::{Actors, SubmitError};
use tombolo_causality::Dot;
use tombolo_datatypes::{DataType, Operation, Stock, Transfer};
use tombolo_protocol::BorrowRequest;
use tombolo_replication::escrow::Holders;
use tombolo_replication::leader::{ItemCommand, WriteCommand};
use tombolo_replication::{ItemKey, Key, TableName};
use tombolo_storage::StorageError;

use self::balancer::Balancer;
pub(crate) use self::status::{CounterWaiter, EscrowStatus};

/// The most deficits that a report lists.
const DEFICITS_LISTED_MAX: usize = 20;

/// The bounded counters that are below their floors in a region.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Deficits {
    /// Their number.
    pub count: usize,
    /// The first few of the counters that are below their floors.
    pub listed: Vec<Deficit>,
}

/// A bounded counter that is below its floor, because a share was spent twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deficit {
    /// Its table.
    pub table: TableName,
    /// Its key.
    pub key: Key,
    /// The increment that would bring it back to its floor.
    pub amount: u64,
}

/// A region's shares of bounded counters.
#[derive(Debug)]
pub struct Escrow {
    pub(crate) actors: Arc<Actors>,
    pub(crate) status: Arc<EscrowStatus>,
}

impl Escrow {
    /// Starts the balancer, and answers the peers that borrow from now on.
    pub(crate) fn start(self: &Arc<Self>) {
        let escrow = Arc::downgrade(self);
        self.actors.peers().set_method_handler(BorrowRequest::METHOD, escrow.clone());
        let has_table = self.actors.cluster().await_table(DataType::has_floor);
        self.actors.spawn_background(async move || {
            has_table.await;
            Balancer::default().run(escrow).await;
        });
    }

    /// Returns the bounded counters that are below their floors.
    pub fn deficits(&self) -> Deficits {
        let view = self.actors.data().view();
        let mut deficits = self.status.deficits();
        deficits.retain(|item, _| view.catalog().by_id(&item.table).is_some());
        let listed = deficits.iter().take(DEFICITS_LISTED_MAX).filter_map(|(item, amount)| {
            let table = view.catalog().by_id(&item.table)?.name.clone();
            Some(Deficit { table, key: item.key.clone(), amount: *amount })
        });
        Deficits { count: deficits.len(), listed: listed.collect() }
    }

    /// Returns the stock of the bounded counter `item`, if there is one.
    pub(crate) fn stock(&self, item: &ItemKey) -> Result<Option<Stock>, StorageError> {
        Ok(self.actors.data().view().get(item)?.and_then(|state| state.stock().cloned()))
    }

    pub(crate) fn holders_of_shares(&self) -> Holders {
        let peers = self.actors.peers();
        let members = self.actors.cluster().members();
        let reach = |region| peers.reachable_replica(region);
        Holders::new(self.actors.replica(), &members, reach, || peers.replicas().own_writes())
    }

    /// Submits the transfers as one change. With `members_epoch`, the members must still be those of that epoch.
    async fn transfer(
        &self,
        transfers: impl IntoIterator<Item = (ItemKey, Transfer)>,
        members_epoch: Option<u64>,
    ) -> Result<Dot, SubmitError> {
        let items = transfers.into_iter();
        let items =
            items.map(|(item, it)| ItemCommand::new(item, Operation::Transfer(Box::new(it))));
        let command =
            WriteCommand { items: items.collect(), members_epoch, ..WriteCommand::default() };
        let count = command.items.len();
        let answer = self.actors.data().submit(command).await?;
        self.actors.metrics().share_transfers.inc_by(count as u64);
        Ok(answer.dot)
    }
}
