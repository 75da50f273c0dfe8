//! Tests the restore of many pieces. A region in the test's own process writes them, so that they need no interval.

use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use std::{env, fs};

use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_region::{ConfirmationScope, Region};
use tombolo_replication::leader::{ItemCommand, TableCommand, TableOperation};
use tombolo_replication::{Consistency, ItemKey, Key, Strategy, TableId, TableName, TableShape};
use tombolo_resolvers::ResolverKind;
use tombolo_settings::Settings;
use tombolo_storage::disk::RealDisk;
use tombolo_wan::{LinkShape, Wan, WanPlan};

use super::faults::{URL, attach_bucket, restore_latest};
use super::faulty_bucket::S3Fault;
use crate::support::LocalCluster;

/// The time of a request to the bucket. That closes each connection, so a request takes two round trips.
const REQUEST_TIME: Duration = Duration::from_millis(50);
/// The most writes that wait for the region at the same time.
const WRITES_IN_FLIGHT: usize = 500;

/// An archive in which each change writes another item.
pub(crate) struct LongArchive {
    pub(crate) pieces: usize,
    pub(crate) changes_per_piece: usize,
    pub(crate) value_bytes: usize,
}

/// Returns the number in the variable `name`, with which `ops/check large-loads` sets a test's size.
pub(crate) fn size(name: &str, default: usize) -> usize {
    env::var(name).map_or(default, |text| text.parse().unwrap())
}

impl LongArchive {
    /// Writes an empty backup of the region `a` to `root/backup`, and this archive after it.
    pub(crate) fn write(&self, root: &Path) {
        let data = tempfile::tempdir().unwrap();
        let mut settings = Settings::for_region("a".parse().unwrap(), data.path());
        settings.listen.replication = "127.0.0.1:0".parse().unwrap();
        settings.backup.directory = root.to_str().unwrap().parse().unwrap();
        let disk = Arc::new(RealDisk::open(data.path()).unwrap());
        actix::System::new().block_on(async {
            let region = Region::start_on(disk, settings).await.unwrap();
            let table = define(&region).await;
            let maintenance = region.maintenance();
            let (begun, archive) = mpsc::channel();
            let on_begun = move |_, archive| begun.send(archive).unwrap();
            maintenance.back_up_with_archive(root.join("backup"), on_begun).await.unwrap();
            let mut archive = archive.recv().unwrap();
            for piece in 0..self.pieces {
                maintenance.keep_journal_from(archive.journal_end());
                self.write_changes(&region, table, piece).await;
                let (_, point) = maintenance.archive_point().unwrap();
                archive = archive.add_piece(maintenance.journal(), point).unwrap();
            }
            region.stop().await;
        });
    }

    async fn write_changes(&self, region: &Region, table: TableId, piece: usize) {
        let value = JsonText::string(&"v".repeat(self.value_bytes));
        let put = |nth: &usize| {
            // The keys of one piece are spread over the whole table.
            let key = Key::new(&format!("{nth}-{piece}")).unwrap();
            let command = ItemCommand::new(ItemKey { table, key }, Operation::Put(value.clone()));
            let region = region.clone();
            actix::spawn(async move {
                // The region refuses writes while its state file is behind.
                while region.data().submit(command.clone().into()).await.is_err() {
                    assert!(region.health().is_ready());
                    actix::clock::sleep(Duration::from_millis(10)).await;
                }
            })
        };
        for changes in (0..self.changes_per_piece).collect::<Vec<_>>().chunks(WRITES_IN_FLIGHT) {
            for write in changes.iter().map(put).collect::<Vec<_>>() {
                write.await.unwrap();
            }
        }
    }
}

async fn define(region: &Region) -> TableId {
    let shape = TableShape {
        data_type: DataType::Register,
        resolver: ResolverKind::LastWriteWins,
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    };
    let command = TableCommand {
        name: TableName::new("notes").unwrap(),
        operation: TableOperation::Define(shape),
        condition: None,
        request: None,
    };
    region.cluster().call_table(command, ConfirmationScope::Here).await.unwrap().table.unwrap().id
}

#[test]
#[expect(clippy::print_stdout, reason = "the manual has this figure")]
fn the_pieces_of_a_distant_bucket_are_fetched_several_at_a_time() {
    let root = tempfile::tempdir().unwrap();
    let pieces = size("TOMBOLO_PIECES", 100);
    LongArchive { pieces, changes_per_piece: 10, value_bytes: 100 }.write(root.path());
    let cluster = LocalCluster::unstarted_alone(&|settings| {
        settings.backup.directory = root.path().to_str().unwrap().parse().unwrap();
    });
    let a = cluster.at("a");
    let bucket = attach_bucket(a, root.path());
    for file in fs::read_dir(root.path().join("backup")).unwrap().map(Result::unwrap) {
        let key = format!("backup/{}", file.file_name().display());
        bucket.state().objects.insert(key, fs::read(file.path()).unwrap());
    }
    let address = bucket.endpoint.strip_prefix("http://").unwrap().parse().unwrap();
    let places = WanPlan::new(0).place("a", a.api).place("bucket", address);
    let wan =
        Wan::start(&places.link("a", "bucket", LinkShape::with_delay(REQUEST_TIME / 4))).unwrap();
    let endpoint = format!("http://{}", wan.address("a", "bucket").unwrap());
    a.change_settings(&|settings| settings.backup.s3_endpoint = Some(endpoint.parse().unwrap()));
    bucket.state().has_full_pages = true;
    bucket.fail("GET /changes.00000000.", S3Fault::After("GET /changes.00000009."), 1);
    bucket.fail("GET /changes.00000040.", S3Fault::Answer(503, "SlowDown"), 1);

    let began = Instant::now();
    let restored = restore_latest(a, URL).expect_notes();
    println!("{pieces} pieces are restored in {:.1?}", began.elapsed());
    assert_eq!(restored.json()["items"], 10 * pieces);
    assert_eq!(restored.errors.matches("retrying").count(), 1, "{restored:?}");

    // The pieces after a forbidden one have been fetched too, but must not count.
    bucket.fail("GET /changes.00000050.", S3Fault::Answer(403, "InvalidObjectState"), 1);
    assert_eq!(restore_latest(a, URL).expect(4).json()["items"], 500);
}
