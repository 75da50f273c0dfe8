//! The simulated API serves clients without HTTP. It calls the same [`Client`] as `tombolo-api`, and tells the
//! world what it has seen.

use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::{RegionId, Session};
use tombolo_datatypes::{Operation, Outcome, SettleAction, Settlement};
use tombolo_protocol::ItemResponse;
use tombolo_region::{
    Client, ClientContext, ConfirmationScope, ForwardAnswer, ForwardHandler, ForwardRequest,
    Guarantees, MemberError, Region, RequestError, TableError,
};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{
    ErrorCode, Failure, Found, ItemValue, ItemWrite, RequestOutcome, Returns, WriteOptions,
    WrittenItem,
};
use tombolo_replication::{ItemKey, Key, SpanContext};
use tombolo_resolvers::VisibleItem;

use crate::bug::Bug;
use crate::coverage::PathKind;
use crate::events::{Events, ObservedEvent};
use crate::network::RegionIndex;
use crate::oracle::WriteRequestRecord;
use crate::redis_server::SimulatedRedis;
use crate::request::{ClientOperation, ClusterCommand, Request, SimulatedReply};

/// Returns an item's visible value, or all its siblings, as JSON text.
pub(crate) fn texts(shown: &VisibleItem<'_>) -> Vec<String> {
    value_texts(ItemValue::new(*shown, Returns::Value).as_ref())
}

fn value_texts(value: Option<&ItemValue>) -> Vec<String> {
    match value {
        None => Vec::new(),
        Some(ItemValue::Json(text, _)) => vec![text.as_str().to_owned()],
        Some(ItemValue::Clamped(nearest, _)) => vec![nearest.to_string()],
        Some(ItemValue::Siblings(values)) => {
            values.iter().map(|(text, _)| text.as_str().to_owned()).collect()
        }
    }
}

/// Encodes a request's identity as a span. Its change carries the span, so the oracle can attribute it.
pub(crate) fn span(client: usize, number: u64) -> SpanContext {
    let mut trace = [0; 16];
    trace[..8].copy_from_slice(&(client as u64).to_le_bytes());
    trace[8..].copy_from_slice(&number.to_le_bytes());
    SpanContext { trace, span: [1; 8] }
}

#[derive(Debug)]
pub(crate) struct SimulatedApi {
    pub(crate) region: Region,
    pub(crate) redis: Arc<SimulatedRedis>,
    index: RegionIndex,
    events: Events,
    bug: Option<Bug>,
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

impl ForwardHandler for SimulatedApi {
    fn answer(self: Arc<Self>, _: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move {
            let answered = Client::answer(&self.region, &request.body, None).await;
            if let Some(Ok(ItemResponse::Found(found))) = &answered.result {
                self.observe_read(found);
            }
            answered.reply
        })
    }
}

impl SimulatedApi {
    pub(crate) fn new(
        (region, index): (Region, RegionIndex),
        events: Events,
        bug: Option<Bug>,
    ) -> Arc<Self> {
        let redis = SimulatedRedis::start(&region, index, events.clone(), bug);
        let api = Arc::new(Self { region, redis, index, events, bug });
        let handler: Arc<dyn ForwardHandler> = Arc::<Self>::clone(&api);
        api.region.peers().set_forward_handler(&handler);
        api
    }

    pub(crate) async fn handle(self: Arc<Self>, request: Request) {
        let client = request.client;
        let number = request.number;
        let mut asked = ReplyGuard { events: self.events.clone(), client, number, reply: None };
        let mut context = ClientContext::new(Hop::First, request.session.clone());
        if self.bug == Some(Bug::SessionIgnored) {
            context.session = Session::new();
        }
        let required = request.consistency.level().required(&context.session);
        if !self.region.data().view().vector().descends(&required) {
            self.record_path(PathKind::WaitedForSession);
        }
        let served = self.serve(request, &mut context).await;
        if context.served_by.is_some() {
            self.record_path(PathKind::Forwarded);
        }
        if !context.lost.is_empty() {
            self.events.push(ObservedEvent::SessionTruncated { client, ends: context.lost });
        }
        asked.reply = Some(served.unwrap_or_else(|error| failed(error.failure())));
    }

