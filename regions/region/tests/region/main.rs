//! These tests run a whole region on a controlled disk, and check how it fails, stops and keeps up.
#![expect(clippy::unwrap_used, reason = "what a test sets up either works or fails the test")]

mod checked_view;
mod disk;
mod shared_sync;
mod turns;
mod waiting;

use std::io;
use std::sync::{Arc, mpsc};

use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::task::yield_now;
use tombolo_causality::RegionId;
use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_region::{ConfirmationScope, Region, SubmitError, WriteAnswer};
use tombolo_replication::leader::{ItemCommand, TableCommand, TableOperation};
use tombolo_replication::{Consistency, ItemKey, Key, Strategy, TableId, TableName, TableShape};
use tombolo_resolvers::ResolverKind;
use tombolo_settings::Settings;
use tombolo_storage::disk::{Disk, RealDisk};

use crate::disk::{Call, WatchedDisk};

const STATE: &str = "state.redb";
/// The only journal segment that small tests write to.
const FIRST_SEGMENT: &str = "journal/00000000000000000001.log";

async fn start(name: &str, set: impl FnOnce(&mut Settings)) -> (Region, WatchedDisk, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let disk = WatchedDisk::new(RealDisk::open(directory.path()).unwrap());
    let mut settings = Settings::for_region(RegionId::new(name).unwrap(), directory.path());
    settings.listen.replication = "127.0.0.1:0".parse().unwrap();
    settings.journal.segment_bytes = 1 << 20;
    set(&mut settings);
    let region = Region::start_on(Arc::new(disk.clone()), settings).await.unwrap();
    (region, disk, directory)
}

struct TestRegion {
    region: Region,
    table: TableId,
    disk: WatchedDisk,
    _directory: TempDir,
}

impl TestRegion {
    async fn start(set: impl FnOnce(&mut Settings)) -> Self {
        let (region, disk, directory) = start("us-east", set).await;
        let resolver = ResolverKind::for_type(DataType::Register)[0];
        let strategy = Strategy::MultiLeader;
        let consistency = Consistency::Eventual;
        let shape = TableShape {
            data_type: DataType::Register,
            resolver,
            strategy,
            consistency,
            schema: Arc::default(),
        };
        let command = TableCommand {
            name: TableName::new("notes").unwrap(),
            operation: TableOperation::Define(shape),
            condition: None,
            request: None,
        };
        let table = region
            .cluster()
            .call_table(command, ConfirmationScope::Here)
            .await
            .unwrap()
            .table
            .unwrap()
            .id;
        Self { region, table, disk, _directory: directory }
    }

    /// Starts a region with all items in its state file and none in memory.
    async fn start_cold() -> Self {
        let running = Self::start(|settings| {
            settings.overlay.seal_bytes = 1;
            settings.overlay.sealed_layers_max = 100;
            settings.overlay.recent_bytes_max = 0;
            settings.state.cache_bytes = 0;
        })
        .await;
        // Write more than one page, because a reader of the table holds the first in memory.
        let value = format!("{:?}", "v".repeat(2 << 10));
        for key in ["k", "l", "m", "n"] {
            running.put(key, &value).await.unwrap();
        }
        while running.region.data().view().overlay_bytes() > 0 {
            yield_now().await;
        }
        running
    }

    fn item(&self, key: &str) -> ItemKey {
        ItemKey { table: self.table, key: Key::new(key).unwrap() }
    }

    fn put(
        &self,
        key: &str,
        json: &str,
    ) -> impl Future<Output = Result<WriteAnswer, SubmitError>> + use<> {
        let value = JsonText::parse(json.as_bytes()).unwrap();
        let command = ItemCommand::new(self.item(key), Operation::Put(value));
        let region = self.region.clone();
        async move { region.data().submit(command.into()).await }
    }
}

#[actix_rt::test]
async fn a_leader_panic_fails_the_region() {
    let running = TestRegion::start(|_| {}).await;
    running.disk.set_hook(|name, _| {
        assert_ne!(name, FIRST_SEGMENT, "as a bug would");
        Ok(())
    });
    let unknown = running.put("k", "1").await;
    assert!(matches!(unknown, Err(SubmitError::Unknown)), "{unknown:?}");
    running.region.health().failed().await;
    assert!(!running.region.health().is_ready());
}

#[actix_rt::test]
async fn a_read_error_fails_the_region_even_without_writes() {
    let running = TestRegion::start_cold().await;
    let read = || running.region.data().view().get(&running.item("k"));
    assert!(read().unwrap().is_some());
    running.disk.set_hook(|name, call| {
        let fails = (name, call) == (STATE, Call::Read);
        if fails { Err(io::Error::other("input/output error")) } else { Ok(()) }
    });
    read().unwrap_err();
    running.region.health().failed().await;
    assert!(!running.region.health().is_ready());
}

#[actix_rt::test]
async fn a_write_reports_corruption_and_fails_the_region() {
    let running = TestRegion::start_cold().await;
    let file = running.disk.open(STATE).unwrap();
    let length = usize::try_from(file.len_bytes().unwrap()).unwrap();
    // Corrupt all but the first page.
    file.write_all_at(&vec![0xAB; length - 4096], 4096).unwrap();
    let refused = running.put("k", "2").await;
    assert!(matches!(refused, Err(SubmitError::Unreadable { .. })), "{refused:?}");
    running.region.health().failed().await;
}

#[actix_rt::test]
async fn a_region_that_has_stopped_has_closed_its_state() {
    let running = TestRegion::start(|_| {}).await;
    running.put("k", "1").await.unwrap();
    assert!(running.disk.exists("running").unwrap());
    running.region.stop().await;
    assert!(!running.disk.exists("running").unwrap());
}

/// Otherwise a busy leader would miss installed layers, and refuse writes because its overlay is full.
#[actix_rt::test]
async fn a_busy_leader_still_receives_background_results() {
    let running = TestRegion::start(|settings| {
        settings.leader.group_changes_max = 1;
        settings.overlay.seal_bytes = 64 << 10;
        settings.overlay.sealed_layers_max = 1;
    })
    .await;
    // The test releases each sync once the next write is queued.
    let (release, permits) = mpsc::channel();
    let permits = Mutex::new(permits);
    running.disk.set_hook(move |name, call| {
        if (name, call) == (FIRST_SEGMENT, Call::Sync) {
            // Dropping the sender releases all syncs.
            permits.lock().recv().ok();
        }
        Ok(())
    });
    let (large, small) = ("v".repeat(64 << 10), "v".repeat(1 << 10));
    let (large, small) = (format!("{large:?}"), format!("{small:?}"));
    let mut written = tokio::task::spawn_local(running.put("large", &large));
    let mut waits = tokio::task::spawn_local(running.put("0", &small));
    let materialized = || running.region.metrics().materialize.get_sample_count();
    let mut nth = 0;
    while nth == 0 || running.region.data().view().overlay_layers() > 1 {
        nth += 1;
        let next = tokio::task::spawn_local(running.put(&nth.to_string(), &small));
        yield_now().await;
        release.send(()).unwrap();
        written.await.unwrap().unwrap();
        (written, waits) = (waits, next);
        while materialized() == 0 {
            yield_now().await;
        }
    }
    drop(release);
    written.await.unwrap().unwrap();
    waits.await.unwrap().unwrap();
    running.region.stop().await;
}
