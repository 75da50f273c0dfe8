//! Sessions and regions must never regress.
//!
//! The checks compare the writes behind answers, not values, so they also work with concurrent writers. A
//! session's answers must contain its own writes and reads and, transitively, those that preceded any write
//! it saw ("Session Guarantees for Weakly Consistent Replicated Data", Terry et al., 1994). A region's
//! answers must contain everything that it returned earlier to any client. So must any region that returns
//! one of its later writes.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_replication::Consistency;

use super::item::{ItemHistory, VersionedAnswer};
use super::{
    Answer, ClientHistory, HistoryEvent, HistoryViolation, Operation, Promise, RecordedOutcome,
    RecordedRequest,
};

#[derive(Clone, Debug, Default)]
struct CausalPast {
    /// Its session's earlier writes.
    written: VersionVector,
    /// Its session's earlier reads, with their past.
    read: VersionVector,
    /// Its region's earlier answers, with their past.
    shown: VersionVector,
}

/// The writes that a session's next answers must contain.
#[derive(Clone, Debug, Default)]
struct SessionPromises {
    written: VersionVector,
    read: VersionVector,
    /// The causal past of everything that it saw.
    before: CausalPast,
}

#[derive(Debug)]
struct PendingOperation {
    /// The writes that the serving region had returned by then. `None` if any region may have lost data
    /// since.
    shown: Option<VersionVector>,
    /// True for a retry, which may get the original answer.
    is_repeated: bool,
}

#[derive(Clone, Copy, Debug)]
enum SessionEvent<'a> {
    Forgot(RegionId),
    Begins(&'a Operation),
    Ends(&'a Operation, &'a ItemHistory<'a>),
}

#[derive(Debug, Default)]
struct SessionChecker<'a> {
    sessions: BTreeMap<(usize, usize), SessionPromises>,
    regions: BTreeMap<RegionId, VersionVector>,
    pending: BTreeMap<u64, PendingOperation>,
    /// The past of each write: by dot, by idempotency key, or by start moment if it got no dot.
    by_dot: BTreeMap<Dot, CausalPast>,
    by_key: BTreeMap<&'a str, CausalPast>,
    by_moment: BTreeMap<u64, CausalPast>,
    violations: Vec<HistoryViolation>,
}

