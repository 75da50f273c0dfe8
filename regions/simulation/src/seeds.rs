//! Regression seeds repeat the worlds that once found a bug.

/// Returns the swarm seeds that once violated an invariant, in ascending order.
pub fn known_seeds() -> Vec<u64> {
    let lines = include_str!("../seeds.txt").lines();
    lines.filter_map(|line| line.trim().parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_seeds_parse_and_ascend() {
        let lines = include_str!("../seeds.txt").lines().filter(|line| !line.starts_with('#'));
        let seeds = known_seeds();
        assert_eq!(seeds.len(), lines.count());
        assert!(seeds.is_sorted());
    }
}
