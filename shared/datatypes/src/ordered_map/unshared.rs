//! The entries that were written since a map was last cloned lie in nodes of its own. They can be edited in place.

use std::sync::Arc;

use super::{OrderedMap, TreeNode};

impl<K: Ord + Clone, V: Clone> OrderedMap<K, V> {
    /// Passes the entries that no clone shares to `edit`, which must keep the keys' order. Counts those that it reports.
    pub(crate) fn edit_unshared(&mut self, edit: &mut dyn FnMut(&mut K, &mut V) -> bool) -> usize {
        self.0.as_mut().map_or(0, |root| edit_node(root, edit))
    }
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
