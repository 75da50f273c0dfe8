//! The intake actor hands incoming changes to the leader in causal order. A region has only one, because a
//! change from one peer may depend on a change from another.
//!
//! It hands over one delivery at a time and extends it until the leader starts on it. Changes that arrive during a
//! sync thus share the next one. Later inputs queue until the leader has accepted the delivery. Each connection
//! bounds its queued inputs; the rest stays in its socket.

use std::collections::VecDeque;
use std::sync::Arc;

use actix::prelude::*;
use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;
use tombolo_causality::ReplicaId;
use tombolo_memory::{MemoryBudget, Reservation};
use tombolo_protocol::{Frame, RefusalCode};
use tombolo_replication::StreamPosition;
use tombolo_replication::intake::{
    BatchRefusal, DeliveredChange, Input, Intake, Output, RefusalCause,
};
use tombolo_replication::state_transfer::coordinator::TransferEvent;
use tombolo_storage::{Prefetched, View};

use crate::host;
use crate::host::clock::monotonic_ms;
use crate::leader::{ApplyDelivery, LeaderActor, RejectedChange, send_reply};
use crate::peers::links::Links;
use crate::status::metrics::RegionMetrics;
use crate::status::transfer_status::TransferStatus;

/// The fewest rows that are worth prefetching. Below this, the leader reads them faster than another thread wakes up.
const PREFETCHED_ITEMS_MIN: usize = 16;
/// The most rows that are prefetched for a run. The leader reads the others.
const PREFETCHED_ITEMS_MAX: usize = 8_192;

#[derive(Debug)]
pub(crate) struct IntakeActor {
    machine: Intake,
    leader: Addr<LeaderActor>,
    views: Arc<ArcSwap<View>>,
    links: Arc<Links>,
    transfer: Arc<TransferStatus>,
    metrics: Arc<RegionMetrics>,
    /// The delivery that the leader has not accepted yet.
    handed_over: Option<OpenDelivery>,
    /// The bytes added to that delivery since the handover.
    added_bytes: usize,
    /// The replies to that delivery's large batches. Their connections decode no more until the leader has accepted it.
    withheld: Vec<(oneshot::Sender<Result<(), BatchRefusal>>, Reservation)>,
    memory: MemoryBudget,
    queue: VecDeque<QueuedInput>,
}

#[derive(Debug)]
enum QueuedInput {
    Input(Input, oneshot::Sender<Result<(), BatchRefusal>>),
    Position(ReplicaId, oneshot::Sender<StreamPosition>),
}

impl QueuedInput {
    fn is_abandoned(&self) -> bool {
        match self {
            Self::Input(_, reply) => reply.is_closed(),
            Self::Position(_, reply) => reply.is_closed(),
        }
    }

    /// Returns the size of the message's changes.
    fn bytes(&self) -> usize {
        let Self::Input(Input::Received { batch, .. }, _) = self else { return 0 };
        batch.change_bytes()
    }
}

/// The most bytes added to a delivery after its handover. The leader may block while they are processed.
const ADDED_BYTES_MAX: usize = 32 << 10;

/// A decoded batch of this size counts against the memory for requests.
const LARGE_BATCH_BYTES: usize = 4 << 20;

/// Delivers an input to the intake. The reply follows its processing, which may wait for the leader. A
/// refusal means that the connection must close. The input is skipped if its sender has left.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct DeliverInput {
    pub(crate) input: Input,
    pub(crate) reply: oneshot::Sender<Result<(), BatchRefusal>>,
}

/// Requests a stream's position, including held-back changes. The reply follows all earlier inputs.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct GetStreamPosition {
    pub(crate) replica: ReplicaId,
    pub(crate) reply: oneshot::Sender<StreamPosition>,
}

impl IntakeActor {
    pub(crate) fn new(
        machine: Intake,
        leader: Addr<LeaderActor>,
        views: Arc<ArcSwap<View>>,
        links: Arc<Links>,
        transfer: Arc<TransferStatus>,
        metrics: Arc<RegionMetrics>,
        memory: MemoryBudget,
    ) -> Self {
        Self {
            machine,
            leader,
            views,
            links,
            transfer,
            metrics,
            handed_over: None,
            added_bytes: 0,
            withheld: Vec::new(),
            memory,
            queue: VecDeque::new(),
        }
    }
}

impl Actor for IntakeActor {
    type Context = Context<Self>;
}

impl Handler<DeliverInput> for IntakeActor {
    type Result = ();

    fn handle(&mut self, DeliverInput { input, reply }: DeliverInput, ctx: &mut Self::Context) {
        if matches!(input, Input::Disconnected { .. }) {
            // Drop a lost connection's inputs, even while the leader accepts nothing.
            self.queue.retain(|waiting| !waiting.is_abandoned());
        }
        self.queue.push_back(QueuedInput::Input(input, reply));
        self.process_queue(ctx);
    }
}

