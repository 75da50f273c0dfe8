//! These tests decide commands as a leader does, in a cluster of the regions a to e.

mod conditions;
mod laws;

use tombolo_causality::{HybridTimestamp, Incarnation, ReplicaId, VersionVector};

use super::*;
use crate::leader::{Applier, CatalogCommand, CatalogDraft, Leader, WriteRefusal};
use crate::{Catalog, MemberAddress, MemberCommand, Membership, StreamPosition, Streams};

fn region(name: &str) -> RegionId {
    name.parse().unwrap()
}

fn name(text: &str) -> SpaceName {
    text.parse().unwrap()
}

fn goal(regions: &str) -> SpaceGoal {
    SpaceGoal {
        regions: Some(regions.split_whitespace().map(region).collect()),
        ..SpaceGoal::default()
    }
}

fn witnessed(regions: &str, witness: &str) -> SpaceGoal {
    SpaceGoal { witness: WitnessGoal::Set(region(witness)), ..goal(regions) }
}

fn members(regions: &str) -> Membership {
    let address = MemberAddress::new("x:1").unwrap();
    Membership::founding(regions.split_whitespace().map(|name| (region(name), address.clone())))
}

#[derive(Clone)]
struct ListedCluster {
    catalog: Catalog,
    members: Membership,
    stream: ReplicaId,
    seen: VersionVector,
    copies_max: usize,
}

impl ListedCluster {
    fn new() -> Self {
        Self {
            catalog: Catalog::default(),
            members: members("a b c d e"),
            stream: ReplicaId::new(region("a"), Incarnation(1)),
            seen: VersionVector::new(),
            copies_max: Spaces::MAX,
        }
    }

    /// Returns a cluster whose space `s` is settled.
    fn with(goal: SpaceGoal) -> Self {
        let mut cluster = Self::new();
        cluster.put("s", goal).unwrap();
        cluster.report_all();
        cluster
    }

    /// Returns true if the list has changed.
    fn run(&mut self, command: &SpaceCommand) -> Result<bool, SpaceRefusal> {
        let dot = Dot::new(self.stream, self.catalog.spaces().next_version());
        let records = self.catalog.decide_spaces(command, &self.members, dot)?;
        if !records.is_empty() {
            self.catalog.record_spaces(&records);
            self.seen.learn(dot);
        }
        Ok(!records.is_empty())
    }

    fn put_command(&self, space: &str, goal: SpaceGoal) -> SpaceCommand {
        let id = SpaceId(self.catalog.spaces().version * 10 + self.stream.incarnation.0);
        SpaceCommand::Put {
            name: name(space),
            id,
            goal,
            condition: SpaceCondition::Always,
            caller: region("a"),
            copies_max: self.copies_max,
        }
    }

    fn put(&mut self, space: &str, goal: SpaceGoal) -> Result<bool, SpaceRefusal> {
        self.run(&self.put_command(space, goal))
    }

    fn drop_space(&mut self, space: &str) -> Result<bool, SpaceRefusal> {
        self.run(&SpaceCommand::Drop { name: name(space), condition: SpaceCondition::Always })
    }

    fn reports(&self) -> Vec<(SpaceId, SpaceCopy)> {
        let spaces = self.catalog.spaces().all.iter().filter(|space| !space.is_settled());
        spaces.flat_map(|space| space.copies.iter().map(|copy| (space.id, *copy))).collect()
    }

    fn report_all(&mut self) {
        self.run(&SpaceCommand::Finish(self.reports())).unwrap();
    }

    fn first(&self) -> &Space {
        &self.catalog.spaces().all[0]
    }

    fn copies(&self) -> String {
        let describe = |copy: &SpaceCopy| format!("{} {}", copy.region, copy.state.name());
        self.first().copies.iter().map(describe).collect::<Vec<_>>().join(", ")
    }

    fn streams(&self) -> Streams {
        self.seen
            .iter()
            .map(|(replica, seq)| (replica, StreamPosition { seq, ..StreamPosition::default() }))
            .collect()
    }

    fn joined(&self, other: &Self) -> Catalog {
        self.catalog.joined(&self.streams(), &other.catalog, &other.streams())
    }

    fn draft(&self, command: CatalogCommand) -> Result<CatalogDraft, WriteRefusal> {
        let applier =
            Applier::resume(self.seen.clone(), HybridTimestamp::ZERO, self.catalog.clone());
        Leader::resume(self.stream, applier).draft(
            1_000,
            self.stream,
            &self.seen,
            &self.members,
            command,
        )
    }

