//! These tests lose the only donor in the middle of a state transfer, so that the regions give its changes up.

use core::time::Duration;

use tombolo_causality::{Session, TaggedVector};
use tombolo_region::{Client, ClientContext, Region};
use tombolo_replication::leader::Condition;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, Guarantees, ItemWrite, WriteOptions};
use tombolo_replication::{Key, LossCause, Strategy};

use crate::WorldPlan;
use crate::detours::{put, write};
use crate::disk::SimulatedDisk;
use crate::network::{Narrowing, RegionIndex};
use crate::test_cluster::{Cluster, TABLE, shorten_journal};

const DONOR: RegionIndex = 0;
const RECIPIENT: RegionIndex = 1;
const THIRD: RegionIndex = 2;

/// A transfer copies this table before [`TABLE`].
const COPIED: &str = "checking";
/// A transfer copies this table after [`TABLE`].
const LOST: &str = "savings";
const KEY: &str = "ann";

/// A cluster that has given changes up, and the versions of their writes to [`COPIED`] and [`LOST`].
struct GivenUp {
    cluster: Cluster,
    copied: TaggedVector,
    lost: TaggedVector,
}

/// Reads the version of an item, with the tags that REST gives it.
fn version(cluster: &Cluster, at: RegionIndex, table: &'static str) -> TaggedVector {
    let region = cluster.regions[at].clone();
    let read = async move {
        let mut context = ClientContext::new(Hop::First, Session::new());
        let key = Key::new(KEY).unwrap();
        let found =
            Client::new(&region, &mut context).get(table, &key, None, Guarantees::default()).await;
        let vector = found.unwrap().item.version;
        TaggedVector { tags: context.starts(&region).tags(&vector), vector }
    };
    cluster.run_all([(at, read)]).remove(0)
}

fn write_on(
    cluster: &Cluster,
    at: RegionIndex,
    table: &str,
    version: &TaggedVector,
) -> Result<(), ErrorCode> {
    let condition = Some(Condition::Versions(vec![version.clone()]));
    write(cluster, at, ItemWrite { condition, ..put(table, KEY) }, &WriteOptions::default())
        .map(drop)
}

fn write_both(cluster: &Cluster) {
    for table in [COPIED, LOST] {
        write(cluster, DONOR, put(table, KEY), &WriteOptions::default()).unwrap();
    }
}

fn is_settled(cluster: &Cluster) -> bool {
    cluster.has_converged() && cluster.regions.iter().all(|it| !it.health().is_catching_up())
}

fn give_up() -> GivenUp {
    let mut cluster = Cluster::boot(3, &WorldPlan::single(1, 1), |at, _, settings| {
        settings.items.removals_forgotten_every = Duration::from_secs(1);
        if at == DONOR {
            shorten_journal(settings);
        }
    });
    cluster.wait_until(Cluster::is_linked);
    for table in [COPIED, TABLE, LOST] {
        cluster.define(table, Strategy::MultiLeader);
    }
    write_both(&cluster);
    cluster.wait(5_000);
    cluster.wait_until(Cluster::has_converged);

    // Only the donor has the next writes, and its journal drops them.
    cluster.set_cuts(|from, _| from == DONOR);
    cluster.wait(12_000);
    write_both(&cluster);
    let [copied, lost] = [COPIED, LOST].map(|table| version(&cluster, DONOR, table));
    cluster.put_noise(DONOR, 200_000);
    (0..30).for_each(|_| cluster.put([DONOR; 5], 1));
    cluster.wait(2_000);
    // The frames that wait at the cut are lost with their connections.
    for peer in [RECIPIENT, THIRD] {
        cluster.bar(DONOR, peer);
    }

    cluster.set_cuts(|from, to| (from, to) == (DONOR, THIRD));
    let thin = Narrowing::Bandwidth { bytes_per_s: 20_000, queue_us_max: 0, is_crowded: false };
    cluster.narrow(DONOR, RECIPIENT, thin);
    cluster.wait_until(|it| it.regions[RECIPIENT].metrics().states_joined.get() > 0);

    cluster.crash(DONOR, &WorldPlan::single(1, 1));
    // The parts in transit are lost with the donor's machine.
    cluster.bar(RECIPIENT, DONOR);
    cluster.bar(DONOR, RECIPIENT);
    cluster.set_cuts(|_, _| false);
    cluster.disks[DONOR] = SimulatedDisk::new(1);
    cluster.start_again(DONOR);

    // Within the horizon, a version may name a deletion that is collected.
    let is_collected = |it: &Region| it.data().view().catalog().horizon().descends(&lost.vector);
    cluster.wait(20_000);
    cluster.wait_until(|it| is_settled(it) && it.regions.iter().all(is_collected));
    assert_eq!(version(&cluster, THIRD, COPIED).vector, copied.vector);
    assert_ne!(version(&cluster, THIRD, LOST).vector, lost.vector);
    GivenUp { cluster, copied, lost }
}

#[test]
fn the_version_of_a_given_up_write_is_refused_in_every_region() {
    let GivenUp { mut cluster, copied, lost } = give_up();
    cluster.restart(RECIPIENT);
    for at in 0..3 {
        assert_eq!(write_on(&cluster, at, LOST, &lost), Err(ErrorCode::VersionMismatch));
        assert_eq!(write_on(&cluster, at, COPIED, &copied), Err(ErrorCode::VersionMismatch));
    }
    // A version that is read afterwards matches, also in another region.
    for table in [COPIED, LOST] {
        assert_eq!(write_on(&cluster, THIRD, table, &version(&cluster, DONOR, table)), Ok(()));
    }
}

#[cfg(feature = "planted-bugs")]
pub(crate) fn given_up_version_matches() -> bool {
    let GivenUp { cluster, lost, .. } = give_up();
    write_on(&cluster, RECIPIENT, LOST, &lost).is_ok()
}

#[test]
fn a_copy_that_is_given_up_is_on_record_in_every_region() {
    let GivenUp { cluster, .. } = give_up();
    let donor = cluster.regions[DONOR].name();
    for region in &cluster.regions {
        let view = region.data().view();
        let losses = view.catalog().losses().as_slice().iter();
        let mut losses: Vec<_> = losses.map(|it| (it.loss.region, it.loss.cause)).collect();
        losses.sort_unstable();
        assert_eq!(losses, [(donor, LossCause::Empty), (donor, LossCause::Partial)]);
    }
}
