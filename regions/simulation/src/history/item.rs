//! An item's history indexes its acknowledged writes, their causal order, its unanswered writes, and the
//! writes behind each answer.

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, Dot, ReplicaId, VersionVector};
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use super::{
    ClientHistory, HistoryEvent, Operation, RecordedCondition, RecordedOutcome, RecordedRequest,
};

#[derive(Debug)]
pub(super) struct AcknowledgedWrite<'a> {
    pub(super) operation: &'a Operation,
    pub(super) dot: Dot,
    /// The index of its stream, and its index within that stream.
    at: (usize, usize),
    /// The writes that its author had seen. All precede it in the item's list.
    pub(super) seen: SeenWrites,
    /// The subset of `seen` that it may have replaced.
    replaces: SeenWrites,
}

#[derive(Debug)]
pub(super) struct VersionedAnswer<'a> {
    pub(super) operation: &'a Operation,
    /// The writes in that version.
    pub(super) seen: SeenWrites,
    /// The indexes of the unreplaced writes in `seen`.
    pub(super) latest: Vec<usize>,
}

/// The writes of one replica, in their order.
#[derive(Debug)]
struct ReplicaWrites {
    replica: ReplicaId,
    seqs: Vec<u64>,
    indexes: Vec<usize>,
    /// For each prefix of the stream, the writes that it may have replaced.
    replaced: Vec<SeenWrites>,
}

/// All operations on one item.
#[derive(Debug)]
pub(super) struct ItemHistory<'a> {
    pub(super) resolver: ResolverKind,
    /// The acknowledged writes, in causal order.
    pub(super) writes: Vec<AcknowledgedWrite<'a>>,
    streams: Vec<ReplicaWrites>,
    /// The indexes of the deletions and, below, of the settlements.
    deletions: Vec<usize>,
    settlements: Vec<usize>,
    /// The writes with an unknown outcome.
    pub(super) unanswered: Vec<&'a Operation>,
    /// The answers with a version, in request order.
    pub(super) answers: Vec<VersionedAnswer<'a>>,
    /// All operations, in request order.
    pub(super) operations: Vec<&'a Operation>,
}

/// Groups a history by item, ordered by table and key.
pub(super) fn items(history: &ClientHistory) -> Vec<ItemHistory<'_>> {
    let tables = history.events.iter().filter_map(|event| match event {
        HistoryEvent::Table { name, resolver } => Some((name.as_str(), *resolver)),
        _ => None,
    });
    let tables: BTreeMap<&str, ResolverKind> = tables.collect_few();
    let mut by_item: BTreeMap<(&str, &str), Vec<&Operation>> = BTreeMap::new();
    for operation in history.operations() {
        by_item.entry((&operation.table, &operation.key)).or_default().push(operation);
    }
    let known = by_item.into_iter().filter_map(|((table, _), mut operations)| {
        operations.sort_by_key(|operation| operation.began.order);
        Some(ItemHistory::new(history, *tables.get(table)?, operations))
    });
    known.collect()
}

impl<'a> ItemHistory<'a> {
    fn new(
        history: &ClientHistory,
        resolver: ResolverKind,
        operations: Vec<&'a Operation>,
    ) -> Self {
        let unanswered = unanswered(history, &operations);
        let mut item = Self {
            resolver,
            writes: Vec::new(),
            streams: Vec::new(),
            deletions: Vec::new(),
            settlements: Vec::new(),
            unanswered,
            answers: Vec::new(),
            operations,
        };
        item.index_writes();
        let indexes_of = |asked: RecordedRequest| {
            let indexes = item.writes.iter().enumerate();
            indexes.filter(|(_, write)| write.operation.asked == asked).map(|(at, _)| at).collect()
        };
        (item.deletions, item.settlements) =
            (indexes_of(RecordedRequest::Delete), indexes_of(RecordedRequest::Settle));
        let answers = item.operations.iter().filter_map(|operation| {
            let seen = item.contained(operation.answer()?.version.as_ref()?);
            let latest = item.latest(&seen);
            Some(VersionedAnswer { operation, seen, latest })
        });
        item.answers = answers.collect();
        item
    }

