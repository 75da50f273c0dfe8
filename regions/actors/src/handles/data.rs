//! Readers take their views of a region here, and writers submit to its leader.
//!
//! These calls check no grant, and wait for no other region. A region judges deadlines by its own clock, or by its
//! peers' if they dispute it.

use core::ops::Deref;
use std::sync::Arc;
use std::time::Instant;

use actix::{Handler, Message};
use tokio::sync::oneshot;
use tombolo_datatypes::ItemState;
use tombolo_replication::idempotency::{LedgerRecord, RequestIdentity};
use tombolo_replication::leader::{BatchEntries, SlicedBatch, WriteCommand};
use tombolo_replication::{ItemKey, Key, TableId};
use tombolo_storage::{Prefetched, TransitionSlot, View};

use crate::boot::actors::Actors;
use crate::error::{RequestError, SubmitError};
use crate::host::clock;
use crate::leader::{
    AnsweredSlice, AwaitDurable, Finished, LeaderActor, Procedure, ProcedureScope, Recall,
    ReservedMemory, RunProcedure, Submit, SubmitSlice, WriteAnswer,
};
use crate::status::observer::Observer;

/// A region's items.
#[derive(Clone, Copy, Debug)]
pub struct Data<'a>(pub(super) &'a Actors);

impl<'a> Data<'a> {
    /// The wall clock, in ms since 1970.
    pub fn now_ms(self) -> u64 {
        clock::wall_ms()
    }

    /// The clock that stamps changes, in ms since 1970. It follows other regions up to
    /// `leader.clock_skew_ms_max` ahead of [`Self::clock_ms`].
    pub fn hybrid_clock_ms(self) -> u64 {
        let now_ms = self.clock_ms();
        let latest_ms = self.view().stamp_floor().millis();
        let ahead_ms_max = clock::ms(self.0.settings().leader.clock_skew_max);
        latest_ms.clamp(now_ms, now_ms.saturating_add(ahead_ms_max))
    }

    /// Returns the current immutable view.
    #[inline]
    pub fn view(self) -> Arc<View> {
        self.0.views.load_full()
    }

    /// Works like [`Self::view`], and costs less. The caller must not keep it across an await.
    #[inline]
    pub fn borrow_view(self) -> impl Deref<Target = Arc<View>> + use<> {
        self.0.views.load()
    }

    /// Submits a command to the leader at once. A smaller one may pass it. The future resolves once the write is durable here.
    pub fn submit(
        self,
        command: WriteCommand,
    ) -> impl Future<Output = Result<WriteAnswer, SubmitError>> + use<> {
        self.submit_with(command, ReservedMemory::default())
    }

    /// Works like [`Self::submit`]. The command keeps `memory` until the leader has answered.
    pub fn submit_with(
        self,
        command: WriteCommand,
        memory: ReservedMemory,
    ) -> impl Future<Output = Result<WriteAnswer, SubmitError>> + use<> {
        let command = WriteCommand { clock_ms: self.clock_ms(), ..command };
        let items = command.items.iter().map(|entry| &entry.item);
        let prefetched = self.prefetch(items, command.request.into_iter());
        let enqueued = self.enqueue(|enqueued, reply| Submit {
            command,
            prefetched,
            enqueued,
            reply,
            memory,
            prepared: None,
        });
        async move { enqueued?.await.unwrap_or(Err(SubmitError::Unknown)) }
    }

    /// Submits the next slice of a batch. Returns once that is durable here.
    pub async fn submit_slice(
        self,
        mut batch: SlicedBatch,
        memory: ReservedMemory,
    ) -> Result<AnsweredSlice, SubmitError> {
        let clock_ms = self.clock_ms();
        for entries in &mut batch.tables {
            entries.set_clock(clock_ms);
        }
        let requests = batch.tables.iter().filter_map(BatchEntries::next_identity);
        let prefetched = self.prefetch(batch.next_items(), requests);
        let enqueued = self.enqueue(|enqueued, reply| SubmitSlice {
            batch,
            prefetched,
            enqueued,
            reply,
            memory,
            prepared: None,
        });
        enqueued?.await.unwrap_or(Err(SubmitError::Unknown))
    }

