//! The catalog holds the cluster's totally ordered metadata: tables, functions, members, spaces, the collection
//! horizon and the protocol that all regions read. It also holds the records of starts and losses, which need no order.

mod functions;
mod losses;
mod spaces;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{CollectFew as _, Dot, VersionVector};

use tombolo_datatypes::Horizon;

use crate::{
    AgreedHorizon, Consistency, ExpiryTimes, LossRecords, Membership, StartRecord, StartRecords,
    Streams, TableDefinition, TableId, TableName,
};

/// The tables, the functions, the members and the collection horizon. Clones share the definitions.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Catalog {
    /// The tables by sequence number, and then by replica. One replica defines nearly all.
    tables: Vec<Arc<TableDefinition>>,
    /// A name has several ids if two incarnations defined it concurrently. The largest id wins.
    by_name: BTreeMap<TableName, BTreeSet<TableId>>,
    functions: functions::Functions,
    members: Option<Arc<Membership>>,
    spaces: spaces::RecordedSpaces,
    collected: Option<Arc<AgreedHorizon>>,
    protocol: u8,
    starts: StartRecords,
    losses: LossRecords,
}

/// The horizon before any garbage collection.
static EMPTY_HORIZON: VersionVector = VersionVector::new();

impl Catalog {
    /// The maximum number of tables in a cluster.
    pub const TABLES_MAX: usize = 10_000;

    /// Returns the protocol that all members and witnesses are agreed to read, or 0 before the first record.
    pub fn protocol(&self) -> u8 {
        self.protocol
    }

    /// Records that all members and witnesses read `protocol`.
    pub fn upgrade(&mut self, protocol: u8) {
        self.protocol = self.protocol.max(protocol);
    }

    /// Returns the latest starts of each region.
    pub fn starts(&self) -> &StartRecords {
        &self.starts
    }

    /// Adds the record of a start.
    pub fn record_start(&mut self, record: StartRecord) {
        self.starts.add(record);
    }

    /// Looks a table up by id.
    pub fn by_id(&self, id: &TableId) -> Option<&Arc<TableDefinition>> {
        let start = self.tables.partition_point(|table| table.id.0.seq < id.0.seq);
        let mut candidates =
            self.tables[start..].iter().take_while(|table| table.id.0.seq == id.0.seq);
        candidates.find(|table| table.id == *id)
    }

    fn position(&self, TableId(dot): &TableId) -> Result<usize, usize> {
        self.tables.binary_search_by(|table| {
            (table.id.0.seq, &table.id.0.replica).cmp(&(dot.seq, &dot.replica))
        })
    }

    /// Looks a table up by name.
    pub fn by_name(&self, name: &str) -> Option<&Arc<TableDefinition>> {
        self.by_name.get(name)?.last().and_then(|id| self.by_id(id))
    }

