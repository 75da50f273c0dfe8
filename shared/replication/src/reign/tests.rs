//! A table passes from home to home.

use tombolo_causality::Incarnation;
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::fixtures::{region, replica};
use crate::leader::WriteRefusal;
use crate::{
    Consistency, LeaderFollower, MemberAddress, Preset, Quorum, SemiSync, Strategy,
    TableDefinition, TableId, TableName, TableShape,
};

const SEMI_SYNC: Acks = Acks::SemiSync(SemiSync { followers: 1 });

fn members() -> Membership {
    Membership::founding(
        ["a", "b", "c"].map(|name| (region(name), MemberAddress::new("h:1").unwrap())),
    )
}

fn opened(table: &TableDefinition) -> TableDefinition {
    let LeaderFollower { home, acks, .. } = table.shape.strategy.leader_follower().unwrap();
    let opening = Opening {
        replica: replica(home.as_str()),
        redundancy: table.reign.redundancy(acks, &members()),
        deposed: table.reign.deposed.clone(),
        end: None,
    };
    table.reconfigured(Reconfiguration::Open(opening)).unwrap()
}

fn served_by_a(acks: Acks) -> TableDefinition {
    let settings = LeaderFollower { home: region("a"), acks, failover_after_ms: None, group: None };
    let shape = TableShape {
        data_type: DataType::Register,
        resolver: ResolverKind::LastWriteWins,
        strategy: Strategy::LeaderFollower(settings),
        consistency: Consistency::Eventual,
        schema: std::sync::Arc::default(),
    };
    opened(&TableDefinition::new(
        TableId(Dot::new(replica("a"), 1)),
        TableName::new("t").unwrap(),
        shape,
    ))
}

fn failed_over(table: &TableDefinition) -> TableDefinition {
    table.reconfigured(Reconfiguration::Home(region("b"), Takeover::Unplanned)).unwrap()
}

#[test]
fn an_unplanned_failover_during_a_change_to_semi_sync_waits_for_the_earlier_writes() {
    let semi_sync = Reconfiguration::Strategy(served_by_a(SEMI_SYNC).shape.strategy, None);
    let was_async = served_by_a(Acks::Async);
    let homeless = Reconfiguration::Strategy(Strategy::MultiLeader, None);
    let was_homeless = was_async.reconfigured(homeless).unwrap();
    let answers_needed = |table: &TableDefinition| {
        let reign = failed_over(table).reign;
        reign.answers_needed(reign.takeover.unwrap(), 3)
    };
    assert_eq!(answers_needed(&was_async), 1);
    for before in [was_async, was_homeless] {
        let changing = before.reconfigured(semi_sync.clone()).unwrap();
        assert_eq!([answers_needed(&changing), answers_needed(&opened(&changing))], [3, 2]);
        let forced = changing.reconfigured(Reconfiguration::Home(region("b"), Takeover::Forced));
        assert_eq!(forced.unwrap().reign.takeover, Some(Takeover::Forced));
    }
}

#[test]
fn nobody_writes_between_two_reigns() {
    let writers =
        |table: &TableDefinition| ["a", "b"].map(|name| table.is_writable_by(replica(name)));
    let table = served_by_a(Acks::Sync);
    assert_eq!(writers(&table), [true, false]);
    assert!(!table.is_writable_by(ReplicaId::new(region("a"), Incarnation(2))));
    let table = failed_over(&table);
    assert_eq!((table.reign.epoch, writers(&table)), (2, [false, false]));
    assert_eq!(writers(&opened(&table)), [false, true]);
}

#[test]
fn only_the_holder_takes_back_a_table_and_only_after_a_planned_move() {
    let takers =
        |table: &TableDefinition| ["a", "c"].map(|it| table.reign.is_handed_over_by(replica(it)));
    let table = served_by_a(Acks::Async);
    let moving = table.reconfigured(Reconfiguration::Home(region("b"), Takeover::Planned)).unwrap();
    assert_eq!(takers(&moving), [true, false]);
    for other in [failed_over(&table), opened(&moving), table] {
        assert_eq!(takers(&other), [false, false]);
    }
}

#[test]
fn a_takeover_asks_enough_regions_to_meet_every_acknowledged_write() {
    let needed = |takeover, members| {
        [Acks::Async, SEMI_SYNC, Acks::Sync]
            .map(|acks| served_by_a(acks).reign.answers_needed(takeover, members))
    };
    assert_eq!(needed(Takeover::Planned, 3), [3, 2, 1]);
    assert_eq!(needed(Takeover::Unplanned, 3), [1, 2, 1]);
    assert_eq!(needed(Takeover::Unplanned, 4), [1, 3, 2]);
    assert_eq!(needed(Takeover::Unplanned, 2), [1, 2, 1]);
    assert_eq!(needed(Takeover::Forced, 3), [1, 1, 1]);
}

#[test]
fn a_readmitted_home_counts_for_writes_before_it_counts_for_takeovers() {
    let counts = |table: &TableDefinition| {
        let reign = &table.reign;
        (
            reign.redundancy(Acks::Sync, &members()).copies,
            reign.answers_needed(Takeover::Unplanned, 3),
        )
    };
    let table = opened(&failed_over(&served_by_a(Acks::Sync)));
    assert_eq!(counts(&table), (2, 2));
    let table = table.reconfigured(Reconfiguration::Readmit(region("a"))).unwrap();
    assert_eq!(counts(&table), (3, 2));
    let replicated = Reconfiguration::Replicated(Redundancy { copies: 3, members: 3 });
    assert_eq!(counts(&table.reconfigured(replicated).unwrap()), (3, 1));
}

