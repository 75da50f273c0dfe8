//! A repetition, a drop or a move may come between two slices of a batch. No entry is then written twice, and no
//! written entry is reported as not applied.

use core::pin::pin;
use core::time::Duration;
use std::sync::Arc;

use futures_util::FutureExt as _;
use tokio::time::sleep;
use tombolo_causality::{RegionId, Session, VersionVector};
use tombolo_datatypes::{JsonText, Operation};
use tombolo_region::{Client, ClientContext, ConfirmationScope, Region};
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, IdempotentRequest, RequestHash, RequestIdentity,
};
use tombolo_replication::leader::{ItemCommand, TableCommand, TableOperation, WriteCommand};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{EntryResult, ItemWrite, RequestOutcome, Ttl, WriteOptions};
use tombolo_replication::{Acks, ItemKey, Key, TableName, Takeover};

use crate::test_cluster::{Cluster, TABLE};
use crate::write_pipeline::make_first_region_the_home;

/// The keys of a long batch. Its first slice has the first key, and lacks the last.
const KEYS: [&str; 3] = ["a", "b", "c"];

fn identity() -> RequestIdentity {
    IdempotentRequest { key: IdempotencyKeyHash([1; _]), hash: RequestHash([1; _]) }.into()
}

fn entry(key: &str, bytes: usize) -> ItemWrite {
    ItemWrite {
        table: TABLE.to_owned(),
        key: Key::new(key).unwrap(),
        operation: Operation::Put(JsonText::string(&"v".repeat(bytes))),
        condition: None,
        ttl: Ttl::Unnamed,
    }
}

async fn batch(
    region: &Region,
    writes: &[ItemWrite],
    identity: Option<RequestIdentity>,
) -> Vec<EntryResult> {
    let mut context = ClientContext::new(Hop::First, Session::new());
    let options = WriteOptions { identity, ..WriteOptions::default() };
    Client::new(region, &mut context).batch(writes, &options).await.unwrap()
}

async fn long_batch(region: &Region, identity: Option<RequestIdentity>) -> Vec<EntryResult> {
    batch(region, &KEYS.map(|key| entry(key, 700_000)), identity).await
}

/// Runs a long batch, and `event` after its first slice.
async fn interrupted_batch(
    region: &Region,
    identity: Option<RequestIdentity>,
    event: impl Future<Output = ()>,
) -> Vec<EntryResult> {
    let mut batch = pin!(long_batch(region, identity));
    assert!(batch.as_mut().now_or_never().is_none());
    // In this simulated time the leader answers the slice. The batch sends the next only when it is polled.
    sleep(Duration::from_millis(500)).await;
    event.await;
    batch.await
}

fn in_first_region<T: 'static>(
    cluster: &Cluster,
    task: impl AsyncFnOnce(&Region) -> T + 'static,
) -> T {
    let region = cluster.regions[0].clone();
    cluster.run_all([(0, async move { task(&region).await })]).remove(0)
}

fn item(region: &Region, key: &str) -> ItemKey {
    let table = region.data().view().catalog().by_name(TABLE).unwrap().id;
    ItemKey { table, key: Key::new(key).unwrap() }
}

fn versions(results: Vec<EntryResult>) -> Vec<VersionVector> {
    results.into_iter().map(|result| result.unwrap().item.version).collect()
}

fn stored_versions(region: &Region) -> Vec<VersionVector> {
    let states =
        KEYS.iter().filter_map(|key| region.data().view().get(&item(region, key)).unwrap());
    states.map(|state| state.context().clone()).collect()
}

/// Starts three regions. The first is the home, and the last is cut off.
fn with_home_and_absent_member() -> Cluster {
    let mut cluster = Cluster::start(3, 1);
    make_first_region_the_home(&cluster, Acks::Async);
    cluster.wait(2_000);
    cluster.set_cuts(|from, to| from == 2 && to != 2);
    cluster.wait(10_000);
    cluster.answer_forwarded_calls(1);
    cluster
}

async fn move_home(region: &Region, to: RegionId) {
    let table = Arc::clone(region.data().view().catalog().by_name(TABLE).unwrap());
    region.cluster().homes().move_home(&table, to, Takeover::Planned).await.unwrap();
}

#[test]
fn a_repetition_that_overtakes_its_first_attempt_shares_its_writes() {
    in_first_region(&Cluster::start(2, 1), async |region| {
        let mut repeated = Vec::new();
        let repeat = async {
            assert!((1..KEYS.len()).contains(&stored_versions(region).len()));
            repeated = long_batch(region, Some(identity())).await;
        };
        let first = interrupted_batch(region, Some(identity()), repeat).await;
        assert_eq!(versions(first), stored_versions(region));
        assert_eq!(versions(repeated), stored_versions(region));
    });
}

#[test]
fn a_later_sub_batch_of_a_slice_is_answered_by_its_record() {
    in_first_region(&Cluster::start(2, 1), async |region| {
        // The repeated key begins a second sub-batch. Only that has a record, as if the first had expired.
        let writes = [entry("a", 1), entry("a", 2)];
        let of_table = identity().of_table(TABLE, writes.iter().map(|write| &write.key));
        let second = ItemCommand::new(item(region, "a"), writes[1].operation.clone());
        let second = WriteCommand { request: Some(of_table.of_sub_batch(1)), ..second.into() };
        region.data().submit(second).await.unwrap();
        let recorded = stored_versions(region).remove(0);
        assert_eq!(versions(batch(region, &writes, Some(identity())).await)[1], recorded);
    });
}

#[test]
fn a_repetition_that_is_cut_short_does_not_know_the_outcome_of_the_rest() {
    let mut results = in_first_region(&Cluster::start(2, 1), async |region| {
        long_batch(region, Some(identity())).await;
        let name = TableName::new(TABLE).unwrap();
        let command =
            TableCommand { name, operation: TableOperation::Drop, condition: None, request: None };
        let drop_table = async {
            region.cluster().call_table(command, ConfirmationScope::Here).await.unwrap();
        };
        interrupted_batch(region, Some(identity()), drop_table).await
    });
    assert!(results[0].is_ok());
    assert_eq!(results.pop().unwrap().unwrap_err().outcome, RequestOutcome::Unknown);
}

#[test]
fn a_batch_follows_its_home_while_a_member_is_absent() {
    for identity in [None, Some(identity())] {
        let cluster = with_home_and_absent_member();
        let next_home = cluster.regions[1].name();
        let written = in_first_region(&cluster, async move |region| {
            versions(interrupted_batch(region, identity, move_home(region, next_home)).await)
        });
        assert_eq!(written, stored_versions(&cluster.regions[1]));
        let is_by_next_home = |place: usize| written[place].get(&cluster.regions[1].replica()) > 0;
        assert!(!is_by_next_home(0) && is_by_next_home(2));
    }
}

#[test]
fn a_repetition_follows_its_home_and_writes_nothing() {
    let cluster = with_home_and_absent_member();
    let next_home = cluster.regions[1].clone();
    in_first_region(&cluster, async move |region| {
        let first = versions(long_batch(region, Some(identity())).await);
        let moved = move_home(region, next_home.name());
        assert_eq!(versions(interrupted_batch(region, Some(identity()), moved).await), first);
        assert_eq!(stored_versions(&next_home), first);
    });
}
