//! The simulated API serves clients without HTTP. It routes, answers and forwards requests through the same
//! region functions as `tombolo-api`.

mod forwards;

use core::time::Duration;
use std::sync::Arc;

use tombolo_actors::{
    ClientContext, ConfirmationScope, Coordinator, ForwardHandler, ForwardRequest, Guarantees,
    MemberError, Region, RequestError, RouteError, Served, SubmitError, TableError,
};
use tombolo_causality::Session;
use tombolo_datatypes::{Operation, Outcome, SettleAction, Settlement};
use tombolo_replication::leader::{Condition, ItemCommand};
use tombolo_replication::{ItemKey, Key, SpanContext};
use tombolo_resolvers::VisibleItem;
use tombolo_storage::View;

pub(crate) use self::forwards::ForwardTable;
use crate::coverage::PathKind;
use crate::events::{Events, ObservedEvent};
use crate::mutant::Mutant;
use crate::network::RegionIndex;
use crate::oracle::SubmittedWrite;
use crate::request::{ClientOperation, ClusterCommand, Request, SimulatedReply};

/// Returns an item's visible value, or all its siblings, as JSON text.
pub(crate) fn texts(shown: &VisibleItem<'_>) -> Vec<String> {
    match shown {
        VisibleItem::Absent => Vec::new(),
        VisibleItem::Value(value, _) => vec![value.to_json().as_str().to_owned()],
        VisibleItem::Siblings(siblings) => {
            siblings.values().map(|(value, _)| value.as_str().to_owned()).collect()
        }
    }
}

/// Encodes a request's identity as a span. Its change carries the span, so the oracle can attribute it.
fn span(client: usize, number: u64) -> SpanContext {
    let mut trace = [0; 16];
    trace[..8].copy_from_slice(&(client as u64).to_le_bytes());
    trace[8..].copy_from_slice(&number.to_le_bytes());
    SpanContext { trace, span: [1; 8] }
}

#[derive(Debug)]
pub(crate) struct SimulatedApi {
    region: Region,
    index: RegionIndex,
    events: Events,
    forwards: ForwardTable,
    mutant: Option<Mutant>,
}

/// Sends the reply when dropped. If no reply was set, the outcome is unknown.
struct ReplyGuard {
    events: Events,
    client: usize,
    number: u64,
    reply: Option<SimulatedReply>,
}

impl Drop for ReplyGuard {
    fn drop(&mut self) {
        let reply = self.reply.take().unwrap_or(SimulatedReply::Unknown);
        self.events.push(ObservedEvent::Replied {
            client: self.client,
            number: self.number,
            reply,
        });
    }
}

impl SimulatedApi {
    pub(crate) fn new(
        (region, index): (Region, RegionIndex),
        events: Events,
        forwards: ForwardTable,
        mutant: Option<Mutant>,
    ) -> Arc<Self> {
        let api = Arc::new(Self { region, index, events, forwards, mutant });
        let handler: Arc<dyn ForwardHandler> = Arc::<Self>::clone(&api);
        api.region.set_forward_handler(&handler);
        api
    }

    pub(crate) async fn handle(self: Arc<Self>, request: Request) {
        let (client, number) = (request.client, request.number);
        let mut asked = ReplyGuard { events: self.events.clone(), client, number, reply: None };
        asked.reply = Some(match self.reply_to(&request).await {
            Served::Here(reply) => reply,
            Served::Elsewhere(reply) => {
                self.record_path(PathKind::Forwarded);
                self.forwards.reply(&reply)
            }
        });
    }

    async fn reply_to(&self, request: &Request) -> Served<SimulatedReply> {
        let needs_state =
            !matches!(request.kind, ClientOperation::ClusterCommand(ClusterCommand::Member(_)));
        if needs_state && self.region.is_catching_up() {
            return Served::Here(SimulatedReply::CatchingUp);
        }
        let mut client = ClientContext::new(request.hop, request.session.clone());
        if self.mutant == Some(Mutant::SessionIgnored) {
            client.session = Session::new();
        }
        if !self
            .region
            .view()
            .vector()
            .descends(&request.consistency.level().required(&client.session))
        {
            self.record_path(PathKind::WaitedForSession);
        }
        let served = self.serve(request, &mut client).await;
        if !client.lost.is_empty() {
            self.events.push(ObservedEvent::SessionTruncated {
                client: request.client,
                ends: client.lost,
            });
        }
        served.unwrap_or_else(|error| Served::Here(failed(error)))
    }

