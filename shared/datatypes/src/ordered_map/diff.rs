//! Two versions of a map with a million entries may differ in one. A diff finds it without visiting the others,
//! because it skips the nodes that both versions share.

use core::cmp::Ordering;

use super::{OrderedMap, TreeNode};

/// The entries that are left to compare. The last part has the first of them.
struct Unvisited<'a, K, V>(Vec<Subtree<'a, K, V>>);

enum Subtree<'a, K, V> {
    Node(&'a TreeNode<K, V>),
    Entry(&'a K, &'a V),
}

impl<K: Ord + Clone, V: Clone + PartialEq> OrderedMap<K, V> {
    /// Passes `visit` each key at which the two maps differ, in order.
    pub(crate) fn diff(&self, other: &Self, visit: &mut dyn FnMut(&K)) {
        let mut ours = Unvisited::of(self);
        let mut theirs = Unvisited::of(other);
        loop {
            let order = match (ours.0.last(), theirs.0.last()) {
                (None, None) => return,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some(Subtree::Node(our)), Some(Subtree::Node(their)))
                    if core::ptr::eq(*our, *their) =>
                {
                    Ordering::Equal
                }
                (Some(Subtree::Entry(key, our)), Some(Subtree::Entry(other_key, their))) => {
                    let order = key.cmp(other_key);
                    if order.is_eq() && our != their {
                        visit(key);
                    }
                    order
                }
                // Of two nodes that begin together, the larger one may contain the other.
                (Some(our), Some(their)) => (our.first().cmp(their.first()))
                    .then(their.entries_beneath().cmp(&our.entries_beneath()))
                    .then(Ordering::Less),
            };
            match order {
                Ordering::Less => ours.advance(visit),
                Ordering::Greater => theirs.advance(visit),
                Ordering::Equal => {
                    ours.0.pop();
                    theirs.0.pop();
                }
            }
        }
    }
}

impl<'a, K, V> Unvisited<'a, K, V> {
    fn of(map: &'a OrderedMap<K, V>) -> Self {
        Self(map.0.as_deref().map(Subtree::Node).into_iter().collect())
    }

    /// Opens the first node, or visits the first entry, which the other map lacks.
    fn advance(&mut self, visit: &mut dyn FnMut(&K)) {
        match self.0.pop() {
            Some(Subtree::Node(TreeNode::Branch(branch))) => {
                self.0.extend(branch.children.iter().rev().map(|child| Subtree::Node(child)));
            }
            Some(Subtree::Node(TreeNode::Leaf(entries))) => {
                self.0.extend(entries.iter().rev().map(|(key, value)| Subtree::Entry(key, value)));
            }
            Some(Subtree::Entry(key, _)) => visit(key),
            None => {}
        }
    }
}

impl<K: Ord + Clone, V: Clone> Subtree<'_, K, V> {
    fn first(&self) -> &K {
        match self {
            Self::Node(node) => node.first(),
            Self::Entry(key, _) => key,
        }
    }

    fn entries_beneath(&self) -> usize {
        match self {
            Self::Node(node) => node.len(),
            Self::Entry(..) => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;

    use super::*;

    /// A value that counts its comparisons.
    #[derive(Clone)]
    struct Counted<'a>(u32, &'a Cell<usize>);

    impl PartialEq for Counted<'_> {
        fn eq(&self, other: &Self) -> bool {
            self.1.set(self.1.get() + 1);
            self.0 == other.0
        }
    }

    #[test]
    fn a_diff_finds_each_change_and_compares_only_its_neighbours() {
        let comparisons = Cell::new(0);
        let entries = (0..1_000).map(|key| (2 * key, Counted(0, &comparisons)));
        let first = OrderedMap::from_entries(entries.collect());
        let mut map = first.clone();
        for step in 1..3_000 {
            let before = map.clone();
            let key = step * 1_237 % 2_003;
            if step % 7 == 0 || map.remove(&key).is_none() {
                map.insert(key, Counted(step, &comparisons));
            }
            let mut found = Vec::new();
            map.diff(&before, &mut |key| found.push(*key));
            assert_eq!(found, [key]);
            assert!(comparisons.take() <= 32);
        }
        for other in [first, OrderedMap::default()] {
            let mut found = Vec::new();
            other.diff(&map, &mut |key| found.push(*key));
            assert!((0..2_003).filter(|key| other.get(key) != map.get(key)).eq(found));
        }
    }
}