    fn removal_refusal(&self, member: &str) -> Option<WriteRefusal> {
        let command = MemberCommand::Remove { region: region(member), is_lost: false };
        self.draft(CatalogCommand::Members(command)).err()
    }
}

#[test]
fn a_region_joins_leaves_and_returns() {
    let mut cluster = ListedCluster::with(goal("a b"));
    cluster.put("s", goal("b c")).unwrap();
    assert_eq!(cluster.copies(), "a leaving, b member, c joining");
    let late = SpaceCommand::Finish(cluster.reports());
    cluster.put("s", goal("b")).unwrap();
    for copies in ["a leaving, b member, c leaving", "a erasing, b member, c erasing"] {
        assert_eq!(cluster.copies(), copies);
        for goal in [goal("a b"), witnessed("b", "a")] {
            assert_eq!(cluster.put("s", goal), Err(SpaceRefusal::StillLeaving(region("a"))));
        }
        cluster.report_all();
    }
    cluster.put("s", witnessed("b c", "a")).unwrap();
    assert_eq!(cluster.run(&late), Ok(false));
    assert_eq!(cluster.copies(), "a erased, b member, c joining");
    assert_eq!(cluster.first().founders, ["a", "b"].map(region));
}

#[test]
fn a_goal_changes_only_what_it_names() {
    let first = SpaceGoal { outside: Some(Outside::Refuse), ..witnessed("a b", "c") };
    let mut cluster = ListedCluster::with(first.clone());
    for same in [first, goal("b a"), SpaceGoal::default()] {
        assert_eq!(cluster.put("s", same), Ok(false));
    }
    cluster.put("s", SpaceGoal { witness: WitnessGoal::Remove, ..goal("a b d") }).unwrap();
    assert_eq!((cluster.first().witness, cluster.first().outside), (None, Outside::Refuse));
}

#[test]
fn an_invalid_goal_is_refused() {
    let mut cluster = ListedCluster::with(witnessed("a b", "e"));
    cluster.put("s", goal("a b c")).unwrap();
    cluster.put("unstarted", goal("a")).unwrap();
    for (space, goal, refusal) in [
        ("default", goal("a"), SpaceRefusal::Default),
        ("new", SpaceGoal::default(), SpaceRefusal::NoRegions),
        ("s", goal(""), SpaceRefusal::NoRegions),
        ("s", goal("a b a"), SpaceRefusal::Repeated(region("a"))),
        ("s", goal("a x"), SpaceRefusal::NotInCluster(region("x"))),
        ("s", witnessed("a", "x"), SpaceRefusal::NotInCluster(region("x"))),
        ("s", goal("a e"), SpaceRefusal::WitnessInside(region("e"))),
        ("s", goal("c d"), SpaceRefusal::NoMemberStays(region("a"))),
        ("unstarted", goal("a b"), SpaceRefusal::NotFounded),
    ] {
        assert_eq!(cluster.put(space, goal), Err(refusal));
    }
    assert_eq!(cluster.drop_space("default"), Err(SpaceRefusal::Default));
    assert_eq!(cluster.drop_space("new"), Err(SpaceRefusal::Unknown(name("new"))));
}

#[test]
fn a_region_that_a_space_needs_leaves_the_cluster_only_as_lost() {
    let mut cluster = ListedCluster::with(witnessed("a b c", "d"));
    cluster.put("s", goal("a b")).unwrap();
    assert_eq!(cluster.removal_refusal("e"), None);
    for (member, refusal) in [
        ("b", SpaceRefusal::HasCopy(region("b"), name("s"))),
        ("c", SpaceRefusal::NotErased(region("c"), name("s"))),
        ("d", SpaceRefusal::IsWitness(region("d"), name("s"))),
    ] {
        assert_eq!(cluster.removal_refusal(member), Some(refusal.into()));
        cluster.run(&SpaceCommand::Lose(region(member))).unwrap();
        assert_eq!(cluster.removal_refusal(member), None);
    }
    assert_eq!(cluster.copies(), "a member, b lost, c lost");
    let last = SpaceCommand::Lose(region("a"));
    assert_eq!(cluster.run(&last), Err(SpaceRefusal::LastCopy(region("a"), name("s"))));
    cluster.drop_space("s").unwrap();
    cluster.run(&last).unwrap();
    assert!(cluster.first().has_ended());
}

