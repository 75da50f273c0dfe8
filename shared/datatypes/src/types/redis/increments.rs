//! Two regions run `INCR` on one key at once, and both increments must count.
//!
//! So each replica keeps one running total of its increments to an element: its *share*.
//!
//! A `SET` or a removal replaces the shares that it has seen, and records their totals as *resets*. If a share has gone
//! on meanwhile, only its part beyond the reset counts. Every write passes on the resets of those that it replaces.

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId};

use super::{Amount, Bytes, ElementWrite, Kind};
use crate::{CellDelta, CellEntry, Content, Live, Path, Renaming};

/// A write to the increments of an element.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Increments {
    /// The author's share. Without one, the write is a tombstone.
    pub share: Option<Share>,
    /// The latest reset of each replica, ascending by replica.
    pub resets: Vec<Reset>,
}

/// One replica's running total.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share {
    /// The sequence of the change that began it, or 0 if this change does.
    pub start: u64,
    /// The sum of its increments.
    pub total: Amount,
    /// The replica's last increment.
    pub by: Amount,
}

/// The part of a share that no longer counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reset {
    /// The write of the share that was seen.
    pub share: Dot,
    /// The sequence of the change that began the share.
    pub start: u64,
    /// Its total then.
    pub total: Amount,
}

impl Share {
    /// Returns the part beyond `reset`.
    pub(super) fn beyond(&self, kind: Kind, reset: Option<&Reset>) -> Amount {
        reset.map_or(self.total, |reset| kind.difference(self.total, reset.total))
    }
}

impl CellEntry<ElementWrite> {
    pub(super) fn share(&self) -> Option<&Share> {
        self.value.increments()?.share.as_ref()
    }

    fn resets(&self) -> &[Reset] {
        self.value.increments().map_or(&[], |increments| &increments.resets)
    }

    /// Returns the reset of its whole share.
    fn to_reset(&self) -> Option<Reset> {
        let Share { start, total, .. } = *self.share()?;
        // A peer may send any start, and a reset must stay encodable.
        let start = if (1..self.dot.seq).contains(&start) { start } else { self.dot.seq };
        Some(Reset { share: self.dot, start, total })
    }
}

impl Live<ElementWrite> {
    /// Returns the latest reset of the share in `entry`.
    pub(super) fn reset_of(&self, entry: &CellEntry<ElementWrite>) -> Option<&Reset> {
        let own = entry.to_reset()?;
        let is_own =
            |reset: &&Reset| reset.share.replica == own.share.replica && reset.start == own.start;
        self.all().flat_map(CellEntry::resets).filter(is_own).max_by_key(|reset| reset.share.seq)
    }

    pub(super) fn has_shares(&self) -> bool {
        self.iter().any(|entry| entry.share().is_some())
    }

    /// Adds the shares to `base` in the order of their replicas. Returns `None` if it is no number.
    pub(super) fn added_to(&self, kind: Kind, base: Option<&Bytes>) -> Option<Amount> {
        let mut sum = base.map_or(Some(Amount::default()), |base| kind.amount_of(base))?;
        if let Some(only) = self.sole()
            && let Some(share) = only.share()
        {
            return Some(kind.sum(sum, share.beyond(kind, self.reset_of(only))));
        }
        for dot in self.dots(|write| !write.is_removal()) {
            let entry = self.find(&dot)?;
            sum = kind.sum(sum, entry.share()?.beyond(kind, self.reset_of(entry)));
        }
        Some(sum)
    }

    /// Returns the part of the sum that a score's double cannot show. An increment subtracts it, so that the stored
    /// score equals the one in its reply.
    pub(super) fn rounded_off(&self, kind: Kind, base: Option<&Bytes>) -> Amount {
        if kind != Kind::SortedSet {
            return Amount::default();
        }
        self.added_to(kind, base).unwrap_or_default().low()
    }

