//! A seek starts an iteration within a persistent map in logarithmic time.
//!
//! The library's own `range` visits most nodes before its start, so a write to many cells would take quadratic time.

use core::iter::{from_fn, successors};

use immutable_chunkmap::map::NodeRef;

/// Iterates over the tree at `root` in order. It leaves out the leading keys, for which `is_before` holds.
pub(crate) fn seek<K: Ord + Clone, V: Clone, const SIZE: usize>(
    root: Option<NodeRef<'_, K, V, SIZE>>,
    is_before: impl Fn(&K) -> bool,
) -> impl Iterator<Item = (&K, &V)> {
    let (mut stack, mut next) = (Vec::new(), root);
    while let Some(node) = next {
        if node.pairs().last().is_some_and(|(key, _)| is_before(key)) {
            next = node.right();
        } else {
            next = node.left();
            stack.push(node);
        }
    }
    let nodes = from_fn(move || {
        let node = stack.pop()?;
        stack.extend(successors(node.right(), NodeRef::left));
        Some(node)
    });
    nodes.flat_map(|node| node.pairs()).skip_while(move |(key, _)| is_before(key))
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;

    use immutable_chunkmap::set::Set;

    use super::*;

    #[test]
    fn a_seek_compares_few_keys_wherever_it_starts() {
        let mut set = Set::<u32, 16>::new();
        for nth in 0..10_000 {
            set.insert_cow(nth * 7_919 % 10_000);
        }
        for first in (0..=10_000).step_by(125) {
            let compared = Cell::new(0);
            let is_before = |key: &u32| {
                compared.set(compared.get() + 1);
                *key < first
            };
            assert!(seek(set.root(), is_before).map(|(key, ())| *key).eq(first..10_000));
            assert!(compared.get() <= 32, "{} comparisons for {first}", compared.get());
        }
    }
}