    /// Deduplicates the acknowledged writes, derives the writes that each had seen, and sorts them causally.
    fn index_writes(&mut self) {
        let mut by_dot: BTreeMap<Dot, (&'a Operation, &'a VersionVector)> = BTreeMap::new();
        for operation in self.operations.iter().copied().filter(|o| !o.asked.is_read()) {
            if let Some(answer) = operation.answer()
                && let (Some(dot), Some(version)) = (answer.dot, &answer.version)
            {
                by_dot.entry(dot).or_insert((operation, version));
            }
        }
        for dot in by_dot.keys() {
            if self.streams.last().is_none_or(|stream| stream.replica != dot.replica) {
                self.streams.push(ReplicaWrites::new(dot.replica));
            }
            self.streams.last_mut().into_iter().for_each(|stream| stream.seqs.push(dot.seq));
        }
        let writes = by_dot.into_iter().map(|(dot, (operation, version))| {
            let stream = self.streams.partition_point(|stream| stream.replica < dot.replica);
            let at = (stream, self.streams[stream].up_to(dot.seq) - 1);
            let seen_in = |version: &VersionVector| {
                let mut seen = self.contained(version);
                seen.0[at.0] = seen.0[at.0].min(at.1);
                seen
            };
            let replaces = match &operation.condition {
                // For siblings, the version selects the values to replace.
                Some(RecordedCondition::Version(named))
                    if self.resolver == ResolverKind::Siblings =>
                {
                    let mut named = named.clone();
                    named.meet(version);
                    seen_in(&named)
                }
                _ => seen_in(version),
            };
            AcknowledgedWrite { operation, dot, at, seen: seen_in(version), replaces }
        });
        let mut writes: Vec<_> = writes.collect();
        // A write has seen strictly more than any of its causes.
        writes.sort_by_key(|write| write.seen.count());
        for (index, write) in writes.iter().enumerate() {
            self.streams[write.at.0].indexes.push(index);
        }
        for stream in &mut self.streams {
            stream.indexes.sort_unstable_by_key(|index| writes[*index].at);
            let mut replaced = SeenWrites::default();
            for index in &stream.indexes {
                replaced.join(&writes[*index].replaces);
                stream.replaced.push(replaced.clone());
            }
        }
        self.writes = writes;
    }

    /// Returns the acknowledged writes that `version` contains.
    pub(super) fn contained(&self, version: &VersionVector) -> SeenWrites {
        let streams = self.streams.iter();
        SeenWrites(streams.map(|stream| stream.up_to(version.get(&stream.replica))).collect())
    }

    /// Returns true for a register, whose values are unique and stored as written.
    pub(super) fn is_register(&self) -> bool {
        ResolverKind::for_type(DataType::Register).contains(&self.resolver)
    }

    pub(super) fn all(&self) -> SeenWrites {
        SeenWrites(self.streams.iter().map(|stream| stream.indexes.len()).collect())
    }

    pub(super) fn has(&self, seen: &SeenWrites, index: usize) -> bool {
        let (stream, before) = self.writes[index].at;
        seen.of(stream) > before
    }

    /// Returns true if `by` may have replaced the given write.
    pub(super) fn replaces(&self, by: usize, index: usize) -> bool {
        self.has(&self.writes[by].replaces, index)
    }

    /// Returns the indexes of the writes in `seen`.
    pub(super) fn all_of(&self, seen: &SeenWrites) -> impl Iterator<Item = usize> {
        let streams = self.streams.iter().zip(&seen.0);
        streams.flat_map(|(stream, count)| stream.indexes[..*count].iter().copied())
    }

    /// Returns the indexes of the writes in `seen` but not in `without`.
    pub(super) fn difference(
        &self,
        seen: &SeenWrites,
        without: &SeenWrites,
    ) -> impl Iterator<Item = usize> {
        self.streams.iter().enumerate().flat_map(|(nth, stream)| {
            let to = seen.of(nth);
            stream.indexes[without.of(nth).min(to)..to].iter().copied()
        })
    }