    fn record_path(&self, path: PathKind) {
        self.events.push(ObservedEvent::PathTaken(self.index, path));
    }

    /// Lets the oracle check a read at once, before it learns of anything later.
    fn observe_read(&self, Found { item, applied }: &Found) {
        let shown = value_texts(item.value.as_ref());
        let vector = (**applied).clone();
        self.events.push(ObservedEvent::Read { item: item.id.clone(), shown, vector });
    }

    async fn serve(
        self: &Arc<Self>,
        request: Request,
        context: &mut ClientContext,
    ) -> Result<SimulatedReply, RequestError> {
        let guarantees = Guarantees {
            consistency: Some(request.consistency),
            wait: Duration::from_millis(request.wait_ms),
            ..Guarantees::default()
        };
        let by = (request.client, request.number);
        match request.kind {
            ClientOperation::ClusterCommand(
                ClusterCommand::Table(_)
                | ClusterCommand::Install(..)
                | ClusterCommand::Home { .. },
            ) if self.region.health().is_copying() => Ok(SimulatedReply::CatchingUp),
            ClientOperation::ClusterCommand(order) => Ok(self.run_command(order).await),
            ClientOperation::Task(task) => {
                task.0(Arc::clone(self)).await;
                Ok(SimulatedReply::Ran)
            }
            ClientOperation::Read { table, key } => {
                let found =
                    Client::new(&self.region, context).get(table, &key, None, guarantees).await?;
                if context.served_by.is_none() {
                    self.observe_read(&found);
                }
                Ok(SimulatedReply::Read {
                    shown: value_texts(found.item.value.as_ref()),
                    context: found.item.version,
                    by: context.served_by.unwrap_or(self.region.name()),
                    vector: Arc::unwrap_or_clone(found.applied),
                    session: context.session.clone(),
                })
            }
            ClientOperation::Write { writes, returns, named, is_global } => {
                let guarantees = Guarantees { is_global, ..guarantees };
                let identity = named.map(Into::into);
                self.write(
                    context,
                    by,
                    writes,
                    WriteOptions { guarantees, identity, returns, span: None },
                )
                .await
            }
            ClientOperation::Settle { table, key, verdict } => {
                let Some(settlement) = self.settlement(table, &key, verdict) else {
                    return Ok(SimulatedReply::NothingToSettle);
                };
                let operation = Operation::Settle(settlement);
                let write = ItemWrite {
                    table: table.to_owned(),
                    key,
                    operation,
                    condition: None,
                    ttl: tombolo_replication::request::Ttl::Unnamed,
                };
                let options = WriteOptions { guarantees, ..WriteOptions::default() };
                let reply = self.write(context, by, vec![write], options).await?;
                self.record_path(match verdict {
                    SettleAction::Undo => PathKind::SettlementUndone,
                    SettleAction::Restore | SettleAction::Dismiss => PathKind::ConflictSettled,
                });
                Ok(reply)
            }
        }
    }

