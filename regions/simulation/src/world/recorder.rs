//! The recorder keeps the clients' view of a world and runs the same history checks as for real processes.
//!
//! The oracle knows more than any client. These checks find the violations visible without it, and prove that
//! the checkers raise no false alarms.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{CollectFew as _, Dot, RegionId};
use tombolo_datatypes::ItemState;
use tombolo_replication::leader;
use tombolo_replication::request::ItemWrite;
use tombolo_replication::{Consistency, ItemKey, Key};
use tombolo_resolvers::{Resolver, VisibleItem};

use super::World;
use crate::api::texts;
use crate::clients::TABLES;
use crate::history::{
    Answer, ClientHistory, HistoryEvent, Moment, Operation, RecordedCondition, RecordedOutcome,
    RecordedRequest,
};
use crate::invariant::{Invariant, Violation};
use crate::request::{ClientOperation, Request, SimulatedReply};

#[derive(Debug)]
pub(super) struct HistoryRecorder {
    history: ClientHistory,
    moments: u64,
    /// Each client's unanswered operation.
    pending: BTreeMap<usize, Operation>,
    /// The session of each client.
    sessions: BTreeMap<usize, usize>,
    session_count: usize,
}

impl HistoryRecorder {
    pub(super) fn new() -> Self {
        let tables = TABLES.iter().map(|(name, _, resolver)| HistoryEvent::Table {
            name: (*name).to_owned(),
            resolver: *resolver,
        });
        let history = ClientHistory { events: tables.collect() };
        Self {
            history,
            moments: 0,
            pending: BTreeMap::new(),
            sessions: BTreeMap::new(),
            session_count: 0,
        }
    }

    fn session(&mut self, client: usize) -> usize {
        *self.sessions.entry(client).or_insert_with(|| {
            self.session_count += 1;
            self.session_count
        })
    }

    pub(super) fn end_session(&mut self, client: usize) {
        self.sessions.remove(&client);
    }

    fn moment(&mut self, at_us: u64) -> Moment {
        self.moments += 1;
        Moment { order: self.moments, at_us }
    }

    pub(super) fn record_request(&mut self, at_us: u64, region: RegionId, request: &Request) {
        let (table, key, asked, condition, name) = match &request.kind {
            ClientOperation::Read { table, key } => {
                (*table, key, RecordedRequest::Read, None, None)
            }
            ClientOperation::Settle { table, key, .. } => {
                (*table, key, RecordedRequest::Settle, None, None)
            }
            ClientOperation::Write { writes, named, .. } => {
                // Only the oracle checks writes of several items.
                let [ItemWrite { table, key, operation, condition, .. }] = writes.as_slice() else {
                    return;
                };
                let name = named.map(|named| format!("{:032x}", u128::from_be_bytes(named.key.0)));
                let condition = condition.as_ref().and_then(recorded_condition);
                (table.as_str(), key, RecordedRequest::from(operation), condition, name)
            }
            ClientOperation::ClusterCommand(_) | ClientOperation::Task(_) => return,
        };
        let began = self.moment(at_us);
        let operation = Operation {
            client: request.client,
            session: Some(self.session(request.client)),
            level: request.consistency,
            region,
            served_by: region,
            table: table.to_owned(),
            key: key.as_str().to_owned(),
            asked,
            condition,
            name,
            began,
            ended: began,
            outcome: RecordedOutcome::Unknown,
        };
        self.pending.insert(request.client, operation);
    }

    /// Records a reply or a timeout.
    pub(super) fn record_reply(&mut self, at_us: u64, client: usize, reply: &SimulatedReply) {
        let Some(mut operation) = self.pending.remove(&client) else { return };
        operation.ended = self.moment(at_us);
        operation.outcome = match reply {
            SimulatedReply::Read { context, shown, by, .. } => {
                operation.served_by = *by;
                let version = Some(context.clone());
                let shown = Some(shown.clone());
                RecordedOutcome::Done(Answer { dot: None, version, shown })
            }
            SimulatedReply::Wrote { dot, context, shown, .. } => {
                operation.served_by = dot.replica.region;
                let version = Some(context.clone());
                let shown = shown.first().cloned().flatten();
                RecordedOutcome::Done(Answer { dot: Some(*dot), version, shown })
            }
            SimulatedReply::Unknown => RecordedOutcome::Unknown,
            refused => RecordedOutcome::Refused(format!("{refused:?}")),
        };
        self.history.events.push(HistoryEvent::Operation(operation));
    }

