//! The API of a region without HTTP: what clients ask is routed, answered and passed on as
//! `tombolo-api` does it, by the same functions of the region.

mod passed_on;

use core::time::Duration;
use std::sync::Arc;

use tombolo_actors::{
    Answerer, ForwardError, ForwardRequest, MemberError, Reach, Region, RouteError, Routed,
    SubmitError, TableError,
};
use tombolo_causality::VersionVector;
use tombolo_datatypes::{Operation, Outcome, Settlement, Verdict};
use tombolo_replication::leader::{Command, Condition};
use tombolo_replication::read_router::{Hop, required};
use tombolo_replication::{ItemKey, Key, SpanContext};
use tombolo_resolvers::Shown;

pub(crate) use self::passed_on::PassedOn;
use crate::coverage::PathKind;
use crate::events::{Events, Happened};
use crate::mutant::Mutant;
use crate::network::RegionIndex;
use crate::request::{Order, Reply, Request, What};
use crate::truth::Decision;

/// The shown value of an item as JSON text, or all of its siblings.
pub(crate) fn texts(shown: &Shown<'_>) -> Vec<String> {
    match shown {
        Shown::Nothing => Vec::new(),
        Shown::Value(value, _) => vec![value.to_json().as_str().to_owned()],
        Shown::Siblings(siblings) => {
            siblings.values().map(|(value, _)| value.as_str().to_owned()).collect()
        }
    }
}