impl Handler<GetStreamPosition> for IntakeActor {
    type Result = ();

    fn handle(
        &mut self,
        GetStreamPosition { replica, reply }: GetStreamPosition,
        ctx: &mut Self::Context,
    ) {
        self.queue.push_back(QueuedInput::Position(replica, reply));
        self.process_queue(ctx);
    }
}

impl IntakeActor {
    /// Processes queued messages until one must wait for the leader.
    fn process_queue(&mut self, ctx: &mut Context<Self>) {
        if let Some(handed_over) = self.handed_over.clone() {
            // The leader may block on this lock. Skip a large backlog, since one change can release all of
            // it.
            if self.machine.held_bytes() <= ADDED_BYTES_MAX
                && let Some(delivery) = &mut *handed_over.lock()
            {
                self.extend_delivery(delivery, ADDED_BYTES_MAX);
            }
            return;
        }
        let mut delivery = Vec::new();
        let is_open = self.extend_delivery(&mut delivery, usize::MAX);
        if !delivery.is_empty() {
            self.hand_over(delivery, is_open, ctx);
        }
    }

    /// Adds up to `bytes_max` of queued changes to `delivery`. Returns true if the delivery may be extended later.
    fn extend_delivery(&mut self, delivery: &mut Vec<DeliveredChange>, bytes_max: usize) -> bool {
        while let Some(next) = self.queue.pop_front() {
            if next.is_abandoned() {
                continue;
            }
            let needs_own_delivery = self.needs_own_delivery(&next);
            let bytes = next.bytes();
            if self.added_bytes.saturating_add(bytes) > bytes_max
                || needs_own_delivery && !delivery.is_empty()
            {
                self.queue.push_front(next);
                return true;
            }
            self.added_bytes += bytes;
            match next {
                QueuedInput::Input(input, reply) => {
                    let memory_bytes = match &input {
                        Input::Received { batch, .. } => batch.memory_bytes(),
                        _ => 0,
                    };
                    match self.handle_input(input, delivery) {
                        Ok(()) if memory_bytes >= LARGE_BATCH_BYTES && !delivery.is_empty() => {
                            self.withheld.push((reply, self.memory.charge(memory_bytes)));
                        }
                        result => send_reply(reply, result),
                    }
                }
                QueuedInput::Position(replica, reply) => {
                    send_reply(reply, self.machine.stream_position(&replica));
                }
            }
            if needs_own_delivery && !delivery.is_empty() {
                return false;
            }
        }
        true
    }

    /// Returns true if the leader must first accept all earlier changes. A batch that may be refused also
    /// runs alone, because a refusal discards the rest of its delivery.
    fn needs_own_delivery(&self, next: &QueuedInput) -> bool {
        match next {
            QueuedInput::Input(Input::Received { batch, .. }, _) => {
                self.machine.is_refused(monotonic_ms(), &batch.origin)
            }
            QueuedInput::Input(Input::Heartbeat { .. }, _) => false,
            QueuedInput::Input(..) | QueuedInput::Position(..) => true,
        }
    }

    fn handle_input(
        &mut self,
        input: Input,
        delivery: &mut Vec<DeliveredChange>,
    ) -> Result<(), BatchRefusal> {
        #[cfg(feature = "planted-bugs")]
        let input = crate::planted::alter_input(input);
        let heartbeat_of = match input {
            Input::Heartbeat { peer, .. } => Some(peer),
            _ => None,
        };
        #[cfg(feature = "planted-bugs")]
        let heartbeat_of = heartbeat_of.filter(|_| !crate::planted::ignores_stalls());
        let now_ms = monotonic_ms();
        let mut outputs = self.machine.handle(now_ms, input);
        if let Some(peer) = heartbeat_of {
            outputs.extend(self.machine.check_stalls(now_ms, peer, self.views.load().vector()));
        }
        let performed = self.perform(outputs, delivery);
        self.end_step();
        performed
    }

    fn end_step(&self) {
        self.metrics.held_back_bytes.set(self.machine.held_bytes() as u64);
        if host::is_simulated() {
            self.machine.check_invariants();
        }
    }

    /// Performs the state machine's outputs. Changes for the leader go into `delivery`.
    fn perform(
        &self,
        outputs: Vec<Output>,
        delivery: &mut Vec<DeliveredChange>,
    ) -> Result<(), BatchRefusal> {
        let mut refused = Ok(());
        for output in outputs {
            match output {
                Output::Apply(changes) if delivery.is_empty() => *delivery = changes,
                Output::Apply(changes) => delivery.extend(changes),
                Output::Request { peer, origin, after, up_to } => {
                    let frame = Frame::RequestChanges { origin, after, up_to };
                    let sent = self.links.get(&peer).is_some_and(|link| link.try_send(frame));
                    if !sent {
                        // The request is repeated at the peer's next message.
                        tracing::debug!(%peer, %origin, "cannot request missing changes; retrying later");
                    }
                }
                Output::Refuse { peer, reason } => {
                    tracing::warn!(%peer, %reason, "refused a batch of changes from a peer");
                    refused = Err(reason);
                }
                Output::StandsStill { peer, origin, after } => {
                    self.metrics.stalls.inc();
                    tracing::warn!(%peer, %origin, after, "a stream has stalled although a peer is ahead; asking that peer again");
                }
                Output::Stalled(stall) => self.transfer.report_gap(TransferEvent::Stalled(stall)),
            }
        }
        refused
    }

