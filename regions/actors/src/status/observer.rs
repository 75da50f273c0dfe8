//! An observer follows traced changes: written here, acknowledged by a peer, or applied here.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Instant;

use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_replication::SpanContext;

/// A traced change of another region that is durable and visible here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Applied {
    /// The change.
    pub change: Dot,
    /// The span in which it was written.
    pub written_in: SpanContext,
    /// The time at which the leader applied it, after its dependencies.
    pub taken: Instant,
    /// The time at which it became durable and visible.
    pub durable: Instant,
}

/// A traced change of this region that is durable and can be shipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Authored {
    /// The change.
    pub change: Dot,
    /// The span in which it was written.
    pub written_in: SpanContext,
    /// The time at which it became durable and visible.
    pub durable: Instant,
}

/// Receives the reports on the threads of the leader and the links, so it must return at once.
pub trait Observer: Send + Sync {
    /// A traced change of another region is durable here.
    fn applied(&self, applied: Applied);

    /// A traced change of this region is durable, and `peers` are to receive it.
    fn authored(&self, _authored: Authored, _peers: &[RegionId]) {}

    /// `peer` has acknowledged all changes in `vector`.
    fn acknowledged(&self, _peer: RegionId, _vector: &VersionVector) {}

    /// A group with this journal payload is durable and visible.
    fn committed(&self, _payload: &[u8]) {}
}

#[derive(Clone, Default)]
pub(crate) struct ObserverSlot(Arc<OnceLock<Weak<dyn Observer>>>);

impl core::fmt::Debug for ObserverSlot {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Observed").finish_non_exhaustive()
    }
}

impl ObserverSlot {
    /// Sets the observer, as a weak reference. Only the first call has an effect.
    pub(crate) fn set(&self, observer: &Arc<dyn Observer>) {
        self.0.get_or_init(|| Arc::downgrade(observer));
    }

    pub(crate) fn get(&self) -> Option<Arc<dyn Observer>> {
        self.0.get()?.upgrade()
    }
}
