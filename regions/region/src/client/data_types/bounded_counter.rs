//! A bounded counter must never pass its floor, so each region subtracts only from its own share.
//!
//! A region with a share of 3 that is asked for 5 borrows from its peers, and tries again. A counter is created by
//! a global claim, so that its shares are handed out only once. A decrement within the share needs neither, and goes
//! to the leader as a plain counter's does.

use futures_util::future::join_all;
use tokio::time::Instant;
use tombolo_actors::host::reads::fetch_items;
use tombolo_actors::{ClaimRound, RequestError, SubmitError};
use tombolo_datatypes::{DataType, ItemState, Operation, OperationError};
use tombolo_replication::leader::{Condition, ItemCommand, WriteCommand, WriteRefusal};
use tombolo_replication::request::{EntryResult, ErrorCode, WriteOptions};
use tombolo_replication::{ItemKey, TableDefinition};
use tombolo_storage::View;

use super::has_type;
use crate::client::Client;
use crate::client::batch::PlacedWrite;
use crate::client::call::ClientCall;
use crate::escrow::CounterWaiter;
use crate::region::Region;

const ONLY_CREATION: &str = "a PUT can only create a bounded counter; change it with PATCH";

/// The counters that one call adjusts. Their shares stay in the region until it ends.
pub(super) struct Borrower<'a> {
    adjustments: Vec<Adjustment<'a>>,
    deadline: Instant,
    /// The reason why borrowing has failed, while the leader looks for the call's idempotency key once more.
    refusal: Option<Box<RequestError>>,
}

/// One entry that changes a bounded counter.
struct Adjustment<'a> {
    /// Its place among the entries.
    index: usize,
    /// The amount that it subtracts, or 0 if it adds.
    amount: i128,
    waiting: CounterWaiter<'a>,
}

/// The steps around a global claim, which may create a bounded counter.
pub(in crate::client) struct ClaimSteps<'a> {
    item: &'a ItemKey,
    /// While a call waits for a counter, the balancer leaves its activation to that call.
    _waiting: CounterWaiter<'a>,
}

/// Returns true if `operation` on `table` is a global claim, although its request does not ask for one.
pub(in crate::client) fn is_claim(table: &TableDefinition, operation: &Operation) -> bool {
    table.shape.data_type == DataType::BoundedCounter && matches!(operation, Operation::Put(_))
}

/// Returns true if the leader has refused a write that a transfer may allow.
pub(super) fn needs_transfer(error: &RequestError) -> bool {
    let Some(WriteRefusal::Operation(cause)) = error.refusal() else { return false };
    matches!(cause, OperationError::ShareTooSmall | OperationError::NotActive)
}

impl<'a> ClaimSteps<'a> {
    pub(in crate::client) fn begin(region: &'a Region, item: &'a ItemKey) -> Self {
        let mut waiting = region.escrow().status.wait_for(item.clone());
        waiting.want(1);
        Self { item, _waiting: waiting }
    }

    /// Activates the counter that a confirmed claim has created, and gives the reachable regions time to get their
    /// shares. The claim stands even if that fails.
    pub(in crate::client) async fn finish(
        &self,
        call: &mut ClientCall<'_>,
        state: &ItemState,
        round: &ClaimRound<'_>,
        deadline: Instant,
    ) {
        let activation = match call.region.escrow().activate_counter(self.item, state, round).await
        {
            Ok(Some(activation)) => activation,
            Ok(None) => return,
            Err(error) => {
                tracing::debug!(%error, "the balancer must activate a bounded counter");
                return;
            }
        };
        call.context.session.record_write(activation);
        let is_everywhere = |_: &View| {
            let holders = call.region.escrow().holders_of_shares();
            let mut peers = holders.reachable();
            peers.all(|peer| call.region.peers().holds(peer.region, &activation)).then_some(())
        };
        let deadline = deadline.min(Instant::now() + call.guarantees.wait);
        call.region.peers().replicas().until(deadline, is_everywhere).await;
    }
}