#[test]
fn lost_followers_are_deposed_only_when_a_semi_sync_table_needs_them() {
    let deposes = |acks, lost: &[&str]| {
        let lost = lost.iter().copied().map(region).collect();
        served_by_a(acks).reign.deposal(&lost, acks, &members()).is_some()
    };
    assert!(!deposes(SEMI_SYNC, &["c"]));
    assert!(deposes(SEMI_SYNC, &["b", "c"]));
    assert!(deposes(Acks::SemiSync(SemiSync { followers: 2 }), &["c"]));
    assert!(!deposes(Acks::Sync, &["c"]) && !deposes(Acks::Async, &["b", "c"]));
}

#[test]
fn a_deposal_lowers_the_recorded_copies_in_the_same_change() {
    let before = served_by_a(SEMI_SYNC);
    let lost = ["b", "c"].map(region).into();
    let step = before.reign.deposal(&lost, SEMI_SYNC, &members()).unwrap();
    let reign = before.reconfigured(step).unwrap().reign;
    assert_eq!((reign.epoch, reign.redundancy(SEMI_SYNC, &members()).copies), (1, 1));
    // The deposed regions cannot take over without the home, which alone has the new writes.
    assert_eq!(reign.answers_needed(Takeover::Unplanned, 3), 3);
    assert_eq!(successors(region("a"), &reign, &members(), &lost), []);
    assert_eq!(reign.deposal(&lost, SEMI_SYNC, &members()), None);
    assert!(reign.is_degraded(SEMI_SYNC, &members()));
    assert!(!before.reign.is_degraded(SEMI_SYNC, &members()));
}

#[test]
fn one_cut_link_moves_no_home_and_a_deposed_home_is_ineligible() {
    let of = |table: &TableDefinition, suspects: &[&str]| {
        let suspects = suspects.iter().copied().map(region).collect();
        successors(table.shape.strategy.home().unwrap(), &table.reign, &members(), &suspects)
    };
    let table = served_by_a(Acks::Sync);
    assert_eq!(of(&table, &["b"]), []);
    assert_eq!(of(&table, &["b", "c"]), ["b", "c"].map(region));
    assert_eq!(of(&opened(&failed_over(&table)), &["a", "c"]), [region("c")]);
}

#[test]
fn a_deposed_region_is_the_last_candidate_if_the_home_is_no_member() {
    let table = opened(&failed_over(&served_by_a(Acks::Async)));
    let of = |members: &[&str], suspects: &[&str]| {
        let suspects = suspects.iter().copied().map(region).collect();
        successors(region("b"), &table.reign, &crate::fixtures::founding(members), &suspects)
    };
    assert_eq!(of(&["a"], &["a"]), [region("a")]);
    assert_eq!(of(&["a", "c"], &["a", "c"]), ["c", "a"].map(region));
    assert_eq!(of(&["a", "b"], &["a"]), []);
}

#[test]
fn the_epoch_outlives_the_home_and_the_default_read_follows_the_strategy() {
    let quorum = Strategy::Quorum(Quorum::preset(Preset::Balanced, 3));
    let to_quorum = |consistency| {
        served_by_a(SEMI_SYNC).reconfigured(Reconfiguration::Strategy(quorum, consistency))
    };
    let table = to_quorum(None).unwrap();
    assert_eq!((table.reign.epoch, table.shape.consistency), (2, Consistency::Quorum));
    assert!(table.is_writable_by(replica("c")));
    assert_eq!(to_quorum(Some(Consistency::Strong)), Err(WriteRefusal::NoHome));
}

#[test]
fn only_answers_that_overlap_every_acknowledged_write_may_cut() {
    let may_cut = |acks, takeover, counted, members| {
        failed_over(&served_by_a(acks)).reign.may_cut(takeover, counted, members)
    };
    assert!(
        may_cut(SEMI_SYNC, Takeover::Unplanned, 2, 3)
            && may_cut(Acks::Sync, Takeover::Planned, 1, 3)
    );
    assert!(!may_cut(SEMI_SYNC, Takeover::Unplanned, 1, 3));
    assert!(
        !may_cut(SEMI_SYNC, Takeover::Forced, 2, 3)
            && !may_cut(Acks::Async, Takeover::Unplanned, 3, 3)
    );
    // Both holders of a write were removed.
    assert!(!may_cut(SEMI_SYNC, Takeover::Unplanned, 1, 1));
    let alone = Reconfiguration::Replicated(Redundancy { copies: 1, members: 3 });
    let alone = failed_over(&served_by_a(SEMI_SYNC).reconfigured(alone).unwrap());
    assert!(!alone.reign.may_cut(Takeover::Unplanned, 3, 3));
}

#[test]
fn a_reign_has_settled_the_writes_of_earlier_ones_unless_they_may_merge() {
    let fence = Some(Dot::new(replica("b"), 1));
    let end = |epoch, fenced_by, cut| ReignEnd {
        epoch,
        replica: replica("a"),
        accepted: 0,
        fenced_by,
        cut,
    };
    let ends = vec![end(1, fence, None), end(2, fence, Some(Cut::Open)), end(3, None, None)];
    let reign = Reign { epoch: 4, ends, ..Reign::default() };
    assert_eq!([1, 2, 3, 4].map(|epoch| reign.has_settled(epoch)), [false, true, true, true]);
    assert_eq!([1, 2, 3, 4].map(|epoch| reign.has_fenced(epoch)), [true, true, false, false]);
    assert!(!Reign { takeover: Some(Takeover::Planned), ..reign }.has_settled(3));
    assert!(!Reign { epoch: 40, ..Reign::default() }.has_settled(2));
}
