//! An ordered map is a B+ tree whose clones share their nodes. A change copies only the way to its entry.
//!
//! Sorted sets and lists need ranks, which `immutable-chunkmap` lacks. So each node counts the entries beneath it,
//! and finding the n-th entry or the rank of a key takes logarithmic time.

mod diff;
mod sharing;

use core::cmp::Ordering;
use core::fmt;
use core::mem::take;
use core::ops::Range;
use std::sync::Arc;

use crate::memory;

/// The most entries or children of a node.
const FANOUT: usize = 16;

/// A persistent map, or a set if it has no values.
#[derive(Clone)]
pub(crate) struct OrderedMap<K, V = ()>(Option<Arc<TreeNode<K, V>>>);

/// A node that is not empty.
#[derive(Clone)]
enum TreeNode<K, V> {
    Leaf(Vec<(K, V)>),
    /// The box keeps the leaves small.
    Branch(Box<Branch<K, V>>),
}

#[derive(Clone)]
struct Branch<K, V> {
    first: K,
    /// The first keys of all children but the first, so that a search reads only one child. Most changes leave them
    /// as they are, and the branch's copies then share them.
    separators: Arc<[K]>,
    len: usize,
    children: Vec<Arc<TreeNode<K, V>>>,
}

/// The result of setting or removing an entry beneath a node.
struct Replaced<V> {
    before: Option<V>,
    /// True if the node's first key may have changed.
    is_first: bool,
}

/// The entries of consecutive ranks.
pub(crate) struct Iter<'a, K, V> {
    root: Option<&'a TreeNode<K, V>>,
    ranks: Range<usize>,
    /// The rest of the leaf at each end.
    front: &'a [(K, V)],
    back: &'a [(K, V)],
}

impl<K: Ord + Clone, V: Clone> OrderedMap<K, V> {
    /// Takes linear time if the keys ascend.
    pub(crate) fn from_entries(entries: Vec<(K, V)>) -> Self {
        if !entries.is_sorted_by(|one, next| one.0 < next.0) {
            let mut map = Self::default();
            for (key, value) in entries {
                map.insert(key, value);
            }
            return map;
        }
        Self::from_sorted(entries)
    }

    /// Builds a map from entries whose keys ascend.
    pub(crate) fn from_sorted(entries: Vec<(K, V)>) -> Self {
        let mut level = TreeNode::level(entries, TreeNode::Leaf);
        while level.len() > 1 {
            level = TreeNode::level(level, TreeNode::branch);
        }
        Self(level.pop())
    }

    pub(crate) fn len(&self) -> usize {
        self.0.as_deref().map_or(0, TreeNode::len)
    }

    /// Estimates the memory of the nodes. They are half full after ascending insertions, and have no spare room.
    pub(crate) fn memory_bytes(&self) -> usize {
        let Some(len) = self.0.as_deref().map(TreeNode::len) else { return 0 };
        let nodes = len.div_ceil(FANOUT / 2 - 1);
        let node_bytes =
            memory::shared(size_of::<TreeNode<K, V>>()) + size_of::<usize>() + size_of::<K>();
        // The allocator rounds up by a sixteenth on average.
        nodes * node_bytes + len * size_of::<(K, V)>() * 17 / 16
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.get_by(|other| other.cmp(key)).map(|(_, value)| value)
    }

    /// Returns an entry without building its key. `order` compares another key with that one.
    pub(crate) fn get_by(&self, order: impl Fn(&K) -> Ordering) -> Option<&(K, V)> {
        let mut node = self.0.as_deref()?;
        loop {
            match node {
                TreeNode::Leaf(entries) => {
                    return entries.get(search(entries, |(key, _)| order(key)).ok()?);
                }
                TreeNode::Branch(branch) => node = &branch.children[branch.child_for(&order)],
            }
        }
    }

    /// Returns the first two entries that do not precede a key, as [`Self::get_by`] names it. It counts no ranks.
    pub(crate) fn two_from(&self, order: impl Fn(&K) -> Ordering) -> [Option<&(K, V)>; 2] {
        let Some(mut node) = self.0.as_deref() else { return [None; 2] };
        let mut following: Option<&Arc<TreeNode<K, V>>> = None;
        loop {
            match node {
                TreeNode::Leaf(entries) => {
                    let (Ok(at) | Err(at)) = search(entries, |(key, _)| order(key));
                    let beyond = |at: usize| following?.leaf(0).0.get(at - entries.len());
                    return [at, at + 1].map(|at| entries.get(at).or_else(|| beyond(at)));
                }
                TreeNode::Branch(branch) => {
                    let at = branch.child_for(&order);
                    following = branch.children.get(at + 1).or(following);
                    node = &branch.children[at];
                }
            }
        }
    }

