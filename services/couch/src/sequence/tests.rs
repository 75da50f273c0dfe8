//! A client moves between model regions that write, lag, quarantine changes and release their journals.

use core::convert::Infallible;
use std::collections::{BTreeMap, BTreeSet};

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use tombolo_causality::{Dot, Incarnation, RegionId, ReplicaId, StartId, StartTag, StartTags};
use tombolo_replication::TableId;

use super::*;

#[derive(Clone)]
struct ModelChange {
    dot: Dot,
    stamp: u64,
    keys: Vec<Key>,
}

#[derive(Default)]
struct ModelRegion {
    changes: Vec<ModelChange>,
    /// The number of changes that have left the journal.
    released: usize,
    vector: VersionVector,
    quarantined: Option<Dot>,
    size: Option<u64>,
}

fn replica(nth: usize) -> ReplicaId {
    ReplicaId::new(RegionId::new(["a", "b", "c"][nth]).unwrap(), Incarnation(1))
}

fn codec(table: u64, prefix: &str) -> SequenceCodec {
    SequenceCodec::new(TableId(Dot::new(replica(0), table)), &[prefix].into_iter().collect())
}

impl ModelRegion {
    /// Returns a region that has written one document for each letter.
    fn of(letters: &str) -> Self {
        let mut region = Self::default();
        for (stamp, letter) in (1..).zip(letters.chars()) {
            region.write(0, stamp, [letter]);
        }
        region
    }

    fn write(&mut self, author: usize, stamp: u64, keys: impl IntoIterator<Item = impl ToString>) {
        let dot = Dot::new(replica(author), self.vector.get(&replica(author)) + 1);
        let keys = keys.into_iter().map(|key| Key::new(&key.to_string()).unwrap()).collect();
        self.apply(ModelChange { dot, stamp, keys });
    }

    /// Applies the first `count` of the changes that the region lacks.
    fn receive(&mut self, mut offered: Vec<ModelChange>, count: usize) {
        offered.retain(|change| !self.vector.contains(&change.dot));
        for change in offered.into_iter().take(count) {
            self.apply(change);
        }
    }

    fn apply(&mut self, change: ModelChange) {
        self.vector.learn(change.dot);
        self.changes.push(change);
    }

    /// Iterates over the writes that documents show.
    fn writes(&self) -> impl Iterator<Item = (&ModelChange, &Key)> {
        let applied = self.changes.iter().filter(|change| Some(change.dot) != self.quarantined);
        applied.flat_map(|change| change.keys.iter().map(move |key| (change, key)))
    }
}

impl DocumentSource for ModelRegion {
    type Error = Infallible;
    const ENTRIES: usize = 4;

    fn vector(&self) -> &VersionVector {
        &self.vector
    }

    fn has_quarantine(&self) -> bool {
        self.quarantined.is_some()
    }

    fn size(&self) -> Option<u64> {
        self.size
    }

    fn journal(
        &self,
        since: &VersionVector,
        goal: &VersionVector,
    ) -> Result<Option<JournalPart>, Infallible> {
        let (released, kept) = self.changes.split_at(self.released);
        let mut part = JournalPart { touched: Vec::new(), next: since.clone() };
        let is_wanted = |dot| !since.contains(dot) && goal.contains(dot);
        for change in kept.iter().filter(|change| is_wanted(&change.dot)) {
            if part.touched.len() >= Self::ENTRIES {
                break;
            }
            part.touched.extend(change.keys.iter().map(|key| (change.dot, key.clone())));
            part.next.learn(change.dot);
        }
        let has_gap = released.iter().any(|change| !since.contains(&change.dot));
        Ok(if has_gap { None } else { Some(part) })
    }

    fn scan(&self, after: Option<&Key>, count: usize) -> Result<Vec<DocumentHead>, Infallible> {
        let keys: BTreeSet<_> =
            self.writes().map(|(_, key)| key).filter(|key| Some(*key) > after).collect();
        keys.into_iter().take(count).filter_map(|key| self.get(key).transpose()).collect()
    }

    fn get(&self, key: &Key) -> Result<Option<DocumentHead>, Infallible> {
        let writes = self.writes().filter(|(_, written)| *written == key);
        let writes: BTreeMap<_, _> = writes.map(|(change, _)| (change.dot, change.stamp)).collect();
        let context = writes.keys().map(|dot| (dot.replica, dot.seq)).collect();
        // The rule must not rely on stamps that grow.
        let stamp = writes.values().last().copied();
        Ok(stamp.map(|stamp| DocumentHead { key: key.clone(), context, stamp, is_deleted: false }))
    }
}

#[derive(Default)]
struct ModelClient {
    since: Sequence,
    received: BTreeSet<(Dot, Key)>,
}

impl ModelClient {
    /// Reads a page, and returns its keys. After a short one, the client must have all that the region shows.
    fn read(&mut self, region: &ModelRegion, limit: usize) -> String {
        let mut page = String::new();
        for _ in 0..1_000 {
            let Ok(mut step) = self.since.clone().step(region, &region.vector, limit);
            for head in step.by_ref().take(limit - page.len()) {
                let writes = region.writes().filter(|(_, key)| **key == head.key);
                self.received.extend(writes.map(|(change, key)| (change.dot, key.clone())));
                page.push_str(head.key.as_str());
            }
            let text = codec(1, "").encode(step.sequence(), &StartTags::new()).unwrap();
            self.since = codec(1, "").decode(&text).unwrap().0;
            assert_eq!(&self.since, step.sequence());
            if self.since.covers(&region.vector) {
                if !region.has_quarantine() {
                    self.assert_has_all_of(region);
                }
                return page;
            }
            if page.len() == limit {
                return page;
            }
        }
        panic!("the page does not end");
    }

