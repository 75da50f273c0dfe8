//! The tests hand in the time before which a checkpoint is idle, so none depends on a speed.

use tombolo_functions::QuickJs;
use tombolo_region::{ConfirmationScope, Process, Region};
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::{Consistency, Strategy, TableName, TableShape};
use tombolo_resolvers::ResolverKind;
use tombolo_settings::Settings;
use tombolo_tls::Tls;

use super::*;

const CHECKPOINT: &str = r#"{"last_seq":7}"#;

struct TestTable {
    region: Region,
    restricted: RestrictedRegion,
    metrics: CouchMetrics,
    id: TableId,
}

async fn with_table(test: impl AsyncFnOnce(&TestTable)) {
    let directory = tempfile::tempdir().unwrap();
    let mut settings = Settings::for_region("a".parse().unwrap(), directory.path());
    settings.listen.replication = "127.0.0.1:0".parse().unwrap();
    let tls = Tls::load(&settings).unwrap();
    let region =
        Region::start(Process::new(&settings, tls), settings, Arc::new(QuickJs)).await.unwrap();
    let operation = TableOperation::Define(TableShape {
        data_type: DataType::Revisions,
        resolver: ResolverKind::for_type(DataType::Revisions)[0],
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    });
    let name = TableName::new("db").unwrap();
    let command = TableCommand { name, operation, condition: None, request: None };
    region.cluster().call_table(command, ConfirmationScope::Everywhere).await.unwrap();
    let id = region.data().view().catalog().by_name("db").unwrap().id;
    let table =
        TestTable { restricted: region.restricted(), region, metrics: CouchMetrics::default(), id };
    test(&table).await;
    table.region.stop().await;
}

fn key(prefix: &str, id: &str) -> Key {
    Key::new(&Checkpoint::key(prefix, id)).unwrap()
}

impl TestTable {
    fn documents(&self) -> LocalDocuments<'_> {
        self.restricted.local_documents(self.id)
    }

    async fn write(&self, prefix: &str, id: &str, json: &str) {
        let json = Some(JsonText::from_checked(json));
        assert!(self.documents().write(key(prefix, id), None, json).await.unwrap());
    }

    async fn read(&self, prefix: &str, id: &str) -> Option<LocalDocument> {
        LocalDocument::read(self.documents(), key(prefix, id)).await.unwrap()
    }

    /// Returns a time after all writes so far, and not after any later one.
    async fn now_ms(&self) -> u64 {
        let now_ms = self.region.data().view().stamp_floor().millis() + 1;
        while self.region.data().now_ms() < now_ms {
            sleep(Duration::from_millis(1)).await;
        }
        now_ms
    }

    async fn sweep(&self, before_ms: u64) {
        sweep(&self.restricted, &self.metrics, self.id, before_ms).await.unwrap();
    }

    /// Returns the ids of the local documents. The table's first receipt has an empty one.
    fn ids(&self) -> Vec<String> {
        let view = self.region.data().view();
        let rows = view.scan(&self.id, &KeyRange::all()).unwrap().map(Result::unwrap);
        let stored = rows.filter(|(_, state)| state.revisions().unwrap().checkpoint().is_some());
        stored.map(|(key, _)| key.as_str().replace(&Checkpoint::key("", ""), "")).collect()
    }
}

#[actix_rt::test]
async fn a_checkpoint_stays_while_it_is_written_or_read() {
    with_table(async |table| {
        table.sweep(0).await;
        for id in ["idle", "read", "written"] {
            table.write("ann:", id, CHECKPOINT).await;
        }
        table.write("ann:", "own", r#"{"theme":"dark"}"#).await;
        let before_ms = table.now_ms().await;
        table.write("ann:", "written", CHECKPOINT).await;
        let read = table.read("ann:", "read").await.unwrap();
        for _ in 0..2 {
            renew(table.documents(), &read, before_ms).await.unwrap();
        }
        table.sweep(before_ms).await;
        assert_eq!(table.ids(), ["", "ann:own", "ann:read", "ann:read\0read", "ann:written"]);
        for id in ["read", "read\0read"] {
            assert_eq!(table.read("ann:", id).await.unwrap().number, 1, "{id:?}");
        }

        table.sweep(table.now_ms().await).await;
        assert_eq!(table.ids(), ["", "ann:own"]);
        assert_eq!(table.metrics.checkpoints_expired.get(), 3);
    })
    .await;
}

#[actix_rt::test]
async fn checkpoints_from_before_the_first_sweep_get_the_whole_retention() {
    with_table(async |table| {
        let ids: Vec<_> = (0..=2 * PAGE_ITEMS).map(|nth| nth.to_string()).collect();
        join_all(ids.iter().map(|id| table.write("", id, r#"{"source_last_seq":7}"#))).await;
        let upgraded_ms = table.now_ms().await;
        for _ in 0..2 {
            table.sweep(upgraded_ms).await;
        }
        assert_eq!(table.ids().len(), ids.len() + 1);
        table.sweep(table.now_ms().await).await;
        assert_eq!(table.ids(), [""]);
    })
    .await;
}

#[actix_rt::test]
async fn a_checkpoint_that_is_written_during_a_sweep_stays() {
    with_table(async |table| {
        table.write("", "a", CHECKPOINT).await;
        let scanned = table.read("", "a").await.unwrap();
        let before_ms = table.now_ms().await;
        table.write("", "a", CHECKPOINT).await;
        delete_if_idle(table.documents(), &scanned, before_ms).await.unwrap();
        assert_eq!(table.ids(), ["a"]);
    })
    .await;
}

#[actix_rt::test]
async fn a_live_feed_keeps_the_latest_checkpoints_of_its_prefix() {
    with_table(async |table| {
        table.sweep(0).await;
        table.write("ann:", "oldest", CHECKPOINT).await;
        table.now_ms().await;
        for nth in 0..LIVE_CHECKPOINTS_MAX {
            table.write("ann:", &nth.to_string(), CHECKPOINT).await;
        }
        table.write("bob:", "0", CHECKPOINT).await;
        let before_ms = table.now_ms().await;
        keep_live(table.documents(), "ann:", before_ms).await.unwrap();
        table.sweep(before_ms).await;
        assert!(table.read("ann:", "oldest").await.is_none());
        assert!(table.read("bob:", "0").await.is_none());
        assert_eq!(table.metrics.checkpoints_expired.get(), 2);
    })
    .await;
}