#[test]
fn a_space_beyond_the_limit_or_the_memory_bound_is_refused() {
    let mut cluster = ListedCluster::with(goal("a"));
    cluster.copies_max = 1;
    assert_eq!(cluster.put("t", goal("a")), Err(SpaceRefusal::NoRoom(region("a"), 1)));
    assert_eq!(cluster.put("s", goal("a b")), Ok(true));
    for number in 1..Spaces::MAX {
        cluster.put(&format!("s{number}"), goal("b")).unwrap();
    }
    assert_eq!(cluster.put("t", goal("b")), Err(SpaceRefusal::TooMany));
    cluster.drop_space("s").unwrap();
    assert_eq!(cluster.put("t", goal("a")), Ok(true));
}

#[test]
fn too_many_unconfirmed_erasures_stop_new_spaces() {
    let mut cluster = ListedCluster::new();
    for _ in 0..Spaces::DROPPING_MAX {
        cluster.put("s", goal("a")).unwrap();
        cluster.drop_space("s").unwrap();
    }
    assert_eq!(cluster.put("s", goal("a")), Err(SpaceRefusal::TooManyDropping));
    cluster.report_all();
    assert_eq!(cluster.put("s", goal("a")), Ok(true));
}

#[test]
fn only_erased_spaces_are_forgotten_and_no_merge_brings_them_back() {
    let mut cluster = ListedCluster::with(goal("b"));
    cluster.drop_space("s").unwrap();
    cluster.put("s", goal("a")).unwrap();
    let away = cluster.clone();
    for _ in 0..Spaces::ERASED_MAX + 2 {
        cluster.put("s", goal("a")).unwrap();
        cluster.drop_space("s").unwrap();
        cluster.run(&SpaceCommand::Finish(cluster.reports().split_off(1))).unwrap();
    }
    assert_eq!(cluster.catalog.spaces().all.len(), Spaces::ERASED_MAX + 1);
    assert_eq!(cluster.copies(), "b erasing");
    assert_eq!(away.joined(&cluster), cluster.catalog);
    assert_eq!(cluster.joined(&away), cluster.catalog);
}

#[test]
fn in_another_cluster_a_space_has_one_member_and_no_witness() {
    let mut cluster = ListedCluster::with(witnessed("a b", "c"));
    cluster.put("left-out", goal("a")).unwrap();
    let records = cluster.catalog.spaces_alone_in(region("d"), &[cluster.first().id]);
    cluster.catalog = cluster.catalog.for_another_cluster(VersionVector::new());
    cluster.catalog.record_spaces(&records);
    assert_eq!(cluster.catalog.spaces().all.len(), 1);
    assert_eq!(cluster.copies(), "d member");
    assert_eq!(cluster.first().founders, [region("d")]);
    assert_eq!(cluster.first().witness, None);
}

#[test]
fn a_space_forgets_its_oldest_ended_copies() {
    let mut cluster = ListedCluster::with(goal("a"));
    for number in 0..=Space::ENDED_COPIES_MAX {
        let regions = format!("a r{number}");
        cluster.members = members(&regions);
        cluster.put("s", goal(&regions)).unwrap();
        cluster.members = members("a");
        cluster.put("s", goal("a")).unwrap();
    }
    assert_eq!(cluster.first().copies.len(), Space::ENDED_COPIES_MAX + 1);
    assert!(cluster.copies().starts_with("a member, r1 lost, r2 lost"));
}

#[test]
fn two_promoted_sides_keep_both_new_spaces_and_a_drop() {
    let mut left = ListedCluster::with(goal("a b"));
    let mut right = left.clone();
    right.stream.incarnation = Incarnation(2);
    left.drop_space("s").unwrap();
    left.put("left", goal("a")).unwrap();
    right.put("right", goal("b")).unwrap();
    right.put("s", goal("b")).unwrap();
    let joined = left.joined(&right);
    let names: Vec<_> = joined.spaces().live().map(|space| space.name).collect();
    assert_eq!(names, ["right", "left"].map(name));
    assert_eq!(right.joined(&left), joined);
    right.catalog.record_spaces(left.catalog.space_records());
    assert_eq!(right.catalog, joined);
}

#[test]
fn the_first_serving_member_stands_for_a_region_that_does_not_serve() {
    let mut cluster = ListedCluster::with(goal("a b c"));
    cluster.put("s", goal("b c d")).unwrap();
    let members = ["a", "b", "c", "d"].map(region);
    let substitute = |named, members| cluster.first().substitute(region(named), members);
    assert_eq!(substitute("c", &members[..]), Some(region("c")));
    for named in ["a", "d", "e"] {
        assert_eq!(substitute(named, &members[..]), Some(region("b")), "{named}");
    }
    assert_eq!(substitute("b", &members[2..]), Some(region("c")));
    assert_eq!(substitute("b", &members[..1]), None);
}
