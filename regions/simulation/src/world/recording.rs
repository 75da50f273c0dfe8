//! The recorder keeps the clients' view of a world and runs the same history checks as for real processes.
//!
//! The oracle knows more than any client. These checks find the violations visible without it, and prove that
//! the checkers raise no false alarms.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId};
use tombolo_datatypes::ItemState;
use tombolo_replication::leader;
use tombolo_replication::{Consistency, ItemKey, Key};
use tombolo_resolvers::{Resolver, Shown};

use super::World;
use crate::answering::texts;
use crate::clients::TABLES;
use crate::history::{Answer, Asked, Condition, Event, History, Moment, Operation, Outcome};
use crate::invariant::{Invariant, Violation};
use crate::request::{Reply, Request, What};

/// Builds the client history of a world.
#[derive(Debug)]
pub(super) struct Recording {
    history: History,
    moments: u64,
    /// Each client's unanswered operation.
    asked: BTreeMap<usize, Operation>,
    /// The session of each client and, below, the number of sessions.
    sessions: BTreeMap<usize, usize>,
    begun: usize,
}

impl Recording {
    pub(super) fn new() -> Self {
        let tables = TABLES.iter().map(|(name, _, resolver)| Event::Table {
            name: (*name).to_owned(),
            resolver: *resolver,
        });
        let history = History { events: tables.collect() };
        Self { history, moments: 0, asked: BTreeMap::new(), sessions: BTreeMap::new(), begun: 0 }
    }

    fn session(&mut self, client: usize) -> usize {
        *self.sessions.entry(client).or_insert_with(|| {
            self.begun += 1;
            self.begun
        })
    }

    pub(super) fn leaves(&mut self, client: usize) {
        self.sessions.remove(&client);
    }

    fn moment(&mut self, at_us: u64) -> Moment {
        self.moments += 1;
        Moment { order: self.moments, at_us }
    }

    /// Records the start of an operation.
    pub(super) fn asks(&mut self, at_us: u64, region: RegionId, request: &Request) {
        let (table, key, asked, condition, name) = match &request.what {
            What::Read { table, key } => (table, key, Asked::Read, None, None),
            What::Settle { table, key, .. } => (table, key, Asked::Settle, None, None),
            What::Write { table, key, operation, condition, named, .. } => {
                let name = named.map(|named| format!("{:032x}", u128::from_be_bytes(named.name.0)));
                (table, key, Asked::from(operation), condition.as_ref().and_then(told), name)
            }
            What::Order(_) => return,
        };
        let began = self.moment(at_us);
        let operation = Operation {
            client: request.client,
            session: Some(self.session(request.client)),
            level: request.consistency,
            region,
            served_by: region,
            table: (*table).to_owned(),
            key: key.as_str().to_owned(),
            asked,
            condition,
            name,
            began,
            ended: began,
            outcome: Outcome::Unknown,
        };
        self.asked.insert(request.client, operation);
    }

    /// Records a reply or a timeout.
    pub(super) fn told(&mut self, at_us: u64, client: usize, reply: &Reply) {
        let Some(mut operation) = self.asked.remove(&client) else { return };
        operation.ended = self.moment(at_us);
        operation.outcome = match reply {
            Reply::Read { context, shown, by, .. } => {
                operation.served_by = *by;
                let (version, shown) = (Some(context.clone()), Some(shown.clone()));
                Outcome::Done(Answer { dot: None, version, shown })
            }
            Reply::Wrote { dot, context, shown, .. } => {
                operation.served_by = dot.replica.region;
                let version = Some(context.clone());
                Outcome::Done(Answer { dot: Some(*dot), version, shown: shown.clone() })
            }
            Reply::Unknown => Outcome::Unknown,
            refused => Outcome::Refused(format!("{refused:?}")),
        };
        self.history.events.push(Event::Operation(operation));
    }

    /// Records a read of a converged region.
    fn looks(&mut self, region: RegionId, item: (&str, &str), asked: Asked, answer: Answer) {
        let (began, ended) = (self.moment(0), self.moment(0));
        self.history.events.push(Event::Operation(Operation {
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
            outcome: Outcome::Done(answer),
        }));
    }

    /// Records that a region starts on a disk that may have lost data.
    pub(super) fn forgot(&mut self, region: RegionId) {
        let at = self.moment(0).order;
        self.history.events.push(Event::Forgot { region, at });
    }
}

fn told(condition: &leader::Condition) -> Option<Condition> {
    match condition {
        leader::Condition::Absent => Some(Condition::Absent),
        leader::Condition::Present => Some(Condition::Present),
        leader::Condition::Versions(versions) => versions.first().cloned().map(Condition::Version),
    }
}

/// Returns the values of an item's open conflicts.
fn lost(resolver: &dyn Resolver, state: &ItemState) -> Vec<String> {
    let values = resolver.lost(state).into_iter().filter_map(|lost| lost.lost.value);
    values.map(|value| value.to_json().as_str().to_owned()).collect()
}

impl World {
    /// Reads every requested item in each converged member, then checks the whole history.
    pub(super) fn check_history(&mut self) -> Vec<Violation> {
        let at = self.recording.moment(self.around.now_us).order;
        let items: BTreeSet<(String, String)> = self
            .recording
            .history
            .operations()
            .map(|operation| (operation.table.clone(), operation.key.clone()))
            .collect();
        self.recording.history.events.push(Event::Level { at });
        let members = Arc::clone(self.around.truth.members());
        for region in self.regions.iter().filter(|region| members.contains(region.name)) {
            let Some(view) = region.view() else { continue };
            for (table, key) in &items {
                let Some(definition) = view.catalog().by_name(table) else { continue };
                let Ok(key) = Key::new(key) else { continue };
                let resolver = definition.shape.resolver.resolver();
                let item = ItemKey { table: definition.id, key };
                let state = match view.get(&item) {
                    Ok(state) => state,
                    Err(error) => return vec![Invariant::Alive.broken(error.to_string())],
                };
                let shown = state.as_ref().map_or(Shown::Nothing, |state| resolver.shown(state));
                let version = state.as_ref().map(|state| state.context().clone());
                let version = Some(version.unwrap_or_default());
                let lost = state.as_ref().map(|state| lost(resolver, state)).unwrap_or_default();
                let value = Answer { dot: None, version, shown: Some(texts(&shown)) };
                let lost = Answer { dot: None, version: None, shown: Some(lost) };
                let of = (table.as_str(), item.key.as_str());
                self.recording.looks(region.name, of, Asked::Read, value);
                self.recording.looks(region.name, of, Asked::ReadLost, lost);
            }
        }
        // Changes held only by a removed region are stranded.
        let mut level = self.regions.iter().filter(|region| members.contains(region.name));
        let level = level.find_map(crate::region::Region::view);
        let is_stranded = |dot: &Dot| {
            let is_level = level.as_ref().is_none_or(|view| view.vector().contains(dot));
            !members.removed().is_empty() && !is_level
        };
        let Self { recording, around, .. } = self;
        let mut history = core::mem::take(&mut recording.history);
        let truth = &around.truth;
        let is_lost = |dot: &Dot| truth.lost.contains(dot) || truth.named_again.contains(dot);
        history.lose(|_, dot| is_lost(&dot) || is_stranded(&dot));
        history.without_deleted();
        for (name, data_type, resolver) in TABLES {
            if around.truth.is_defined_anew((data_type, resolver)) {
                history.without_table(name);
            }
        }
        history.without_regions(|region| members.contains(region));
        history.broken().into_iter().map(Violation::from).collect()
    }
}