/// The span of a request: it goes with the change that the request makes, so that the world knows whose
/// that is.
fn span(client: usize, number: u64) -> SpanContext {
    let mut trace = [0; 16];
    trace[..8].copy_from_slice(&(client as u64).to_le_bytes());
    trace[8..].copy_from_slice(&number.to_le_bytes());
    SpanContext { trace, span: [1; 8] }
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Api {
    region: Region,
    index: RegionIndex,
    events: Events,
    passed_on: PassedOn,
    mutant: Option<Mutant>,
}

/// Tells a client, at the latest by being dropped: then nobody knows what came of its request.
struct Asked {
    events: Events,
    client: usize,
    number: u64,
    reply: Option<Reply>,
}

impl Drop for Asked {
    fn drop(&mut self) {
        let reply = self.reply.take().unwrap_or(Reply::Unknown);
        self.events.push(Happened::Replied { client: self.client, number: self.number, reply });
    }
}

impl Api {
    pub(crate) fn new(
        (region, index): (Region, RegionIndex),
        events: Events,
        passed_on: PassedOn,
        mutant: Option<Mutant>,
    ) -> Arc<Self> {
        let api = Arc::new(Self { region, index, events, passed_on, mutant });
        let answerer: Arc<dyn Answerer> = Arc::<Self>::clone(&api);
        api.region.answer_forwarded_by(&answerer);
        api
    }

    /// Answers a client.
    pub(crate) async fn ask(self: Arc<Self>, request: Request) {
        let (client, number) = (request.client, request.number);
        let mut asked = Asked { events: self.events.clone(), client, number, reply: None };
        asked.reply = Some(self.reply_to(request).await);
    }

    async fn reply_to(&self, mut request: Request) -> Reply {
        let rests_on_state = !matches!(request.what, What::Order(Order::Member(_)));
        if rests_on_state && self.region.is_catching_up() {
            return Reply::CatchingUp;
        }
        match self.reach(&mut request).await {
            Some(reply) => reply,
            None => self.serve(request).await,
        }
    }

    /// Returns nothing once this region shows enough for the session; otherwise the answer.
    async fn reach(&self, request: &mut Request) -> Option<Reply> {
        let mut required = required(request.consistency, &request.session);
        if self.mutant == Some(Mutant::SessionIgnored) {
            required = VersionVector::new();
        }
        let forward_timeout = self.region.settings().replication.forward_timeout;
        let wait = Duration::from_millis(request.wait_ms);
        let wait = match request.hop {
            Hop::First => wait,
            Hop::Forwarded => wait.min(forward_timeout / 2),
        };
        if !self.region.view().vector().descends(&required) {
            self.went(PathKind::WaitedForSession);
        }
        let mut router = self.region.router(required, wait, request.hop);
        loop {
            let found = self.region.route(&mut router).await;
            if request.session.end_at(router.ends()) > 0 {
                let (client, ends) = (request.client, router.ends().clone());
                self.events.push(Happened::LetGo { client, ends });
            }
            let peer = match found {
                Ok(Routed::Here) => return None,
                Ok(Routed::There(peer)) => peer,
                Err(RouteError::Stale) => return Some(Reply::Stale),
                Err(RouteError::Overloaded) => return Some(Reply::Overloaded),
                Err(_) => return Some(Reply::Unreachable),
            };
            let changes = !matches!(request.what, What::Read { .. });
            let id = self.passed_on.ask(request);
            let passed_on = ForwardRequest {
                method: if changes { "POST" } else { "GET" }.to_owned(),
                target: id.to_string(),
                headers: Vec::new(),
                body: Vec::new(),
                timeout: forward_timeout,
            };
            let forwarded = self.region.forward(peer, passed_on).await;
            let reply = self.passed_on.reply(id);
            match forwarded {
                Ok(answer) if answer.status == passed_on::DONE => {
                    self.went(PathKind::Forwarded);
                    return reply;
                }
                Err(ForwardError::Unanswered) if changes => return Some(Reply::Unknown),
                // The peer has not done it, and another may.
                _ => router.failed(peer),
            }
        }
    }

    fn went(&self, path: PathKind) {
        self.events.push(Happened::Went(self.index, path));
    }

    async fn serve(&self, request: Request) -> Reply {
        let by = (request.client, request.number);
        match request.what {
            What::Read { table, key } => self.read(table, key),
            What::Write { table, key, operation, condition, named } => {
                let Some(item) = self.item(table, key) else { return Reply::NoSuchTable };
                let request = named.map(Into::into);
                let command = Command { item, operation, condition, request, span: None, claim: 0 };
                self.submit(by, command).await
            }
            What::Settle { table, key, verdict } => {
                let Some(item) = self.item(table, key) else { return Reply::NoSuchTable };
                match self.settlement(&item, verdict) {
                    Some(settlement) => {
                        let command = Command::new(item, Operation::Settle(settlement));
                        self.submit(by, command).await
                    }
                    None => Reply::NothingToSettle,
                }
            }
            What::Order(Order::Table(command)) => {
                match self.region.call_table(command, Reach::Everywhere).await {
                    Ok(_) | Err(TableError::Gone) => Reply::Ordered,
                    Err(TableError::Pending { .. }) => Reply::Pending,
                    Err(TableError::Submit(error)) => refused(error),
                    Err(_) => Reply::Unreachable,
                }
            }
            What::Order(Order::Member(command)) => match self.region.call_members(command).await {
                Ok(_) => Reply::Ordered,
                Err(MemberError::Pending { .. }) => Reply::Pending,
                Err(MemberError::Submit(error)) => refused(error),
                Err(_) => Reply::Unreachable,
            },
        }
    }

    fn item(&self, table: &str, key: Key) -> Option<ItemKey> {
        let view = self.region.view();
        let definition = view.catalog().by_name(table)?;
        Some(ItemKey { table: definition.id, key })
    }

    fn read(&self, table: &str, key: Key) -> Reply {
        let view = self.region.view();
        let Some(definition) = view.catalog().by_name(table) else { return Reply::NoSuchTable };
        let item = ItemKey { table: definition.id, key };
        // A state that cannot be read ends the region.
        let Ok(state) = view.get(&item) else { return Reply::Unreachable };
        let resolver = definition.shape.resolver.resolver();
        let shown = texts(&state.as_ref().map_or(Shown::Nothing, |state| resolver.shown(state)));
        // It may have begun since the request came, and the view may have the first items already.
        if self.region.is_catching_up() {
            return Reply::CatchingUp;
        }
        let context = state.map(|state| state.context().clone()).unwrap_or_default();
        let vector = (**view.vector()).clone();
        let (read, seen) = (shown.clone(), vector.clone());
        self.events.push(Happened::Read { item, shown: read, vector: seen });
        Reply::Read { context, shown, by: self.region.name(), vector }
    }

    /// A settlement of the item's first open conflict, or the undoing of its first settled one.
    fn settlement(&self, item: &ItemKey, verdict: Verdict) -> Option<Settlement> {
        let view = self.region.view();
        let resolver = view.catalog().by_id(&item.table)?.shape.resolver.resolver();
        let state = view.get(item).ok()??;
        let lost = resolver.records(&state).into_iter().find(|record| {
            let is_open = record.outcome == Outcome::Open;
            is_open == (verdict != Verdict::Undo)
        })?;
        let (element, dot) = (lost.element.cloned(), lost.lost.written.dot);
        Some(Settlement { element, dot, verdict })
    }

    async fn submit(&self, by: (usize, u64), mut command: Command) -> Reply {
        let named = match &command.condition {
            Some(Condition::Versions(versions)) => Some(versions.clone()),
            _ => None,
        };
        self.events.push(Happened::Submitted(Decision {
            item: command.item.clone(),
            operation: command.operation.clone(),
            named,
            request: command.request.map(|identity| identity.request.name),
            by,
        }));
        if self.mutant == Some(Mutant::RetryDoneTwice) {
            command.request = None;
        }
        let settles = match &command.operation {
            Operation::Settle(settlement) => Some(settlement.verdict),
            _ => None,
        };
        command.span = Some(span(by.0, by.1));
        let answer = match self.region.submit(command).await {
            Ok(answer) => answer,
            Err(error) => return refused(error),
        };
        match settles {
            Some(Verdict::Undo) => self.went(PathKind::SettlementUndone),
            Some(_) => self.went(PathKind::ConflictSettled),
            None => {}
        }
        Reply::Wrote {
            dot: answer.dot,
            context: answer.context().clone(),
            shown: answer.tells_value.then(|| texts(&answer.shown())),
            repeated: answer.is_repeated(),
        }
    }
}

fn refused(error: SubmitError) -> Reply {
    match error {
        SubmitError::Overloaded => Reply::Overloaded,
        SubmitError::StorageFull => Reply::StorageFull,
        SubmitError::CatchingUp => Reply::CatchingUp,
        SubmitError::NotAMember => Reply::NotAMember,
        SubmitError::Refused(refusal) => Reply::Refused(refusal),
        SubmitError::Unknown => Reply::Unknown,
        _ => Reply::Unreachable,
    }
}