    /// Returns the write that resets all shares, and then adds `by`. There may be nothing to write.
    pub(super) fn reset(&self, by: Option<Amount>) -> Option<CellDelta<ElementWrite>> {
        let resets: Vec<_> = self.all().filter_map(CellEntry::to_reset).collect();
        let share = by.map(|by| Share { start: 0, total: by, by });
        if share.is_none() && resets.is_empty() {
            return None;
        }
        Some(self.replace(&|_| true, share, resets))
    }

    pub(super) fn increment(
        &self,
        kind: Kind,
        author: ReplicaId,
        by: Amount,
    ) -> CellDelta<ElementWrite> {
        let own =
            self.iter().rfind(|entry| entry.dot.replica == author).and_then(CellEntry::to_reset);
        let share = match own {
            Some(own) => Share { start: own.start, total: kind.sum(own.total, by), by },
            None => Share { start: 0, total: by, by },
        };
        // Other regions may have collected the tombstones.
        let replaces = |entry: &CellEntry<ElementWrite>| {
            entry.dot.replica == author || entry.share().is_none()
        };
        self.replace(&replaces, Some(share), Vec::new())
    }

    fn replace(
        &self,
        replaces: &dyn Fn(&CellEntry<ElementWrite>) -> bool,
        share: Option<Share>,
        mut resets: Vec<Reset>,
    ) -> CellDelta<ElementWrite> {
        for entry in self.all().filter(|entry| replaces(entry)) {
            resets.extend_from_slice(entry.resets());
        }
        let increments = Increments { share, resets: latest(resets) };
        CellDelta {
            replaced: self.dots_of(replaces),
            content: Some(ElementWrite::Increments(increments.into())),
        }
    }
}

/// Keeps the latest reset of each replica. Its earlier shares have ended.
fn latest(resets: Vec<Reset>) -> Vec<Reset> {
    let mut kept: Vec<Reset> = Vec::with_capacity(resets.len());
    for reset in resets {
        match kept.binary_search_by_key(&reset.share.replica, |other| other.share.replica) {
            Ok(at) if kept[at].share.seq < reset.share.seq => kept[at] = reset,
            Ok(_) => {}
            Err(at) => kept.insert(at, reset),
        }
    }
    kept
}

/// Renames a write after a fork. A share from before the fork stays with the other history, and the successor's share
/// begins at 0, with sequence 1. Returns `None` if the total at the fork is unknown.
pub(super) fn rename(
    path: &Path,
    touch: &mut CellDelta<ElementWrite>,
    author: ReplicaId,
    to: &dyn Renaming,
) -> Option<()> {
    let Some(ElementWrite::Increments(increments)) = &mut touch.content else { return Some(()) };
    let Increments { share, resets } = Arc::make_mut(increments);
    let kind = path.kind();
    let is_shared = |dot: Dot| to.dot(dot) == dot;
    if let Some(share) = share
        && share.start > 0
        && to.successor(author).is_some()
    {
        let start = Dot::new(author, share.start);
        share.start = if is_shared(start) {
            let before =
                touch.replaced.iter().position(|dot| dot.replica == author && is_shared(*dot));
            let total = kind.difference(share.total, share.by);
            let found = before.map(|at| Reset {
                share: touch.replaced.remove(at),
                start: start.seq,
                total,
            });
            share.total = share.beyond(kind, Some(&to.share_at_fork(path, author, found)?));
            1
        } else {
            to.dot(start).seq
        };
    }
    let mut renamed = Vec::new();
    for reset @ Reset { share, start, total } in resets.drain(..) {
        let start = Dot::new(share.replica, start);
        if is_shared(share) {
            to.share_at_fork(path, share.replica, Some(reset));
            renamed.push(reset);
        } else if !is_shared(start) {
            // The share from before the fork has ended only in this history, so its reset must stay.
            renamed.extend(to.share_at_fork(path, share.replica, None));
            renamed.push(Reset { share: to.dot(share), start: to.dot(start).seq, total });
        } else {
            let base = to.share_at_fork(path, share.replica, None)?;
            renamed.extend([
                base,
                Reset { share: to.dot(share), start: 1, total: kind.difference(total, base.total) },
            ]);
            touch.replaced.push(base.share);
        }
    }
    *resets = latest(renamed);
    Some(())
}
