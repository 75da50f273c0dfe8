//! Simulated clients move between regions with their sessions. They read and write items of every type and
//! resolver, and retry unanswered requests that are idempotent.

use tombolo_causality::{Session, VersionVector};
use tombolo_datatypes::{DataType, Element, JsonText, Operation, SettleAction};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::{Condition, TableCommand, TableOperation};
use tombolo_replication::request::{ItemWrite, Returns};
use tombolo_replication::{Consistency, Key, Strategy, TableName, TableShape};
use tombolo_resolvers::ResolverKind;

use crate::Random;
use crate::env::WorldEnv;
use crate::network::RegionIndex;
use crate::plan::WorldPlan;
use crate::request::{ClientOperation, ClusterCommand, Request};

/// The tables of every world: every type under every resolver.
pub(crate) const TABLES: [(&str, DataType, ResolverKind); 10] = [
    ("latest", DataType::Register, ResolverKind::LastWriteWins),
    ("earliest", DataType::Register, ResolverKind::FirstWriteWins),
    ("siblings", DataType::Register, ResolverKind::Siblings),
    ("largest", DataType::Register, ResolverKind::Max),
    ("smallest", DataType::Register, ResolverKind::Min),
    ("counters", DataType::Counter, ResolverKind::Merge),
    ("added", DataType::Set, ResolverKind::AddWins),
    ("removed", DataType::Set, ResolverKind::RemoveWins),
    ("enabled", DataType::Flag, ResolverKind::EnableWins),
    ("disabled", DataType::Flag, ResolverKind::DisableWins),
];

/// The set elements. Two of them are the same number.
const ELEMENTS: [&str; 4] = ["1", "\"x\"", "\"y\"", "1.0"];

/// Returns the command that defines the `nth` table.
pub(crate) fn definition(nth: usize) -> Option<ClusterCommand> {
    let (name, data_type, resolver) = *TABLES.get(nth)?;
    multi_leader_table(name, data_type, resolver)
}

/// Returns the command that defines such a table.
pub(crate) fn multi_leader_table(
    name: &str,
    data_type: DataType,
    resolver: ResolverKind,
) -> Option<ClusterCommand> {
    let strategy = Strategy::MultiLeader;
    let consistency = Consistency::Eventual;
    let operation = TableOperation::Define(TableShape {
        data_type,
        resolver,
        strategy,
        consistency,
        schema: std::sync::Arc::default(),
    });
    let name = TableName::new(name).ok()?;
    Some(ClusterCommand::Table(TableCommand { name, operation, condition: None, request: None }))
}

pub(crate) fn short_key(text: &str) -> Key {
    let Ok(key) = Key::new(text) else { unreachable!("a short key") };
    key
}

/// A request without a final answer.
#[derive(Clone, Debug)]
pub(crate) struct PendingRequest {
    pub(crate) number: u64,
    pub(crate) kind: ClientOperation,
    pub(crate) consistency: Consistency,
    pub(crate) retries: u32,
}

/// A client of the multi-leader workload.
#[derive(Debug)]
pub(crate) struct SessionClient {
    pub(crate) index: usize,
    pub(crate) region: RegionIndex,
    pub(crate) session: Session,
    /// The client's own record of the writes that its reads must include.
    pub(crate) written: VersionVector,
    pub(crate) read: VersionVector,
    pub(crate) pending: Option<PendingRequest>,
    numbers: u64,
    values: u64,
    /// The item version that it read last.
    seen: Option<(&'static str, Key, VersionVector)>,
}

impl SessionClient {
    pub(crate) fn new(index: usize, region: RegionIndex) -> Self {
        Self {
            index,
            region,
            session: Session::new(),
            written: VersionVector::new(),
            read: VersionVector::new(),
            pending: None,
            numbers: 0,
            values: 0,
            seen: None,
        }
    }

    /// Returns the changes that a read at this level must include.
    pub(crate) fn must_see(&self, consistency: Consistency) -> VersionVector {
        let mut vector = VersionVector::new();
        if matches!(consistency, Consistency::ReadYourWrites | Consistency::Session) {
            vector.join(&self.written);
        }
        if matches!(consistency, Consistency::MonotonicReads | Consistency::Session) {
            vector.join(&self.read);
        }
        vector
    }

    pub(crate) fn remember_version(
        &mut self,
        table: &'static str,
        key: Key,
        context: VersionVector,
    ) {
        self.seen = Some((table, key, context));
    }

    /// Moves to a random region with a new session, because the current region no longer serves.
    pub(crate) fn reset_session(&mut self, env: &mut WorldEnv) {
        self.region = env.any_region();
        (self.session, self.written, self.read) = Default::default();
    }

    /// Generates the next request.
    pub(crate) fn next(&mut self, env: &mut WorldEnv) -> Request {
        if env.random.one_in(env.plan.moves_one_in) {
            self.region = env.any_region();
        }
        let WorldEnv { plan, random, .. } = env;
        let consistency = match random.below(5) {
            0 => Consistency::Eventual,
            1 => Consistency::ReadYourWrites,
            2 => Consistency::MonotonicReads,
            _ => Consistency::Session,
        };
        let kind = self.random_kind(plan, random);
        self.request(PendingRequest { number: 0, kind, consistency, retries: 0 })
    }

