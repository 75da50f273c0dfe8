//! These tests check membership changes and admission.

use tombolo_causality::{Incarnation, ReplicaId};

use super::*;
use crate::fixtures::{add, address, founding, region, remove};
use crate::leader::WriteRefusal;

fn dot(sequencer: &str, seq: u64) -> Dot {
    Dot::new(ReplicaId::new(region(sequencer), Incarnation(1)), seq)
}

fn names(membership: &Membership) -> Vec<&str> {
    membership.members().iter().map(|member| member.region.as_str()).collect()
}

fn has(dots: &[Dot]) -> VersionVector {
    dots.iter().map(|dot| (dot.replica, dot.seq)).collect()
}

#[test]
fn each_change_raises_the_epoch_by_one_and_keeps_the_order() {
    let first = founding(&["a", "b", "c"]);
    assert_eq!((first.epoch(), names(&first)), (0, vec!["a", "b", "c"]));
    assert_eq!(first.plan(&add("d")), Ok(MemberPlan::Change));
    let second = first.after(add("d"), dot("a", 7));
    assert_eq!((second.epoch(), names(&second)), (1, vec!["a", "b", "c", "d"]));
    assert_eq!(second.member(region("d")).unwrap().since, Some(dot("a", 7)));
    let third = second.after(remove("b"), dot("a", 9));
    assert_eq!((third.epoch(), names(&third)), (2, vec!["a", "c", "d"]));
    assert_eq!(third.removed(), [Removed { region: region("b"), by: dot("a", 9) }]);
}

#[test]
fn a_redundant_command_returns_the_original_change() {
    let list = founding(&["a", "b"]).after(add("c"), dot("a", 3)).after(remove("b"), dot("a", 5));
    assert_eq!(list.plan(&add("c")), Ok(MemberPlan::Unchanged(Some(dot("a", 3)))));
    assert_eq!(list.plan(&add("a")), Ok(MemberPlan::Unchanged(None)));
    assert_eq!(list.plan(&remove("b")), Ok(MemberPlan::Unchanged(Some(dot("a", 5)))));
    assert_eq!(list.plan(&remove("x")), Err(WriteRefusal::NoSuchMember));
    let elsewhere = MemberCommand::Add { region: region("c"), address: address("other") };
    assert_eq!(list.plan(&elsewhere), Err(WriteRefusal::MemberExists));
}

#[test]
fn the_last_member_stays_and_there_are_not_too_many() {
    assert_eq!(founding(&["a"]).plan(&remove("a")), Err(WriteRefusal::LastMember));
    let many: Vec<_> = (0..Membership::MEMBERS_MAX).map(|n| format!("r{n}")).collect();
    let many: Vec<_> = many.iter().map(String::as_str).collect();
    assert_eq!(founding(&many).plan(&add("x")), Err(WriteRefusal::TooManyMembers));
    assert_eq!(founding(&many[1..]).plan(&add("x")), Ok(MemberPlan::Change));
}

#[test]
fn the_first_remaining_member_is_the_sequencer() {
    let list = founding(&["b", "c", "a"]);
    assert_eq!(list.sequencer(), Some(region("b")));
    let list = list.after(remove("b"), dot("b", 4));
    assert_eq!(list.sequencer(), Some(region("c")));
    let list = list.after(remove("c"), dot("c", 2));
    assert_eq!(list.sequencer(), Some(region("a")));
    // Removing another member keeps the sequencer.
    let list = founding(&["a", "b"]).after(remove("b"), dot("a", 1));
    assert_eq!(list.sequencer(), Some(region("a")));
}

#[test]
fn the_earliest_of_too_many_removed_regions_is_forgotten() {
    let mut list = founding(&["a"]);
    for n in 0..=Membership::REMOVED_MAX {
        let name = format!("r{n}");
        let seq = n as u64;
        list = list.after(add(&name), dot("a", 2 * seq + 1));
        list = list.after(remove(&name), dot("a", 2 * seq + 2));
    }
    assert_eq!(list.removed().len(), Membership::REMOVED_MAX);
    assert_eq!(list.plan(&remove("r0")), Err(WriteRefusal::NoSuchMember));
    assert_eq!(list.plan(&remove("r1")), Ok(MemberPlan::Unchanged(Some(dot("a", 4)))));
}

#[test]
fn founders_are_admitted_and_unknown_regions_are_not() {
    let list = founding(&["a", "b"]).after(add("c"), dot("a", 1));
    for vector in [has(&[]), has(&[dot("b", 9)])] {
        assert_eq!(list.admission(region("b"), &vector), Admission::Member);
        assert_eq!(list.admission(region("x"), &vector), Admission::Unknown);
    }
}