    async fn run_command(&self, order: ClusterCommand) -> SimulatedReply {
        match order {
            ClusterCommand::Table(command) => {
                match self.region.cluster().call_table(command, ConfirmationScope::Everywhere).await
                {
                    Ok(answer) if answer.warning.is_some() => SimulatedReply::Pending,
                    Ok(_) | Err(TableError::Gone) => SimulatedReply::Ordered,
                    Err(TableError::Pending { .. } | TableError::Weakened { .. }) => {
                        SimulatedReply::Pending
                    }
                    Err(TableError::Submit(error)) => failed(error.failure()),
                    Err(_) => SimulatedReply::Unreachable,
                }
            }
            ClusterCommand::Install(name, source) => {
                let installed = self.region.cluster().install_function(name, source.into()).await;
                installed.map_or(SimulatedReply::Unreachable, |_| SimulatedReply::Ordered)
            }
            ClusterCommand::Home { table, to, takeover } => {
                let table = self.region.data().view().catalog().by_name(table).cloned();
                let Some(table) = table else { return SimulatedReply::NoSuchTable };
                let moved = self.region.cluster().homes().move_home(&table, to, takeover).await;
                moved.map_or_else(|error| failed(error.failure()), |_| SimulatedReply::Ordered)
            }
            ClusterCommand::Member(command) => {
                match self.region.cluster().call_members(command).await {
                    Ok(_) => SimulatedReply::Ordered,
                    Err(MemberError::Pending { .. } | MemberError::Weakened { .. }) => {
                        SimulatedReply::Pending
                    }
                    Err(MemberError::Submit(error)) => failed(error.failure()),
                    Err(_) => SimulatedReply::Unreachable,
                }
            }
        }
    }

    /// Builds a settlement of the item's first open conflict, or an undo of its first settled one.
    fn settlement(&self, table: &str, key: &Key, action: SettleAction) -> Option<Settlement> {
        let view = self.region.data().view();
        let table = view.catalog().by_name(table)?;
        let state = view.get(&ItemKey { table: table.id, key: key.clone() }).ok()??;
        let lost =
            table.shape.resolver.resolver().all_conflicts(&state).into_iter().find(|record| {
                let is_open = record.outcome == Outcome::Open;
                is_open == (action != SettleAction::Undo)
            })?;
        let element = lost.element.cloned();
        let dot = lost.lost.written.dot;
        Some(Settlement { element, dot, action })
    }

    async fn write(
        &self,
        context: &mut ClientContext,
        by: (usize, u64),
        writes: Vec<ItemWrite>,
        mut options: WriteOptions,
    ) -> Result<SimulatedReply, RequestError> {
        let request = options.identity.map(|identity| identity.request.key);
        self.events.push(ObservedEvent::Submitted(WriteRequestRecord {
            writes: writes.clone(),
            request,
            by,
        }));
        if self.bug == Some(Bug::RetryDoneTwice) {
            options.identity = None;
        }
        options.span = Some(span(by.0, by.1));
        let written = Client::new(&self.region, context).write(&writes, &options).await?;
        let Some(dot) = written.dot else { return Ok(SimulatedReply::Unknown) };
        if writes.len() > 1 {
            self.record_path(PathKind::SeveralWritten);
        }
        let shown = |written: &WrittenItem| {
            let value = written.item.value.as_ref().filter(|_| !written.has_current_values);
            value.map(|value| value_texts(Some(value)))
        };
        Ok(SimulatedReply::Wrote {
            dot,
            context: written.items.iter().flat_map(|it| it.item.version.iter()).collect(),
            shown: written.items.iter().map(shown).collect(),
            repeated: written.is_repeated,
            session: context.session.clone(),
        })
    }
}

fn failed(failure: Failure) -> SimulatedReply {
    match failure.code {
        _ if failure.outcome != RequestOutcome::NotApplied => SimulatedReply::Unknown,
        ErrorCode::StaleReplica => SimulatedReply::Stale,
        ErrorCode::Overloaded => SimulatedReply::Overloaded,
        ErrorCode::StorageFull => SimulatedReply::StorageFull,
        ErrorCode::CatchingUp => SimulatedReply::CatchingUp,
        ErrorCode::NotAMember => SimulatedReply::NotAMember,
        ErrorCode::NoSuchTable => SimulatedReply::NoSuchTable,
        ErrorCode::Starting
        | ErrorCode::Stopping
        | ErrorCode::StorageUnavailable
        | ErrorCode::SettingsDiffer
        | ErrorCode::StorageUnreadable => SimulatedReply::Unreachable,
        code if code.is_unavailable() => SimulatedReply::Unavailable(failure.detail),
        code => SimulatedReply::Refused(code),
    }
}