    /// Counts the leading keys, for which `is_before` holds.
    pub(crate) fn rank(&self, is_before: &dyn Fn(&K) -> bool) -> usize {
        let mut next = self.0.as_ref();
        let mut rank = 0;
        while let Some(node) = next {
            match &**node {
                TreeNode::Leaf(entries) => {
                    return rank + entries.partition_point(|it| is_before(&it.0));
                }
                TreeNode::Branch(branch) => {
                    let Branch { separators, children, .. } = &**branch;
                    let at = separators.partition_point(is_before);
                    rank += children[..at].iter().map(|child| child.len()).sum::<usize>();
                    next = children.get(at);
                }
            }
        }
        rank
    }

    pub(crate) fn range(&self, ranks: Range<usize>) -> Iter<'_, K, V> {
        let ranks = ranks.start..ranks.end.min(self.len());
        Iter { root: self.0.as_deref(), ranks, front: &[], back: &[] }
    }

    pub(crate) fn iter(&self) -> Iter<'_, K, V> {
        self.range(0..usize::MAX)
    }

    /// Iterates without the leading keys, for which `is_before` holds.
    pub(crate) fn seek(&self, is_before: &dyn Fn(&K) -> bool) -> Iter<'_, K, V> {
        self.range(self.rank(is_before)..usize::MAX)
    }

    pub(crate) fn keys(&self) -> impl DoubleEndedIterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    /// Returns the value that it replaces.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let Some(root) = &mut self.0 else {
            self.0 = Some(Arc::new(TreeNode::Leaf(vec![(key, value)])));
            return None;
        };
        let node = Arc::make_mut(root);
        let before = node.put(key, Some(value)).before;
        if let Some(upper) = node.split() {
            *root = Arc::new(TreeNode::branch(vec![Arc::clone(root), upper]));
        }
        before
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let root = Arc::make_mut(self.0.as_mut()?);
        let before = root.put(key.clone(), None).before;
        match root {
            TreeNode::Leaf(entries) if entries.is_empty() => self.0 = None,
            TreeNode::Branch(branch) if branch.children.len() == 1 => {
                self.0 = branch.children.pop();
            }
            TreeNode::Leaf(_) | TreeNode::Branch(_) => {}
        }
        before
    }
}

impl<K: Ord + Clone> OrderedMap<K> {
    pub(crate) fn add(&mut self, key: K) {
        self.insert(key, ());
    }
}

/// Does `binary_search_by` with fewer comparisons. The standard one avoids branches, which suits cheaper keys.
fn search<T>(sorted: &[T], order: impl Fn(&T) -> Ordering) -> Result<usize, usize> {
    let mut start = 0;
    let mut end = sorted.len();
    while start < end {
        let middle = start + (end - start) / 2;
        let found = order(&sorted[middle]);
        if found.is_lt() {
            start = middle + 1;
        } else if found.is_gt() {
            end = middle;
        } else {
            return Ok(middle);
        }
    }
    Err(start)
}

fn put_entry<K: Ord, V>(entries: &mut Vec<(K, V)>, key: K, value: Option<V>) -> Replaced<V> {
    let place = search(entries, |(other, _)| other.cmp(&key));
    let before = match (place, value) {
        (Ok(at), Some(value)) => Some(core::mem::replace(&mut entries[at], (key, value)).1),
        (Ok(at), None) => {
            let (_, before) = entries.remove(at);
            if 2 * entries.len() < entries.capacity() && !entries.is_empty() {
                entries.shrink_to_fit();
            }
            Some(before)
        }
        (Err(at), Some(value)) => {
            entries.reserve_exact(1);
            entries.insert(at, (key, value));
            None
        }
        (Err(_), None) => None,
    };
    Replaced { before, is_first: matches!(place, Ok(0) | Err(0)) }
}

impl<K: Ord + Clone, V: Clone> TreeNode<K, V> {
    fn branch(children: Vec<Arc<Self>>) -> Self {
        Self::Branch(Box::new(Branch::new(children)))
    }

    /// Spreads `parts` evenly over as few nodes as hold them.
    fn level<T>(mut parts: Vec<T>, node: fn(Vec<T>) -> Self) -> Vec<Arc<Self>> {
        let total = parts.len();
        let mut nodes = Vec::new();
        let count = total.div_ceil(FANOUT);
        for nth in (0..count).rev() {
            nodes.push(Arc::new(node(parts.split_off(nth * total / count))));
        }
        nodes.reverse();
        nodes
    }

    fn first(&self) -> &K {
        match self {
            Self::Leaf(entries) => &entries[0].0,
            Self::Branch(branch) => &branch.first,
        }
    }

