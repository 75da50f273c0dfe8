//! These tests bring a stream to a standstill, and show that the regions mend it by themselves.
//!
//! A stall first lasts under a planted bug that ignores it, which proves that nothing else would move the stream.

use core::time::Duration;

use tombolo_region::Region;
use tombolo_region::planted::Planted;
use tombolo_replication::Strategy;
use tombolo_settings::Settings;
use tombolo_storage::disk::Disk;

use crate::disk::SimulatedDisk;
use crate::network::{Narrowing, RegionIndex};
use crate::test_cluster::{Cluster, TABLE, shorten_journal};
use crate::{Bug, WorldPlan};

const AUTHOR: RegionIndex = 0;
const RELAY: RegionIndex = 1;
const BEHIND: RegionIndex = 2;

/// The time in which a stall starts its transfer, with some to spare.
const STALL_MS: u64 = 135_000;
/// The time in which the regions notice a cut, or a repaired link gets new connections.
const RECONNECT_MS: u64 = 5_000;
/// The time after which a region sends nothing more into a cut.
const PAUSE_MS: u64 = 12_000;

/// Starts three regions that have each written an item. Slow heartbeats keep the minutes cheap.
fn start(prepare: impl Fn(RegionIndex, &mut Settings)) -> Cluster {
    let mut cluster = Cluster::boot(3, &WorldPlan::single(1, 1), |at, _, settings| {
        settings.replication.heartbeat = Duration::from_millis(400);
        settings.replication.silence_max = Duration::from_secs(3);
        settings.replication.backoff_max = Duration::from_secs(1);
        prepare(at, settings);
    });
    cluster.wait_until(Cluster::is_linked);
    cluster.define(TABLE, Strategy::MultiLeader);
    cluster.put(0..3, 1);
    cluster.wait(RECONNECT_MS);
    cluster.wait_until(Cluster::has_converged);
    cluster
}

/// Writes more than a short journal holds, and waits until it has released the first writes.
fn outrun_short_journal(cluster: &mut Cluster) {
    for _ in 0..30 {
        cluster.put([AUTHOR; 5], 2);
    }
    cluster.wait(2_000);
}

/// Lets one region miss more than the journal of `short` holds. It then meets both peers again, but `dialler` cannot
/// dial `listener`.
fn fall_behind(short: RegionIndex, dialler: RegionIndex, listener: RegionIndex) -> Cluster {
    let mut cluster = start(|at, settings| {
        if at == short {
            shorten_journal(settings);
        }
    });
    cluster.set_cuts(|from, _| from == BEHIND);
    cluster.wait(PAUSE_MS);
    outrun_short_journal(&mut cluster);
    // The author returns first, or the region would turn to the relay at once.
    cluster.set_cuts(|from, to| (from, to) == (RELAY, BEHIND));
    cluster.bar(dialler, listener);
    cluster.wait(RECONNECT_MS);
    cluster.set_cuts(|_, _| false);
    cluster.bar(dialler, listener);
    cluster
}

fn items(cluster: &Cluster, at: RegionIndex) -> u64 {
    cluster.regions[at].data().view().digest(None).unwrap().1
}

fn copies(cluster: &Cluster, at: RegionIndex) -> u64 {
    cluster.regions[at].cluster().state_copies()
}

fn is_ready(cluster: &Cluster, at: RegionIndex) -> bool {
    let region = cluster.regions[at].clone();
    cluster.run_all([(at, async move { region.health().is_ready() })])[0]
}

fn assert_converges(cluster: &Cluster) {
    cluster.wait_until(|it| it.has_converged() && (0..it.regions.len()).all(|at| is_ready(it, at)));
    assert!((1..cluster.regions.len()).all(|at| items(cluster, at) == items(cluster, 0)));
}

pub(crate) fn stall_lasts() -> bool {
    let cluster = fall_behind(AUTHOR, BEHIND, AUTHOR);
    cluster.wait(STALL_MS);
    items(&cluster, BEHIND) < items(&cluster, AUTHOR)
}

/// Shows that `behind` lacks items of `ahead` while `bug` is planted, and gets them afterwards.
fn assert_stalls_and_heals(
    cluster: &Cluster,
    bug: Planted,
    behind: RegionIndex,
    ahead: RegionIndex,
) {
    cluster.wait(STALL_MS);
    assert!(items(cluster, behind) < items(cluster, ahead), "the stream has not stalled");
    drop(bug);
    cluster.wait(STALL_MS);
    assert_converges(cluster);
}

/// The author's report of its truncated journal starts no transfer, because the region cannot dial it. The relay has
/// the changes, but is asked only for those of a silent author.
#[test]
fn a_stalled_region_asks_a_peer_that_it_had_no_reason_to_ask() {
    let bug = Bug::StallIgnored.plant();
    let cluster = fall_behind(AUTHOR, BEHIND, AUTHOR);
    assert_stalls_and_heals(&cluster, bug, BEHIND, AUTHOR);
    assert!(cluster.regions[BEHIND].metrics().stalls.get() > 0);
    assert_eq!(copies(&cluster, BEHIND), 0);
}

