//! An item's history indexes its acknowledged writes, their causal order, its unanswered writes, and the
//! writes behind each answer.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use super::seen::Seen;
use super::{Asked, Condition, Event, History, Operation, Outcome};

/// An acknowledged write.
#[derive(Debug)]
pub(super) struct Write<'a> {
    pub(super) operation: &'a Operation,
    pub(super) dot: Dot,
    /// The index of its stream, and its index within that stream.
    at: (usize, usize),
    /// The writes that its author had seen. All precede it in the item's list.
    pub(super) seen: Seen,
    /// The subset of `seen` that it may have replaced.
    replaces: Seen,
}

/// An answer that carries a version.
#[derive(Debug)]
pub(super) struct Told<'a> {
    pub(super) operation: &'a Operation,
    /// The writes in that version.
    pub(super) seen: Seen,
    /// The indexes of the unreplaced writes in `seen`.
    pub(super) latest: Vec<usize>,
}

/// The writes of one replica, in their order.
#[derive(Debug)]
struct Stream {
    replica: ReplicaId,
    seqs: Vec<u64>,
    places: Vec<usize>,
    /// For each prefix of the stream, the writes that it may have replaced.
    replaced: Vec<Seen>,
}

/// All operations on one item.
#[derive(Debug)]
pub(super) struct Item<'a> {
    pub(super) resolver: ResolverKind,
    /// The acknowledged writes, in causal order.
    pub(super) writes: Vec<Write<'a>>,
    streams: Vec<Stream>,
    /// The indexes of the deletions and, below, of the settlements.
    deletions: Vec<usize>,
    settlements: Vec<usize>,
    /// The writes with an unknown outcome.
    pub(super) unanswered: Vec<&'a Operation>,
    /// The answers with a version, in request order.
    pub(super) told: Vec<Told<'a>>,
    /// All operations, in request order.
    pub(super) operations: Vec<&'a Operation>,
}

/// Groups a history by item, ordered by table and key.
pub(super) fn items(history: &History) -> Vec<Item<'_>> {
    let tables = history.events.iter().filter_map(|event| match event {
        Event::Table { name, resolver } => Some((name.as_str(), *resolver)),
        _ => None,
    });
    let tables: BTreeMap<&str, ResolverKind> = tables.collect();
    let mut by_item: BTreeMap<(&str, &str), Vec<&Operation>> = BTreeMap::new();
    for operation in history.operations() {
        by_item.entry((&operation.table, &operation.key)).or_default().push(operation);
    }
    let known = by_item.into_iter().filter_map(|((table, _), mut operations)| {
        operations.sort_by_key(|operation| operation.began.order);
        Some(Item::new(history, *tables.get(table)?, operations))
    });
    known.collect()
}

impl<'a> Item<'a> {
    fn new(history: &History, resolver: ResolverKind, operations: Vec<&'a Operation>) -> Self {
        let unanswered = unanswered(history, &operations);
        let mut item = Self {
            resolver,
            writes: Vec::new(),
            streams: Vec::new(),
            deletions: Vec::new(),
            settlements: Vec::new(),
            unanswered,
            told: Vec::new(),
            operations,
        };
        item.learn_writes();
        let asks = |asked: Asked| {
            let places = item.writes.iter().enumerate();
            places.filter(|(_, write)| write.operation.asked == asked).map(|(at, _)| at).collect()
        };
        (item.deletions, item.settlements) = (asks(Asked::Delete), asks(Asked::Settle));
        let told = item.operations.iter().filter_map(|operation| {
            let seen = item.contained(operation.answer()?.version.as_ref()?);
            let latest = item.latest(&seen);
            Some(Told { operation, seen, latest })
        });
        item.told = told.collect();
        item
    }