    fn record_path(&self, path: PathKind) {
        self.events.push(ObservedEvent::PathTaken(self.index, path));
    }

    async fn serve(
        &self,
        request: &Request,
        client: &mut ClientContext,
    ) -> Result<Served<SimulatedReply>, RequestError> {
        let asked = Guarantees {
            consistency: Some(request.consistency),
            is_global: matches!(request.kind, ClientOperation::Write { is_global: true, .. }),
            wait: Duration::from_millis(request.wait_ms),
            ..Guarantees::default()
        };
        let to_forward = |timeout| self.forwards.register(request, timeout);
        let mut coordinator = Coordinator::new(&self.region, client, asked, to_forward);
        if let ClientOperation::Write { table, .. } | ClientOperation::Settle { table, .. } =
            request.kind
            && let Some(reply) = coordinator.prepare_write(Some(table), None).await?
        {
            return Ok(Served::Elsewhere(reply));
        }
        let command = match request.kind.clone() {
            ClientOperation::ClusterCommand(order) => {
                return Ok(Served::Here(self.run_command(order).await));
            }
            ClientOperation::Read { table, key } => {
                return Ok(match coordinator.read(Some(table), Some(&key), None).await? {
                    Served::Here(view) => Served::Here(self.read(&view, table, key)),
                    Served::Elsewhere(reply) => Served::Elsewhere(reply),
                });
            }
            ClientOperation::Write { table, key, operation, condition, named, .. } => {
                let request = named.map(Into::into);
                self.item(table, key).map(|item| ItemCommand {
                    condition,
                    request,
                    ..ItemCommand::new(item, operation)
                })
            }
            ClientOperation::Settle { table, key, verdict } => {
                self.item(table, key).and_then(|item| {
                    let settlement =
                        self.settlement(&item, verdict).ok_or(SimulatedReply::NothingToSettle)?;
                    Ok(ItemCommand::new(item, Operation::Settle(settlement)))
                })
            }
        };
        match command {
            Ok(command) => {
                self.submit(coordinator, (request.client, request.number), command).await
            }
            Err(reply) => Ok(Served::Here(reply)),
        }
    }

    async fn run_command(&self, order: ClusterCommand) -> SimulatedReply {
        match order {
            ClusterCommand::Table(command) => {
                match self.region.call_table(command, ConfirmationScope::Everywhere).await {
                    Ok(_) | Err(TableError::Gone) => SimulatedReply::Ordered,
                    Err(TableError::Pending { .. }) => SimulatedReply::Pending,
                    Err(TableError::Submit(error)) => refused(error),
                    Err(_) => SimulatedReply::Unreachable,
                }
            }
            ClusterCommand::Home { table, to, takeover } => {
                let table = self.region.view().catalog().by_name(table).cloned();
                let Some(table) = table else { return SimulatedReply::NoSuchTable };
                let moved = self.region.homes().move_home(&table, to, takeover).await;
                moved.map_or_else(failed, |_| SimulatedReply::Ordered)
            }
            ClusterCommand::Member(command) => match self.region.call_members(command).await {
                Ok(_) => SimulatedReply::Ordered,
                Err(MemberError::Pending { .. }) => SimulatedReply::Pending,
                Err(MemberError::Submit(error)) => refused(error),
                Err(_) => SimulatedReply::Unreachable,
            },
        }
    }

    fn item(&self, table: &str, key: Key) -> Result<ItemKey, SimulatedReply> {
        let view = self.region.view();
        let definition = view.catalog().by_name(table).ok_or(SimulatedReply::NoSuchTable)?;
        Ok(ItemKey { table: definition.id, key })
    }

