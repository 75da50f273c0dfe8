//! Some orders of events arise only by chance in a mailbox. These tests bring them about on the leader's own thread.

use tempfile::TempDir;
use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_replication::leader::{
    ItemCommand, MergeAuthority, TableCommand, TableOperation, WriteCommand,
};
use tombolo_replication::request::Ttl;
use tombolo_replication::{Consistency, Key, Strategy, TableId, TableName, TableShape};
use tombolo_resolvers::ResolverKind;
use tombolo_settings::Settings;
use tombolo_storage::Prefetched;
use tombolo_storage::disk::RealDisk;
use tombolo_tls::Tls;

use super::continuation::Resume;
use super::*;
use crate::host::clock::wall_ms;
use crate::{Actors, ConfirmationScope, Process, Storage};

const LIFETIME_MS: u64 = 3_600_000;

/// A region with one table. Each change closes its group.
struct LoneRegion {
    region: Arc<Actors>,
    table: TableId,
    _directory: TempDir,
}

impl LoneRegion {
    async fn start(data_type: DataType) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut settings = Settings::for_region("us-east".parse().unwrap(), directory.path());
        settings.listen.replication = "127.0.0.1:0".parse().unwrap();
        settings.journal.segment_bytes = 1 << 20;
        settings.leader.group_changes_max = 1;
        let disk = Arc::new(RealDisk::open(directory.path()).unwrap());
        let process = Process::new(&settings, Tls::load(&settings).unwrap());
        let start =
            Actors::start(Storage::local(disk), process, settings, Vec::new(), |_, _, _| Ok(()));
        let region = Arc::new(start.await.unwrap());
        region.finish_start().await;
        let operation = TableOperation::Define(TableShape {
            data_type,
            resolver: ResolverKind::for_type(data_type)[0],
            strategy: Strategy::MultiLeader,
            consistency: Consistency::Eventual,
            schema: Arc::default(),
        });
        let name = TableName::new("items").unwrap();
        let command = TableCommand { name, operation, condition: None, request: None };
        let answer = region.cluster().call_table(command, ConfirmationScope::Here).await.unwrap();
        region.tables.catalog_order.require(tombolo_replication::Gate::NEWEST).await.unwrap();
        Self { region, table: answer.table.unwrap().id, _directory: directory }
    }

    fn item(&self, key: &str) -> ItemKey {
        ItemKey { table: self.table, key: Key::new(key).unwrap() }
    }

    /// Creates two counters. Returns a write that finds both expired, and so takes three dots.
    async fn write_after_expiry(&self) -> WriteCommand {
        let increment = |key| ItemCommand {
            ttl: Ttl::After(LIFETIME_MS),
            ..ItemCommand::new(self.item(key), Operation::Increment(1))
        };
        let items = ["a", "b"].into_iter().map(increment).collect();
        let command = WriteCommand { items, ..WriteCommand::default() };
        self.region.data().submit(command.clone()).await.unwrap();
        WriteCommand { clock_ms: wall_ms() + 2 * LIFETIME_MS, ..command }
    }

    async fn in_leader<T: Send + 'static>(
        &self,
        step: impl FnOnce(&mut LeaderActor, &mut Context<LeaderActor>) -> T + Send + 'static,
    ) -> T {
        let (reply, result) = oneshot::channel();
        let step = Resume(Box::new(|leader, ctx| send_reply(reply, step(leader, ctx))));
        self.region.leader.send(step).await.unwrap();
        result.await.unwrap()
    }
}

fn submission(
    command: WriteCommand,
) -> (Submit, oneshot::Receiver<Result<WriteAnswer, SubmitError>>) {
    let (reply, answer) = oneshot::channel();
    let prefetched = Prefetched::default();
    let memory = ReservedMemory::default();
    (Submit { command, prefetched, enqueued: instant(), reply, memory, prepared: None }, answer)
}

/// Repairs a missing item with the state of `model`. Its announcement is then due.
fn repair(leader: &mut LeaderActor, model: &ItemKey) {
    let state = leader.overlay.latest(model).unwrap().unwrap();
    let read_at = state.context().clone();
    let items = vec![(Key::new("repaired").unwrap(), state)];
    leader.states().repair(model.table, items, &MergeAuthority::default(), &read_at).unwrap();
    assert!(leader.overlay.has_unannounced());
}

#[actix_rt::test]
async fn an_announcement_joins_its_repair_before_a_write_takes_several_dots() {
    let lone = LoneRegion::start(DataType::Counter).await;
    let (submit, answer) = submission(lone.write_after_expiry().await);
    let before = lone.region.data().view().vector().get(&lone.region.replica());
    let model = lone.item("a");
    let announced = lone.region.metrics().feed_announced.clone();
    let (report, announced_with_repair) = oneshot::channel();
    lone.in_leader(move |leader, ctx| {
        repair(leader, &model);
        leader.when_durable(move |_| send_reply(report, announced.get()));
        leader.handle(submit, ctx);
    })
    .await;
    assert_eq!(answer.await.unwrap().unwrap().dot.seq, before + 4);
    assert_eq!(announced_with_repair.await.unwrap(), 1);
    lone.region.stop().await;
}

#[actix_rt::test]
async fn an_announcement_waits_until_all_earlier_dots_are_staged() {
    let lone = LoneRegion::start(DataType::Counter).await;
    let command = lone.write_after_expiry().await;
    let own_seq = || lone.region.data().view().vector().get(&lone.region.replica());
    let before = own_seq();
    let has_failed = lone.in_leader(move |leader, ctx| {
        let mut states = leader.admitted_states(&command, &Prefetched::default()).unwrap();
        let mut deletions = Vec::new();
        leader.machine.delete_expired(wall_ms(), &command, &mut states, &mut deletions).unwrap();
        repair(leader, &command.items[0].item);
        for deletion in deletions {
            leader.stage_ahead(deletion, None, ctx);
        }
        leader.is_failed
    });
    assert!(!has_failed.await);
    lone.region.stop().await;
    assert_eq!(own_seq(), before + 3);
}

/// Proposes a new horizon in each pass through the mailbox, until `item` is written.
fn propose_horizons(leader: &mut LeaderActor, item: ItemKey, ctx: &mut Context<LeaderActor>) {
    if leader.overlay.latest(&item).unwrap().is_none() {
        // A horizon is new only after a write.
        let other = ItemKey { table: item.table, key: Key::new("other").unwrap() };
        let (write, _) = submission(ItemCommand::new(other, Operation::Put(1.into())).into());
        leader.handle(write, ctx);
        let horizon = leader.machine.applied().clone();
        Handler::handle(leader, ProposeHorizon { horizon, due_ms: None }, ctx);
        LeaderActor::spawn_then(ctx, async {}, |leader, (), ctx| {
            propose_horizons(leader, item, ctx);
        });
    }
}

#[actix_rt::test]
async fn horizons_outdate_only_the_first_preparation() {
    let lone = LoneRegion::start(DataType::Register).await;
    let item = lone.item("long");
    let put = Operation::Put(JsonText::string(&"v".repeat(700_000)));
    let (submit, answer) = submission(ItemCommand::new(item.clone(), put).into());
    lone.in_leader(|leader, ctx| {
        leader.handle(submit, ctx);
        propose_horizons(leader, item, ctx);
    })
    .await;
    answer.await.unwrap().unwrap();
    assert_eq!(lone.region.metrics().preparations_outdated.get(), 1);
    assert!(!lone.in_leader(|leader, _| leader.scheduler.delays_horizons()).await);
    lone.region.stop().await;
}