impl<'a> ClientCall<'a> {
    /// Turns the creation of a bounded counter into a claim.
    pub(super) async fn claim_counter(
        &mut self,
        command: &mut WriteCommand,
    ) -> Result<(), RequestError> {
        fetch_items(&self.region.data().view(), command.items.iter().map(|entry| &entry.item))
            .await?;
        for ItemCommand { item, condition, .. } in &mut command.items {
            if *condition.get_or_insert(Condition::Absent) != Condition::Absent {
                return Err(RequestError::Unsupported(ONLY_CREATION));
            }
            // The Raft leader must not answer before it has a deletion that was made here.
            if let Some(state) = self.region.data().view().get(item)?
                && state.stock().is_none()
            {
                self.context.session.record_read(state.context());
            }
        }
        self.guarantees.is_global = true;
        Ok(())
    }

    /// Waits until `command` is worth another try, as when this region's shares cover its decrements.
    pub(super) async fn borrow(
        &self,
        command: WriteCommand,
        borrower: &mut Option<Borrower<'a>>,
    ) -> Result<(), RequestError> {
        if let Some(refusal) = borrower.as_mut().and_then(|borrower| borrower.refusal.take()) {
            return Err(*refusal);
        }
        let _permit = self.wait_permit()?;
        if borrower.as_ref().is_some_and(|borrower| borrower.deadline <= Instant::now()) {
            // Other calls have taken every share that arrived.
            return Err(SubmitError::Overloaded.into());
        }
        let Borrower { adjustments, deadline, refusal } =
            borrower.get_or_insert_with(|| self.borrower(&command));
        let loans = adjustments.iter_mut().map(async |Adjustment { index, amount, waiting }| {
            let covered = self.region.escrow().borrow(waiting, *amount, *deadline).await;
            let item = &command.items[*index].item;
            covered
                .map_err(|error| self.hide_amounts(item, error).among(*index, command.items.len()))
        });
        match join_all(loans).await.into_iter().collect() {
            // An earlier attempt of this call may have taken the last units meanwhile.
            Err(error) if command.request.is_some() => {
                *refusal = Some(Box::new(error));
                Ok(())
            }
            covered => covered,
        }
    }

    fn borrower(&self, command: &WriteCommand) -> Borrower<'a> {
        let region = self.region;
        let mut adjustments = Vec::new();
        for (index, entry) in command.items.iter().enumerate() {
            if let Operation::Increment(by) = entry.operation
                && has_type(region, &entry.item.table, DataType::BoundedCounter)
            {
                let amount = -i128::from(by.min(0));
                let waiting = region.escrow().status.wait_for(entry.item.clone());
                adjustments.push(Adjustment { index, amount, waiting });
            }
        }
        let deadline = Instant::now() + self.guarantees.timeout;
        Borrower { adjustments, deadline, refusal: None }
    }

    /// Leaves the counter's amounts out of `error`, unless the principal may read them.
    fn hide_amounts(&self, item: &ItemKey, mut error: RequestError) -> RequestError {
        if self.context.may_read(self.region, item) {
            return error;
        }
        match &mut error {
            RequestError::BelowFloor { value_and_floor } => *value_and_floor = None,
            RequestError::AllowanceExhausted { shares, .. } => *shares = None,
            _ => {}
        }
        error
    }
}

impl Client<'_> {
    /// Writes a batch's entries on one counter. One `below_floor` serves the equal entries after it, which then ask
    /// no peer.
    ///
    /// The entries go one by one, because the record of a sub-batch would keep a refusal that a transfer can lift.
    pub(super) async fn write_counter(
        &mut self,
        entries: &[PlacedWrite<'_>],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Vec<EntryResult> {
        let mut results = Vec::with_capacity(entries.len());
        for equal in entries.chunk_by(|one, next| one.write.operation == next.write.operation) {
            let mut below_floor = None;
            for entry in equal {
                // The leader still sees the entry, because an earlier attempt may have written it.
                let deadline = if below_floor.is_some() { Instant::now() } else { deadline };
                let written = self.write_entry(entry, options, deadline).await;
                let result = match (written, below_floor.take()) {
                    (Err(RequestError::AllowanceExhausted { .. }), Some(known)) => Err(known),
                    (written, _) => written.map_err(|error| error.failure()),
                };
                if let Err(failure) = &result
                    && failure.code == ErrorCode::BelowFloor
                {
                    below_floor = Some(failure.clone());
                }
                results.push(result);
            }
        }
        results
    }
}