    /// Returns the indexes of the unreplaced writes in `seen`.
    pub(super) fn latest(&self, seen: &SeenWrites) -> Vec<usize> {
        let mut replaced = SeenWrites::default();
        for (stream, count) in self.streams.iter().zip(&seen.0) {
            if let Some(by) = count.checked_sub(1).and_then(|last| stream.replaced.get(last)) {
                replaced.join(by);
            }
        }
        self.difference(seen, &replaced).collect()
    }

    /// Returns the index of the first write in `needed` but not in `seen`.
    pub(super) fn first_missing(&self, seen: &SeenWrites, needed: &SeenWrites) -> Option<usize> {
        self.difference(needed, seen).next()
    }

    pub(super) fn request(&self, index: usize) -> &'a RecordedRequest {
        &self.writes[index].operation.asked
    }

    pub(super) fn deletions(&self, seen: &SeenWrites) -> impl Iterator<Item = usize> {
        self.deletions.iter().copied().filter(|index| self.has(seen, *index))
    }

    /// Returns the unanswered writes that began before `operation` ended.
    pub(super) fn uncertain(&self, operation: &Operation) -> impl Iterator<Item = &'a Operation> {
        let until = operation.ended.order;
        self.unanswered.iter().copied().filter(move |other| other.began.order < until)
    }

    /// Returns true if a conflict may have been settled earlier, which can bring back a replaced value.
    pub(super) fn may_be_settled(&self, seen: &SeenWrites, operation: &Operation) -> bool {
        self.settlements.iter().any(|index| self.has(seen, *index))
            || self.uncertain(operation).any(|other| other.asked == RecordedRequest::Settle)
    }
}

impl ReplicaWrites {
    fn new(replica: ReplicaId) -> Self {
        Self { replica, seqs: Vec::new(), indexes: Vec::new(), replaced: Vec::new() }
    }

    /// Counts the writes with a sequence of at most `seq`.
    fn up_to(&self, seq: u64) -> usize {
        self.seqs.partition_point(|known| *known <= seq)
    }
}

/// Returns the writes whose outcome stays unknown.
///
/// A request without a session is never forwarded. So its outcome is known once the same region answers a
/// retry with the same idempotency key.
fn unanswered<'a>(history: &ClientHistory, operations: &[&'a Operation]) -> Vec<&'a Operation> {
    let has_lost_data = |first: &Operation, again: &Operation| {
        history.events.iter().any(|event| match event {
            HistoryEvent::Forgot { region, at } => {
                *region == first.region && (first.began.order..again.ended.order).contains(at)
            }
            _ => false,
        })
    };
    let is_settled = |first: &Operation| {
        let again = operations.iter().find(|again| {
            let is_answered = matches!(again.outcome, RecordedOutcome::Done(_));
            is_answered && again.name == first.name && again.served_by == first.region
        });
        let is_idempotent = first.name.is_some() && first.session.is_none();
        is_idempotent && again.is_some_and(|again| !has_lost_data(first, again))
    };
    let unknown = operations.iter().copied().filter(|operation| {
        operation.outcome == RecordedOutcome::Unknown && !operation.asked.is_read()
    });
    unknown.filter(|operation| !is_settled(operation)).collect()
}

/// A prefix of each replica's acknowledged writes to an item. The lengths are indexed like the item's streams.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SeenWrites(pub(super) Vec<usize>);

impl SeenWrites {
    /// Returns the number of seen writes of one replica.
    pub(super) fn of(&self, replica: usize) -> usize {
        self.0.get(replica).copied().unwrap_or_default()
    }

    pub(super) fn count(&self) -> usize {
        self.0.iter().sum()
    }

    pub(super) fn join(&mut self, other: &Self) {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        for (ours, theirs) in self.0.iter_mut().zip(&other.0) {
            *ours = (*ours).max(*theirs);
        }
    }
}
