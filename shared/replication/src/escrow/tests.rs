//! Regions give, lend and inherit shares, and judge a shortage.

use tombolo_causality::Dot;
use tombolo_datatypes::{Contribution, CounterId, Demand};

use super::*;
use crate::fixtures::{founding, region, replica, replica_id};

/// Builds a stock with a floor of 0 from each replica's share and demand.
fn stock_of(holders: &[(ReplicaId, i128, u64)]) -> Stock {
    let contributions = holders.iter().map(|&(holder, share, amount)| {
        (
            holder,
            Contribution { posted: [(holder, share)].into(), demand: Demand { amount, period: 1 } },
        )
    });
    let id = CounterId(Dot::new(replica("a"), 1));
    Stock { id, floor: 0, first_value: 0, contributions: contributions.collect() }
}

fn shares([a, b, c]: [i128; 3]) -> Stock {
    stock_of(&[(replica("a"), a, 0), (replica("b"), b, 0), (replica("c"), c, 0)])
}

/// Returns the knowledge of region `own` among a, b and c, of which it cannot reach `silent`.
fn holders(own: &str, silent: &[&str]) -> Holders {
    holders_among(&["a", "b", "c"], own, silent, OwnWrites::Kept)
}

fn holders_among(members: &[&str], own: &str, silent: &[&str], own_writes: OwnWrites) -> Holders {
    let reach = |peer: RegionId| (!silent.contains(&peer.as_str())).then(|| replica(peer.as_str()));
    Holders::new(replica(own), &founding(members), reach, || own_writes)
}

#[test]
fn a_new_stock_spreads_evenly_among_the_reachable() {
    let stock = shares([100, 0, 0]);
    assert_eq!(holders("a", &[]).gifts(&stock), [(replica("b"), 33), (replica("c"), 33)]);
    assert_eq!(holders("a", &["b"]).gifts(&stock), [(replica("c"), 33)]);
    assert_eq!(holders("b", &[]).gifts(&stock), []);
}

#[test]
fn shares_follow_demand() {
    let stock = stock_of(&[(replica("a"), 4, 30), (replica("b"), 33, 0), (replica("c"), 33, 0)]);
    assert_eq!(holders("b", &[]).gifts(&stock), [(replica("a"), 24)]);
    assert_eq!(holders("a", &[]).gifts(&stock), []);
}

#[test]
fn giving_ends_from_any_division_even_if_regions_give_at_once() {
    let amounts = [-3, 0, 1, 2, 5, 17, 100, 1 << 53];
    for (a, b, c) in
        amounts.iter().flat_map(|a| amounts.iter().flat_map(move |b| amounts.map(|c| (*a, *b, c))))
    {
        let mut held = [a, b, c];
        let settled = (0..8).any(|_| {
            let before = held;
            for (giver, name) in ["a", "b", "c"].into_iter().enumerate() {
                for (receiver, gift) in holders(name, &[]).gifts(&shares(before)) {
                    held[giver] -= gift;
                    held[usize::from(receiver.region.as_str().as_bytes()[0] - b'a')] += gift;
                }
                assert!(held[giver] >= before[giver].min(0), "{before:?}");
            }
            held == before
        });
        assert!(settled, "{a} {b} {c}");
    }
}

#[test]
fn only_the_answers_of_all_prove_that_the_cluster_has_too_little() {
    let stock = shares([1, 2, 7]);
    let b = region("b");
    let c = region("c");
    let whole = holders("a", &[]);
    let cut = holders("a", &["c"]);
    assert_eq!(whole.shortage(&stock, 10, &[b, c]), None);
    assert_eq!(whole.shortage(&stock, 11, &[b]), None);
    assert_eq!(whole.shortage(&stock, 11, &[b, c]), Some(ShareShortage::BelowFloor));
    assert_eq!(cut.shortage(&stock, 3, &[b]), None);
    assert_eq!(cut.shortage(&stock, 4, &[]), None);
    assert_eq!(cut.shortage(&stock, 4, &[b]), Some(ShareShortage::AllowanceExhausted));
    assert_eq!(cut.shortage(&stock, 11, &[b]), Some(ShareShortage::AllowanceExhausted));
}

#[test]
fn each_ended_replica_has_one_heir() {
    let earlier = replica_id("b", 7);
    let removed = replica("z");
    let stock = stock_of(&[(replica("b"), 1, 0), (earlier, 2, 0), (removed, -3, 0)]);
    let members = founding(&["a", "b", "c"]);
    let heirs = ["a", "b", "c"].map(|name| inheritable(&stock, replica(name), &members));
    assert_eq!(heirs, [vec![removed], vec![earlier], vec![]]);
}

#[test]
fn a_lender_gives_at_least_half_and_yields_to_a_smaller_name() {
    let stock = shares([50, 50, 0]);
    let [a, b, c] = ["a", "b", "c"].map(replica);
    assert_eq!([0, 1, 30, 70].map(|amount| loan(&stock, (a, 0), (c, amount))), [0, 25, 30, 50]);
    assert_eq!(loan(&stock, (a, 60), (b, 10)), 0);
    assert_eq!(loan(&stock, (b, 60), (a, 10)), 25);
}

#[test]
fn a_majority_reports_only_to_a_region_that_has_kept_its_writes() {
    use OwnWrites::{Kept, Lost};
    let reporters = |members: &[&str], silent: &[&str], own_writes| {
        holders_among(members, "a", silent, own_writes).reporters
    };
    let three = ["a", "b", "c"];
    assert_eq!(reporters(&three, &[], Lost), Some(Reporters::All));
    assert_eq!(reporters(&three, &["c"], Kept), Some(Reporters::Majority));
    assert_eq!(reporters(&three, &["c"], Lost), None);
    assert_eq!(reporters(&three, &["b", "c"], Kept), None);
    assert_eq!(reporters(&["a", "b"], &["b"], Kept), None);
}

#[test]
fn a_majority_suffices_only_for_the_share_of_the_own_region() {
    let heir = region("a");
    let earlier = replica_id("a", 7);
    let removed = replica("z");
    assert!(Reporters::Majority.suffice(earlier, heir, OwnWrites::Kept));
    assert!(!Reporters::Majority.suffice(earlier, heir, OwnWrites::Lost));
    assert!(!Reporters::Majority.suffice(removed, heir, OwnWrites::Kept));
    assert!(Reporters::All.suffice(removed, heir, OwnWrites::Lost));
}

#[test]
fn a_sale_waits_for_a_share_that_a_majority_can_hand_over() {
    let stock = stock_of(&[(replica_id("a", 7), 5, 0), (replica("b"), 2, 0), (replica("c"), 9, 0)]);
    assert_eq!(holders("a", &["c"]).obtainable(&stock), 7);
    assert_eq!(holders("a", &["b", "c"]).obtainable(&stock), 0);
}
