//! A registry for each space would cost every node a commit and ten reads a second, for each of them.
//!
//! So only `default` has one, and the spaces of a process meet it here. They leave their candidacies for its next
//! announcement, and get their part of the other nodes' entries. Those stay while `default`'s database is away.

pub(crate) mod candidacy;

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;
use tombolo_replication::space::placement::{NodeLeases, Placement, Standing};
use tombolo_replication::space::{CopyReport, CopyStatus, SpaceId};
use tombolo_settings::Settings;
use tombolo_storage::database::DatabaseError;
use tombolo_storage::{NodeEntry, NodeSpaces};

use self::candidacy::{Candidacy, LeaseKey, settling_time};
use crate::status::spaces::KnownSpaces;

/// A follower pins up to two connections. A node follows one space for each so many in its pool.
const CONNECTIONS_PER_FOLLOWER: usize = 10;

/// The other nodes, as one space knows them.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct KnownNodes {
    /// The id in the lease, or 0.
    pub(crate) holder: u64,
    pub(crate) nodes: Vec<Arc<NodeEntry>>,
    pub(crate) outage: Option<DatabaseError>,
}

impl KnownNodes {
    pub(crate) fn next(&self, holder: u64, others: Vec<NodeEntry>) -> Self {
        let mut next =
            Self { holder, nodes: others.into_iter().map(Arc::new).collect(), outage: None };
        if holder == self.holder && next.holder().is_none() {
            // A holder whose announcements are late can still answer.
            next.nodes.extend(self.holder().cloned());
        }
        next
    }

    pub(crate) fn holder(&self) -> Option<&Arc<NodeEntry>> {
        self.nodes.iter().find(|node| node.id == self.holder)
    }
}

/// The nodes of the region, as all spaces of one process know them.
#[derive(Debug)]
pub(crate) struct Roster {
    /// A relayed connection may carry requests for several spaces, so they share the key.
    pub(crate) relay_key: OnceLock<u64>,
    /// Asks for a look at the registry.
    pub(crate) changed: Notify,
    /// A permit for each space whose journal this node may follow.
    pub(crate) followers: Semaphore,
    settling_time: Duration,
    state: Mutex<RosterState>,
}

#[derive(Debug, Default)]
struct RosterState {
    candidacies: BTreeMap<LeaseKey, Candidacy>,
    own: NodeEntry,
    others: Vec<Arc<NodeEntry>>,
    /// The id in the lease of `default`.
    default_holder: u64,
    /// The time since which every look at the registry has succeeded.
    up_since: Option<Instant>,
}

