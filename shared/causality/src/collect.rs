//! Collects a few entries into a B-tree without a sort.
//!
//! `collect()` sorts the entries of a B-tree first. Each call in the source brings its own copy of that sort, about
//! 10 KB of machine code, and the first build pays for all of them. Maps of a few regions or tables need no sort.
//! This is the lowest crate, so the trait stands here.

/// Adds [`collect_few`](Self::collect_few) to every iterator.
pub trait CollectFew: Iterator + Sized {
    /// Inserts the entries one by one. Of equal keys, the first key stays, with the last value.
    ///
    /// For thousands of entries, use `collect()`: it is faster, and fills the tree's nodes.
    fn collect_few<C: Default + Extend<Self::Item>>(self) -> C {
        let mut collection = C::default();
        collection.extend(self);
        collection
    }
}

impl<I: Iterator> CollectFew for I {}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn the_last_value_of_a_key_stays() {
        let map: BTreeMap<_, _> = [(2, 'a'), (1, 'b'), (2, 'c')].into_iter().collect_few();
        assert_eq!(Vec::from_iter(map), [(1, 'b'), (2, 'c')]);
    }
}
