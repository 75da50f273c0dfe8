//! A client may be one change behind, or a million, and the journal may no longer have them.
//!
//! A *step* finds the next documents after a sequence, with a bounded number of reads. It takes their keys from the
//! journal if that is cheaper, and otherwise scans the table. The journal has the changes of all users, so a scan
//! bounds the cost by the client's own documents. An index of each key prefix's last change would spare the scan, but
//! would cost every write.
//!
//! A document is never put off because it changes again later: the client's next region may have only the first change.
//!
//! Only the journal names a document that was repaired after damage. A scan leaves it out if its version is within the
//! base.

use std::collections::BTreeSet;

use tombolo_causality::{Dot, VersionVector};
use tombolo_replication::Key;

use super::{FeedPass, Order, PassPosition, Sequence};

/// The entries in one read of the journal or the table. A pass with at most so many documents is in update order,
/// which users of CouchDB expect. A larger pass is in key order, which all regions share.
pub(crate) const STEP_ENTRIES: usize = 256;

/// The reads of the journal in which a step must find its pass again. After them it scans the table.
const RESUMING_READS: usize = 8;

/// A step takes at least this fraction of a read's entries, and from the journal at most this multiple.
const STEP_SIZE_FACTOR: usize = 4;

/// One region's view of the documents that a client may read.
pub(crate) trait DocumentSource {
    type Error;

    /// The entries in one read.
    const ENTRIES: usize = STEP_ENTRIES;

    /// Returns the changes that the view has.
    fn vector(&self) -> &VersionVector;

    /// Returns true if some of those changes are quarantined, so that documents may lack them.
    fn has_quarantine(&self) -> bool;

    /// Estimates the number of documents.
    fn size(&self) -> Option<u64>;

    /// Reads the next changes outside `since`, up to `goal`. Returns `None` if the journal lacks one, or if a
    /// scan is cheaper.
    fn journal(
        &self,
        since: &VersionVector,
        goal: &VersionVector,
    ) -> Result<Option<JournalPart>, Self::Error>;

    /// Returns the next `count` documents in key order, or all that are left.
    fn scan(&self, after: Option<&Key>, count: usize) -> Result<Vec<DocumentHead>, Self::Error>;

    fn get(&self, key: &Key) -> Result<Option<DocumentHead>, Self::Error>;
}

/// Consecutive changes of a journal.
pub(crate) struct JournalPart {
    pub(crate) touched: Vec<(Dot, Key)>,
    /// The position after these changes.
    pub(crate) next: VersionVector,
}

/// A document without its revisions.
#[derive(Clone, Debug)]
pub(crate) struct DocumentHead {
    pub(crate) key: Key,
    /// The changes that have touched it.
    pub(crate) context: VersionVector,
    /// The time of its last update. Equal contexts have equal stamps.
    pub(crate) stamp: u64,
    pub(crate) is_deleted: bool,
}

/// The next documents of a pass.
#[derive(Debug)]
pub(crate) struct FeedStep {
    heads: std::vec::IntoIter<DocumentHead>,
    /// The sequence before `heads`.
    at: Sequence,
    /// The sequence after `heads`, and after the unchanged documents that follow.
    end: Sequence,
}

/// The documents that a step has read.
struct FoundHeads {
    heads: Vec<DocumentHead>,
    /// The last key that was read, if the pass has more.
    unfinished: Option<Key>,
}

impl DocumentHead {
    /// Returns its place in update order. A change outside `target` moves it to the end, so it never moves back.
    pub(crate) fn place_by_update(&self, target: &VersionVector) -> PassPosition {
        let rank = if target.descends(&self.context) { self.stamp } else { u64::MAX };
        PassPosition { rank, key: self.key.clone() }
    }
}

