//! The simulated API serves clients without HTTP. It routes, answers and forwards requests through the same
//! region functions as `tombolo-api`.

mod passed_on;

use core::time::Duration;
use std::sync::Arc;

use tombolo_actors::{
    Answerer, Client, Coordinator, ForwardRequest, Guarantees, MemberError, Reach, Region,
    RequestError, RouteError, Served, SubmitError, TableError,
};
use tombolo_causality::Session;
use tombolo_datatypes::{Operation, Outcome, Settlement, Verdict};
use tombolo_replication::leader::{Command, Condition};
use tombolo_replication::{ItemKey, Key, SpanContext};
use tombolo_resolvers::Shown;
use tombolo_storage::View;

pub(crate) use self::passed_on::PassedOn;
use crate::coverage::PathKind;
use crate::events::{Events, Happened};
use crate::mutant::Mutant;
use crate::network::RegionIndex;
use crate::request::{Order, Reply, Request, What};
use crate::truth::Decision;

/// Returns an item's visible value, or all its siblings, as JSON text.
pub(crate) fn texts(shown: &Shown<'_>) -> Vec<String> {
    match shown {
        Shown::Nothing => Vec::new(),
        Shown::Value(value, _) => vec![value.to_json().as_str().to_owned()],
        Shown::Siblings(siblings) => {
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

/// The client API of one simulated region.
#[derive(Debug)]
pub(crate) struct Api {
    region: Region,
    index: RegionIndex,
    events: Events,
    passed_on: PassedOn,
    mutant: Option<Mutant>,
}

/// Sends the reply when dropped. If no reply was set, the outcome is unknown.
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
        asked.reply = Some(match self.reply_to(&request).await {
            Served::Here(reply) => reply,
            Served::Elsewhere(reply) => {
                self.went(PathKind::Forwarded);
                self.passed_on.reply(&reply)
            }
        });
    }

    async fn reply_to(&self, request: &Request) -> Served<Reply> {
        let rests_on_state = !matches!(request.what, What::Order(Order::Member(_)));
        if rests_on_state && self.region.is_catching_up() {
            return Served::Here(Reply::CatchingUp);
        }
        let mut client = Client::new(request.hop, request.session.clone());
        if self.mutant == Some(Mutant::SessionIgnored) {
            client.session = Session::new();
        }
        if !self
            .region
            .view()
            .vector()
            .descends(&request.consistency.level().required(&client.session))
        {
            self.went(PathKind::WaitedForSession);
        }
        let served = self.serve(request, &mut client).await;
        if !client.lost.is_empty() {
            self.events.push(Happened::LetGo { client: request.client, ends: client.lost });
        }
        served.unwrap_or_else(|error| Served::Here(failed(error)))
    }

    fn went(&self, path: PathKind) {
        self.events.push(Happened::Went(self.index, path));
    }

    async fn serve(
        &self,
        request: &Request,
        client: &mut Client,
    ) -> Result<Served<Reply>, RequestError> {
        let asked = Guarantees {
            consistency: Some(request.consistency),
            is_global: matches!(request.what, What::Write { is_global: true, .. }),
            wait: Duration::from_millis(request.wait_ms),
            ..Guarantees::default()
        };
        let to_forward = |timeout| self.passed_on.ask(request, timeout);
        let mut coordinator = Coordinator::new(&self.region, client, asked, to_forward);
        if let What::Write { table, .. } | What::Settle { table, .. } = request.what
            && let Some(reply) = coordinator.prepare_write(Some(table), None).await?
        {
            return Ok(Served::Elsewhere(reply));
        }
        let command = match request.what.clone() {
            What::Order(order) => return Ok(Served::Here(self.order(order).await)),
            What::Read { table, key } => {
                return Ok(match coordinator.read(Some(table), Some(&key), None).await? {
                    Served::Here(view) => Served::Here(self.read(&view, table, key)),
                    Served::Elsewhere(reply) => Served::Elsewhere(reply),
                });
            }
            What::Write { table, key, operation, condition, named, .. } => {
                let request = named.map(Into::into);
                self.item(table, key).map(|item| Command {
                    condition,
                    request,
                    ..Command::new(item, operation)
                })
            }
            What::Settle { table, key, verdict } => self.item(table, key).and_then(|item| {
                let settlement = self.settlement(&item, verdict).ok_or(Reply::NothingToSettle)?;
                Ok(Command::new(item, Operation::Settle(settlement)))
            }),
        };
        match command {
            Ok(command) => {
                self.submit(coordinator, (request.client, request.number), command).await
            }
            Err(reply) => Ok(Served::Here(reply)),
        }
    }

    async fn order(&self, order: Order) -> Reply {
        match order {
            Order::Table(command) => match self.region.call_table(command, Reach::Everywhere).await
            {
                Ok(_) | Err(TableError::Gone) => Reply::Ordered,
                Err(TableError::Pending { .. }) => Reply::Pending,
                Err(TableError::Submit(error)) => refused(error),
                Err(_) => Reply::Unreachable,
            },
            Order::Home { table, to, takeover } => {
                let table = self.region.view().catalog().by_name(table).cloned();
                let Some(table) = table else { return Reply::NoSuchTable };
                let moved = self.region.homes().move_home(&table, to, takeover).await;
                moved.map_or_else(failed, |_| Reply::Ordered)
            }
            Order::Member(command) => match self.region.call_members(command).await {
                Ok(_) => Reply::Ordered,
                Err(MemberError::Pending { .. }) => Reply::Pending,
                Err(MemberError::Submit(error)) => refused(error),
                Err(_) => Reply::Unreachable,
            },
        }
    }

    fn item(&self, table: &str, key: Key) -> Result<ItemKey, Reply> {
        let view = self.region.view();
        let definition = view.catalog().by_name(table).ok_or(Reply::NoSuchTable)?;
        Ok(ItemKey { table: definition.id, key })
    }

    fn read(&self, view: &View, table: &str, key: Key) -> Reply {
        let Some(definition) = view.catalog().by_name(table) else { return Reply::NoSuchTable };
        let item = ItemKey { table: definition.id, key };
        // An unreadable state stops the region.
        let Ok(state) = view.get(&item) else { return Reply::Unreachable };
        let resolver = definition.shape.resolver.resolver();
        let shown = texts(&state.as_ref().map_or(Shown::Nothing, |state| resolver.shown(state)));
        // A state transfer may have begun since the request arrived, and the view may hold its first items.
        if self.region.is_catching_up() {
            return Reply::CatchingUp;
        }
        let context = state.map(|state| state.context().clone()).unwrap_or_default();
        let vector = (**view.vector()).clone();
        let (read, seen) = (shown.clone(), vector.clone());
        self.events.push(Happened::Read { item, shown: read, vector: seen });
        Reply::Read { context, shown, by: self.region.name(), vector }
    }

    /// Builds a settlement of the item's first open conflict, or an undo of its first settled one.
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

    async fn submit(
        &self,
        mut coordinator: Coordinator<'_, impl Fn(Duration) -> ForwardRequest>,
        by: (usize, u64),
        mut command: Command,
    ) -> Result<Served<Reply>, RequestError> {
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
        let answer = match coordinator.write(command).await? {
            Served::Here(written) => written.answer,
            Served::Elsewhere(reply) => return Ok(Served::Elsewhere(reply)),
        };
        match settles {
            Some(Verdict::Undo) => self.went(PathKind::SettlementUndone),
            Some(_) => self.went(PathKind::ConflictSettled),
            None => {}
        }
        Ok(Served::Here(Reply::Wrote {
            dot: answer.dot,
            context: answer.context().clone(),
            shown: answer.tells_value.then(|| texts(&answer.shown())),
            repeated: answer.is_repeated(),
        }))
    }
}

fn failed(error: RequestError) -> Reply {
    match error {
        RequestError::Submit(error) => refused(error),
        RequestError::Route(RouteError::Stale) => Reply::Stale,
        RequestError::Route(RouteError::Overloaded) => Reply::Overloaded,
        RequestError::Route(_) | RequestError::Unreadable(_) => Reply::Unreachable,
        RequestError::ConcernUnmet { .. } | RequestError::ForwardUnanswered { .. } => {
            Reply::Unknown
        }
        error => Reply::Unavailable(error.to_string()),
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
