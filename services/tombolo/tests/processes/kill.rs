//! Kills regions at random moments under load. Every acknowledged write must apply exactly once everywhere,
//! and replication must resume from its last position.

use serde_json::Value;
use tombolo_simulation::Random;

use crate::support::{LocalCluster, LocalRegion, WriteLoad, WriteTally, eventually, noise};

/// Counts the changes that this region's replicas have written.
fn written(region: &LocalRegion) -> u64 {
    let about = region.describe();
    let own = |(replica, _): &(&String, &Value)| replica.split(':').next() == Some(&region.name);
    let vector = about["version_vector"].as_object().unwrap();
    vector.iter().filter(own).map(|(_, seq)| seq.as_u64().unwrap()).sum()
}

/// Waits until a region has written `changes` more changes.
pub(crate) fn advance(region: &LocalRegion, changes: u64) {
    let before = written(region);
    eventually("the load goes on", || written(region) >= before + changes);
}

/// Counts the changes of all regions. A third of a load's changes are register writes.
pub(crate) fn written_by_all(cluster: &LocalCluster) -> u64 {
    cluster.all().into_iter().map(written).sum()
}

/// Kills the victims under load and restarts them together, at random moments. The load then continues
/// briefly in all regions.
fn round(
    cluster: &mut LocalCluster,
    random: &mut Random,
    victims: &[&str],
    tally: &mut WriteTally,
) {
    let before = written_by_all(cluster);
    let load = WriteLoad::begin(cluster, random.next_u64());
    for victim in victims {
        advance(cluster.at(victim), 1 + random.below(200));
        cluster.at_mut(victim).kill();
    }
    if let Some(survivor) = ["a", "b", "c"].iter().find(|name| !victims.contains(name)) {
        advance(cluster.at(survivor), 1 + random.below(200));
    }
    for victim in victims {
        cluster.at_mut(victim).spawn();
    }
    for victim in victims {
        cluster.at_mut(victim).wait_ready();
        advance(cluster.at(victim), 20);
    }
    eventually("enough is written", || written_by_all(cluster) > before + 400);
    load.end(tally);
    cluster.converge();
}

fn rounds(seed: u64, victims: &[&[&str]]) {
    let mut random = Random::new(seed);
    let mut cluster = LocalCluster::start();
    WriteLoad::prepare(&cluster);
    let mut tally = WriteTally::default();
    for victims in victims {
        round(&mut cluster, &mut random, victims, &mut tally);
        tally.check(&cluster);
    }
    assert!(tally.registers() > 100 * victims.len(), "{}", tally.registers());
}

#[test]
fn every_acknowledged_write_outlives_the_killing_of_one_region() {
    rounds(1, &[&["b"], &["a"], &["c"]]);
}

#[test]
fn every_acknowledged_write_outlives_the_killing_of_two_regions() {
    rounds(2, &[&["a", "c"], &["b", "a"], &["c", "b"]]);
}

#[test]
fn every_acknowledged_write_outlives_the_killing_of_all_regions() {
    rounds(3, &[&["a", "b", "c"], &["c", "a", "b"]]);
}

/// Sums the bytes and batches sent to b. It requests missed changes from the first peer that it reaches,
/// regardless of their origin.
fn to_b(cluster: &LocalCluster) -> (u64, u64) {
    let sent = |what| ["a", "c"].iter().map(|peer| cluster.at(peer).link_number("b", what)).sum();
    (sent("bytes_sent"), sent("batches_sent"))
}

#[test]
fn a_region_that_was_away_fetches_what_it_missed_and_no_more() {
    const VALUES: u64 = 500;
    const MISSED: u64 = 25;
    let mut random = Random::new(4);
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    let mut put = |cluster: &LocalCluster, nth: u64| {
        cluster.at("a").put("notes", &format!("k{nth}"), noise(&mut random, 1_024));
    };
    (0..VALUES).for_each(|nth| put(&cluster, nth));
    cluster.converge();
    let whole = cluster.at("a").link_number("b", "bytes_sent");
    assert!(whole > VALUES * 512, "{whole} bytes");

    cluster.at_mut("b").kill();
    (VALUES..VALUES + MISSED).for_each(|nth| put(&cluster, nth));
    let before = to_b(&cluster);
    cluster.at_mut("b").start();
    let summary = cluster.converge();
    assert_eq!(summary.items, VALUES + MISSED);

    let received: u64 =
        ["a", "c"].iter().map(|peer| cluster.at("b").link_number(peer, "bytes_received")).sum();
    let missed = MISSED * 512;
    assert!((missed..whole / 4).contains(&received), "{received} of {whole} bytes");
    eventually("the senders have counted it", || {
        let (bytes, batches) = to_b(&cluster);
        bytes >= before.0 + missed && batches > before.1
    });
    let (bytes, batches) = to_b(&cluster);
    let bytes = bytes - before.0;
    let batches = batches - before.1;
    assert!((missed..whole / 4).contains(&bytes), "{bytes} of {whole} bytes");
    assert!((1..=MISSED).contains(&batches), "{batches} batches");
}
