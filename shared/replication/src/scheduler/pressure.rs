//! The scheduler reads no storage. The leader hands it these facts with each call.

/// If one pinned item fills the cache alone, the other pinned items may still use the cache's size divided by this.
const BESIDE_LARGEST_DIVISOR: usize = 8;

/// The state of the leader and of its storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pressure {
    /// The messages that the leader takes.
    pub status: LeaderStatus,
    /// The lag of the state file.
    pub backlog: Backlog,
    /// True while the disk lacks space or file descriptors.
    pub is_disk_short: bool,
    /// The large items that the layers keep in the cache.
    pub pinned: PinnedBytes,
    /// The bound of the cache of large items.
    pub cache_bytes_max: usize,
}

/// The messages that the leader takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderStatus {
    /// It takes all, as far as it has room.
    Open,
    /// It refuses clients' writes for a lasting cause, such as a full disk or a state transfer.
    RefusingWrites,
    /// It has failed or is stopping, and refuses each message without a read.
    Ending,
}

/// The lag of the state file behind the overlay's layers. Each level delays one more [`WriteClass`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Backlog {
    /// The active layer can be sealed at once.
    None,
    /// The sealed layers have their full number or size.
    Low,
    /// The active layer has also grown well beyond its size.
    High,
    /// The active layer has reached its bound.
    Full,
}

/// Backpressure delays large writes first and small ones last, so that those keep the rest of the room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteClass {
    /// A write that takes turns, or a client's write to a large item.
    Large,
    /// The next changes or states of a peer. They also wait while the disk is short, since none may be refused.
    Remote,
    /// Any other write of a client.
    Small,
}

impl WriteClass {
    pub(super) const ALL: [Self; 3] = [Self::Large, Self::Remote, Self::Small];
}

impl Pressure {
    /// True if a write of `class` need not wait for the layers.
    pub fn has_room_for(&self, class: WriteClass) -> bool {
        match class {
            WriteClass::Large => self.backlog < Backlog::Low,
            WriteClass::Remote => self.backlog < Backlog::High && !self.is_disk_short,
            WriteClass::Small => self.backlog < Backlog::Full,
        }
    }

    /// True if the cache holds the layers' large items together with `more`, or if `more` would be alone.
    pub(super) fn has_room_to_pin(&self, more: PinnedBytes) -> bool {
        self.pinned.is_empty() || self.pinned.and(more).fits(self.cache_bytes_max)
    }
}

/// The memory of several large items.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PinnedBytes {
    /// The memory of all.
    pub total: usize,
    /// The memory of the largest one.
    pub largest: usize,
}

impl PinnedBytes {
    /// Returns the memory of one item.
    pub fn of(bytes: usize) -> Self {
        Self { total: bytes, largest: bytes }
    }

    /// Adds other items.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self { total: self.total + other.total, largest: self.largest.max(other.largest) }
    }

    /// Changes the memory of one item.
    pub fn resize(&mut self, before: usize, after: usize) {
        self.total = self.total - before + after;
        self.largest = self.largest.max(after);
    }

    /// Returns true if there is no item.
    pub fn is_empty(self) -> bool {
        self.total == 0
    }

    /// True if a cache of this size holds the items together. One item alone always fits, because no wait could help it.
    pub fn fits(self, cache_bytes: usize) -> bool {
        self.total <= cache_bytes
            || self.total.saturating_sub(self.largest) <= cache_bytes / BESIDE_LARGEST_DIVISOR
    }
}