/// Returns all violations of session guarantees and causality.
pub(super) fn violations(
    history: &ClientHistory,
    items: &[ItemHistory<'_>],
) -> Vec<HistoryViolation> {
    let mut moments: Vec<(u64, SessionEvent<'_>)> = Vec::new();
    for event in &history.events {
        if let HistoryEvent::Forgot { region, at } = event {
            moments.push((*at, SessionEvent::Forgot(*region)));
        }
    }
    for item in items {
        for operation in
            item.operations.iter().copied().filter(|o| o.asked != RecordedRequest::ReadLost)
        {
            moments.push((operation.began.order, SessionEvent::Begins(operation)));
            moments.push((operation.ended.order, SessionEvent::Ends(operation, item)));
        }
    }
    moments.sort_by_key(|(at, _)| *at);
    let mut checker = SessionChecker::default();
    for (_, moment) in moments {
        match moment {
            SessionEvent::Forgot(region) => checker.on_data_loss(region),
            SessionEvent::Begins(operation) => checker.on_begin(operation),
            SessionEvent::Ends(operation, item) => checker.on_end(operation, item),
        }
    }
    checker.violations
}

impl CausalPast {
    fn join(&mut self, other: &Self) {
        self.written.join(&other.written);
        self.read.join(&other.read);
        self.shown.join(&other.shown);
    }
}

impl SessionPromises {
    /// Returns the causal past of the session's next write.
    fn past(&self) -> CausalPast {
        let mut read = self.read.clone();
        read.join(&self.before.written);
        read.join(&self.before.read);
        CausalPast { written: self.written.clone(), read, shown: self.before.shown.clone() }
    }

    /// Returns the writes that the answer must contain under each guarantee, in reporting order.
    fn requirements(&self, operation: &Operation) -> Vec<(Promise, &VersionVector)> {
        let Self { written, read, before } = self;
        let others = [
            (Promise::MonotonicWrites, &before.written),
            (Promise::WritesFollowReads, &before.read),
            (Promise::Causality, &before.shown),
        ];
        let own = (Promise::ReadYourWrites, written);
        let seen = (Promise::MonotonicReads, read);
        match (operation.level, operation.asked.is_read()) {
            (Consistency::Session, false) => {
                let own = (Promise::MonotonicWrites, written);
                let seen = (Promise::WritesFollowReads, read);
                [own, seen].into_iter().chain(others).collect()
            }
            (Consistency::Session, true) => [own, seen].into_iter().chain(others).collect(),
            (Consistency::MonotonicReads, true) => [seen].into_iter().chain(others).collect(),
            (Consistency::ReadYourWrites, true) => vec![own],
            // Only a session orders writes.
            _ => Vec::new(),
        }
    }
}

impl<'a> SessionChecker<'a> {
    /// Discards the region's earlier answers and exempts the answers in flight.
    fn on_data_loss(&mut self, region: RegionId) {
        self.regions.remove(&region);
        self.pending.values_mut().for_each(|pending| pending.shown = None);
    }

    fn session(&mut self, operation: &Operation) -> Option<&mut SessionPromises> {
        Some(self.sessions.entry((operation.client, operation.session?)).or_default())
    }

    fn shown_by(&self, region: RegionId) -> VersionVector {
        self.regions.get(&region).cloned().unwrap_or_default()
    }

    fn on_begin(&mut self, operation: &'a Operation) {
        let name = operation.name.as_deref();
        let earlier = name.and_then(|name| self.by_key.get(name)).cloned();
        let is_repeated = earlier.is_some();
        let shown = Some(self.shown_by(operation.served_by));
        self.pending.insert(operation.began.order, PendingOperation { shown, is_repeated });
        if operation.asked.is_read() {
            return;
        }
        let is_ordered = operation.level == Consistency::Session;
        let past = earlier.unwrap_or_else(|| {
            let session = self.session(operation).filter(|_| is_ordered);
            session.map(|session| session.past()).unwrap_or_default()
        });
        self.by_key.extend(name.map(|name| (name, past.clone())));
        match &operation.outcome {
            RecordedOutcome::Done(Answer { dot: Some(dot), .. }) => {
                let mut past = past;
                if !is_repeated {
                    past.shown.join(&self.shown_by(dot.replica.region));
                }
                self.by_dot.entry(*dot).or_insert(past);
            }
            _ => drop(self.by_moment.insert(operation.began.order, past)),
        }
    }

    fn on_end(&mut self, operation: &Operation, item: &ItemHistory<'_>) {
        let Some(pending) = self.pending.remove(&operation.began.order) else { return };
        let Some(answer) = operation.answer() else { return };
        let at = item.answers.binary_search_by_key(&operation.began.order, |observed| {
            observed.operation.began.order
        });
        let Some((observed, version)) =
            at.ok().map(|at| &item.answers[at]).zip(answer.version.as_ref())
        else {
            return self.check_empty_answer(operation, item);
        };
        if !pending.is_repeated {
            self.compare(observed, item, &pending);
        }
        let before = self.before(observed, item);
        if let Some(dot) = answer.dot
            && let Some(past) = self.by_dot.get_mut(&dot)
        {
            past.join(&before);
        }
        if let Some(session) = self.session(operation) {
            answer.dot.into_iter().for_each(|dot| session.written.learn(dot));
            session.read.join(version);
            session.before.join(&before);
        }
        if pending.shown.is_none() {
            return;
        }
        let shown = self.regions.entry(operation.served_by).or_default();
        for vector in [version, &before.written, &before.read, &before.shown] {
            shown.join(vector);
        }
    }

    /// Returns the causal past of the other writes in the answer.
    fn before(&self, observed: &VersionedAnswer<'_>, item: &ItemHistory<'_>) -> CausalPast {
        let answer = observed.operation.answer();
        // For a write's own answer, take the writes that its author had seen.
        let own = answer
            .and_then(|answer| answer.dot)
            .and_then(|dot| observed.latest.iter().find(|index| item.writes[**index].dot == dot));
        let others = match own {
            Some(index) => item.latest(&item.writes[*index].seen),
            None => observed.latest.clone(),
        };
        let mut before = CausalPast::default();
        for index in others {
            if let Some(past) = self.by_dot.get(&item.writes[index].dot) {
                before.join(past);
            }
        }
        // Recognize an unanswered write by its value, unless a known write has the same one.
        let shown = answer.and_then(|answer| answer.shown.as_ref()).into_iter().flatten();
        for value in shown.filter(|_| item.is_register()) {
            let wrote = |o: &Operation| matches!(&o.asked, RecordedRequest::Put(written) if written == value);
            let is_known = |index: usize| wrote(item.writes[index].operation);
            if item.all_of(&observed.seen).any(is_known) {
                continue;
            }
            for operation in item.unanswered.iter().filter(|operation| wrote(operation)) {
                if let Some(past) = self.by_moment.get(&operation.began.order) {
                    before.join(past);
                }
            }
        }
        before
    }

    /// Reports an answer that lacks a write required by its session or region.
    fn compare(
        &mut self,
        observed: &VersionedAnswer<'_>,
        item: &ItemHistory<'_>,
        pending: &PendingOperation,
    ) {
        let operation = observed.operation;
        let session = self.session(operation).cloned().unwrap_or_default();
        let mut requirements = session.requirements(operation);
        requirements.extend(pending.shown.iter().map(|shown| (Promise::Causality, shown)));
        let found = requirements.into_iter().find_map(|(promise, needed)| {
            let missing = item.first_missing(&observed.seen, &item.contained(needed))?;
            let detail = format!("the response lacks {:?}", item.writes[missing].operation);
            Some(promise.violated(operation, detail))
        });
        self.violations.extend(found);
    }

    /// Checks an empty answer without a version. Only a deletion excuses the absence of a required write.
    fn check_empty_answer(&mut self, operation: &Operation, item: &ItemHistory<'_>) {
        let is_empty = operation.answer().and_then(|answer| answer.shown.as_ref());
        let until = operation.ended.order;
        let may_be_deleted = item.operations.iter().any(|other| {
            let is_refused = matches!(other.outcome, RecordedOutcome::Refused(_));
            other.asked == RecordedRequest::Delete && !is_refused && other.began.order < until
        });
        if is_empty.is_none_or(|shown| !shown.is_empty()) || may_be_deleted {
            return;
        }
        let session = self.session(operation).cloned().unwrap_or_default();
        let found = session.requirements(operation).into_iter().find_map(|(promise, needed)| {
            let write = item.writes.iter().find(|write| needed.contains(&write.dot))?;
            Some(promise.violated(operation, format!("the response lacks {:?}", write.operation)))
        });
        self.violations.extend(found);
    }
}
