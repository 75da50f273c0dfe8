//! A table remembers the home that its owner chose, so that an operator can move it back after a failover.
//!
//! For example, `orders` is created in eu-west. A restart hands it over to us-east, and the next one to ap-southeast.
//! Its declared home is still eu-west. Nothing moves it back by itself, because a region that fails repeatedly would
//! then pause its tables twice for each failure.
//!
//! Only a table that is away stores a declaration. Without one, its acting home is the declared one. So the tables of
//! earlier releases need no conversion, but moves before protocol 6 are not remembered. The first definition cannot
//! stand in, because earlier releases did not tell an alteration from a failover.
//!
//! A cluster that begins with another's backup has other memberships, and a space there begins in one region. So its
//! declarations name only a region, which may join later.

use tombolo_causality::{Dot, Incarnation, RegionId, ReplicaId};

use super::Reconfiguration;
use crate::{Catalog, Membership, TableDefinition, TableShape};

/// The declared home of a table that is away from it.
///
/// It names a membership, and so ends with a removal without a change of the table. Catalogs that a state transfer
/// merges therefore cannot disagree about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HomeDeclaration {
    /// The region.
    pub region: RegionId,
    /// The change that added the region, or `None` for a founding member. The declaration ends with that
    /// membership, and a new member of the same name does not inherit it. The incarnation 0 stands for any membership.
    pub since: Option<Dot>,
}

impl HomeDeclaration {
    /// The first protocol that reads a declaration.
    pub const PROTOCOL_MIN: u8 = 6;

    /// Returns the declaration of `region`, if that is a member.
    fn of(region: RegionId, members: Option<&Membership>) -> Option<Self> {
        let since = match members {
            Some(members) => members.member(region)?.since,
            None => None,
        };
        Some(Self { region, since })
    }

    /// Returns the declaration of whichever member has the name `region`, now or later.
    fn by_name(region: RegionId) -> Self {
        Self { region, since: Some(Dot::new(ReplicaId::new(region, Incarnation(0)), 1)) }
    }

    fn is_by_name(self) -> bool {
        self == Self::by_name(self.region)
    }
}

/// Returns true unless `members` show that `region` is a member, or was one.
fn may_be_new(region: RegionId, members: Option<&Membership>) -> bool {
    members.is_none_or(|members| {
        members.member(region).is_none() && members.removed().iter().all(|it| it.region != region)
    })
}

impl TableDefinition {
    /// Returns its declared home, if it has a home. `members` may be `None` if they have never changed.
    pub fn declared_home(&self, members: Option<&Membership>) -> Option<RegionId> {
        self.valid_declaration(members).map(|it| it.region).or(self.shape.strategy.home())
    }

    /// Returns its shape with the declared home in place of the acting one.
    pub fn declared_shape(&self, members: Option<&Membership>) -> TableShape {
        let strategy = self.shape.strategy.with_home(self.declared_home(members));
        TableShape { strategy, ..self.shape.clone() }
    }

    /// Returns the shape that it had before it moved away, even if that home has left since.
    pub fn shape_before_moves(&self) -> Option<TableShape> {
        let strategy = self.shape.strategy.with_home(Some(self.declaration?.region));
        Some(TableShape { strategy, ..self.shape.clone() })
    }

    /// Returns its declaration for a cluster that begins with a backup of this one, whose `members` are given.
    pub(crate) fn declaration_in_another_cluster(
        &self,
        members: Option<&Membership>,
    ) -> Option<HomeDeclaration> {
        self.lasting_declaration(members).map(|it| HomeDeclaration::by_name(it.region))
    }

    fn valid_declaration(&self, members: Option<&Membership>) -> Option<HomeDeclaration> {
        let declaration = self.declaration?;
        let present = HomeDeclaration::of(declaration.region, members)?;
        (declaration == present || declaration.is_by_name()).then_some(declaration)
    }

    /// Returns the declaration if it is valid, or if its region may still join.
    fn lasting_declaration(&self, members: Option<&Membership>) -> Option<HomeDeclaration> {
        let awaited =
            self.declaration.filter(|it| it.is_by_name() && may_be_new(it.region, members));
        self.valid_declaration(members).or(awaited)
    }
}

