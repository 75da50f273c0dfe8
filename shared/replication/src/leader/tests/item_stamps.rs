//! An item that is ahead of the clock keeps its time to itself.

use tombolo_datatypes::Delta;

use super::*;
use crate::fork::{ForkedReplica, Reauthorer};

const NOW_MS: u64 = 5_000;
const TOMORROW_MS: u64 = 86_400_000;

/// Two leaders that have applied a write to `ahead` from tomorrow.
struct Cluster {
    a: Leader,
    b: Leader,
    table: TableId,
    ahead: Decided,
}

impl Cluster {
    fn of_protocol(protocol: u8) -> Self {
        let [mut a, mut b] = ["a", "b"].map(leader);
        let defined = define(&mut a, "t", DataType::Register);
        let table = TableId(defined.dot);
        b.apply(&defined, no_state).unwrap();
        for leader in [&mut a, &mut b] {
            let mut catalog = Catalog::clone(leader.catalog());
            catalog.upgrade(protocol);
            leader.replace_catalog(Arc::new(catalog));
        }
        let ahead = a.decide(TOMORROW_MS, command(table, "ahead", put("1")), &[None]).unwrap();
        b.apply(&ahead.change, no_state).unwrap();
        Self { a, b, table, ahead }
    }

    /// Lets `a` write `ahead` and `other` in one change.
    fn write_both(&mut self, now_ms: u64) -> Decided {
        let items = ["ahead", "other"].map(|key| command(self.table, key, put("2")));
        let items = items.into_iter().collect();
        let both = WriteCommand { items, clock_ms: now_ms, ..WriteCommand::default() };
        self.a.decide(now_ms, both, &[Some(&self.ahead.items[0].state), None]).unwrap()
    }
}

fn stamp_of(state: &ItemState) -> HybridTimestamp {
    state.latest_stamp().unwrap()
}

#[test]
fn a_change_and_its_other_items_get_the_present_in_every_region_and_after_a_fork() {
    let mut cluster = Cluster::of_protocol(Delta::OWN_TIME_PROTOCOL_MIN);
    let written = cluster.write_both(NOW_MS);
    let Cluster { a, mut b, ahead, .. } = cluster;
    let stamps = [ahead.change.stamp.next(), written.change.stamp];
    assert_eq!([0, 1].map(|at| stamp_of(&written.items[at].state)), stamps);
    assert!(written.change.stamp.millis() <= NOW_MS + 1_000);
    assert_eq!(written.change.protocol_min(), Delta::OWN_TIME_PROTOCOL_MIN);

    let common = ahead.change.dot.seq;
    let successor = crate::fixtures::replica_id("a", 99);
    let forked = ForkedReplica { common, successor, has_full_history: true };
    let recovered = Reauthorer::new([(a.replica(), forked)]).reauthor(&written.change).unwrap();
    for change in [&written.change, &recovered.change] {
        let state = |item: &ItemKey| {
            let is_ahead = item.key.as_str() == "ahead";
            Ok::<_, Infallible>(is_ahead.then(|| Arc::clone(&ahead.items[0].state)))
        };
        let applied = b.apply(change, state).unwrap();
        assert_eq!([0, 1].map(|at| stamp_of(&applied.states[at].1)), stamps);
    }
    // A repair refuses an item whose stamp exceeds this one.
    assert_eq!([a, b].map(|leader| leader.applier.latest_stamp()), [stamps[0]; 2]);
}

#[test]
fn a_cluster_with_an_earlier_release_stamps_the_whole_change() {
    let mut cluster = Cluster::of_protocol(Delta::OWN_TIME_PROTOCOL_MIN - 1);
    let written = cluster.write_both(NOW_MS);
    assert_eq!(written.change.stamp, cluster.ahead.change.stamp.next());
    assert!(written.items.iter().all(|item| stamp_of(&item.state) == written.change.stamp));
    assert!(written.change.protocol_min() < Delta::OWN_TIME_PROTOCOL_MIN);
}

#[test]
fn an_item_that_the_clock_follows_needs_no_time_of_its_own() {
    let own_times = |now_ms| {
        let written = Cluster::of_protocol(Delta::OWN_TIME_PROTOCOL_MIN).write_both(now_ms);
        written.change.deltas().iter().filter(|item| item.delta.own_time > 0).count()
    };
    assert_eq!([TOMORROW_MS - 1_000, TOMORROW_MS - 1_001].map(own_times), [0, 1]);
}

#[test]
fn rival_claims_on_an_item_that_is_ahead_differ_in_time() {
    let Cluster { a, b, table, ahead } = Cluster::of_protocol(Delta::OWN_TIME_PROTOCOL_MIN);
    let [first, second] = [(a, 3), (b, 4)].map(|(mut leader, claim)| {
        let put = command(table, "ahead", put("2")).into();
        let command = WriteCommand { claim, clock_ms: NOW_MS, ..put };
        let claimed = leader.decide(NOW_MS, command, &[Some(&ahead.items[0].state)]).unwrap();
        assert!(claimed.change.stamp.millis() <= NOW_MS + 1_000);
        stamp_of(&claimed.items[0].state)
    });
    assert_eq!([first, second].map(|stamp| stamp.epoch().claim), [3, 4]);
    assert_ne!(first.time(), second.time());
}