    /// Iterates over the tables in name order.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<TableDefinition>> {
        self.by_name.values().flatten().filter_map(|id| self.by_id(id))
    }

    /// Returns the membership, or `None` if it has never changed.
    pub fn members(&self) -> Option<&Arc<Membership>> {
        self.members.as_ref()
    }

    /// Replaces the membership if `members` has a later version.
    pub fn update_members(&mut self, members: Membership) {
        if self.members.as_ref().is_none_or(|before| before.version() < members.version()) {
            self.members = Some(Arc::new(members));
        }
    }

    /// Returns this catalog with the membership of `other`.
    #[must_use]
    pub fn with_members_of(self, other: &Self) -> Self {
        Self { members: other.members.clone(), ..self }
    }

    /// The changes that have defined or last altered a table or a space, installed a function, and added or removed a member.
    pub(crate) fn dots(&self) -> impl Iterator<Item = Dot> + '_ {
        let tables = self.iter().flat_map(|table| [Some(table.id.0), table.altered]);
        let members = self.members.iter().flat_map(|list| {
            let added = list.listed().iter().map(|member| member.since);
            added.chain(list.removed().iter().map(|removed| Some(removed.by)))
        });
        let functions = self.functions().map(|function| function.installed_by);
        let spaces = self.space_records().iter().map(|record| record.changed_by);
        tables.chain(members).flatten().chain(functions).chain(spaces)
    }

    /// Returns the latest agreed horizon and its change, or `None` before the first.
    pub fn collected(&self) -> Option<&Arc<AgreedHorizon>> {
        self.collected.as_ref()
    }

    /// Returns the collection horizon. An empty horizon collects nothing.
    pub fn horizon(&self) -> &VersionVector {
        self.collected.as_ref().map_or(&EMPTY_HORIZON, |collected| &collected.horizon)
    }

    /// Returns the horizon for `table`, which is empty if the table keeps its tombstones.
    pub fn horizon_in(&self, table: &TableId) -> Horizon<'_> {
        self.horizon_if(self.by_id(table).is_none_or(|table| table.collects_tombstones()))
    }

    /// Returns the horizon for a table that `collects` its tombstones, or keeps them.
    pub(crate) fn horizon_if(&self, collects: bool) -> Horizon<'_> {
        let vector = if collects { self.horizon() } else { &EMPTY_HORIZON };
        Horizon { vector, expired_ms: self.expiry_times().expired_ms }
    }

    /// Returns the times of the collection horizon.
    pub fn expiry_times(&self) -> ExpiryTimes {
        self.collected.as_ref().map(|collected| collected.times).unwrap_or_default()
    }

    /// Returns the time by which deadlines are judged in a region whose clock reads `clock_ms`.
    pub fn expiry_ms(&self, clock_ms: u64) -> u64 {
        clock_ms.max(self.expiry_times().announced_ms)
    }

    /// Merges this catalog, as of `seen`, with a peer's, as of `other_seen`.
    ///
    /// A side that lacks a table has either not seen its definition or has dropped it. Of two versions of a
    /// table, the one that the other side has not seen wins. The result keeps the additions of both sides.
    /// The horizon is unchanged: it advances only when the streams that agreed on it are adopted.
    #[must_use]
    pub fn joined(&self, seen: &Streams, other: &Self, other_seen: &Streams) -> Self {
        let mut joined = Self { collected: self.collected.clone(), ..Self::default() };
        joined.protocol = self.protocol.max(other.protocol);
        joined.starts = self.starts.clone();
        joined.starts.join(&other.starts);
        joined.losses = self.losses.clone();
        joined.losses.join(&other.losses);
        joined.functions =
            functions::joined((&self.functions, seen), (&other.functions, other_seen));
        joined.spaces = self.spaces.joined(seen, &other.spaces, other_seen);
        let ids: BTreeSet<&TableId> =
            self.tables.iter().chain(&other.tables).map(|table| &table.id).collect_few();
        for id in ids {
            let winner = match (self.by_id(id), other.by_id(id)) {
                (Some(ours), Some(theirs)) => {
                    let wins = is_later(
                        (theirs.last_changed_by(), other_seen),
                        (ours.last_changed_by(), seen),
                    );
                    Some(if wins { theirs } else { ours })
                }
                (Some(ours), None) => Some(ours).filter(|_| !has(other_seen, id.0)),
                (None, theirs) => theirs.filter(|_| !has(seen, id.0)),
            };
            if let Some(table) = winner {
                joined.define(TableDefinition::clone(table));
            }
        }
        let lists = [self, other].into_iter().filter_map(Self::members);
        joined.members = lists.max_by_key(|members| members.version()).cloned();
        joined
    }

    /// Advances the collection horizon.
    pub fn collect(&mut self, mut collected: AgreedHorizon) {
        collected.horizon.join(self.horizon());
        let times = &mut collected.times;
        let before = self.expiry_times();
        times.announced_ms = times.announced_ms.max(before.announced_ms);
        times.expired_ms = times.expired_ms.max(before.expired_ms);
        self.collected = Some(Arc::new(collected));
    }

    /// Returns the number of tables.
    pub fn len(&self) -> usize {
        self.tables.len()
    }

    /// Returns true if there are no tables.
    pub fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    /// Adds a table.
    ///
    /// Definitions are totally ordered, so a name is normally free. In earlier releases the sequencer ordered them.
    /// If two of its incarnations have defined the name, both tables stay, and the same one gets the name in either
    /// order of arrival.
    pub fn define(&mut self, definition: TableDefinition) {
        let id = definition.id;
        let name = definition.name.clone();
        self.remove(&id);
        self.by_name.entry(name).or_default().insert(id);
        let (Ok(at) | Err(at)) = self.position(&id);
        self.tables.insert(at, Arc::new(definition));
    }

    /// Sets a table's default consistency as of the change `dot`, if the table still exists.
    pub fn alter(&mut self, id: &TableId, consistency: Consistency, dot: Dot) {
        if let Ok(at) = self.position(id) {
            let definition = Arc::make_mut(&mut self.tables[at]);
            definition.shape.consistency = consistency;
            definition.altered = Some(dot);
        }
    }

    /// Takes all that can change from `next`, if the table is still there.
    pub fn redefine(&mut self, next: &TableDefinition) {
        // The resolver of another data type could not be stored.
        if let Ok(at) = self.position(&next.id)
            && self.tables[at].shape.data_type == next.shape.data_type
        {
            let definition = Arc::make_mut(&mut self.tables[at]);
            definition.shape.resolver = next.shape.resolver;
            definition.shape.strategy = next.shape.strategy;
            definition.shape.consistency = next.shape.consistency;
            definition.shape.schema = Arc::clone(&next.shape.schema);
            definition.reign = next.reign.clone();
            definition.created_with = next.created_with;
            definition.created_schema.clone_from(&next.created_schema);
            definition.created_resolver = next.created_resolver;
            definition.altered = next.altered;
        }
    }

    /// Removes a table. Returns true if it existed.
    pub fn remove(&mut self, id: &TableId) -> bool {
        let Ok(at) = self.position(id) else { return false };
        let definition = self.tables.remove(at);
        if let Some(ids) = self.by_name.get_mut(&definition.name) {
            ids.remove(id);
            if ids.is_empty() {
                self.by_name.remove(&definition.name);
            }
        }
        true
    }
}

