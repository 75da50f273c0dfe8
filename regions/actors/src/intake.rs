//! The intake actor hands incoming changes to the leader in causal order. A region has only one, because a
//! change from one peer may depend on a change from another.
//!
//! It hands over one run at a time and extends it until the leader starts on it. Changes that arrive during a
//! sync thus share the next one. Later inputs queue until the leader has accepted the run. Each connection
//! bounds its queued inputs; the rest stays in its socket.

use std::collections::VecDeque;
use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::ReplicaId;
use tombolo_protocol::{Frame, RefusalCode};
use tombolo_replication::StreamPosition;
use tombolo_replication::intake::{Handed, Input, Intake as Machine, Output, Refusal};

use crate::clock::monotonic_ms;
use crate::leader::{Leader, NotTaken, OpenRun, Take};
use crate::links::Links;
use crate::meters::Meters;
use crate::vital::Vital;

/// The actor around the intake's state machine.
#[derive(Debug)]
pub(crate) struct Intake {
    machine: Machine,
    leader: Addr<Leader>,
    links: Arc<Links>,
    meters: Arc<Meters>,
    /// The run that the leader has not accepted yet.
    handed_over: Option<OpenRun>,
    /// The bytes added to that run since the handover.
    added_bytes: usize,
    waiting: VecDeque<Waiting>,
    _vital: Vital,
}

/// A queued message.
#[derive(Debug)]
enum Waiting {
    Input(Input, oneshot::Sender<Result<(), Refusal>>),
    Question(ReplicaId, oneshot::Sender<StreamPosition>),
}

impl Waiting {
    fn is_given_up(&self) -> bool {
        match self {
            Self::Input(_, reply) => reply.is_closed(),
            Self::Question(_, reply) => reply.is_closed(),
        }
    }

    /// Returns the size of the message's changes.
    fn bytes(&self) -> usize {
        let Self::Input(Input::Received { batch, .. }, _) = self else { return 0 };
        batch.change_bytes()
    }
}

/// The most bytes added to a run after its handover. The leader may block while they are processed.
const ADDED_BYTES_MAX: usize = 32 << 10;

/// Delivers an input to the intake. The reply follows its processing, which may wait for the leader. A
/// refusal means that the connection must close. The input is skipped if its sender has left.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct Arrived {
    pub(crate) input: Input,
    pub(crate) reply: oneshot::Sender<Result<(), Refusal>>,
}

/// Requests a stream's position, including held-back changes. The reply follows all earlier inputs.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct HowFar {
    pub(crate) replica: ReplicaId,
    pub(crate) reply: oneshot::Sender<StreamPosition>,
}

impl Intake {
    pub(crate) fn new(
        machine: Machine,
        leader: Addr<Leader>,
        links: Arc<Links>,
        meters: Arc<Meters>,
        vital: Vital,
    ) -> Self {
        Self {
            machine,
            leader,
            links,
            meters,
            handed_over: None,
            added_bytes: 0,
            waiting: VecDeque::new(),
            _vital: vital,
        }
    }
}

impl Actor for Intake {
    type Context = Context<Self>;
}

impl Handler<Arrived> for Intake {
    type Result = ();

    fn handle(&mut self, Arrived { input, reply }: Arrived, ctx: &mut Self::Context) {
        if matches!(input, Input::Lost { .. }) {
            // Drop a lost connection's inputs, even while the leader accepts nothing.
            self.waiting.retain(|waiting| !waiting.is_given_up());
        }
        self.waiting.push_back(Waiting::Input(input, reply));
        self.go_on(ctx);
    }
}

impl Handler<HowFar> for Intake {
    type Result = ();

    fn handle(&mut self, HowFar { replica, reply }: HowFar, ctx: &mut Self::Context) {
        self.waiting.push_back(Waiting::Question(replica, reply));
        self.go_on(ctx);
    }
}

/// Sends a reply, unless the caller has left.
fn answer<T>(reply: oneshot::Sender<T>, result: T) {
    reply.send(result).ok();
}

impl Intake {
    /// Processes queued messages until one must wait for the leader.
    fn go_on(&mut self, ctx: &mut Context<Self>) {
        if let Some(handed_over) = self.handed_over.clone() {
            // The leader may block on this lock. Skip a large backlog, since one change can release all of
            // it.
            if self.machine.held_bytes() <= ADDED_BYTES_MAX
                && let Some(run) = &mut *handed_over.lock()
            {
                self.gather(run, ADDED_BYTES_MAX);
            }
            return;
        }
        let mut run = Vec::new();
        let is_open = self.gather(&mut run, usize::MAX);
        if !run.is_empty() {
            self.hand_over(run, is_open, ctx);
        }
    }

