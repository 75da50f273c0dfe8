//! These tests judge positions after a failover, and move a consumer between model regions.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::collection::vec;
use proptest::prelude::{Just, ProptestConfig, prop_assert, prop_assert_eq, prop_oneof, proptest};
use proptest::strategy::Strategy as Generator;
use tombolo_causality::{Partition, ReplicaId, StartId, StartTag, StartTags};
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::fixtures::{founding, region, replica, upto, vector};
use crate::read_router::ReadCandidate;
use crate::reign::ReignEnd;
use crate::{Consistency, StartRecord, Strategy, TableDefinition, TableId, TableName, TableShape};

fn tag(seq: u64, start: Option<u64>) -> StartTag {
    StartTag { dot: Dot::new(replica("a"), seq), start: start.map(StartId::from_random) }
}

fn tagged(vector: VersionVector, tags: &[StartTag]) -> TaggedVector {
    TaggedVector { vector, tags: tags.iter().copied().collect() }
}

/// Returns the tables `views` and `orders`. The second has failed over from `a`.
fn catalog(protocol: u8) -> Catalog {
    let mut catalog = Catalog::default();
    catalog.upgrade(protocol);
    for (seq, name) in (1..).zip(["views", "orders"]) {
        let shape = TableShape {
            data_type: DataType::Counter,
            resolver: ResolverKind::Merge,
            strategy: Strategy::MultiLeader,
            consistency: Consistency::Eventual,
            schema: Arc::default(),
        };
        let id = TableId(Dot::new(replica("a"), seq));
        let mut table = TableDefinition::new(id, TableName::new(name).unwrap(), shape);
        if name == "orders" {
            let fenced_by = Some(Dot::new(replica("b"), 1));
            let end =
                ReignEnd { epoch: 1, replica: replica("a"), accepted: 5, fenced_by, cut: None };
            table.reign.ends.push(end);
            table.reign.deposed.insert(region("a"));
        }
        catalog.define(table);
    }
    catalog
}

/// Judges `position` in region `b`, which has the changes of `a` up to 5 and reaches only the peer `reached`.
fn judged(position: &TaggedVector, table: Option<&str>, reached: &str, protocol: u8) -> Resumption {
    let peers = ["a", "c"].map(|name| ReadCandidate {
        region: region(name),
        replica: Some(replica(name)),
        vector: upto(5),
        is_usable: name == reached,
        rtt_us: None,
    });
    let context = RoutingContext {
        own: replica("b"),
        visible: &upto(5),
        members: &founding(&["a", "b", "c"]),
        peers: peers.into(),
    };
    let filter = FeedFilter { table: table.map(str::to_owned), ..FeedFilter::ALL };
    Resumption::of(position, &filter, &context, &catalog(protocol))
}

#[test]
fn only_a_feed_with_the_table_that_has_failed_over_expires() {
    for position in [upto(7).into(), tagged(upto(5), &[tag(7, None)])] {
        let verdicts =
            [Some("views"), Some("orders"), None].map(|it| judged(&position, it, "c", 6));
        assert_eq!(verdicts, [Resumption::GoesOn, Resumption::Expired, Resumption::Expired]);
    }
}

#[test]
fn a_region_waits_for_the_vector_and_not_for_the_tags_beyond_it() {
    let of_views = |position: TaggedVector, reached| judged(&position, Some("views"), reached, 6);
    assert_eq!(of_views(vector(&[("a", 7), ("c", 1)]).into(), "c"), Resumption::Behind);
    assert_eq!(of_views(upto(7).into(), "a"), Resumption::Behind);
    assert_eq!(of_views(tagged(upto(5), &[tag(7, None)]), "a"), Resumption::GoesOn);
}

#[test]
fn no_position_is_taken_back_while_an_older_member_could_get_it() {
    assert_eq!(judged(&upto(7).into(), Some("views"), "c", 5), Resumption::Expired);
}

#[test]
fn a_position_remembers_the_last_change_of_each_start_that_it_has_lost_from_its_vector() {
    let starts = StartRecords::default();
    let taken = |position: TaggedVector, seq| take_back(&position, &upto(seq), &starts);
    assert_eq!(taken(upto(7).into(), 5), tagged(upto(5), &[tag(7, None)]));
    assert_eq!(taken(tagged(upto(7), &[tag(7, Some(1))]), 7), upto(7).into());

    let two = [tag(6, Some(1)), tag(9, Some(2))];
    assert_eq!(taken(tagged(upto(6), &two), 5), tagged(upto(5), &two));
    assert_eq!(taken(tagged(upto(6), &two), 9), tagged(upto(6), &two[1..]));
    // This region does not know the start, so its own tag of change 8 would be wrong.
    assert_eq!(taken(tagged(upto(8), &two[1..]), 5), tagged(upto(5), &two[1..]));

    let agreed = ReplicaId { partition: Partition::AGREED, ..replica("a") };
    let agreed: VersionVector = [(agreed, 3)].into_iter().collect();
    assert_eq!(taken(agreed.into(), 5), TaggedVector::default());
}

/// A write of `key`, or the record of a start. The higher stamp wins.
#[derive(Clone, Copy)]
struct ModelChange {
    dot: Dot,
    stamp: (u8, usize),
    key: Option<u8>,
}