fn has(streams: &Streams, dot: Dot) -> bool {
    streams.get(&dot.replica).seq >= dot.seq
}

/// Returns true if their version wins over ours. Each comes with the changes that its side has seen.
fn is_later((theirs, other_seen): (Dot, &Streams), (ours, seen): (Dot, &Streams)) -> bool {
    match (has(seen, theirs), has(other_seen, ours)) {
        (false, true) => true,
        (true, false) => false,
        _ => theirs > ours,
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::DataType;
    use tombolo_resolvers::ResolverKind;

    use super::*;
    use crate::{Strategy, StreamPosition, TableShape};

    fn definition(seq: u64, name: &str) -> TableDefinition {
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

    /// In earlier releases the sequencer ordered the definitions, and a name could clash.
    /// This happened if an old copy of the sequencer's directory returned after another incarnation reused the name.
    #[test]
    fn a_name_clash_resolves_alike_in_either_order() {
        let (one, mut other) = (definition(8, "a"), definition(1, "a"));
        other.id.0.replica.incarnation = Incarnation(2);
        let [mut left, mut right] = [Catalog::default(), Catalog::default()];
        for (catalog, tables) in [(&mut left, [&one, &other]), (&mut right, [&other, &one])] {
            for table in tables {
                catalog.define(table.clone());
            }
        }
        assert_eq!(left, right);
        assert_eq!(left.by_name("a").map(|table| table.id), Some(other.id));
        // The shadowed table keeps its items.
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

    fn at(seq: u64) -> Streams {
        let at = StreamPosition { seq, ..StreamPosition::default() };
        [(definition(1, "a").id.0.replica, at)].into_iter().collect()
    }

    fn of(tables: &[(u64, &str)]) -> Catalog {
        let mut catalog = Catalog::default();
        for (seq, name) in tables {
            catalog.define(definition(*seq, name));
        }
        catalog
    }

    #[test]
    fn a_merge_tells_new_tables_from_dropped_ones() {
        // The peer has dropped table 1 and defined table 4.
        let (ours, theirs) = (of(&[(1, "a"), (2, "b")]), of(&[(2, "b"), (4, "a")]));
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
}