    fn hand_over(
        &mut self,
        delivery: Vec<DeliveredChange>,
        is_open: bool,
        ctx: &mut Context<Self>,
    ) {
        let prefetched = prefetch(self.views.load_full(), &delivery);
        let delivery = OpenDelivery::new(delivery);
        self.handed_over = Some(if is_open { delivery.clone() } else { OpenDelivery::default() });
        self.added_bytes = 0;
        let leader = self.leader.clone();
        let reply = async move {
            let (reply, accepted) = oneshot::channel();
            leader
                .send(ApplyDelivery { delivery, prefetched: prefetched.await?, reply })
                .await
                .ok()?;
            accepted.await.ok()
        };
        ctx.spawn(reply.into_actor(self).map(|reply, actor, ctx| {
            match reply {
                Some(Ok(())) => {}
                Some(Err(rejected)) => actor.handle_rejection(&rejected),
                // The leader has stopped, so no change can be applied.
                None => return ctx.stop(),
            }
            actor.handed_over = None;
            for (reply, _charge) in actor.withheld.drain(..) {
                send_reply(reply, Ok(()));
            }
            actor.process_queue(ctx);
        }));
    }

    /// Rewinds to the leader's position and closes the connection that sent the rejected change.
    fn handle_rejection(&mut self, rejected: &RejectedChange) {
        let RejectedChange { dot, sender, code, detail, streams } = rejected;
        let refusal = Frame::Refused { code: *code, detail: detail.clone() };
        let link = self.links.get(sender);
        if !link.is_some_and(|link| link.try_send(refusal)) {
            tracing::debug!(%dot, "cannot report a rejected change: the connection is closed");
        }
        // If the sender was merely removed, other members may still relay the change.
        if *code != RefusalCode::Unavailable {
            self.machine.record_refusal(monotonic_ms(), dot.replica);
            let cause = match code {
                RefusalCode::BeforeTheCut => RefusalCause::BehindHorizon,
                _ => RefusalCause::NeedsOperator,
            };
            self.machine.record_refused_change(monotonic_ms(), *sender, *dot, cause);
        }
        let outputs = self.machine.rewind(monotonic_ms(), (*dot, *sender), streams);
        let mut delivery = Vec::new();
        let performed = self.perform(outputs, &mut delivery);
        assert!(performed.is_ok() && delivery.is_empty(), "a rewind only requests changes");
        self.end_step();
    }
}

/// Delivers `input` to the intake and waits for the result. Returns `None` if the region is stopping.
pub(crate) async fn deliver_to_intake(
    intake: &Addr<IntakeActor>,
    input: Input,
) -> Option<Result<(), BatchRefusal>> {
    let (reply, answered) = oneshot::channel();
    intake.send(DeliverInput { input, reply }).await.ok()?;
    answered.await.ok()
}

/// A delivery of remote changes, which the intake can extend until the leader takes it. It is then `None`.
#[derive(Clone, Debug, Default)]
pub(crate) struct OpenDelivery(Arc<Mutex<Option<Vec<DeliveredChange>>>>);

impl OpenDelivery {
    pub(crate) fn new(changes: Vec<DeliveredChange>) -> Self {
        Self(Arc::new(Mutex::new(Some(changes))))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Option<Vec<DeliveredChange>>> {
        self.0.lock()
    }

    /// Takes the changes and closes the delivery.
    pub(crate) fn take(&self) -> Vec<DeliveredChange> {
        self.lock().take().unwrap_or_default()
    }
}

/// Reads the stored rows of the items of `run` on a blocking thread. Returns `None` if the region is stopping.
pub(super) fn prefetch(
    view: Arc<View>,
    run: &[DeliveredChange],
) -> impl Future<Output = Option<Prefetched>> + use<> {
    let run = if view.needs_prefetch() { run } else { &[] };
    let deltas = run.iter().flat_map(|delivered| delivered.sealed.change.deltas());
    let items: Vec<_> =
        deltas.take(PREFETCHED_ITEMS_MAX).map(|it| (it.table, it.key.clone())).collect();
    async move {
        if items.len() < PREFETCHED_ITEMS_MIN {
            return Some(Prefetched::default());
        }
        let read = move || view.prefetch(items.iter().map(|(table, key)| (table, key)));
        host::blocking(read).await.ok()
    }
}