    /// Adds up to `bytes_max` of queued changes to `run`. Returns true if the run may be extended later.
    fn gather(&mut self, run: &mut Vec<Handed>, bytes_max: usize) -> bool {
        while let Some(next) = self.waiting.pop_front() {
            if next.is_given_up() {
                continue;
            }
            let (comes_alone, bytes) = (self.comes_alone(&next), next.bytes());
            if self.added_bytes.saturating_add(bytes) > bytes_max || comes_alone && !run.is_empty()
            {
                self.waiting.push_front(next);
                return true;
            }
            self.added_bytes += bytes;
            match next {
                Waiting::Input(input, reply) => answer(reply, self.take_in(input, run)),
                Waiting::Question(replica, reply) => {
                    answer(reply, self.machine.stream_position(&replica));
                }
            }
            if comes_alone && !run.is_empty() {
                return false;
            }
        }
        true
    }

    /// Returns true if the leader must first accept all earlier changes. A batch that may be refused also
    /// runs alone, because a refusal discards the rest of its run.
    fn comes_alone(&self, next: &Waiting) -> bool {
        match next {
            Waiting::Input(Input::Received { batch, .. }, _) => {
                self.machine.is_refused(monotonic_ms(), &batch.origin)
            }
            Waiting::Input(Input::Heard { .. }, _) => false,
            Waiting::Input(..) | Waiting::Question(..) => true,
        }
    }

    fn take_in(&mut self, input: Input, run: &mut Vec<Handed>) -> Result<(), Refusal> {
        #[cfg(feature = "planted-bugs")]
        let input = crate::planted::arrived(input);
        let outputs = self.machine.handle(monotonic_ms(), input);
        let performed = self.perform(outputs, run);
        self.meters.held_back_bytes.set(self.machine.held_bytes() as u64);
        performed
    }

    /// Performs the state machine's outputs. Changes for the leader go into `run`.
    fn perform(&self, outputs: Vec<Output>, run: &mut Vec<Handed>) -> Result<(), Refusal> {
        let mut refused = Ok(());
        for output in outputs {
            match output {
                Output::Apply(changes) => run.extend(changes),
                Output::Ask { peer, origin, after, up_to } => {
                    let frame = Frame::Ask { origin, after, up_to };
                    let sent = self.links.get(&peer).is_some_and(|link| link.try_send(frame));
                    if !sent {
                        // The request is repeated at the peer's next message.
                        tracing::debug!(%peer, %origin, "missing changes could not be asked for");
                    }
                }
                Output::Refuse { peer, reason } => {
                    tracing::warn!(%peer, %reason, "a batch was refused");
                    refused = Err(reason);
                }
            }
        }
        refused
    }

    fn hand_over(&mut self, run: Vec<Handed>, is_open: bool, ctx: &mut Context<Self>) {
        let run = OpenRun::new(run);
        self.handed_over = Some(if is_open { run.clone() } else { OpenRun::default() });
        self.added_bytes = 0;
        let leader = self.leader.clone();
        let taken = async move {
            let (taken, is_taken) = oneshot::channel();
            leader.send(Take { run, taken }).await.ok()?;
            is_taken.await.ok()
        };
        ctx.spawn(taken.into_actor(self).map(|taken, actor, ctx| {
            match taken {
                Some(Ok(())) => {}
                Some(Err(not_taken)) => actor.not_taken(&not_taken),
                // The leader has stopped, so no change can be applied.
                None => return ctx.stop(),
            }
            actor.handed_over = None;
            actor.go_on(ctx);
        }));
    }

    /// Rewinds to the leader's position and closes the connection that sent the rejected change.
    fn not_taken(&mut self, not_taken: &NotTaken) {
        let NotTaken { dot, sender, code, detail, streams } = not_taken;
        let refusal = Frame::Refused { code: *code, detail: detail.clone() };
        let link = self.links.get(sender);
        if !link.is_some_and(|link| link.try_send(refusal)) {
            tracing::debug!(%dot, "the connection of what was not taken has ended");
        }
        // If the sender was merely removed, other members may still relay the change.
        if *code != RefusalCode::Unavailable {
            self.machine.refuses(monotonic_ms(), dot.replica);
        }
        let outputs = self.machine.go_back(monotonic_ms(), (*dot, *sender), streams);
        // These outputs only request changes: none refuses or applies any.
        self.perform(outputs, &mut Vec::new()).ok();
        self.meters.held_back_bytes.set(self.machine.held_bytes() as u64);
    }
}

/// Delivers `input` to the intake and waits for the result. Returns `None` if the region is stopping.
pub(crate) async fn arrives(intake: &Addr<Intake>, input: Input) -> Option<Result<(), Refusal>> {
    let (reply, answered) = oneshot::channel();
    intake.send(Arrived { input, reply }).await.ok()?;
    answered.await.ok()
}
