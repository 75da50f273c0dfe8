//! These tests check how membership changes are decided and applied.

use super::*;
use crate::MemberCommand;
use crate::fixtures::{add, founding, region, remove};

fn decide(leader: &mut Leader, command: MemberCommand) -> Change {
    match leader.decide_members(1_000, &founding(&["a", "b"]), command) {
        Ok(MemberDecision::Change(change)) => *change,
        other => panic!("{other:?} is no change"),
    }
}

#[test]
fn a_member_is_added_by_one_change_which_carries_the_list() {
    let mut a = leader("a");
    let change = decide(&mut a, add("c"));
    let since = Dot::new(replica("a"), 1);
    let MemberCommand::Add { region, address } = add("c") else { panic!("no addition") };
    let list = founding(&["a", "b"]).with_newcomer(region, address, since);
    assert_eq!((change.dot, &change.body), (since, &Body::Members(Box::new(list.clone()))));
    assert_eq!(a.catalog().members().map(|members| &**members), Some(&list));
    // Repeating the command changes nothing.
    let again = a.decide_members(1_000, &founding(&["a", "b"]), add("c"));
    assert_eq!(again, Ok(MemberDecision::Unchanged(Some(since))));
    assert_eq!(a.applied().get(&replica("a")), 1);

    let mut b = leader("b");
    assert!(b.apply(&change, no_state).unwrap().is_new);
    assert_eq!(b.catalog(), a.catalog());
}

#[test]
fn a_region_that_has_applied_its_removal_writes_nothing_any_more() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "users", DataType::Register);
    b.apply(&defined, no_state).unwrap();
    let table = TableId(defined.dot);
    assert!(b.decide(1_000, command(table, "alice", put("1")), &[None]).is_ok());
    let removal = decide(&mut a, MemberCommand::Remove { region: region("b"), is_lost: false });
    b.apply(&removal, no_state).unwrap();
    assert!(a.is_member() && !b.is_member());
    let refused = b.decide(1_000, command(table, "alice", put("2")), &[None]);
    assert_eq!(refused, Err(WriteRefusal::NotAMember));
    let refused = b.decide_members(1_000, &founding(&["a", "b"]), add("c"));
    assert_eq!(refused, Err(WriteRefusal::NotAMember));
}

#[test]
fn the_next_member_succeeds_a_sequencer_that_removes_itself() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let removal = decide(&mut a, MemberCommand::Remove { region: region("a"), is_lost: false });
    assert!(!a.is_member());
    b.apply(&removal, no_state).unwrap();
    let added = decide(&mut b, add("c"));
    // The next sequencer's changes depend on the removal.
    assert!(added.deps.contains(&removal.dot));
    let members = b.catalog().members().unwrap();
    assert_eq!((members.epoch(), members.sequencer()), (2, Some(region("b"))));
}

#[test]
fn a_removed_sender_is_refused_at_once() {
    let mut a = leader("a");
    assert!(a.accepts_from(region("b")));
    decide(&mut a, add("c"));
    assert!(a.accepts_from(region("b")) && a.accepts_from(region("c")));
    decide(&mut a, MemberCommand::Remove { region: region("b"), is_lost: false });
    assert!(!a.accepts_from(region("b")) && a.accepts_from(region("c")));
}

#[test]
fn a_protocol_is_recorded_once_and_only_if_every_member_reads_it() {
    let mut a = leader("a");
    let draft = |leader: &mut Leader, readers: &[&str]| {
        let readers = readers.iter().map(|name| region(name)).collect();
        let command = CatalogCommand::Upgrade { protocol: crate::Gate::OLDEST, readers };
        leader
            .draft(1_000, replica("b"), &VersionVector::new(), &founding(&["a", "b"]), command)
            .unwrap()
    };
    assert_eq!(draft(&mut a, &["a"]), CatalogDraft::Unchanged(None));
    let CatalogDraft::Change(change) = draft(&mut a, &["a", "b"]) else { panic!("no change") };
    assert_eq!(a.catalog().protocol(), 0);
    a.apply(&change, no_state).unwrap();
    assert_eq!(a.catalog().protocol(), crate::Gate::OLDEST);
    assert_eq!(draft(&mut a, &["a", "b"]), CatalogDraft::Unchanged(None));
}

fn names(members: &[crate::Member]) -> String {
    members.iter().map(|member| member.region.as_str()).collect()
}

#[test]
fn a_removal_holds_only_for_the_list_that_it_names() {
    let mut a = leader("a");
    decide(&mut a, add("c"));
    let list = Arc::clone(a.catalog().members().unwrap());
    let remove = |version| {
        let command = CatalogCommand::Remove { region: region("b"), version };
        a.draft(1_000, replica("b"), &VersionVector::new(), &list, command).unwrap()
    };
    assert_eq!(remove((0, 0)), CatalogDraft::Unchanged(None));
    let CatalogDraft::Change(change) = remove(list.version()) else { panic!("no change") };
    a.apply(&change, no_state).unwrap();
    assert_eq!(names(a.catalog().members().unwrap().listed()), "ac");
}

#[test]
fn an_added_region_counts_once_it_has_caught_up_with_the_present_list() {
    let mut a = leader("a");
    decide(&mut a, add("c"));
    decide(&mut a, add("d"));
    let list = Arc::clone(a.catalog().members().unwrap());
    assert_eq!([names(list.members()), names(list.joining())], ["ab", "cd"]);
    let caught_up = |name, version| {
        let command = CatalogCommand::CaughtUp { region: region(name), version };
        a.draft(1_000, replica("b"), &VersionVector::new(), &list, command).unwrap()
    };
    assert_eq!(caught_up("d", (1, 0)), CatalogDraft::Unchanged(None));
    assert_eq!(caught_up("b", (2, 0)), CatalogDraft::Unchanged(None));
    let CatalogDraft::Change(change) = caught_up("d", (2, 0)) else { panic!("no change") };
    a.apply(&change, no_state).unwrap();
    let list = a.catalog().members().unwrap();
    assert_eq!([names(list.members()), names(list.joining())], ["abd", "c"]);
    assert_eq!(list.version(), (2, 1));
}

#[test]
fn only_the_address_of_a_joining_region_can_be_corrected() {
    let mut a = leader("a");
    let since = decide(&mut a, add("c")).dot;
    let address = crate::MemberAddress::new("elsewhere:1").unwrap();
    let moved = |name| MemberCommand::Add { region: region(name), address: address.clone() };
    decide(&mut a, moved("c"));
    let list = Arc::clone(a.catalog().members().unwrap());
    let corrected =
        crate::Member { region: region("c"), address: address.clone(), since: Some(since) };
    assert_eq!((list.joining(), list.version()), (&[corrected][..], (1, 1)));
    assert_eq!(list.plan(&moved("b")), Err(WriteRefusal::MemberExists));
}

#[test]
fn a_joining_region_does_not_replace_the_last_member() {
    let mut a = leader("a");
    decide(&mut a, add("c"));
    decide(&mut a, remove("b"));
    assert_eq!(a.catalog().members().unwrap().plan(&remove("a")), Err(WriteRefusal::LastMember));
    decide(&mut a, remove("c"));
    let list = a.catalog().members().unwrap();
    assert_eq!([names(list.members()), names(list.listed())], ["a", "a"]);
}