    fn assert_has_all_of(&self, region: &ModelRegion) {
        for (ModelChange { dot, .. }, key) in region.writes() {
            assert!(self.received.contains(&(*dot, key.clone())), "{key:?} lacks {dot}");
        }
    }
}

#[derive(Clone, Debug)]
enum ModelEvent {
    Write {
        stamp: u64,
        keys: BTreeSet<u8>,
    },
    Receive {
        from: usize,
        count: usize,
    },
    Read {
        limit: usize,
    },
    /// The journal expires, or a state transfer replaces it.
    Release,
    Estimate(Option<u64>),
    Quarantine,
    Repair,
}

fn event() -> impl Strategy<Value = ModelEvent> {
    prop_oneof![
        30 => (0..20u64, btree_set(0..10u8, 0..4)).prop_map(|(stamp, keys)| ModelEvent::Write { stamp, keys }),
        20 => (0..3usize, 1..8usize).prop_map(|(from, count)| ModelEvent::Receive { from, count }),
        30 => (1..4usize).prop_map(|limit| ModelEvent::Read { limit }),
        4 => Just(ModelEvent::Release),
        3 => proptest::option::of(0..10u64).prop_map(ModelEvent::Estimate),
        1 => Just(ModelEvent::Quarantine),
        4 => Just(ModelEvent::Repair),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_500))]

    #[test]
    fn a_moving_client_skips_nothing(documents in 2..=10u8, events in vec((0..3usize, event()), 0..80)) {
        let mut regions = <[ModelRegion; 3]>::default();
        let mut client = ModelClient::default();
        for (at, event) in events {
            match event {
                ModelEvent::Write { stamp, keys } => {
                    regions[at].write(at, stamp, keys.iter().map(|key| key % documents));
                }
                ModelEvent::Receive { from, count } => {
                    let offered = regions[from].changes.clone();
                    regions[at].receive(offered, count);
                }
                ModelEvent::Read { limit } => drop(client.read(&regions[at], limit)),
                ModelEvent::Release => regions[at].released = regions[at].changes.len(),
                ModelEvent::Estimate(size) => regions[at].size = size,
                ModelEvent::Quarantine => regions[at].quarantined = regions[at].changes.last().map(|change| change.dot),
                ModelEvent::Repair => regions[at].quarantined = None,
            }
        }
        for region in &regions {
            prop_assert!((0..500).any(|_| client.read(region, 1).is_empty()), "the feed does not end");
        }
    }
}

#[test]
fn a_small_database_is_listed_by_update_and_a_large_one_by_key() {
    for (letters, pages) in [("cabdc", ["ab", "dc", ""]), ("ecabdc", ["ab", "cd", "e"])] {
        let mut region = ModelRegion::of(letters);
        let mut client = ModelClient::default();
        region.released = letters.len();
        assert_eq!(pages.map(|_| client.read(&region, 2)), pages);
    }
}

#[test]
fn a_first_listing_continues_in_a_region_that_is_behind() {
    let ahead = ModelRegion::of("abcdefe");
    let behind = ModelRegion::of("abcdef");
    let mut client = ModelClient::default();
    assert_eq!(client.read(&ahead, 3), "abc");
    assert_eq!(client.read(&behind, 9), "def");
    assert_eq!(client.read(&ahead, 9), "e");
    assert_eq!(client.read(&behind, 9), "");
}

#[test]
fn a_sequence_that_is_taken_back_lists_the_missing_changes_again() {
    let mut behind = ModelRegion::of("ab");
    behind.write(1, 9, ["c"]);
    let ahead = ModelRegion::of("abc");
    let mut client = ModelClient::default();
    assert_eq!(client.read(&ahead, 9), "abc");
    client.since.take_back(&behind.vector);
    assert_eq!(client.read(&behind, 9), "c");
    behind.receive(ahead.changes, 9);
    assert_eq!(client.read(&behind, 9), "c");
}

#[test]
fn a_sequence_older_than_the_journal_lists_only_what_has_changed() {
    let mut client = ModelClient::default();
    client.read(&ModelRegion::of("abcdef"), 9);
    assert_eq!(client.read(&ModelRegion { released: 8, ..ModelRegion::of("abcdefeb") }, 9), "be");
}

#[test]
fn a_sequence_keeps_its_text_and_holds_only_for_its_table_and_prefix() {
    const GOLDEN: &str = "0-AQEBYQEAAAMDAAEAAAEBAQFjjvLQCYJs";
    let mut client = ModelClient::default();
    client.read(&ModelRegion::of("cab"), 1);
    assert_eq!(codec(1, "").encode(&client.since, &StartTags::new()).unwrap(), GOLDEN);
    for (codec, text) in [
        (codec(2, ""), GOLDEN),
        (codec(1, "c"), GOLDEN),
        (codec(1, ""), &GOLDEN[..20]),
        (codec(1, ""), "7"),
    ] {
        assert_eq!(codec.decode(text), Ok((Sequence::default(), StartTags::new())));
    }
    assert_eq!(codec(1, "").decode("soon").unwrap_err().error, "bad_request");
}

#[test]
fn a_sequence_keeps_its_start_ids() {
    const GOLDEN: &str = "0-AgEBYQEAAAMDAAEAAAEBAQFjAQAAB9ganK2J5A";
    let mut client = ModelClient::default();
    client.read(&ModelRegion::of("cab"), 1);
    let start = Some(StartId::from_random(7));
    let tags: StartTags = client.since.named().dots().map(|dot| StartTag { dot, start }).collect();
    assert_eq!(codec(1, "").encode(&client.since, &tags).unwrap(), GOLDEN);
    assert_eq!(codec(1, "").decode(GOLDEN), Ok((client.since, tags)));
}