/// The relay's report of its truncated journal starts no transfer, because the author seems to have a log.
#[test]
fn a_stalled_region_takes_a_state_if_the_only_log_cannot_reach_it() {
    let bug = Bug::StallIgnored.plant();
    let cluster = fall_behind(RELAY, AUTHOR, BEHIND);
    assert_stalls_and_heals(&cluster, bug, BEHIND, AUTHOR);
    assert_eq!(cluster.regions[BEHIND].metrics().stall_transfers.get(), 1);
    assert_eq!(copies(&cluster, BEHIND), 1);
}

/// One region holds a change back while its author loses its disk and the others collect tombstones. It then applies
/// the change, which they refuse as behind their horizon.
#[test]
fn a_change_that_was_held_back_past_a_collection_reaches_all_regions() {
    const SEQUENCER: RegionIndex = 0;
    const HOLDER: RegionIndex = 1;
    const LOST: RegionIndex = 2;
    let bug = Bug::StallIgnored.plant();
    let mut cluster = start(|_, settings| {
        settings.items.removals_forgotten_every = Duration::from_secs(1);
        settings.replication.batch_bytes = 1_024;
    });

    // Only the holder gets the change, and it cannot get the write on which that depends.
    cluster.bar(SEQUENCER, HOLDER);
    cluster.wire.with(|state| {
        state.network.cut(HOLDER, LOST);
        state.network.cut(LOST, SEQUENCER);
    });
    cluster.put([SEQUENCER], 1);
    cluster.wait_until(|cluster| items(cluster, LOST) == items(cluster, SEQUENCER));
    cluster.put([LOST], 1);
    cluster.wait_until(|cluster| cluster.regions[HOLDER].metrics().held_back_bytes.get() > 0);
    cluster.crash(LOST, &WorldPlan::single(1, 1));
    // The copy of the change that waits at the cut is lost with its machine.
    cluster.bar(LOST, SEQUENCER);
    // These writes fill the batch of that dependency, so the holder applies the change before any later horizon.
    cluster.put([SEQUENCER; 20], 1);
    cluster.wait(RECONNECT_MS);

    cluster.set_cuts(|_, _| false);
    cluster.bar(SEQUENCER, HOLDER);
    cluster.bar(LOST, HOLDER);
    cluster.disks[LOST] = SimulatedDisk::new(1);
    cluster.start_again(LOST);
    // The horizon passes a write that the change has not seen.
    cluster.put([HOLDER], 1);
    let holder = cluster.regions[HOLDER].replica();
    let seq = cluster.regions[HOLDER].data().view().vector().get(&holder);
    let horizon = |region: &Region| region.data().view().catalog().horizon().get(&holder);
    cluster.wait_until(|it| [SEQUENCER, LOST].iter().all(|at| horizon(&it.regions[*at]) >= seq));

    cluster.set_cuts(|_, _| false);
    assert_stalls_and_heals(&cluster, bug, SEQUENCER, HOLDER);
    assert_eq!(copies(&cluster, HOLDER), 0);
    cluster.put([HOLDER], 3);
}

/// The relay has failed after two minutes, and the author sends no heartbeat while its change crosses the link.
#[test]
fn a_change_that_takes_minutes_to_cross_a_slow_link_starts_no_transfer() {
    const BYTES_PER_S: u64 = 2_500;
    const SLOW_SECONDS: u64 = 175;
    let mut cluster = start(|at, settings| {
        settings.replication.silence_max = Duration::from_secs(10);
        if at == RELAY {
            shorten_journal(settings);
        }
    });
    cluster.set_cuts(|from, to| (from, to) == (RELAY, BEHIND));
    let thin =
        Narrowing::Bandwidth { bytes_per_s: BYTES_PER_S, queue_us_max: 0, is_crowded: false };
    cluster.narrow(AUTHOR, BEHIND, thin);
    let before = items(&cluster, BEHIND);
    cluster.put_noise(AUTHOR, 480_000);
    outrun_short_journal(&mut cluster);
    cluster.repair(RELAY, BEHIND);
    cluster.repair(BEHIND, RELAY);

    cluster.wait(STALL_MS);
    assert_eq!(items(&cluster, BEHIND), before, "the link is not slow enough");
    assert!(cluster.regions[BEHIND].metrics().stalls.get() > 0);
    cluster.wait(SLOW_SECONDS * 1_000 - STALL_MS);
    cluster.repair(AUTHOR, BEHIND);
    assert_converges(&cluster);
    assert_eq!(copies(&cluster, BEHIND), 0);
}

/// The damage is in the open segment, so later writes must not follow it there.
#[test]
fn a_region_that_cannot_read_its_journal_costs_its_peer_one_transfer() {
    let mut cluster = Cluster::start(2, 1);
    cluster.set_cuts(|from, to| from != to);
    cluster.wait(RECONNECT_MS);
    let damaged = cluster.regions[0].maintenance().journal().end();
    cluster.put([0; 5], 1);
    // The restart empties the cache of frames.
    cluster.restart(0);
    let name = format!("journal/{:020}.log", damaged.segment);
    cluster.disks[0].open(&name).unwrap().write_all_at(&[0xff; 64], damaged.offset).unwrap();

    cluster.set_cuts(|_, _| false);
    assert_converges(&cluster);
    assert!(cluster.regions[0].maintenance().journal().failed_reads() > 0);
    cluster.wait_until(Cluster::is_linked);
    cluster.put([0], 2);
    assert_eq!(copies(&cluster, 1), 1);
}
