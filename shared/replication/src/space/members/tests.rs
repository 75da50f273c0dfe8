//! Each test gives the listed states of `a`, `b` and `c`, and asks for the steps of `a`.

use tombolo_causality::Dot;

use super::CopyState::{Erased, Joining, Leaving, Lost, Member};
use super::MemberStep::{Add, CancelJoin, Finish, Leave, MoveHomes, RemoveAbsent};
use super::*;
use crate::fixtures::{address, founding, region, remove, replica};
use crate::space::{Outside, SpaceId};

const ALL: [&str; 3] = ["a", "b", "c"];

fn space(states: [CopyState; 3]) -> Space {
    let copy = |(name, state)| SpaceCopy { region: region(name), state, since: 1 };
    Space {
        id: SpaceId(1),
        name: "eu".parse().unwrap(),
        founders: Vec::new(),
        copies: ALL.into_iter().zip(states).map(copy).collect(),
        witness: None,
        outside: Outside::Relay,
        is_dropped: false,
    }
}

fn facts(members: &Membership) -> MemberFacts<'_> {
    MemberFacts {
        own: region("a"),
        members,
        leader: Some(region("a")),
        voters: &[],
        fit: &[],
        unstarted: &[],
        has_caught_up: true,
        is_home: false,
    }
}

fn with_joining(founders: &[&str], name: &str) -> Membership {
    founding(founders).with_newcomer(region(name), address(name), Dot::new(replica("b"), 1))
}

fn without(name: &str) -> Membership {
    founding(&ALL).after(remove(name), Dot::new(replica("b"), 1))
}

#[test]
fn the_leader_adds_a_listed_region_unless_an_operator_has_removed_it() {
    let removed = without("c");
    let joining = space([Member, Member, Joining]);
    assert_eq!(joining.member_steps(&facts(&removed)), [Add(region("c"))]);
    assert_eq!(joining.member_steps(&MemberFacts { leader: None, ..facts(&removed) }), []);
    let settled = space([Member; 3]);
    assert_eq!(settled.member_steps(&facts(&removed)), []);
    assert_eq!(settled.member_steps(&facts(&founding(&["a", "b"]))), [Add(region("c"))]);
}

#[test]
fn a_region_has_joined_once_it_counts_and_has_caught_up() {
    let space = space([Joining, Member, Member]);
    let members = founding(&ALL);
    assert_eq!(space.member_steps(&facts(&with_joining(&["b", "c"], "a"))), []);
    assert_eq!(space.member_steps(&MemberFacts { has_caught_up: false, ..facts(&members) }), []);
    assert_eq!(space.member_steps(&facts(&members)), [Finish(space.copies[0])]);
}

#[test]
fn a_leaving_region_hands_all_to_regions_that_count_and_stay() {
    let space = space([Leaving, Leaving, Member]);
    let members = founding(&ALL);
    let all = ALL.map(region);
    let home = MemberFacts { is_home: true, fit: &all, voters: &all, ..facts(&members) };
    assert_eq!(space.member_steps(&home), [MoveHomes(region("c"))]);
    assert!(space.yields_lead(&home));
    let cut_off = MemberFacts { fit: &all[..2], ..home };
    assert_eq!(space.member_steps(&cut_off), []);
    assert!(!space.yields_lead(&cut_off));
    assert_eq!(space.member_steps(&facts(&members)), [Leave(vec![region("c")])]);
    assert_eq!(space.member_steps(&facts(&with_joining(&["a", "b"], "c"))), []);
    assert_eq!(space.member_steps(&facts(&without("a"))), []);
}

#[test]
fn a_region_has_left_once_it_is_removed_and_has_no_vote() {
    let space = space([Member, Member, Leaving]);
    let members = without("c");
    assert_eq!(space.member_steps(&MemberFacts { voters: &[region("c")], ..facts(&members) }), []);
    assert_eq!(space.member_steps(&facts(&members)), [Finish(space.copies[2])]);
}

#[test]
fn others_remove_only_a_region_that_is_lost_or_has_taken_no_write() {
    let c = region("c");
    let steps = |state, facts: MemberFacts<'_>| space([Member, Member, state]).member_steps(&facts);
    let counted = founding(&ALL);
    assert_eq!(steps(Leaving, facts(&counted)), []);
    assert_eq!(steps(Erased, facts(&counted)), []);
    assert_eq!(steps(Lost, facts(&counted)), [RemoveAbsent(c)]);
    assert_eq!(
        steps(Leaving, MemberFacts { unstarted: &[c], ..facts(&counted) }),
        [RemoveAbsent(c)]
    );
    let joining = with_joining(&["a", "b"], "c");
    assert_eq!(steps(Leaving, facts(&joining)), [CancelJoin(c)]);
    assert_eq!(steps(Erased, facts(&joining)), [RemoveAbsent(c)]);
}