    fn len(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(branch) => branch.len,
        }
    }

    fn width(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Branch(branch) => branch.children.len(),
        }
    }

    /// Returns the leaf with the entry of `rank`, and the entry's place in it.
    fn leaf(&self, mut rank: usize) -> (&[(K, V)], usize) {
        match self {
            Self::Leaf(entries) => (entries, rank),
            Self::Branch(branch) => {
                let children = &branch.children;
                let mut at = 0;
                while rank >= children[at].len() {
                    rank -= children[at].len();
                    at += 1;
                }
                children[at].leaf(rank)
            }
        }
    }

    /// Sets or removes an entry. The caller rebalances this node.
    fn put(&mut self, key: K, value: Option<V>) -> Replaced<V> {
        match self {
            Self::Leaf(entries) => put_entry(entries, key, value),
            Self::Branch(branch) => branch.put(key, value),
        }
    }

    fn append(&mut self, upper: Self) {
        match (self, upper) {
            (Self::Leaf(entries), Self::Leaf(mut more)) => {
                entries.reserve_exact(more.len());
                entries.append(&mut more);
            }
            (Self::Branch(branch), Self::Branch(mut more)) => {
                branch.children.append(&mut more.children);
                branch.refresh();
            }
            _ => unreachable!("all leaves have one depth"),
        }
    }

    /// Splits off the upper half of a node that is too wide.
    fn split(&mut self) -> Option<Arc<Self>> {
        let half = Some(self.width()).filter(|width| *width > FANOUT)? / 2;
        Some(Arc::new(match self {
            Self::Leaf(entries) => {
                let upper = entries.split_off(half);
                entries.shrink_to_fit();
                Self::Leaf(upper)
            }
            Self::Branch(branch) => {
                let upper = Self::branch(branch.children.split_off(half));
                branch.refresh();
                upper
            }
        }))
    }
}

impl<K: Ord + Clone, V: Clone> Branch<K, V> {
    fn new(children: Vec<Arc<TreeNode<K, V>>>) -> Self {
        let len = children.iter().map(|child| child.len()).sum();
        let separators = children[1..].iter().map(|child| child.first().clone()).collect();
        Self { first: children[0].first().clone(), separators, len, children }
    }

    /// Reads the keys and the length from the children again.
    fn refresh(&mut self) {
        *self = Self::new(take(&mut self.children));
    }

    fn child_for(&self, order: impl Fn(&K) -> Ordering) -> usize {
        match search(&self.separators, order) {
            Ok(at) => at + 1,
            Err(at) => at,
        }
    }

    fn put(&mut self, key: K, value: Option<V>) -> Replaced<V> {
        let at = self.child_for(|other| other.cmp(&key));
        self.len += usize::from(value.is_some());
        let child = Arc::make_mut(&mut self.children[at]);
        let Replaced { before, is_first } = child.put(key, value);
        self.len -= usize::from(before.is_some());
        if !(FANOUT / 4..=FANOUT).contains(&child.width()) {
            self.rebalance(at);
        } else if is_first && at == 0 {
            self.first.clone_from(child.first());
        } else if is_first {
            Arc::make_mut(&mut self.separators)[at - 1].clone_from(child.first());
        }
        Replaced { before, is_first: is_first && at == 0 }
    }

    /// Merges or splits the child `at`, which is too narrow or too wide.
    fn rebalance(&mut self, mut at: usize) {
        let children = &mut self.children;
        if children[at].width() < FANOUT / 4 {
            at = at.saturating_sub(1);
            let upper = Arc::unwrap_or_clone(children.remove(at + 1));
            Arc::make_mut(&mut children[at]).append(upper);
        }
        if let Some(upper) = Arc::make_mut(&mut children[at]).split() {
            children.insert(at + 1, upper);
        }
        self.refresh();
    }
}

impl<'a, K: Ord + Clone, V: Clone> Iterator for Iter<'a, K, V> {
    type Item = &'a (K, V);

    fn next(&mut self) -> Option<Self::Item> {
        let rank = self.ranks.next()?;
        if self.front.is_empty() {
            let (leaf, at) = self.root?.leaf(rank);
            self.front = &leaf[at..];
        }
        self.front.split_off_first()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.ranks.size_hint()
    }
}

impl<K: Ord + Clone, V: Clone> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let rank = self.ranks.next_back()?;
        if self.back.is_empty() {
            let (leaf, at) = self.root?.leaf(rank);
            self.back = &leaf[..=at];
        }
        self.back.split_off_last()
    }
}

impl<K, V> Default for OrderedMap<K, V> {
    fn default() -> Self {
        Self(None)
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for OrderedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        let is_shared = self.0.as_ref().map(Arc::as_ptr) == other.0.as_ref().map(Arc::as_ptr);
        is_shared || self.len() == other.len() && self.iter().eq(other.iter())
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Eq for OrderedMap<K, V> {}

impl<K: Ord + Clone + fmt::Debug, V: Clone + fmt::Debug> fmt::Debug for OrderedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests;