    /// Reads the rows of `items` and the records of `requests` ahead.
    fn prefetch<'i>(
        self,
        items: impl Iterator<Item = &'i ItemKey>,
        requests: impl Iterator<Item = RequestIdentity>,
    ) -> Prefetched {
        if !self.may_prefetch() {
            return Prefetched::default();
        }
        let view = self.borrow_view();
        view.prefetch_requests(requests.flat_map(|request| request.keys()));
        view.prefetch(&mut items.map(|item| (&item.table, &item.key)))
    }

    /// Reads the stored rows of `items` on this thread, if that spares the leader's.
    pub fn prefetch_items<'i>(
        self,
        items: &mut dyn Iterator<Item = (&'i TableId, &'i Key)>,
    ) -> Prefetched {
        if self.may_prefetch() {
            self.0.views.load().prefetch(items)
        } else {
            Prefetched::default()
        }
    }

    /// Returns false if a read might wait for space, or for the database.
    fn may_prefetch(self) -> bool {
        !self.0.disk_space.is_short() && self.0.health().lease().is_none()
    }

    pub(crate) fn enqueue<T, M: Message<Result = ()> + Send + 'static>(
        self,
        message: impl FnOnce(Instant, oneshot::Sender<T>) -> M,
    ) -> Result<oneshot::Receiver<T>, SubmitError>
    where
        LeaderActor: Handler<M>,
    {
        self.0.replicas.health.check_lease()?;
        if let Some(exhausted) = self.0.disk_space.exhausted() {
            // Check here too, because a leader that waits for the disk may not read its mailbox.
            return Err(exhausted.into());
        }
        let (reply, answer) = oneshot::channel();
        let message = message(clock::instant(), reply);
        self.0.leader.try_send(message).map_err(|error| self.mailbox_error(&error))?;
        Ok(answer)
    }

    /// Returns the recorded answer to an idempotent request that settled a conflict, once it is durable here.
    pub async fn recall(
        self,
        request: RequestIdentity,
    ) -> Result<Option<WriteAnswer>, SubmitError> {
        let recalled = self.find_record(request).await?.and_then(WriteAnswer::recalled);
        if recalled.is_some() {
            self.0.metrics.repeated.inc();
        }
        Ok(recalled)
    }

    /// Returns the ledger's record of `request`, once it is durable here.
    pub async fn find_record(
        self,
        request: RequestIdentity,
    ) -> Result<Option<Arc<LedgerRecord>>, SubmitError> {
        let (reply, answer) = oneshot::channel();
        let recall = Recall { request, reply };
        self.0.leader.try_send(recall).map_err(|error| self.mailbox_error(&error))?;
        answer.await.unwrap_or(Err(SubmitError::Unknown))
    }

    fn mailbox_error<T>(self, error: &actix::dev::SendError<T>) -> SubmitError {
        match error {
            actix::dev::SendError::Full(_) => {
                self.0.metrics.refused_mailbox.inc();
                SubmitError::Overloaded
            }
            actix::dev::SendError::Closed(_) => SubmitError::Stopping,
        }
    }

    /// Reports traced changes to `observer` until it is dropped. Only the first call has an effect.
    pub fn set_observer(self, observer: &Arc<dyn Observer>) {
        self.0.observer_slot.set(observer);
    }

    /// Returns the current view, unless it may be incomplete because the region catches up, or the region is voided.
    pub fn complete_view(self) -> Result<Arc<View>, RequestError> {
        // The wait of an empty region may end, and a state transfer may begin, while the view is loaded.
        self.0.health().check_data()?;
        let view = self.view();
        self.0.health().check_data()?;
        Ok(view)
    }

    /// Returns the time up to which deadlines have passed, in ms since 1970.
    pub fn expiry_ms(self) -> u64 {
        self.0.views.load().catalog().expiry_ms(self.clock_ms())
    }

    /// Returns [`Self::expiry_ms`] if `state` has a deadline. Other items need no clock, and get 0.
    pub fn expiry_ms_for(self, state: &ItemState) -> u64 {
        if state.may_expire() { self.expiry_ms() } else { 0 }
    }

    /// Returns the current view, and the time up to which deadlines have passed as of that view. Fails if a state
    /// transfer may have left the view incomplete.
    pub fn timed_view(self) -> Result<(Arc<View>, u64), RequestError> {
        let clock_ms = self.0.clock.view_ms();
        let view = self.complete_view()?;
        let expiry_ms = view.catalog().expiry_ms(clock_ms);
        Ok((view, expiry_ms))
    }

    /// Returns this region's time, or its peers' if they dispute it, in ms since 1970.
    pub fn clock_ms(self) -> u64 {
        self.0.clock.now_ms()
    }

    /// Waits until the writes that the leader has taken so far are visible.
    pub async fn await_durable(self) -> Result<(), SubmitError> {
        self.enqueue(|_, reply| AwaitDurable { reply })?.await.unwrap_or(Err(SubmitError::Stopping))
    }

    /// Runs `procedure` in the leader. Returns once all that it has read and written is durable here.
    pub async fn run_procedure<P: Procedure>(
        self,
        procedure: P,
        scope: ProcedureScope,
        memory: ReservedMemory,
    ) -> Result<Finished<P::Output>, SubmitError> {
        let prefetched =
            self.prefetch_items(&mut procedure.keys().iter().map(|key| (&scope.table.id, key)));
        let clock_ms = self.clock_ms();
        let enqueued = self.enqueue(|enqueued, reply| RunProcedure {
            procedure,
            scope,
            clock_ms,
            prefetched,
            enqueued,
            reply,
            memory,
            prepared: None,
        });
        enqueued?.await.unwrap_or(Err(SubmitError::Unknown))
    }

    /// Returns the slot for the listener that is notified of each write to a table with events.
    pub fn transition_slot(self) -> &'a Arc<TransitionSlot> {
        &self.0.transition_slot
    }
}