    /// Deduplicates the acknowledged writes, derives the writes that each had seen, and sorts them causally.
    fn learn_writes(&mut self) {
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
                self.streams.push(Stream::of(dot.replica));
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
                Some(Condition::Version(named)) if self.resolver == ResolverKind::Siblings => {
                    let mut named = named.clone();
                    named.meet(version);
                    seen_in(&named)
                }
                _ => seen_in(version),
            };
            Write { operation, dot, at, seen: seen_in(version), replaces }
        });
        let mut writes: Vec<_> = writes.collect();
        // A write has seen strictly more than any of its causes.
        writes.sort_by_key(|write| write.seen.count());
        for (place, write) in writes.iter().enumerate() {
            self.streams[write.at.0].places.push(place);
        }
        for stream in &mut self.streams {
            stream.places.sort_unstable_by_key(|place| writes[*place].at);
            let mut replaced = Seen::default();
            for place in &stream.places {
                replaced.join(&writes[*place].replaces);
                stream.replaced.push(replaced.clone());
            }
        }
        self.writes = writes;
    }

    /// Returns the acknowledged writes that `version` contains.
    pub(super) fn contained(&self, version: &VersionVector) -> Seen {
        let streams = self.streams.iter();
        Seen(streams.map(|stream| stream.up_to(version.get(&stream.replica))).collect())
    }

    /// Returns true for a register, whose values are unique and stored as written.
    pub(super) fn is_register(&self) -> bool {
        ResolverKind::of(DataType::Register).contains(&self.resolver)
    }

    /// Returns all acknowledged writes.
    pub(super) fn all(&self) -> Seen {
        Seen(self.streams.iter().map(|stream| stream.places.len()).collect())
    }

    /// Returns true if `seen` contains the given write.
    pub(super) fn has(&self, seen: &Seen, place: usize) -> bool {
        let (stream, before) = self.writes[place].at;
        seen.of(stream) > before
    }

    /// Returns true if `by` may have replaced the given write.
    pub(super) fn replaces(&self, by: usize, place: usize) -> bool {
        self.has(&self.writes[by].replaces, place)
    }

    /// Returns the indexes of the writes in `seen`.
    pub(super) fn all_of(&self, seen: &Seen) -> impl Iterator<Item = usize> {
        let streams = self.streams.iter().zip(&seen.0);
        streams.flat_map(|(stream, count)| stream.places[..*count].iter().copied())
    }

    /// Returns the indexes of the writes in `seen` but not in `without`.
    pub(super) fn places(&self, seen: &Seen, without: &Seen) -> impl Iterator<Item = usize> {
        self.streams.iter().enumerate().flat_map(|(nth, stream)| {
            let to = seen.of(nth);
            stream.places[without.of(nth).min(to)..to].iter().copied()
        })
    }

    /// Returns the indexes of the unreplaced writes in `seen`.
    pub(super) fn latest(&self, seen: &Seen) -> Vec<usize> {
        let mut replaced = Seen::default();
        for (stream, count) in self.streams.iter().zip(&seen.0) {
            if let Some(by) = count.checked_sub(1).and_then(|last| stream.replaced.get(last)) {
                replaced.join(by);
            }
        }
        self.places(seen, &replaced).collect()
    }

    /// Returns the index of the first write in `needed` but not in `seen`.
    pub(super) fn lacks(&self, seen: &Seen, needed: &Seen) -> Option<usize> {
        self.places(needed, seen).next()
    }

    /// Returns the request of the given write.
    pub(super) fn asked(&self, place: usize) -> &'a Asked {
        &self.writes[place].operation.asked
    }

    /// Returns the indexes of the deletions in `seen`.
    pub(super) fn deletions(&self, seen: &Seen) -> impl Iterator<Item = usize> {
        self.deletions.iter().copied().filter(|place| self.has(seen, *place))
    }

    /// Returns the unanswered writes that began before `operation` ended.
    pub(super) fn uncertain(&self, operation: &Operation) -> impl Iterator<Item = &'a Operation> {
        let until = operation.ended.order;
        self.unanswered.iter().copied().filter(move |other| other.began.order < until)
    }

    /// Returns true if a conflict may have been settled earlier, which can bring back a replaced value.
    pub(super) fn may_be_settled(&self, seen: &Seen, operation: &Operation) -> bool {
        self.settlements.iter().any(|place| self.has(seen, *place))
            || self.uncertain(operation).any(|other| other.asked == Asked::Settle)
    }
}

impl Stream {
    fn of(replica: ReplicaId) -> Self {
        Self { replica, seqs: Vec::new(), places: Vec::new(), replaced: Vec::new() }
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
fn unanswered<'a>(history: &History, operations: &[&'a Operation]) -> Vec<&'a Operation> {
    let has_forgotten = |first: &Operation, again: &Operation| {
        history.events.iter().any(|event| match event {
            Event::Forgot { region, at } => {
                *region == first.region && (first.began.order..again.ended.order).contains(at)
            }
            _ => false,
        })
    };
    let is_settled = |first: &Operation| {
        let again = operations.iter().find(|again| {
            let is_answered = matches!(again.outcome, Outcome::Done(_));
            is_answered && again.name == first.name && again.served_by == first.region
        });
        let is_named = first.name.is_some() && first.session.is_none();
        is_named && again.is_some_and(|again| !has_forgotten(first, again))
    };
    let unknown = operations
        .iter()
        .copied()
        .filter(|operation| operation.outcome == Outcome::Unknown && !operation.asked.is_read());
    unknown.filter(|operation| !is_settled(operation)).collect()
}
