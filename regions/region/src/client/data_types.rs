//! The leader decides most writes alone, but two data types need steps that it must not wait for.
//!
//! For example, a decrement of a bounded counter may have to borrow from other regions, and an edit of a text must
//! first become a Yjs update. The rest of the client reaches those steps only through this file, and knows no type.

mod bounded_counter;
mod text;

use core::cell::Cell;

use futures_util::future::Either;
use tokio::time::Instant;
use tombolo_actors::{RequestError, WriteAnswer};
use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::leader::WriteCommand;
use tombolo_replication::request::{EntryResult, ItemWrite, WriteOptions, WrittenItem};
use tombolo_replication::{TableDefinition, TableId};

use self::bounded_counter::Borrower;
pub(super) use self::bounded_counter::{ClaimSteps, is_claim};
use self::text::TextValues;
use super::batch::PlacedWrite;
use super::call::ClientCall;
use super::plan::WritePlan;
use super::{Client, ClientContext};
use crate::region::Region;

/// The steps that the data types of one change need.
#[derive(Clone, Copy, Default)]
pub(super) struct TypeNeeds {
    /// True if it is a global claim, although its request does not ask for one.
    pub(super) is_claim: bool,
    has_text_edits: bool,
}

impl TypeNeeds {
    /// Adds one of `count` operations.
    pub(super) fn add(&mut self, table: &TableDefinition, operation: &Operation, count: usize) {
        self.is_claim |= count == 1 && is_claim(table, operation);
        self.has_text_edits |= table.shape.data_type == DataType::Text && text::is_edit(operation);
    }
}

/// The steps that data types add to one change, and what they keep between them.
#[derive(Default)]
pub(super) struct TypeSteps<'a> {
    borrower: Option<Borrower<'a>>,
    text_values: TextValues,
}

impl<'a> TypeSteps<'a> {
    /// Adjusts the command of `plan` and the call's guarantees before the route is chosen.
    pub(super) async fn prepare(
        call: &mut ClientCall<'_>,
        plan: &mut WritePlan,
    ) -> Result<(), RequestError> {
        if plan.needs.is_claim {
            Box::pin(call.claim_counter(&mut plan.command)).await?;
        }
        Ok(())
    }

    /// Gives the command of `plan` the form in which the leader would get it, and has no other effect.
    pub(super) async fn prepare_dry_run(
        call: &mut ClientCall<'_>,
        plan: &mut WritePlan,
    ) -> Result<(), RequestError> {
        Self::prepare(call, plan).await?;
        for entry in &mut plan.command.items {
            if text::needs_engine(call.region, entry) {
                Box::pin(call.convert_text(entry)).await?;
            }
        }
        Ok(())
    }

    /// Works like [`ClientCall::submit`], and first converts the operations that the leader cannot take as they are.
    pub(super) fn submit(
        &mut self,
        call: &mut ClientCall<'_>,
        command: WriteCommand,
        needs: TypeNeeds,
    ) -> impl Future<Output = Result<WriteAnswer, RequestError>> {
        if needs.has_text_edits {
            Either::Left(Box::pin(call.submit_texts(command, &mut self.text_values)))
        } else {
            Either::Right(call.submit(command))
        }
    }

    /// Returns once `writes` are worth another try after `error`. Most errors are final, and are returned.
    pub(super) async fn recover(
        &mut self,
        call: &ClientCall<'a>,
        error: RequestError,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<(), RequestError> {
        if !bounded_counter::needs_transfer(&error) {
            return Err(error);
        }
        call.borrow(call.plan_write(writes, options)?.command, &mut self.borrower).await
    }

    /// Ends a write that is made, and gives `items` the values that the leader could not compute.
    pub(super) async fn finish(
        &mut self,
        region: &Region,
        context: &mut ClientContext,
        items: impl Iterator<Item = &mut WrittenItem>,
    ) {
        self.borrower = None;
        self.text_values.fill(region, context, items).await;
    }
}

/// The writer of a data type whose entries in a batch go key by key, instead of in one message to the leader.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyWriter {
    BoundedCounter,
    Text,
}

impl KeyWriter {
    /// Returns the writer that entries of `table` may need.
    pub(super) fn of(table: &TableDefinition) -> Option<Self> {
        match table.shape.data_type {
            DataType::BoundedCounter => Some(Self::BoundedCounter),
            DataType::Text => Some(Self::Text),
            _ => None,
        }
    }

    /// Returns true if the entries `writes` of one table need this writer.
    pub(super) fn is_needed_by(self, writes: &[ItemWrite]) -> bool {
        match self {
            Self::BoundedCounter => true,
            Self::Text => writes.iter().any(|write| text::is_edit(&write.operation)),
        }
    }

    /// Returns true if each entry is a call of its own, which waits for the session or is forwarded alone.
    pub(super) fn routes_each_entry(self) -> bool {
        self == Self::BoundedCounter
    }

    /// Writes the entries on one key in order. `returned_bytes` sums up the large values of the whole response.
    pub(super) async fn write(
        self,
        mut client: Client<'_>,
        entries: &[PlacedWrite<'_>],
        options: &WriteOptions,
        deadline: Instant,
        returned_bytes: &Cell<usize>,
    ) -> Vec<EntryResult> {
        match self {
            Self::BoundedCounter => client.write_counter(entries, options, deadline).await,
            Self::Text => client.write_text(entries, options, deadline, returned_bytes).await,
        }
    }
}

/// Returns true if the table `id` exists and has `data_type`.
fn has_type(region: &Region, id: &TableId, data_type: DataType) -> bool {
    let view = region.data().borrow_view();
    view.catalog().by_id(id).is_some_and(|table| table.shape.data_type == data_type)
}
