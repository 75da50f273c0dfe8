//! The catalog holds the cluster's totally ordered metadata: tables, functions, members, spaces, the collection
//! horizon, the terms of claims and the protocol that all regions read. It also holds the records of starts and losses,
//! which need no order.

mod aliases;
mod claim_terms;
mod functions;
mod losses;
mod spaces;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{CollectFew as _, Dot, VersionVector};

use tombolo_datatypes::Horizon;

pub use self::claim_terms::ClaimTerm;
use crate::{
    AgreedHorizon, Consistency, ExpiryTimes, LossRecords, Membership, StartRecord, StartRecords,
    Streams, TableDefinition, TableId, TableName,
};

/// The tables, the functions, the members and the collection horizon. Clones share the definitions.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Catalog {
    /// The tables by sequence number, and then by replica. One replica defines nearly all.
    tables: Vec<Arc<TableDefinition>>,
    /// A name has several ids if it was defined concurrently. The largest id keeps it, and the others have aliases.
    by_name: BTreeMap<TableName, BTreeSet<TableId>>,
    aliases: BTreeMap<TableName, TableId>,
    functions: functions::Functions,
    members: Option<Arc<Membership>>,
    spaces: spaces::RecordedSpaces,
    collected: Option<Arc<AgreedHorizon>>,
    protocol: u8,
    claim_terms: Vec<ClaimTerm>,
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

    /// Marks the changes from `first` up to the sequence `last` as [given up](StartRecords::give_up), if every member
    /// reads start records. Agreed changes have none.
    pub fn give_up(&mut self, first: Dot, last: u64) {
        if self.gate().allows(StartRecord::PROTOCOL_MIN) && !first.replica.is_agreed() {
            self.starts.give_up(first, last);
        }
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

    /// Looks a table up by the name or alias under which it is served.
    pub fn by_name(&self, name: &str) -> Option<&Arc<TableDefinition>> {
        let id = self.by_name.get(name).map_or_else(|| self.aliases.get(name), BTreeSet::last)?;
        self.by_id(id)
    }

    /// Iterates over the tables in the order of their defined names, on which the encoding and the digest depend.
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
        for record in self.claim_terms.iter().chain(&other.claim_terms) {
            joined.record_claim_term(*record);
        }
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

    /// Adds a table. If its name is taken, both tables stay, and one gets an alias.
    pub fn define(&mut self, definition: TableDefinition) {
        let id = definition.id;
        let name = definition.defined_name().clone();
        self.remove(&id);
        self.by_name.entry(name.clone()).or_default().insert(id);
        let (Ok(at) | Err(at)) = self.position(&id);
        self.tables.insert(at, Arc::new(definition.served_as(name.clone())));
        self.assign_aliases(&name);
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
            definition.declaration = next.declaration;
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
        let name = definition.defined_name();
        if let Some(ids) = self.by_name.get_mut(name) {
            ids.remove(id);
            if ids.is_empty() {
                self.by_name.remove(name);
            }
        }
        self.aliases.remove(&definition.name);
        self.assign_aliases(name);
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
mod tests;
