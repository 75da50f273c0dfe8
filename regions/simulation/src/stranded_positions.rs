//! A consumer has read writes of a region that is cut off, and another table fails over from that region.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{RegionId, Session, TaggedVector};
use tombolo_datatypes::Operation;
use tombolo_protocol::{decode_feed_position, encode_feed_position};
use tombolo_region::{Client, ClientContext, Guarantees, Region};
use tombolo_replication::feed::{FeedQuery, Since};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, ItemValue, ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{
    Acks, Gate, Key, LeaderFollower, Preset, Quorum, Reign, SemiSync, Strategy,
};

use crate::WorldPlan;
use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, names};

const HOME: RegionIndex = 0;
const VIEWS: &str = "views";
const ORDERS: &str = "orders";
const CARTS: &str = "carts";

#[derive(Clone, Debug, Default)]
struct Consumer {
    table: Option<&'static str>,
    position: TaggedVector,
    /// The region that wrote each key's value.
    authors: BTreeMap<String, RegionId>,
}

impl Consumer {
    /// Returns the consumer after one page of at most `limit` entries.
    fn read(&self, cluster: &Cluster, at: RegionIndex, limit: usize) -> Result<Self, ErrorCode> {
        let region = cluster.regions[at].clone();
        let mut after = self.clone();
        let query = FeedQuery {
            table: self.table.map(str::to_owned),
            since: Since::After(self.position.clone()),
            limit,
            ..FeedQuery::default()
        };
        let read = async move {
            let mut context = ClientContext::new(Hop::First, Session::new());
            let page =
                Client::new(&region, &mut context).changes(&query, Guarantees::default()).await;
            let page = page.map_err(|error| error.failure().code)?;
            for item in page.entries.into_iter().filter_map(|entry| entry.item) {
                let Some(ItemValue::Json(_, written)) = item.value else { panic!("{item:?}") };
                after.authors.insert(item.id.key.as_str().to_owned(), written.dot.replica.region);
            }
            let tags = context.starts(&region).retag(&page.next, &page.stranded, &page.next);
            let text = encode_feed_position(&page.next, &tags).unwrap();
            after.position = decode_feed_position(&text).unwrap();
            Ok(after)
        };
        cluster.run_all([(at, read)]).remove(0)
    }

    fn author_of(&self, key: &str) -> Option<RegionIndex> {
        names(3).iter().position(|name| self.authors.get(key) == Some(name))
    }

    fn has_stranded(&self) -> bool {
        self.position.tags.iter().any(|tag| !self.position.vector.contains(&tag.dot))
    }

    fn wait_until_expired(&self, cluster: &Cluster, at: RegionIndex) {
        cluster.wait_until(|it| self.read(it, at, 9).err() == Some(ErrorCode::PositionExpired));
    }
}

fn put(cluster: &Cluster, at: RegionIndex, key: &str) {
    let region = cluster.regions[at].clone();
    let write = ItemWrite {
        table: VIEWS.to_owned(),
        key: Key::new(key).unwrap(),
        operation: Operation::Put(1.into()),
        condition: None,
        ttl: Ttl::Unnamed,
    };
    cluster.run_all([(at, async move {
        let mut context = ClientContext::new(Hop::First, Session::new());
        Client::new(&region, &mut context).write(&[write], &WriteOptions::default()).await.unwrap();
    })]);
}

fn reign(cluster: &Cluster, at: RegionIndex) -> Reign {
    cluster.regions[at].data().view().catalog().by_name(ORDERS).unwrap().reign.clone()
}

/// Returns the cluster after the failover, and a consumer that has read the keys `alone` and `both` in the former home.
/// Region 1 has written `both` earlier.
fn fail_over() -> (Cluster, Consumer) {
    let cluster = Cluster::start(3, 1);
    let home = names(3)[HOME];
    let acks = Acks::SemiSync(SemiSync { followers: 1 });
    let led = LeaderFollower { home, acks, failover_after_ms: Some(1_500), group: None };
    cluster.define(ORDERS, Strategy::LeaderFollower(led));
    cluster.define(CARTS, Strategy::Quorum(Quorum::preset(Preset::Balanced, 3)));
    cluster.define(VIEWS, Strategy::MultiLeader);
    cluster.wait_until(|cluster| {
        let gate = cluster.regions[HOME].data().view().catalog().gate();
        gate.allows(Gate::NEWEST) && reign(cluster, HOME).takeover.is_none()
    });
    cluster.wait_until(Cluster::has_converged);

    cluster.set_cuts(|from, to| from == HOME && to != HOME);
    put(&cluster, 1, "both");
    cluster.wait_until(|it| [1, 2].iter().all(|at| reign(it, *at).has_deposed_home(home)));
    put(&cluster, HOME, "alone");
    put(&cluster, HOME, "both");
    let consumer = Consumer { table: Some(VIEWS), ..Consumer::default() };
    let consumer = consumer.read(&cluster, HOME, 9).unwrap();
    (cluster, consumer)
}

#[test]
fn a_consumer_gets_the_stranded_writes_again_when_the_former_home_returns() {
    let (cluster, consumer) = fail_over();
    let consumer = consumer.read(&cluster, 1, 9).unwrap().read(&cluster, 2, 9).unwrap();
    assert_eq!([consumer.author_of("alone"), consumer.author_of("both")], [Some(HOME), Some(1)]);
    assert!(consumer.has_stranded());

    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|it| it.is_linked() && it.has_converged());
    let halfway = consumer.read(&cluster, HOME, 1).unwrap();
    assert!(halfway.has_stranded());
    let consumer = halfway.read(&cluster, 2, 9).unwrap();
    assert_eq!([consumer.author_of("alone"), consumer.author_of("both")], [Some(HOME); 2]);
    assert!(!consumer.has_stranded());
}

#[test]
fn a_position_expires_only_for_a_feed_with_the_table_that_has_failed_over() {
    let (cluster, consumer) = fail_over();
    let refusals = [Some(CARTS), Some(ORDERS), None]
        .map(|table| Consumer { table, ..consumer.clone() }.read(&cluster, 1, 9).err());
    let expired = Some(ErrorCode::PositionExpired);
    assert_eq!(refusals, [None, expired, expired]);
}

#[test]
fn a_position_that_went_on_expires_when_the_former_home_is_removed() {
    let (cluster, consumer) = fail_over();
    let went_on = consumer.read(&cluster, 1, 9).unwrap();
    let region = cluster.regions[1].clone();
    let home = names(3)[HOME];
    cluster
        .run_all([(1, async move { region.cluster().remove_member(home, true).await.unwrap() })]);
    went_on.wait_until_expired(&cluster, 2);
    consumer.wait_until_expired(&cluster, 2);
}

#[test]
fn a_position_that_went_on_expires_when_the_former_home_returns_empty() {
    let (mut cluster, consumer) = fail_over();
    let went_on = consumer.read(&cluster, 1, 9).unwrap();
    cluster.crash(HOME, &WorldPlan::single(1, 1));
    cluster.disks[HOME] = SimulatedDisk::new(1);
    cluster.set_cuts(|_, _| false);
    let disk = Arc::new(cluster.disks[HOME].for_this_process());
    let started = Box::pin(Region::start_on(disk, cluster.regions[HOME].settings().clone()));
    cluster.regions[HOME] = cluster.run_all([(HOME, async { started.await.unwrap() })]).remove(0);
    for at in [1, HOME] {
        went_on.wait_until_expired(&cluster, at);
    }
}