impl Catalog {
    /// Returns the declaration of `table` after `change`, which leaves the acting home at `next_home`.
    pub(super) fn declaration_after(
        &self,
        table: &TableDefinition,
        change: &Reconfiguration,
        next_home: Option<RegionId>,
    ) -> Option<HomeDeclaration> {
        if !self.gate().allows(HomeDeclaration::PROTOCOL_MIN) {
            return None;
        }
        let members = self.members().map(|members| &**members);
        let home = table.shape.strategy.home();
        match change {
            Reconfiguration::Home(to, _) => {
                let is_imported = self.losses().imported().contains(&table.id.0);
                let at_home = || match home? {
                    home if is_imported && may_be_new(home, members) => {
                        Some(HomeDeclaration::by_name(home))
                    }
                    home => HomeDeclaration::of(home, members),
                };
                table.lasting_declaration(members).or_else(at_home).filter(|it| it.region != *to)
            }
            Reconfiguration::Declare(_) => None,
            // A strategy with another home declares that.
            _ => table.declaration.filter(|_| next_home == home),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_causality::{HybridTimestamp, VersionVector};
    use tombolo_datatypes::DataType;
    use tombolo_resolvers::ResolverKind;

    use super::*;
    use crate::fixtures::{founding, region, replica};
    use crate::leader::{Applier, Leader, TableCommand, TableOperation};
    use crate::{
        Acks, Change, Consistency, LeaderFollower, MemberAddress, MemberCommand, Opening,
        Redundancy, Strategy, TableGroupName, TableName, Takeover,
    };

    fn led(home: &str, acks: Acks, group: &str) -> Strategy {
        let home = region(home);
        let group = TableGroupName::new(group);
        Strategy::LeaderFollower(LeaderFollower { home, acks, failover_after_ms: None, group })
    }

    /// A leader decides, and a follower applies each of its changes.
    struct Cluster {
        leader: Leader,
        follower: Applier,
        founding: Membership,
    }

    impl Cluster {
        /// Starts with the table `t` at region a.
        fn new(protocol: u8, group: &str) -> Self {
            let mut catalog = Catalog::default();
            catalog.upgrade(protocol);
            let mut cluster = Self::resume(VersionVector::new(), catalog, &["z", "a", "b", "c"]);
            assert!(cluster.define("t", led("a", Acks::Sync, group)));
            cluster
        }

        fn resume(vector: VersionVector, catalog: Catalog, founders: &[&str]) -> Self {
            let follower = Applier::resume(vector, HybridTimestamp::default(), catalog);
            let leader = Leader::resume(replica("z"), follower.clone());
            Self { leader, follower, founding: founding(founders) }
        }

        /// Returns a new cluster that begins with a backup of this one.
        fn restored(&self, founders: &[&str]) -> Self {
            let vector = self.follower.applied().clone();
            let catalog =
                Catalog::clone(self.follower.catalog()).for_another_cluster(vector.clone());
            Self::resume(vector, catalog, founders)
        }

        fn add(&mut self, name: &str) {
            let address = MemberAddress::new("x:1").unwrap();
            self.change_members(MemberCommand::Add { region: region(name), address });
        }

        fn follow(&mut self, change: &Change) {
            assert!(self.follower.catalog().gate().allows(change.protocol_min()));
            self.follower.apply(change, |_| Ok::<_, ()>(None)).unwrap();
            assert_eq!(self.follower.catalog(), self.leader.catalog());
        }

        /// Returns true if the operation changes anything.
        fn call(&mut self, name: &str, operation: TableOperation) -> bool {
            let name = TableName::new(name).unwrap();
            let command = TableCommand { name, operation, condition: None, request: None };
            let change = self.leader.decide_table(1, command).unwrap();
            change.inspect(|change| self.follow(change)).is_some()
        }

        fn define(&mut self, name: &str, strategy: Strategy) -> bool {
            let shape = TableShape {
                data_type: DataType::Register,
                resolver: ResolverKind::LastWriteWins,
                strategy,
                consistency: Consistency::Eventual,
                schema: Arc::default(),
            };
            self.call(name, TableOperation::Define(shape))
        }

        fn change(&mut self, name: &str, change: Reconfiguration) {
            assert!(self.call(name, TableOperation::Reconfigure(Box::new(change))));
        }

        fn alter(&mut self, name: &str, strategy: Strategy) {
            self.change(name, Reconfiguration::Strategy(strategy, None));
        }

        fn declare(&mut self, name: &str, strategy: Strategy) {
            let change = Reconfiguration::Strategy(strategy, None);
            self.change(name, Reconfiguration::Declare(Box::new(change)));
        }

        fn fail_over(&mut self, name: &str, to: &str) {
            self.change(name, Reconfiguration::Home(region(to), Takeover::Planned));
            let redundancy = Redundancy { copies: 3, members: 3 };
            let opening =
                Opening { replica: replica(to), redundancy, deposed: [].into(), end: None };
            self.change(name, Reconfiguration::Open(opening));
        }

        fn change_members(&mut self, command: MemberCommand) {
            let decided = self.leader.decide_members(1, &self.founding, command).unwrap();
            let crate::leader::MemberDecision::Change(change) = decided else { panic!() };
            self.follow(&change);
        }

        fn table(&self, name: &str) -> &TableDefinition {
            self.leader.catalog().by_name(name).unwrap()
        }

        /// Returns the acting home and the declared one.
        fn homes(&self, name: &str) -> String {
            let table = self.table(name);
            let members = self.leader.catalog().members().map(|members| &**members);
            let homes = [table.shape.strategy.home(), table.declared_home(members)];
            homes.iter().flatten().map(RegionId::as_str).collect()
        }
    }

    #[test]
    fn moves_keep_the_declared_home() {
        let mut cluster = Cluster::new(6, "");
        for (to, homes) in [("a", "aa"), ("b", "ba"), ("b", "ba"), ("c", "ca"), ("a", "aa")] {
            cluster.fail_over("t", to);
            assert_eq!(cluster.homes("t"), homes);
        }
        assert_eq!(cluster.table("t").declaration, None);
    }

    #[test]
    fn only_an_alteration_that_names_a_home_declares_it() {
        let mut cluster = Cluster::new(6, "");
        cluster.fail_over("t", "b");
        cluster.alter("t", led("b", Acks::Async, ""));
        assert_eq!(cluster.homes("t"), "ba");

        let reign = cluster.table("t").reign.clone();
        cluster.declare("t", led("b", Acks::Async, ""));
        assert_eq!(cluster.homes("t"), "bb");
        assert_eq!(cluster.table("t").reign, reign);

        cluster.fail_over("t", "a");
        cluster.alter("t", led("c", Acks::Async, ""));
        assert_eq!(cluster.homes("t"), "cc");

        cluster.fail_over("t", "a");
        cluster.alter("t", Strategy::MultiLeader);
        assert_eq!(cluster.homes("t"), "");
    }

    #[test]
    fn a_definition_with_the_declared_home_is_a_repetition() {
        let mut cluster = Cluster::new(6, "");
        cluster.alter("t", led("b", Acks::Sync, ""));
        cluster.fail_over("t", "c");
        for home in ["a", "b", "c"] {
            assert!(!cluster.define("t", led(home, Acks::Sync, "")));
        }
        assert_eq!(cluster.homes("t"), "cb");
        assert_eq!(cluster.table("t").declared_shape(None).strategy, led("b", Acks::Sync, ""));
    }

    #[test]
    fn a_move_before_protocol_6_declares_the_new_home() {
        for protocol in [4, 5] {
            let mut cluster = Cluster::new(protocol, "");
            cluster.fail_over("t", "b");
            assert_eq!(cluster.homes("t"), "bb");
        }
    }

    #[test]
    fn a_declaration_ends_with_its_member_and_does_not_return_with_the_name() {
        let mut cluster = Cluster::new(6, "");
        cluster.fail_over("t", "b");
        cluster.change_members(MemberCommand::Remove { region: region("a"), is_lost: false });
        assert_eq!(cluster.homes("t"), "bb");

        cluster.add("a");
        assert_eq!(cluster.homes("t"), "bb");
        cluster.fail_over("t", "a");
        assert_eq!(cluster.homes("t"), "ab");
    }

    #[test]
    fn a_removed_home_is_not_remembered() {
        let mut cluster = Cluster::new(6, "");
        cluster.change_members(MemberCommand::Remove { region: region("a"), is_lost: false });
        cluster.fail_over("t", "b");
        assert_eq!(cluster.table("t").declaration, None);
    }

    #[test]
    fn a_declared_home_counts_in_another_cluster_once_its_region_has_joined() {
        for acting in ["a", "b"] {
            let mut former = Cluster::new(6, "");
            former.fail_over("t", acting);
            let mut cluster = former.restored(&["z"]);
            cluster.fail_over("t", "z");
            cluster.add("c");
            assert_eq!(cluster.homes("t"), "zz");
            cluster.fail_over("t", "z");
            cluster.add("a");
            assert_eq!(cluster.homes("t"), "za");
        }
    }

    #[test]
    fn a_declaration_that_has_ended_does_not_return_in_another_cluster() {
        let mut former = Cluster::new(6, "");
        former.fail_over("t", "b");
        former.change_members(MemberCommand::Remove { region: region("a"), is_lost: false });
        assert_eq!(former.restored(&["z", "a", "b"]).homes("t"), "bb");
    }

    #[test]
    fn a_group_has_one_declared_home() {
        let mut cluster = Cluster::new(6, "g");
        cluster.alter("t", led("b", Acks::Sync, "g"));
        cluster.fail_over("t", "c");
        cluster.define("declared", led("b", Acks::Sync, "g"));
        cluster.define("acting", led("c", Acks::Sync, "g"));
        cluster.define("joined", led("a", Acks::Sync, ""));
        cluster.fail_over("joined", "c");
        cluster.alter("joined", led("c", Acks::Sync, "g"));
        let all = ["t", "declared", "acting", "joined"];
        assert_eq!(all.map(|name| cluster.homes(name)), ["cb"; 4]);

        cluster.declare("acting", led("c", Acks::Sync, "g"));
        assert_eq!(all.map(|name| cluster.homes(name)), ["cc"; 4]);
        cluster.fail_over("joined", "a");
        assert_eq!(all.map(|name| cluster.homes(name)), ["ac"; 4]);
    }
}
