//! Two versions of a map of a million entries may differ in five nodes, or in all of them.
//!
//! These methods tell which, or edit the nodes that are not shared. They take time only for those nodes.

use core::ptr;
use std::sync::Arc;

use super::{FANOUT, OrderedMap, TreeNode};

impl<K: Ord + Clone, V: Clone> OrderedMap<K, V> {
    /// True if dropping this map would free more than `entries`. It stops counting there.
    pub(crate) fn frees_more_than(&self, entries: usize) -> bool {
        let root = self.0.as_ref().filter(|root| root.len() > entries);
        root.is_some_and(|root| subtract_owned(root, entries).is_none())
    }

    /// Counts the entries of the nodes that `earlier` does not share.
    pub(crate) fn unshared_len(&self, earlier: &Self) -> usize {
        let mut ours: Vec<_> = self.0.as_deref().into_iter().collect();
        let mut theirs: Vec<_> = earlier.0.as_deref().into_iter().collect();
        loop {
            // Only nodes of one height can be the same.
            while height(&theirs) > height(&ours) {
                theirs = children(&theirs);
            }
            remove_shared(&mut ours, &mut theirs);
            if height(&ours) == 0 || theirs.is_empty() {
                return ours.iter().map(|node| node.len()).sum();
            }
            ours = children(&ours);
        }
    }

    /// Passes the entries that no clone shares to `edit`, which must keep the keys' order. Counts those that it reports.
    ///
    /// The entries that were written since a map was last cloned lie in nodes of its own. They can be edited in place.
    pub(crate) fn edit_unshared(&mut self, edit: &mut dyn FnMut(&mut K, &mut V) -> bool) -> usize {
        self.0.as_mut().map_or(0, |root| edit_node(root, edit))
    }
}

/// Subtracts from `entries` those that only this reference keeps alive.
fn subtract_owned<K, V>(node: &Arc<TreeNode<K, V>>, entries: usize) -> Option<usize> {
    match &**node {
        _ if Arc::strong_count(node) > 1 => Some(entries),
        TreeNode::Leaf(owned) => entries.checked_sub(owned.len()),
        TreeNode::Branch(branch) => {
            branch.children.iter().try_fold(entries, |left, child| subtract_owned(child, left))
        }
    }
}

fn height<K, V>(level: &[&TreeNode<K, V>]) -> usize {
    match level.first() {
        Some(TreeNode::Branch(branch)) => 1 + height(&[&*branch.children[0]]),
        Some(TreeNode::Leaf(_)) | None => 0,
    }
}

fn children<'a, K, V>(level: &[&'a TreeNode<K, V>]) -> Vec<&'a TreeNode<K, V>> {
    let mut below = Vec::new();
    for node in level {
        if let TreeNode::Branch(branch) = node {
            below.extend(branch.children.iter().map(Arc::as_ref));
        }
    }
    below
}

/// Removes the nodes that both levels have. Both ascend by key.
fn remove_shared<K: Ord + Clone, V: Clone>(
    ours: &mut Vec<&TreeNode<K, V>>,
    theirs: &mut Vec<&TreeNode<K, V>>,
) {
    let all = core::mem::take(theirs);
    let mut rest = &all[..];
    ours.retain(|node| {
        let is_same = |other: &&TreeNode<K, V>| ptr::eq(*other, *node);
        // A shared node is mostly near. Finding it by its address reads no key.
        let near = rest.iter().take(FANOUT).position(is_same);
        let passed = near.unwrap_or_else(|| {
            rest.iter().take_while(|other| other.first() < node.first()).count()
        });
        theirs.extend(&rest[..passed]);
        let is_shared = rest.get(passed).is_some_and(is_same);
        rest = &rest[passed + usize::from(is_shared)..];
        !is_shared
    });
    theirs.extend(rest);
}

fn edit_node<K: Ord + Clone, V: Clone>(
    node: &mut Arc<TreeNode<K, V>>,
    edit: &mut dyn FnMut(&mut K, &mut V) -> bool,
) -> usize {
    let Some(node) = Arc::get_mut(node) else { return 0 };
    match node {
        TreeNode::Leaf(entries) => {
            entries.iter_mut().map(|(key, value)| usize::from(edit(key, value))).sum()
        }
        TreeNode::Branch(branch) => {
            let count = branch.children.iter_mut().map(|child| edit_node(child, edit)).sum();
            branch.refresh();
            count
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map_of(len: usize) -> OrderedMap<usize> {
        OrderedMap::from_entries((0..len).map(|key| (key, ())).collect())
    }

    #[test]
    fn a_node_that_is_written_twice_counts_once() {
        let earlier = map_of(4_096);
        let mut later = earlier.clone();
        assert_eq!(later.unshared_len(&earlier), 0);
        for key in [7, 8, 4_000, 7] {
            later.add(key);
        }
        assert_eq!(later.unshared_len(&earlier), 2 * FANOUT);
        assert_eq!(map_of(4_096).unshared_len(&earlier), 4_096);
    }

    #[test]
    fn maps_of_different_heights_share_nodes() {
        let full = map_of(FANOUT * FANOUT);
        let mut taller = full.clone();
        taller.add(usize::MAX);
        assert_eq!(taller.unshared_len(&full), FANOUT + 1);
        assert_eq!(full.unshared_len(&taller), FANOUT);
        assert_eq!(full.unshared_len(&map_of(0)), full.len());
        assert_eq!(map_of(0).unshared_len(&full), 0);
    }

    #[test]
    fn only_the_last_version_frees_the_shared_nodes() {
        let earlier = map_of(4_096);
        let mut later = earlier.clone();
        later.add(7);
        assert!(later.frees_more_than(FANOUT - 1));
        assert!(!later.frees_more_than(FANOUT));
        drop(earlier);
        assert!(later.frees_more_than(4_095));
    }
}