    fn read(&self, view: &View, table: &str, key: Key) -> SimulatedReply {
        let Some(definition) = view.catalog().by_name(table) else {
            return SimulatedReply::NoSuchTable;
        };
        let item = ItemKey { table: definition.id, key };
        // An unreadable state stops the region.
        let Ok(state) = view.get(&item) else { return SimulatedReply::Unreachable };
        let resolver = definition.shape.resolver.resolver();
        let shown =
            texts(&state.as_ref().map_or(VisibleItem::Absent, |state| resolver.visible(state)));
        // A state transfer may have begun since the request arrived, and the view may hold its first items.
        if self.region.is_catching_up() {
            return SimulatedReply::CatchingUp;
        }
        let context = state.map(|state| state.context().clone()).unwrap_or_default();
        let vector = (**view.vector()).clone();
        let (read, seen) = (shown.clone(), vector.clone());
        self.events.push(ObservedEvent::Read { item, shown: read, vector: seen });
        SimulatedReply::Read { context, shown, by: self.region.name(), vector }
    }

    /// Builds a settlement of the item's first open conflict, or an undo of its first settled one.
    fn settlement(&self, item: &ItemKey, action: SettleAction) -> Option<Settlement> {
        let view = self.region.view();
        let resolver = view.catalog().by_id(&item.table)?.shape.resolver.resolver();
        let state = view.get(item).ok()??;
        let lost = resolver.all_conflicts(&state).into_iter().find(|record| {
            let is_open = record.outcome == Outcome::Open;
            is_open == (action != SettleAction::Undo)
        })?;
        let (element, dot) = (lost.element.cloned(), lost.lost.written.dot);
        Some(Settlement { element, dot, action })
    }

    async fn submit(
        &self,
        mut coordinator: Coordinator<'_, impl Fn(Duration) -> ForwardRequest>,
        by: (usize, u64),
        mut command: ItemCommand,
    ) -> Result<Served<SimulatedReply>, RequestError> {
        let if_match = match &command.condition {
            Some(Condition::Versions(versions)) => Some(versions.clone()),
            _ => None,
        };
        self.events.push(ObservedEvent::Submitted(SubmittedWrite {
            item: command.item.clone(),
            operation: command.operation.clone(),
            if_match,
            request: command.request.map(|identity| identity.request.key),
            by,
        }));
        if self.mutant == Some(Mutant::RetryDoneTwice) {
            command.request = None;
        }
        let settles = match &command.operation {
            Operation::Settle(settlement) => Some(settlement.action),
            _ => None,
        };
        command.span = Some(span(by.0, by.1));
        let answer = match coordinator.write(command).await? {
            Served::Here(written) => written.answer,
            Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
        };
        match settles {
            Some(SettleAction::Undo) => self.record_path(PathKind::SettlementUndone),
            Some(_) => self.record_path(PathKind::ConflictSettled),
            None => {}
        }
        Ok(Served::Here(SimulatedReply::Wrote {
            dot: answer.dot,
            context: answer.context().clone(),
            shown: answer.returns_value.then(|| texts(&answer.shown())),
            repeated: answer.is_repeated(),
        }))
    }
}

fn failed(error: RequestError) -> SimulatedReply {
    match error {
        RequestError::Submit(error) => refused(error),
        RequestError::Route(RouteError::Stale) => SimulatedReply::Stale,
        RequestError::Route(RouteError::Overloaded) => SimulatedReply::Overloaded,
        RequestError::Route(_) | RequestError::Unreadable(_) => SimulatedReply::Unreachable,
        RequestError::ConcernUnmet { .. } | RequestError::ForwardUnanswered { .. } => {
            SimulatedReply::Unknown
        }
        error => SimulatedReply::Unavailable(error.to_string()),
    }
}

fn refused(error: SubmitError) -> SimulatedReply {
    match error {
        SubmitError::Overloaded => SimulatedReply::Overloaded,
        SubmitError::StorageFull => SimulatedReply::StorageFull,
        SubmitError::CatchingUp => SimulatedReply::CatchingUp,
        SubmitError::NotAMember => SimulatedReply::NotAMember,
        SubmitError::Refused(refusal) => SimulatedReply::Refused(refusal),
        SubmitError::Unknown => SimulatedReply::Unknown,
        _ => SimulatedReply::Unreachable,
    }
}
