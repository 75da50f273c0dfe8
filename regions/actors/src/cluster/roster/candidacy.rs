//! A candidacy is this node's part in the lease of one space. It outlives the space's failures, and remembers them.
//!
//! ```text
//!  absent ──▶ waiting, watching ──▶ starting ──▶ holding ── released ──▶ absent; it keeps the lease if that returns
//!                                      └────────────┴────── ended ─────▶ absent; it asks again as failed
//! ```

use core::time::Duration;
use std::sync::{Arc, Weak};

use tokio::time::Instant;
use tombolo_replication::space::SpaceId;
use tombolo_replication::space::placement::{MovePause, Standing};
use tombolo_settings::Settings;
use tombolo_storage::{Lease, NodeEntry, NodeSpaces, SpaceLease};

use super::KnownNodes;
use crate::host::watch;

/// A node gets leases that others hold once it has been up for this time, or for as many durations of a short lease.
const SETTLING_TIME: Duration = Duration::from_secs(30);
const SETTLING_DURATIONS: u32 = 15;

pub(crate) fn settling_time(settings: &Settings) -> Duration {
    SETTLING_TIME.min(SETTLING_DURATIONS * settings.storage.lease)
}

/// One lease of a region. A space's witness has its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LeaseKey {
    pub(crate) space: SpaceId,
    pub(crate) is_witness: bool,
}

impl LeaseKey {
    pub(crate) fn of(settings: &Settings) -> Option<Self> {
        Some(Self { space: settings.space?.id, is_witness: settings.is_witness() })
    }

    pub(crate) fn find(self, part: &NodeSpaces) -> Option<&SpaceLease> {
        part.leases
            .iter()
            .find(|lease| lease.space == self.space.0 && lease.is_witness == self.is_witness)
    }
}

#[derive(Debug)]
pub(crate) struct Candidacy {
    key: LeaseKey,
    pub(crate) own: SpaceLease,
    /// The id in the lease, or 0. It is `None` while this node does not look.
    pub(crate) holder: Option<u64>,
    pub(crate) known: watch::Sender<KnownNodes>,
    lease: Weak<Lease>,
    /// The pauses count from this time.
    created: Instant,
    after_failure: MovePause,
    /// A node that crashes on the space forgets that. So the node that has released it pauses too.
    after_release: MovePause,
    shortest_pause: Duration,
}

impl Candidacy {
    pub(crate) fn new(key: LeaseKey, settings: &Settings) -> Self {
        Self {
            key,
            own: SpaceLease {
                space: key.space.0,
                is_witness: key.is_witness,
                standing: Standing::Absent,
                ..SpaceLease::default()
            },
            holder: None,
            known: watch::Sender::default(),
            lease: Weak::new(),
            created: Instant::now(),
            after_failure: MovePause::default(),
            after_release: MovePause::default(),
            shortest_pause: settling_time(settings),
        }
    }

    pub(crate) fn announced(&self) -> SpaceLease {
        let now = self.created.elapsed();
        let standing = match self.own.standing {
            Standing::Watching | Standing::Waiting if self.after_failure.lasts(now) => {
                Standing::Failed
            }
            Standing::Holding if self.after_release.lasts(now) => Standing::Keeping,
            standing => standing,
        };
        SpaceLease { standing, ..self.own.clone() }
    }

    /// Notes a look at the lease, which has found `holder`.
    pub(crate) fn ask(&mut self, id: u64, standing: Standing, holder: Option<u64>) {
        self.withdraw();
        self.own.id = id;
        self.own.standing = standing;
        self.holder = standing.is_candidate().then(|| holder.unwrap_or(0));
    }

    pub(crate) fn take(&mut self, lease: &Arc<Lease>) {
        self.lease = Arc::downgrade(lease);
        self.own.standing = Standing::Starting;
        self.holder = Some(self.own.id);
    }

    pub(crate) fn set_serves_reads(&mut self, serves_reads: bool) {
        self.own.serves_reads = serves_reads;
        match self.own.standing {
            Standing::Starting if serves_reads => self.own.standing = Standing::Holding,
            Standing::Holding if !serves_reads => self.withdraw(),
            _ => {}
        }
    }

    /// Gives the lease up for a better node.
    pub(crate) fn release(&mut self) {
        self.after_release.begin(self.created.elapsed(), self.shortest_pause);
        self.own.standing = Standing::Absent;
    }

    /// Ends the candidacy. For a holder that counts as a failure.
    pub(crate) fn withdraw(&mut self) {
        if self.own.standing.is_holder() {
            self.after_failure.begin(self.created.elapsed(), self.shortest_pause);
        }
        self.own.standing = Standing::Absent;
        self.holder = None;
    }

    /// Notices a lease that has ended, as after a failed start.
    pub(crate) fn check_lease(&mut self, others: &[Arc<NodeEntry>]) {
        if self.own.standing.is_holder()
            && self.lease.upgrade().is_none_or(|lease| lease.has_ended())
        {
            self.withdraw();
            self.publish(others);
        }
    }

    /// Shows the space the entries of `others`, as if it had a registry of its own.
    pub(crate) fn publish(&self, others: &[Arc<NodeEntry>]) {
        let mut holder = self.holder;
        let mut nodes = Vec::new();
        for node in others {
            let Some(lease) = node.spaces.as_ref().and_then(|part| self.key.find(part)) else {
                continue;
            };
            if lease.standing.is_holder() {
                holder.get_or_insert(lease.id);
            }
            nodes.push(NodeEntry {
                id: lease.id,
                redis: lease.redis.clone(),
                sentinel: lease.sentinel.clone(),
                serves_reads: lease.serves_reads,
                spaces: None,
                ..NodeEntry::clone(node)
            });
        }
        self.known.send_if_modified(|known| {
            let next = known.next(holder.unwrap_or(0), nodes);
            core::mem::replace(known, next) != *known
        });
    }
}
