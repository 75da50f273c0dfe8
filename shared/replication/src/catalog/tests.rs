//! The catalog defines, alters and merges tables.

use tombolo_causality::{Incarnation, RegionId, ReplicaId};
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::{Strategy, StreamPosition, TableShape};

pub(super) fn definition(seq: u64, name: &str) -> TableDefinition {
    let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
    let shape = TableShape {
        data_type: DataType::Counter,
        resolver: ResolverKind::Merge,
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    };
    let id = TableId(Dot::new(replica, seq));
    let name = TableName::new(name).unwrap();
    TableDefinition::new(id, name, shape)
}

#[test]
fn table_ids_are_unique() {
    let mut catalog = Catalog::default();
    catalog.define(definition(2, "a"));
    catalog.define(definition(3, "b"));
    catalog.define(definition(3, "c"));
    let tables: Vec<_> = catalog.iter().map(|t| (t.name.as_str(), t.id.0.seq)).collect();
    assert_eq!(tables, [("a", 2), ("c", 3)]);
    assert_eq!(catalog.len(), 2);
    assert!(catalog.remove(&definition(2, "a").id) && catalog.by_name("a").is_none());
}

#[test]
fn a_name_clash_resolves_alike_in_either_order() {
    let one = definition(8, "a");
    let mut other = definition(1, "a");
    other.id.0.replica.incarnation = Incarnation(2);
    let [mut left, mut right] = [Catalog::default(), Catalog::default()];
    for (catalog, tables) in [(&mut left, [&one, &other]), (&mut right, [&other, &one])] {
        for table in tables {
            catalog.define(table.clone());
        }
    }
    assert_eq!(left, right);
    assert_eq!(left.by_name("a").map(|table| table.id), Some(other.id));
    // The other table keeps its items.
    assert!(left.by_id(&one.id).is_some());
    assert!(left.remove(&other.id));
    assert_eq!(left.by_name("a").map(|table| table.id), Some(one.id));
}

#[test]
fn altering_a_table_preserves_its_id_and_earlier_clones() {
    let mut catalog = Catalog::default();
    catalog.define(definition(1, "a"));
    let before = catalog.clone();
    let id = definition(1, "a").id;
    let by = definition(5, "a").id.0;
    catalog.alter(&id, Consistency::Session, by);
    let mut altered = definition(1, "a");
    altered.shape.consistency = Consistency::Session;
    altered.altered = Some(by);
    assert_eq!(catalog.by_name("a").map(|table| &**table), Some(&altered));
    assert_eq!(altered.last_changed_by(), by);
    assert_eq!(before.by_name("a").map(|table| table.last_changed_by()), Some(id.0));

    catalog.remove(&id);
    catalog.alter(&id, Consistency::Eventual, by);
    assert!(catalog.is_empty());
}

pub(super) fn at(seq: u64) -> Streams {
    let at = StreamPosition { seq, ..StreamPosition::default() };
    [(definition(1, "a").id.0.replica, at)].into_iter().collect()
}

pub(super) fn of(tables: &[(u64, &str)]) -> Catalog {
    let mut catalog = Catalog::default();
    for (seq, name) in tables {
        catalog.define(definition(*seq, name));
    }
    catalog
}

#[test]
fn a_merge_tells_new_tables_from_dropped_ones() {
    // The peer has dropped table 1 and defined table 4.
    let ours = of(&[(1, "a"), (2, "b")]);
    let theirs = of(&[(2, "b"), (4, "a")]);
    assert_eq!(ours.joined(&at(2), &theirs, &at(4)), theirs);
    assert_eq!(theirs.joined(&at(4), &ours, &at(2)), theirs);
    assert_eq!(ours.joined(&at(2), &ours, &at(2)), ours);
}

#[test]
fn a_merge_keeps_the_additions_of_both_sides() {
    let mut other = definition(1, "c");
    other.id.0.replica.incarnation = Incarnation(2);
    let right = [(other.id.0.replica, StreamPosition { seq: 1, ..StreamPosition::default() })];
    let ours = of(&[(1, "a")]);
    let mut theirs = Catalog::default();
    theirs.define(other);
    let right = right.into_iter().collect();
    let joined = ours.joined(&at(1), &theirs, &right);
    assert_eq!(joined, theirs.joined(&right, &ours, &at(1)));
    assert_eq!(joined.iter().map(|table| table.name.as_str()).collect::<Vec<_>>(), ["a", "c"]);
}

#[test]
fn a_merge_keeps_the_recorded_protocol() {
    let before = of(&[]);
    let mut after = of(&[]);
    after.upgrade(4);
    assert_eq!((before.protocol(), after.protocol()), (0, 4));
    assert_eq!(before.joined(&at(0), &after, &at(1)), after);
    assert_eq!(after.joined(&at(1), &before, &at(0)), after);
}

#[test]
fn the_catalog_names_the_changes_that_made_it() {
    let mut catalog = of(&[(1, "a")]);
    let author = definition(1, "a").id.0.replica;
    let [other, third] = [2, 3].map(|n| ReplicaId { incarnation: Incarnation(n), ..author });
    assert_eq!(catalog.named(), [(author, 1)].into_iter().collect());
    catalog.alter(&definition(1, "a").id, Consistency::Session, Dot::new(other, 1));
    let address = || crate::MemberAddress::new("x:1").unwrap();
    let members = Membership::founding([(author.region, address())]);
    let added =
        crate::MemberCommand::Add { region: RegionId::new("z").unwrap(), address: address() };
    catalog.update_members(members.after(added, Dot::new(third, 1)));
    assert_eq!(catalog.named(), [(author, 1), (other, 1), (third, 1)].into_iter().collect());
}

#[test]
fn the_later_definition_wins() {
    let before = of(&[(1, "a")]);
    let id = definition(1, "a").id;
    let mut after = before.clone();
    after.alter(&id, Consistency::Session, Dot { seq: 3, ..id.0 });
    assert_eq!(before.joined(&at(2), &after, &at(3)), after);
    assert_eq!(after.joined(&at(3), &before, &at(2)), after);
    // The definition arrived in an earlier head, ahead of its stream.
    assert_eq!(after.joined(&at(1), &before, &at(2)), after);
}

#[test]
fn given_up_changes_get_a_record_once_all_members_read_it_unless_they_are_agreed() {
    let replica = crate::fixtures::replica("a");
    let agreed = ReplicaId { partition: tombolo_causality::Partition::AGREED, ..replica };
    let mut catalog = Catalog::default();
    catalog.give_up(Dot::new(replica, 5), 9);
    catalog.upgrade(StartRecord::PROTOCOL_MIN);
    catalog.give_up(Dot::new(agreed, 5), 9);
    assert!(catalog.starts().is_empty());
    catalog.give_up(Dot::new(replica, 5), 9);
    assert_eq!(catalog.starts().as_slice().len(), 1);
}