impl Sequence {
    /// Finds the next documents on the way to `goal`, a vector that the source's region has had.
    /// `wanted` is the number that the caller expects to use.
    pub(crate) fn step<S: DocumentSource>(
        mut self,
        source: &S,
        goal: &VersionVector,
        wanted: usize,
    ) -> Result<FeedStep, S::Error> {
        if self.is_doubtful && !source.has_quarantine() {
            // The client may lack a change that was quarantined, so it starts again.
            self = Self::default();
        }
        self.is_doubtful = source.has_quarantine();
        let (mut pass, keys) = match self.pass.take() {
            Some(pass) => self.resume(pass, source, goal)?,
            None if self.base.descends(goal) => return Ok(FeedStep::empty(self)),
            None => self.begin(source, goal)?,
        };
        pass.is_from_journal = keys.is_some();
        // Each step decodes a bulk write in the journal anew, so such steps are larger.
        let most = if pass.is_from_journal { STEP_SIZE_FACTOR * S::ENTRIES } else { S::ENTRIES };
        let count = wanted.clamp(S::ENTRIES.div_ceil(STEP_SIZE_FACTOR), most);
        let FoundHeads { mut heads, unfinished } = match keys {
            Some(keys) => pass.look_up(source, keys, count)?,
            None => pass.scan(source, count)?,
        };
        // The journal also names repaired documents, whose contexts may be old.
        heads.retain(|head| pass.is_from_journal || !self.base.descends(&head.context));
        pass.arrange(&mut heads);
        let mut end = self.clone();
        match unfinished {
            Some(key) => {
                let passed = pass.passed.saturating_add(count as u64);
                end.pass = Some(FeedPass {
                    cursor: Some(PassPosition::by_key(key)),
                    passed,
                    ..pass.clone()
                });
            }
            None => end.base.join(&pass.target),
        }
        Ok(FeedStep { heads: heads.into_iter(), at: Self { pass: Some(pass), ..self }, end })
    }

    /// Begins a pass. Returns its keys too if the journal has them, and is shorter than the table.
    fn begin<S: DocumentSource>(
        &self,
        source: &S,
        goal: &VersionVector,
    ) -> Result<(FeedPass, Option<BTreeSet<Key>>), S::Error> {
        let is_table_shorter =
            source.size().is_some_and(|size| size.max(S::ENTRIES as u64) < self.backlog(goal));
        let mut target = goal.clone();
        let mut keys = None;
        if !self.is_first()
            && !is_table_shorter
            && let Some(part) = source.journal(&self.base, goal)?
        {
            target.meet(&part.next);
            keys = Some(part.touched.into_iter().map(|(_, key)| key).collect());
        }
        let order = Order::Update { seen: VersionVector::new() };
        Ok((
            FeedPass { target, is_from_journal: keys.is_some(), order, cursor: None, passed: 0 },
            keys,
        ))
    }

    /// Adapts a pass to this region. Returns its keys too if the journal has them.
    fn resume<S: DocumentSource>(
        &self,
        mut pass: FeedPass,
        source: &S,
        goal: &VersionVector,
    ) -> Result<(FeedPass, Option<BTreeSet<Key>>), S::Error> {
        // The rest of the pass comes from this region, so it can promise no more than this region has.
        pass.target.meet(goal);
        if let Order::Update { seen } = &pass.order
            && !source.vector().descends(seen)
        {
            pass.restart_by_key();
        }
        if !pass.is_from_journal {
            return Ok((pass, None));
        }
        let keys = self.journal_keys(&pass.target, source, goal)?;
        Ok((pass, keys))
    }

    /// Returns the keys that changed between the base and `target`, if a few reads of the journal find them all.
    fn journal_keys<S: DocumentSource>(
        &self,
        target: &VersionVector,
        source: &S,
        goal: &VersionVector,
    ) -> Result<Option<BTreeSet<Key>>, S::Error> {
        let mut position = self.base.clone();
        let mut keys = BTreeSet::new();
        for _ in 0..RESUMING_READS {
            let Some(JournalPart { touched, next }) = source.journal(&position, goal)? else {
                break;
            };
            let within = touched.into_iter().filter(|(dot, _)| target.contains(dot));
            keys.extend(within.map(|(_, key)| key));
            if next.descends(target) {
                return Ok(Some(keys));
            }
            position = next;
        }
        Ok(None)
    }
}