    /// Retries the unanswered request. Returns `None` if that could apply it twice, or after three retries.
    pub(crate) fn retry(&mut self, env: &mut WorldEnv) -> Option<Request> {
        let pending = self.pending.take()?;
        let may_retry = match &pending.kind {
            ClientOperation::Read { .. } | ClientOperation::ClusterCommand(_) => true,
            ClientOperation::Write { named, .. } => named.is_some(),
            ClientOperation::Settle { .. } | ClientOperation::Task(_) => false,
        };
        if !may_retry || pending.retries >= 3 {
            return None;
        }
        if env.random.one_in(3) {
            self.region = env.any_region();
        }
        Some(self.request(PendingRequest { retries: pending.retries + 1, ..pending }))
    }

    pub(crate) fn request(&mut self, pending: PendingRequest) -> Request {
        self.numbers += 1;
        let pending = PendingRequest { number: self.numbers, ..pending };
        let request = Request {
            client: self.index,
            number: self.numbers,
            session: self.session.clone(),
            consistency: pending.consistency,
            wait_ms: 1_000,
            kind: pending.kind.clone(),
        };
        self.pending = Some(pending);
        request
    }

    fn random_kind(&mut self, plan: &WorldPlan, random: &mut Random) -> ClientOperation {
        let of_table @ (table, _, resolver) = random.pick(TABLES);
        // An immutable item takes only one write, so use more keys.
        let spread = if resolver == ResolverKind::FirstWriteWins { 20 } else { 1 };
        let key = short_key(&format!("k{}", random.below(plan.keys * spread)));
        if random.one_in(3) {
            return ClientOperation::Read { table, key };
        }
        if random.one_in(20) {
            let verdict = match random.below(3) {
                0 => SettleAction::Restore,
                1 => SettleAction::Dismiss,
                _ => SettleAction::Undo,
            };
            return ClientOperation::Settle { table, key, verdict };
        }
        let writes = if random.one_in(10) {
            // These keys are their own, because a recorded history holds only operations on one item.
            let keys = (0..2 + random.below(2)).map(|nth| short_key(&format!("m{nth}")));
            keys.map(|key| self.write(random.pick(TABLES), key, random)).collect()
        } else {
            vec![self.write(of_table, key, random)]
        };
        let returns = if random.one_in(8) { Returns::Version } else { Returns::Value };
        let named = random.one_in(3).then(|| self.idempotency_key());
        ClientOperation::Write { writes, returns, named, is_global: false }
    }

    fn write(
        &mut self,
        (table, data_type, resolver): (&str, DataType, ResolverKind),
        key: Key,
        random: &mut Random,
    ) -> ItemWrite {
        self.values += 1;
        let operation = self.operation(data_type, resolver, random);
        let condition = match random.below(12) {
            0 => Some(Condition::Absent),
            1 => Some(Condition::Present),
            2 | 3 => self.seen.clone().and_then(|(of, item, version)| {
                (of == table && item == key).then(|| Condition::version(version))
            }),
            _ => None,
        };
        ItemWrite {
            table: table.to_owned(),
            key,
            operation,
            condition,
            ttl: tombolo_replication::request::Ttl::Unnamed,
        }
    }

    fn idempotency_key(&self) -> IdempotentRequest {
        let mut name = [0; 16];
        name[..8].copy_from_slice(&(self.index as u64).to_le_bytes());
        name[8..].copy_from_slice(&self.values.to_le_bytes());
        IdempotentRequest { key: IdempotencyKeyHash(name), hash: RequestHash(name) }
    }

    fn operation(
        &mut self,
        data_type: DataType,
        resolver: ResolverKind,
        random: &mut Random,
    ) -> Operation {
        if random.one_in(8) && resolver != ResolverKind::FirstWriteWins {
            return Operation::Delete;
        }
        let json = |text: &str| JsonText::from_checked(text);
        let mut some = || {
            let picked = ELEMENTS.iter().filter(|_| random.one_in(2));
            picked.map(|text| Element::from_checked(text)).collect::<Vec<_>>()
        };
        match data_type {
            DataType::Set => {
                let added = some();
                let removed = some();
                if random.one_in(5) {
                    let texts: Vec<_> =
                        added.iter().map(|e| e.text().as_str().to_owned()).collect();
                    return Operation::Put(json(&format!("[{}]", texts.join(","))));
                }
                let removed = removed.into_iter().filter(|e| !added.contains(e)).collect();
                Operation::Elements { added, removed }
            }
            DataType::Counter => {
                let by = i64::try_from(random.below(100)).unwrap_or(1) - 30;
                Operation::Increment(if by == 0 { 1 } else { by })
            }
            DataType::Flag if random.one_in(4) => {
                Operation::Put(json(if random.one_in(2) { "true" } else { "false" }))
            }
            DataType::Flag => Operation::Switch(random.one_in(2)),
            DataType::Register if resolver.ranks_values() => {
                let number =
                    random.below(1_000) * 1_000_000 + self.values * 100 + self.index as u64;
                Operation::Put(json(&number.to_string()))
            }
            DataType::Document
            | DataType::Revisions
            | DataType::Redis
            | DataType::Text
            | DataType::BoundedCounter => {
                unreachable!("only the application writes these types")
            }
            DataType::Register => {
                Operation::Put(json(&format!("\"c{}-{}\"", self.index, self.values)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_have_every_type_under_every_resolver() {
        // The oracle has no model of documents, Redis keys, floors or functions. The application's worlds check them.
        for data_type in DataType::ALL.into_iter().filter(|it| {
            *it != DataType::Document && !it.is_redis() && !it.has_floor() && !it.is_synced()
        }) {
            for resolver in
                ResolverKind::for_type(data_type).iter().filter(|it| **it != ResolverKind::Custom)
            {
                let is_it = |table: &(_, _, _)| (table.1, table.2) == (data_type, *resolver);
                assert!(TABLES.iter().any(is_it), "{data_type} under {resolver}");
            }
        }
    }
}