impl Roster {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            relay_key: OnceLock::new(),
            changed: Notify::new(),
            followers: Semaphore::new(settings.storage.connections_max / CONNECTIONS_PER_FOLLOWER),
            settling_time: settling_time(settings),
            state: Mutex::default(),
        }
    }

    /// Changes the candidacy of the space that runs on `settings`. Returns `None` for `default`.
    pub(crate) fn change<T>(
        &self,
        settings: &Settings,
        change: impl FnOnce(&mut Candidacy) -> T,
    ) -> Option<T> {
        let key = LeaseKey::of(settings)?;
        let RosterState { candidacies, others, .. } = &mut *self.state.lock();
        let candidacy = candidacies.entry(key).or_insert_with(|| Candidacy::new(key, settings));
        let before = (candidacy.announced(), candidacy.holder);
        let result = change(candidacy);
        if before != (candidacy.announced(), candidacy.holder) {
            candidacy.publish(others);
            self.changed.notify_one();
        }
        Some(result)
    }

    /// Adds the spaces to this node's entry.
    pub(crate) fn complete(&self, own: NodeEntry, spaces: &KnownSpaces) -> NodeEntry {
        let state = &mut *self.state.lock();
        let is_dropped =
            |id| spaces.list.iter().any(|list| list.get(id).is_some_and(|space| space.is_dropped));
        state.candidacies.retain(|key, candidacy| {
            candidacy.check_lease(&state.others);
            candidacy.own.standing != Standing::Absent || !is_dropped(key.space)
        });
        let spaces = NodeSpaces {
            is_settled: state.up_since.is_some_and(|since| since.elapsed() >= self.settling_time),
            leases: state.candidacies.values().map(Candidacy::announced).collect(),
            reports: spaces.own.values().map(Into::into).collect(),
        };
        state.own = NodeEntry { spaces: Some(spaces), ..own };
        state.own.clone()
    }

    /// Takes the other nodes' entries, and returns their reports.
    pub(crate) fn learn(
        &self,
        default_holder: u64,
        others: Vec<Arc<NodeEntry>>,
    ) -> BTreeMap<String, Vec<CopyReport>> {
        let mut state = self.state.lock();
        state.up_since.get_or_insert_with(Instant::now);
        state.default_holder = default_holder;
        if state.others != others {
            for candidacy in state.candidacies.values() {
                candidacy.publish(&others);
            }
            state.others = others;
        }
        state.reports()
    }

    /// Returns this node's name, once it has announced itself.
    pub(crate) fn own_name(&self) -> Option<String> {
        let own = &self.state.lock().own;
        own.spaces.is_some().then(|| own.name.clone())
    }

    /// Returns the name of the node that holds the lease of `default`.
    pub(crate) fn default_holder(&self) -> Option<String> {
        let state = self.state.lock();
        let mut nodes = state.others.iter().map(Arc::as_ref).chain([&state.own]);
        let holder = nodes.find(|node| node.id != 0 && node.id == state.default_holder)?;
        Some(holder.name.clone())
    }

    /// Notes a failed look at the registry.
    pub(crate) fn interrupt(&self) {
        self.state.lock().up_since = None;
    }

    /// Returns true if the last look at the registry has succeeded.
    pub(crate) fn is_current(&self) -> bool {
        self.state.lock().up_since.is_some()
    }

    /// Returns the placement of `spaces`, and this node's position. It omits the node that has the id `dead` in a lease.
    pub(crate) fn placement(&self, spaces: &[SpaceId], dead: Option<u64>) -> (Placement, usize) {
        let state = self.state.lock();
        let own = NodeSpaces {
            leases: state.candidacies.values().map(Candidacy::announced).collect(),
            ..state.own.spaces.clone().unwrap_or_default()
        };
        let mut nodes: Vec<_> =
            state.others.iter().filter_map(|node| Some((&**node, node.spaces.as_ref()?))).collect();
        nodes.retain(|(_, part)| part.leases.iter().all(|lease| Some(lease.id) != dead));
        nodes.sort_by_key(|(node, _)| order(node));
        let position = nodes.partition_point(|(node, _)| order(node) < order(&state.own));
        nodes.insert(position, (&state.own, &own));
        let nodes = nodes.into_iter().map(|(node, part)| NodeLeases {
            holds_default: node.id == state.default_holder,
            is_settled: part.is_settled,
            standings: spaces.iter().map(|space| standing(part, *space)).collect(),
        });
        (Placement(nodes.collect()), position)
    }
}

impl RosterState {
    fn reports(&self) -> BTreeMap<String, Vec<CopyReport>> {
        let mut all = BTreeMap::new();
        for node in &self.others {
            let Some(part) = &node.spaces else { continue };
            let mut reports: Vec<_> = part.reports.iter().map(CopyReport::from).collect();
            for report in &mut reports {
                if report.status == CopyStatus::Serving && self.is_deposed(part, report.space) {
                    report.status = CopyStatus::Standby;
                }
            }
            let name = if all.contains_key(&node.name) {
                format!("{} at {}", node.name, node.api)
            } else {
                node.name.clone()
            };
            all.insert(name, reports);
        }
        all
    }

    /// The entry of a dead node outlasts its leases.
    fn is_deposed(&self, part: &NodeSpaces, space: SpaceId) -> bool {
        let holder = self
            .candidacies
            .iter()
            .filter(|(key, _)| key.space == space)
            .find_map(|(_, candidacy)| candidacy.holder);
        holder.is_some_and(|holder| part.leases.iter().all(|lease| lease.id != holder))
    }
}

fn order(node: &NodeEntry) -> (&str, &str) {
    (&node.name, &node.api)
}

/// A node that has yet to hear of a new space counts as a candidate, so that the space starts where it will stay.
fn standing(part: &NodeSpaces, space: SpaceId) -> Standing {
    if let Some(lease) = (LeaseKey { space, is_witness: false }).find(part) {
        return lease.standing;
    }
    let mut reports = part.reports.iter().map(CopyReport::from);
    match reports.find(|report| report.space == space).map(|report| report.status) {
        Some(CopyStatus::Failed(_)) => Standing::Absent,
        _ => Standing::Waiting,
    }
}