    /// Records a read of a converged region.
    fn record_final_read(
        &mut self,
        region: RegionId,
        item: (&str, &str),
        asked: RecordedRequest,
        answer: Answer,
    ) {
        let began = self.moment(0);
        let ended = self.moment(0);
        self.history.events.push(HistoryEvent::Operation(Operation {
            client: usize::MAX,
            session: None,
            level: Consistency::Eventual,
            region,
            served_by: region,
            table: item.0.to_owned(),
            key: item.1.to_owned(),
            asked,
            condition: None,
            name: None,
            began,
            ended,
            outcome: RecordedOutcome::Done(answer),
        }));
    }

    /// Records that a region starts on a disk that may have lost data.
    pub(super) fn record_data_loss(&mut self, region: RegionId) {
        let at = self.moment(0).order;
        self.history.events.push(HistoryEvent::Forgot { region, at });
    }
}

fn recorded_condition(condition: &leader::Condition) -> Option<RecordedCondition> {
    match condition {
        leader::Condition::Absent => Some(RecordedCondition::Absent),
        leader::Condition::Present => Some(RecordedCondition::Present),
        leader::Condition::Versions(versions) => {
            versions.first().map(|version| RecordedCondition::Version(version.vector.clone()))
        }
    }
}

/// Returns the values of an item's open conflicts.
fn lost(resolver: &dyn Resolver, state: &ItemState) -> Vec<String> {
    let values = resolver.open_conflicts(state).into_iter().filter_map(|lost| lost.lost.value);
    values.map(|value| value.to_json().as_str().to_owned()).collect()
}

impl World {
    /// Reads every requested item in each converged member, then checks the whole history.
    pub(super) fn check_history(&mut self) -> Vec<Violation> {
        let at = self.recorder.moment(self.env.now_us).order;
        let items: BTreeSet<(String, String)> = self
            .recorder
            .history
            .operations()
            .map(|operation| (operation.table.clone(), operation.key.clone()))
            .collect_few();
        self.recorder.history.events.push(HistoryEvent::Level { at });
        let members = Arc::clone(self.env.oracle.members());
        for region in self.regions.iter().filter(|region| members.contains(region.name)) {
            let Some(view) = region.view() else { continue };
            for (table, key) in &items {
                let Some(definition) = view.catalog().by_name(table) else { continue };
                let Ok(key) = Key::new(key) else { continue };
                let resolver = definition.shape.resolver.resolver();
                let item = ItemKey { table: definition.id, key };
                let state = match view.get(&item) {
                    Ok(state) => state,
                    Err(error) => return vec![Invariant::Alive.violated(error.to_string())],
                };
                let shown =
                    state.as_ref().map_or(VisibleItem::Absent, |state| resolver.visible(state));
                let version = state.as_ref().map(|state| state.context().clone());
                let version = Some(version.unwrap_or_default());
                let lost = state.as_ref().map(|state| lost(resolver, state)).unwrap_or_default();
                let value = Answer { dot: None, version, shown: Some(texts(&shown)) };
                let lost = Answer { dot: None, version: None, shown: Some(lost) };
                let of = (table.as_str(), item.key.as_str());
                self.recorder.record_final_read(region.name, of, RecordedRequest::Read, value);
                self.recorder.record_final_read(region.name, of, RecordedRequest::ReadLost, lost);
            }
        }
        // Changes held only by a removed region are stranded.
        let mut converged = self.regions.iter().filter(|region| members.contains(region.name));
        let converged = converged.find_map(crate::region::SimulatedRegion::view);
        let is_stranded = |dot: &Dot| {
            let is_replicated = converged.as_ref().is_none_or(|view| view.vector().contains(dot));
            !members.removed().is_empty() && !is_replicated
        };
        let Self { recorder, env, .. } = self;
        let mut history = core::mem::take(&mut recorder.history);
        let oracle = &env.oracle;
        // A session rightly goes on without a write that no region holds, even if it comes back later.
        history.mark_lost(|_, dot| oracle.once_lost.contains(&dot) || is_stranded(&dot));
        history.without_deleted();
        for (name, data_type, resolver) in TABLES {
            if env.oracle.is_redefined((data_type, resolver)) {
                history.without_table(name);
            }
        }
        history.without_regions(|region| members.contains(region));
        history.violations().into_iter().map(Violation::from).collect()
    }
}