/// The winning stamp of each key.
type Items = BTreeMap<u8, (u8, usize)>;

#[derive(Default)]
struct ModelRegion(Vec<ModelChange>);

impl ModelRegion {
    fn vector(&self) -> VersionVector {
        self.0.iter().map(|change| (change.dot.replica, change.dot.seq)).collect()
    }

    fn starts(&self) -> StartRecords {
        let starts = self.0.iter().filter(|change| change.key.is_none());
        let records = starts.map(|change| {
            let number = change.stamp.1 as u64;
            StartRecord { dot: change.dot, id: StartId::from_random(number + 1), number }
        });
        records.collect()
    }

    fn items(&self) -> Items {
        let mut items = Items::new();
        for change in &self.0 {
            if let Some(key) = change.key {
                let winner = items.entry(key).or_insert(change.stamp);
                *winner = change.stamp.max(*winner);
            }
        }
        items
    }

    fn write(&mut self, at: usize, stamp: (u8, usize), key: Option<u8>) {
        let author = replica(["a", "b", "c"][at]);
        self.0.push(ModelChange {
            dot: Dot::new(author, self.vector().get(&author) + 1),
            stamp,
            key,
        });
    }

    fn receive(&mut self, offered: Vec<ModelChange>, count: usize) {
        let known = self.vector();
        self.0.extend(offered.into_iter().filter(|it| !known.contains(&it.dot)).take(count));
    }
}

#[derive(Default)]
struct ModelConsumer {
    position: TaggedVector,
    items: Items,
    copies: usize,
}

impl ModelConsumer {
    fn read(&mut self, region: &ModelRegion, limit: usize) {
        let starts = region.starts();
        let applied = region.vector();
        if starts.has_lost(&self.position.tags, &applied) {
            return self.copy(region);
        }
        let TaggedVector { mut vector, tags } = take_back(&self.position, &applied, &starts);
        let start = vector.clone();
        let items = region.items();
        for change in region.0.iter().filter(|it| !start.contains(&it.dot)).take(limit) {
            vector.learn(change.dot);
            self.items.extend(change.key.map(|key| (key, items[&key])));
        }
        self.position = TaggedVector { tags: starts.retag(&vector, &tags, &vector), vector };
    }

    fn copy(&mut self, region: &ModelRegion) {
        let vector = region.vector();
        self.position = TaggedVector { tags: region.starts().tags(&vector), vector };
        self.items = region.items();
        self.copies += 1;
    }
}

#[derive(Clone, Debug)]
enum ModelEvent {
    Write {
        key: u8,
        time: u8,
    },
    Receive {
        from: usize,
        count: usize,
    },
    Read {
        limit: usize,
    },
    Restart,
    /// Region `a` restarts without the changes that no other region has.
    PutBack,
}

fn event() -> impl Generator<Value = ModelEvent> {
    prop_oneof![
        30 => (0..4u8, 0..9u8).prop_map(|(key, time)| ModelEvent::Write { key, time }),
        12 => (0..3usize, 1..5usize).prop_map(|(from, count)| ModelEvent::Receive { from, count }),
        30 => (1..6usize).prop_map(|limit| ModelEvent::Read { limit }),
        3 => Just(ModelEvent::Restart),
        1 => Just(ModelEvent::PutBack),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn a_moving_consumer_ends_with_a_true_copy(events in vec((0..3usize, event()), 0..60)) {
        let mut regions = <[ModelRegion; 3]>::default();
        let mut consumer = ModelConsumer::default();
        let mut has_loss = false;
        for (nth, (at, event)) in events.into_iter().enumerate() {
            match event {
                ModelEvent::Write { key, time } => regions[at].write(at, (time, nth), Some(key)),
                ModelEvent::Receive { from, count } => {
                    let offered = regions[from].0.clone();
                    regions[at].receive(offered, count);
                }
                // A short page may show a write beyond its position, and the feed does not notice the loss of that.
                ModelEvent::Read { .. } if at == 0 => consumer.read(&regions[0], usize::MAX),
                ModelEvent::Read { limit } => consumer.read(&regions[at], limit),
                ModelEvent::Restart => regions[at].write(at, (0, nth), None),
                ModelEvent::PutBack => {
                    let mut shipped = regions[1].vector();
                    shipped.join(&regions[2].vector());
                    regions[0].0.retain(|change| shipped.contains(&change.dot) || change.dot.replica != replica("a"));
                    regions[0].write(0, (0, nth), None);
                    has_loss = true;
                }
            }
        }
        let mut healed = ModelRegion::default();
        for region in regions {
            healed.receive(region.0, usize::MAX);
        }
        // An author that lacks its own change reports the loss.
        if consumer.position.tags.iter().any(|tag| !healed.vector().contains(&tag.dot)) {
            consumer.copy(&healed);
        }
        consumer.read(&healed, usize::MAX);
        prop_assert_eq!(&consumer.items, &healed.items());
        prop_assert!(has_loss || consumer.copies == 0);
        let plain: StartTags = healed.starts().tags(&healed.vector());
        prop_assert_eq!(consumer.position.tags, plain);
    }
}
