//! A device may read half of the feed in one region, and the rest in another. Regions journal changes in different
//! orders and release old ones, so its place cannot be an offset.
//!
//! A *sequence* holds in every region. It is a version vector, the *base*: the client has received each document with at
//! least the changes within it. A *pass* raises the base to a target, by listing the documents that changed between
//! the two. A sequence inside a pass also has a cursor.
//!
//! This module does no I/O, and never waits for a peer. A region that is behind lowers the target, and a later pass
//! lists the rest. So a client that alternates between regions which are cut off from each other may repeat rows until
//! they meet. Like a session token, a sequence shows how many changes each region has written, in all tables.

mod step;
#[cfg(test)]
mod tests;
mod text;

use tombolo_causality::VersionVector;
use tombolo_replication::Key;

pub(crate) use self::step::{DocumentHead, DocumentSource, FeedStep, JournalPart, STEP_ENTRIES};
pub(crate) use self::text::{SequenceCodec, fuzz};

/// A client's place in the feed. The default precedes all documents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sequence {
    base: VersionVector,
    pass: Option<FeedPass>,
    /// True if a region with quarantined changes has issued it. Its vectors may then promise too much.
    is_doubtful: bool,
}

/// The documents up to the cursor have reached the client with at least the changes within `target`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct FeedPass {
    target: VersionVector,
    /// True if the journal names the documents. Otherwise a scan finds them.
    is_from_journal: bool,
    order: Order,
    cursor: Option<PassPosition>,
    /// The number of documents up to the cursor. It only serves to report progress.
    passed: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Order {
    /// By key, which is the same in every region.
    Key,
    /// By last update. A region that lacks a change of `seen` may sort an unlisted document before the cursor.
    Update { seen: VersionVector },
}

/// A document's place in the order of a pass.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PassPosition {
    /// The time of its last update, or 0 in key order.
    rank: u64,
    pub(crate) key: Key,
}

impl PassPosition {
    fn by_key(key: Key) -> Self {
        Self { rank: 0, key }
    }
}

impl Sequence {
    /// Returns the sequence after all changes of `vector`.
    pub(crate) fn at(vector: VersionVector) -> Self {
        Self { base: vector, ..Self::default() }
    }

    /// Returns the sequence after `place` in the update order of all documents.
    pub(crate) fn after_update(
        place: PassPosition,
        target: VersionVector,
        seen: VersionVector,
    ) -> Self {
        let order = Order::Update { seen };
        let cursor = Some(place);
        let pass = FeedPass { target, is_from_journal: false, order, cursor, passed: 0 };
        Self { pass: Some(pass), ..Self::default() }
    }

    /// Returns the changes that any of its vectors names.
    pub(crate) fn named(&self) -> VersionVector {
        let mut named = self.base.clone();
        if let Some(pass) = &self.pass {
            named.join(&pass.target);
            if let Order::Update { seen } = &pass.order {
                named.join(seen);
            }
        }
        named
    }

    /// Returns true if the client has received all changes of `vector`.
    pub(crate) fn covers(&self, vector: &VersionVector) -> bool {
        self.pass.is_none() && self.base.descends(vector)
    }

    /// Skips the changes of `vector`. Those that the sequence lacks must not concern the client's documents.
    pub(crate) fn skip(&mut self, vector: &VersionVector) {
        self.base.join(vector);
    }

    /// Forgets that the client has received the changes outside `vector`, so that their documents are listed again.
    pub(crate) fn take_back(&mut self, vector: &VersionVector) {
        self.base.meet(vector);
    }

    /// Returns true if it costs little to read again from here to `later`.
    ///
    /// A client that got no row keeps such a sequence. Otherwise it would write a checkpoint, which is a change
    /// and so gives it a new sequence, without end.
    pub(crate) fn is_near(&self, later: &Self) -> bool {
        self.pass.is_none()
            && !self.base.is_empty()
            && self.is_doubtful == later.is_doubtful
            && self.backlog(&later.base) < STEP_ENTRIES as u64
    }

    /// Returns true if the client has completed no pass.
    pub(crate) fn is_first(&self) -> bool {
        self.base.is_empty()
    }

    /// Counts the changes of `vector` outside the base, in all tables.
    pub(crate) fn backlog(&self, vector: &VersionVector) -> u64 {
        let gaps = vector.iter().map(|(replica, seq)| seq.saturating_sub(self.base.get(&replica)));
        gaps.fold(0, u64::saturating_add)
    }
}
