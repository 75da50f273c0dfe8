//! A change applies only to the space that its caller has seen.

use super::*;

fn put_if(
    cluster: &mut ListedCluster,
    expected: &SpaceCondition,
    regions: &str,
) -> Result<bool, SpaceRefusal> {
    let mut command = cluster.put_command("s", goal(regions));
    if let SpaceCommand::Put { condition, .. } = &mut command {
        condition.clone_from(expected);
    }
    cluster.run(&command)
}

fn drop_if(cluster: &mut ListedCluster, expected: &SpaceCondition) -> Result<bool, SpaceRefusal> {
    cluster.run(&SpaceCommand::Drop { name: name("s"), condition: expected.clone() })
}

fn unchanged(cluster: &ListedCluster) -> SpaceCondition {
    SpaceCondition::Etags(vec!["other".to_owned(), cluster.first().etag()])
}

#[test]
fn a_creation_never_alters_a_space_and_an_alteration_never_creates_one() {
    let mut cluster = ListedCluster::new();
    let missing = Err(SpaceRefusal::Missing(name("s")));
    assert_eq!(put_if(&mut cluster, &SpaceCondition::Present, "a b"), missing);
    assert_eq!(put_if(&mut cluster, &SpaceCondition::Absent, "a b"), Ok(true));
    cluster.report_all();
    let exists = Err(SpaceRefusal::Exists(name("s")));
    assert_eq!(put_if(&mut cluster, &SpaceCondition::Absent, "b c"), exists);
    assert_eq!(cluster.copies(), "a member, b member");

    let seen = unchanged(&cluster);
    assert_eq!(drop_if(&mut cluster, &seen), Ok(true));
    assert_eq!(put_if(&mut cluster, &seen, "a b"), missing);
    assert_eq!(drop_if(&mut cluster, &seen), Err(SpaceRefusal::Unknown(name("s"))));
    assert_eq!(put_if(&mut cluster, &SpaceCondition::Absent, "a b"), Ok(true));
    assert_eq!(drop_if(&mut cluster, &seen), Err(SpaceRefusal::Changed(name("s"))));
}

#[test]
fn each_change_of_the_goal_changes_the_tag_but_no_report_does() {
    let refusing = SpaceGoal { outside: Some(Outside::Refuse), ..SpaceGoal::default() };
    for change in [goal("a"), goal("a b c"), witnessed("a b", "c"), refusing] {
        let mut cluster = ListedCluster::with(goal("a b"));
        let before = unchanged(&cluster);
        cluster.put("s", change).unwrap();
        let changed = Err(SpaceRefusal::Changed(name("s")));
        assert_eq!(put_if(&mut cluster, &before, "b"), changed);
        assert_eq!(drop_if(&mut cluster, &before), changed);

        let after = unchanged(&cluster);
        cluster.report_all();
        cluster.report_all();
        assert_eq!(put_if(&mut cluster, &after, "a d"), Ok(true));
    }
}
