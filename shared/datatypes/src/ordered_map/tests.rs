//! These tests compare the map with that of the standard library.

use std::collections::BTreeMap;

use super::*;

/// Checks the width and the summary of each node, and returns the depth.
fn depth(node: &TreeNode<u32, u32>) -> usize {
    assert!(node.width() <= FANOUT);
    let TreeNode::Branch(branch) = node else { return 1 };
    let Branch { first, separators, len, children } = &**branch;
    assert!(separators.iter().eq(children[1..].iter().map(|child| child.first())));
    assert_eq!((first, *len), (children[0].first(), children.iter().map(|it| it.len()).sum()));
    assert!(children.len() > 1 && children.iter().all(|child| child.width() >= FANOUT / 4));
    let depths: Vec<_> = children.iter().map(|child| depth(child)).collect();
    assert!(depths.iter().all(|it| *it == depths[0]));
    depths[0] + 1
}

fn assert_same(map: &OrderedMap<u32, u32>, plain: &BTreeMap<u32, u32>) {
    assert!(map.0.as_deref().map_or(0, depth) <= 5);
    assert!(map.iter().copied().eq(plain.clone()));
    assert!(map.keys().rev().eq(plain.keys().rev()));
    for key in (0..4_100).step_by(293) {
        assert_eq!(map.get(&key), plain.get(&key));
        assert_eq!(map.rank(&|it| *it < key), plain.range(..key).count());
        assert!(map.seek(&|it| *it < key).map(|it| it.0).eq(plain.range(key..).map(|it| *it.0)));
    }
}

#[test]
fn a_map_grows_and_shrinks_in_any_order_and_its_clones_stay() {
    for stride in [1, 4_000, 1_237] {
        let mut map = OrderedMap::default();
        let mut plain = BTreeMap::new();
        let mut clones = Vec::new();
        for nth in 0..16_000 {
            let key = nth * stride % 4_001;
            if nth < 11_000 && nth % 5 > 0 {
                assert_eq!(map.insert(key, nth), plain.insert(key, nth));
            } else {
                assert_eq!(map.remove(&key), plain.remove(&key));
            }
            clones.extend((nth % 499 == 0).then(|| (map.clone(), plain.clone())));
        }
        assert!(map.0.is_none());
        for (map, plain) in &clones {
            assert_same(map, plain);
        }
    }
}

#[test]
fn a_map_is_built_from_entries_in_any_order() {
    for count in [0, 1, 16, 17, 256, 257, 4_097] {
        let entries = (0..count).map(|key| (key, key));
        let plain = entries.clone().collect();
        assert_same(&OrderedMap::from_entries(entries.clone().collect()), &plain);
        assert_same(&OrderedMap::from_entries(entries.rev().collect()), &plain);
    }
}

#[test]
fn two_entries_are_found_across_the_ends_of_nodes() {
    let map = OrderedMap::from_entries((0..300).map(|nth| (2 * nth + 1, ())).collect());
    for key in 0..602 {
        let mut rest = map.seek(&|other| *other < key);
        assert_eq!(map.two_from(|other| other.cmp(&key)), [rest.next(), rest.next()]);
    }
}