impl FeedPass {
    fn restart_by_key(&mut self) {
        self.order = Order::Key;
        self.cursor = None;
        self.passed = 0;
    }

    /// Reads the documents of `keys`: all of them in update order, or else the next `count`.
    fn look_up<S: DocumentSource>(
        &mut self,
        source: &S,
        mut keys: BTreeSet<Key>,
        count: usize,
    ) -> Result<FoundHeads, S::Error> {
        if self.order != Order::Key && keys.len() > S::ENTRIES {
            self.restart_by_key();
        }
        let mut unfinished = None;
        if self.order == Order::Key {
            if let Some(cursor) = &self.cursor {
                keys.retain(|key| *key > cursor.key);
            }
            if keys.len() > count {
                keys = keys.into_iter().take(count).collect();
                unfinished = keys.last().cloned();
            }
        }
        let heads = keys.iter().filter_map(|key| source.get(key).transpose());
        Ok(FoundHeads { heads: heads.collect::<Result<_, _>>()?, unfinished })
    }

    /// Scans the table: all of it in update order, or else the next `count` documents.
    fn scan<S: DocumentSource>(
        &mut self,
        source: &S,
        count: usize,
    ) -> Result<FoundHeads, S::Error> {
        let mut heads = if self.order == Order::Key {
            source.scan(self.cursor.as_ref().map(|cursor| &cursor.key), count + 1)?
        } else {
            let heads = source.scan(None, S::ENTRIES + 1)?;
            if heads.len() <= S::ENTRIES {
                return Ok(FoundHeads { heads, unfinished: None });
            }
            self.restart_by_key();
            heads
        };
        if heads.len() <= count {
            return Ok(FoundHeads { heads, unfinished: None });
        }
        heads.truncate(count);
        let unfinished = heads.last().map(|head| head.key.clone());
        Ok(FoundHeads { heads, unfinished })
    }

    /// Sorts `heads`, and removes those up to the cursor.
    fn arrange(&mut self, heads: &mut Vec<DocumentHead>) {
        if let Order::Update { seen } = &mut self.order {
            for head in &*heads {
                seen.join(&head.context);
            }
            if let Some(cursor) = &self.cursor {
                heads.retain(|head| self.place(head) > *cursor);
            }
            heads.sort_by_cached_key(|head| self.place(head));
        }
    }

    fn place(&self, head: &DocumentHead) -> PassPosition {
        match self.order {
            Order::Key => PassPosition::by_key(head.key.clone()),
            Order::Update { .. } => head.place_by_update(&self.target),
        }
    }
}

impl FeedStep {
    /// Returns the next document, without passing it.
    pub(crate) fn peek(&self) -> Option<&DocumentHead> {
        self.heads.as_slice().first()
    }

    /// Returns the step that has ended at `sequence`.
    pub(crate) fn empty(sequence: Sequence) -> Self {
        Self { heads: Vec::new().into_iter(), at: sequence.clone(), end: sequence }
    }

    /// Returns the sequence after the documents that were taken.
    pub(crate) fn sequence(&self) -> &Sequence {
        if self.heads.len() == 0 { &self.end } else { &self.at }
    }

    /// Estimates how many of `size` documents are left before `goal`. It is 0 only if none is.
    pub(crate) fn pending(&self, goal: &VersionVector, size: Option<u64>) -> u64 {
        let in_step = self.heads.len() as u64;
        if self.end.covers(goal) {
            return in_step;
        }
        let later = match (&self.end.pass, size) {
            (Some(pass), Some(size)) if !pass.is_from_journal => size.saturating_sub(pass.passed),
            _ => self.end.backlog(goal),
        };
        in_step + later.max(1)
    }
}

impl Iterator for FeedStep {
    type Item = DocumentHead;

    fn next(&mut self) -> Option<DocumentHead> {
        let head = self.heads.next()?;
        let pass = self.at.pass.as_mut()?;
        pass.cursor = Some(pass.place(&head));
        pass.passed = pass.passed.saturating_add(1);
        Some(head)
    }
}