#[test]
fn an_added_region_must_be_empty_or_have_its_addition() {
    let list = founding(&["a", "b"]).after(add("c"), dot("a", 5));
    assert_eq!(list.admission(region("c"), &has(&[])), Admission::Joining);
    assert_eq!(list.admission(region("c"), &has(&[dot("a", 4)])), Admission::Removed);
    assert_eq!(list.admission(region("c"), &has(&[dot("a", 5)])), Admission::Member);
    assert_eq!(list.admission(region("c"), &has(&[dot("c", 1)])), Admission::Removed);
}

#[test]
fn a_removed_region_returns_only_with_a_new_directory() {
    let list = founding(&["a", "b"]).after(remove("b"), dot("a", 5));
    let stranded = has(&[dot("a", 4), dot("b", 9)]);
    assert_eq!(list.admission(region("b"), &stranded), Admission::Removed);
    assert_eq!(list.admission(region("b"), &has(&[dot("a", 5)])), Admission::Unknown);
    assert_eq!(list.admission(region("b"), &has(&[])), Admission::Unknown);
    // The region is added again and connects with a new or an old directory.
    let list = list.after(add("b"), dot("a", 8));
    assert!(list.removed().is_empty());
    assert_eq!(list.admission(region("b"), &has(&[])), Admission::Joining);
    for old in [stranded, has(&[dot("a", 7)])] {
        assert_eq!(list.admission(region("b"), &old), Admission::Removed);
    }
    assert_eq!(list.admission(region("b"), &has(&[dot("a", 8)])), Admission::Member);
}

#[test]
fn invalid_lists_are_refused() {
    let list = founding(&["a", "b"]).after(remove("b"), dot("a", 5));
    let parts = || (list.members.clone(), list.removed.clone());
    let (members, removed) = parts();
    assert_eq!(Membership::from_parts(1, members, removed), Ok(list.clone()));
    let refused =
        |epoch, members, removed| Membership::from_parts(epoch, members, removed).unwrap_err().rule;
    let (members, removed) = parts();
    assert_eq!(refused(0, members, removed), "the epoch is 0");
    assert_eq!(refused(1, vec![], vec![]), "no members, or too many");
    let many = |n: usize| {
        let names: Vec<_> = (0..n).map(|n| format!("r{n}")).collect();
        founding(&names.iter().map(String::as_str).collect::<Vec<_>>()).members
    };
    assert!(Membership::from_parts(1, many(64), vec![]).is_ok());
    assert_eq!(refused(1, many(65), vec![]), "no members, or too many");
    let (members, _) = parts();
    let twice = vec![Removed { region: region("a"), by: dot("a", 1) }];
    assert_eq!(refused(1, members, twice), "a region appears twice");
}

#[test]
fn addresses_are_validated_and_kept_verbatim() {
    for text in ["eu.example.com:7403", "[::1]:65535", "10.0.0.1:1", "own:0"] {
        assert_eq!(MemberAddress::new(text).unwrap().as_str(), text);
    }
    let (longest, longer) = (format!("{}:1", "a".repeat(259)), format!("{}:1", "a".repeat(260)));
    assert_eq!(longest.len(), MemberAddress::ADDRESS_BYTES_MAX);
    assert!(MemberAddress::new(&longest).is_ok());
    for text in ["", "host", ":1", "host:", "host:65536", "ho st:1", "é:1", &longer] {
        assert_eq!(MemberAddress::new(text), Err(MemberAddressError), "{text:?}");
    }
}

fn by(seq: u64) -> Dot {
    Dot::new(ReplicaId::new(region("a"), Incarnation(1)), seq)
}

#[test]
fn a_region_is_added_again_only_after_its_removal_is_agreed() {
    let list = founding(&["a", "b", "c"]).after(remove("c"), by(4));
    assert_eq!(list.removal_before(&add("c")), Some(by(4)));
    assert_eq!(list.removal_before(&add("d")), None);
    assert_eq!(list.removal_before(&remove("b")), None);
    assert_eq!(list.lacking(&by(4), |peer, _| peer == region("a")), [region("b")]);
}

#[test]
fn an_addition_does_not_wait_for_the_added_region() {
    let list = founding(&["a", "b", "c"]).after(add("d"), by(4));
    assert_eq!(list.lacking(&by(4), |_, _| false), ["a", "b", "c"].map(region));
    assert_eq!(list.lacking(&by(5), |peer, _| peer < region("d")), [region("d")]);
}
