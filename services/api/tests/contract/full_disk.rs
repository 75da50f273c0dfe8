//! A full disk refuses writes with 507 and no effect. Reads continue, and writes resume once there is space.

use std::sync::Arc;

use tombolo_simulation::disk::{DiskFault, SimulatedDisk};
use tombolo_storage::disk::Disk;

use crate::support::{Reply, Running, call, refused};

/// More writes than fit into the free space.
const PUTS_MAX: usize = 400;
/// The free space: a little more than four short segments.
const FREE_BYTES: u64 = (512 << 10) + (16 << 10);
/// Nothing is moved into the state file.
const NEVER_SEALS: usize = 64 << 20;
const SEALS_OFTEN: usize = 64 << 10;
const SHORT_SEGMENT: u64 = 128 << 10;
/// Holds all values that are written.
const LONG_SEGMENT: u64 = 4 << 20;

fn path(nth: usize) -> String {
    format!("/v1/tables/reg/items/k{nth}")
}

async fn start_on(disk: &SimulatedDisk, segment_bytes: u64, seal_bytes: usize) -> Running {
    Running::start_on(Arc::new(disk.clone()), |settings| {
        settings.journal.segment_bytes = segment_bytes;
        settings.leader.group_bytes_max = 64 << 10;
        settings.overlay.seal_bytes = seal_bytes;
        settings.overlay.replay_bytes = seal_bytes;
    })
    .await
}

async fn start_with_table(disk: &SimulatedDisk, segment: u64, seal_bytes: usize) -> Running {
    let running = start_on(disk, segment, seal_bytes).await;
    running.define("reg", r#"{"type":"register"}"#).await;
    running
}

/// Returns true if a write outran the state file and may be retried.
fn is_too_fast(reply: &Reply) -> bool {
    reply.status == 503 && reply.refusal() == refused(503, "overloaded")
}

/// Writes items of 8 KiB until the disk is full. Returns the refused item's index and the response.
async fn fill(running: &Running) -> (usize, Reply) {
    let value = format!("{:?}", "v".repeat(8 << 10));
    let mut nth = 0;
    loop {
        assert!(nth < PUTS_MAX, "the disk is not full yet");
        let reply = running.put(&path(nth), &value).await;
        if is_too_fast(&reply) {
            continue;
        }
        if reply.status != 201 {
            return (nth, reply);
        }
        nth += 1;
    }
}

async fn put_when_space_is_free(running: &Running, nth: usize) {
    loop {
        let reply = running.put(&path(nth), "1").await;
        if reply.status == 201 {
            return;
        }
        assert!(
            is_too_fast(&reply) || reply.refusal() == refused(507, "storage_full"),
            "{reply:?}"
        );
    }
}

async fn assert_only_acknowledged_items(running: &Running, refused: usize) {
    for nth in 0..refused {
        assert_eq!(running.get(&path(nth)).await.status, 200, "{nth}");
    }
    assert_eq!(running.get(&path(refused)).await.status, 404);
}

async fn assert_full(running: &Running, nth: usize, refusal: &Reply) {
    assert_eq!(refusal.refusal(), refused(507, "storage_full"));
    assert!(refusal.header("retry-after").is_some(), "{refusal:?}");
    let problem = refusal.problem();
    assert_eq!((&problem["retryable"], &problem["outcome"]), (&true.into(), &"not_applied".into()));
    let table = running.put("/v1/tables/other", r#"{"type":"counter"}"#).await;
    assert_eq!(table.refusal(), refused(507, "storage_full"));
    assert_only_acknowledged_items(running, nth).await;
}

/// Frees space, and checks that writes resume and survive a restart.
async fn assert_resumes(disk: &SimulatedDisk, running: Running, nth: usize) {
    disk.inject(DiskFault::SpaceBytesMax(u64::MAX));
    put_when_space_is_free(&running, nth).await;
    put_when_space_is_free(&running, nth + 1).await;
    running.stop().await;
    assert_kept(disk, nth + 2).await;
}

async fn assert_kept(disk: &SimulatedDisk, refused: usize) {
    disk.process_end();
    let running = start_on(disk, SHORT_SEGMENT, NEVER_SEALS).await;
    assert_only_acknowledged_items(&running, refused).await;
    running.stop().await;
}

#[actix_rt::test]
async fn an_idempotent_table_call_is_repeated_on_a_full_disk() {
    let disk = SimulatedDisk::new(1);
    let running = start_with_table(&disk, SHORT_SEGMENT, NEVER_SEALS).await;
    let define = async || {
        let headers = "Idempotency-Key: one\r\n";
        running.call("PUT", "/v1/tables/named", headers, r#"{"type":"counter"}"#).await
    };
    let first = define().await;
    assert_eq!(first.status, 201);
    disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes() + FREE_BYTES));
    let (nth, refusal) = fill(&running).await;
    assert_full(&running, nth, &refusal).await;
    let again = define().await;
    assert_eq!((again.status, &again.body), (first.status, &first.body));
    assert_resumes(&disk, running, nth).await;
}

#[actix_rt::test]
async fn the_change_feed_gives_its_journal_up_for_new_writes() {
    let disk = SimulatedDisk::new(1);
    let running = start_with_table(&disk, SHORT_SEGMENT, SEALS_OFTEN).await;
    let value = format!("{:?}", "v".repeat(8 << 10));
    let overwrite = async || running.put(&path(0), &value).await.status;
    while running.region().maintenance().journal().retained_bytes() < 16 * SHORT_SEGMENT {
        overwrite().await;
    }
    disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes()));
    while overwrite().await != 507 {}
    put_when_space_is_free(&running, 1).await;
    assert!(running.region().maintenance().journal().retained_bytes() < 16 * SHORT_SEGMENT);
    running.stop().await;
}

#[actix_rt::test]
async fn a_full_journal_refuses_writes_until_space_is_free() {
    let disk = SimulatedDisk::new(1);
    let running = start_with_table(&disk, SHORT_SEGMENT, NEVER_SEALS).await;
    disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes() + FREE_BYTES));
    let (nth, refusal) = fill(&running).await;
    assert_full(&running, nth, &refusal).await;
    assert_resumes(&disk, running, nth).await;
}

#[actix_rt::test]
async fn a_full_state_file_refuses_writes_until_space_is_free() {
    let disk = SimulatedDisk::new(1);
    let running = start_with_table(&disk, LONG_SEGMENT, SEALS_OFTEN).await;
    // The journal needs no more than the segment that it writes and the next.
    while disk.used_bytes() < 2 * LONG_SEGMENT || disk.list("journal").unwrap().len() < 2 {
        assert_eq!(running.get("/livez").await.status, 200);
    }
    disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes()));
    let (nth, refusal) = fill(&running).await;
    assert_full(&running, nth, &refusal).await;
    assert_resumes(&disk, running, nth).await;
}

#[actix_rt::test]
async fn staged_writes_wait_for_space_and_then_complete() {
    let disk = SimulatedDisk::new(1);
    let running = start_with_table(&disk, SHORT_SEGMENT, NEVER_SEALS).await;
    disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes() + FREE_BYTES));
    let (answered, mut answers) = tokio::sync::mpsc::channel(PUTS_MAX);
    let put = |nth, value: String| {
        let api = running.api;
        let answered = answered.clone();
        let json = "Content-Type: application/json\r\n";
        actix_rt::spawn(async move {
            let reply = call(api, "PUT", &path(nth), json, &value).await;
            answered.send((nth, reply)).await.unwrap();
        })
    };
    // This write's group is larger than the free space.
    put(0, format!("{:?}", "v".repeat((1 << 20) - 2)));
    let mut replies = Vec::<(usize, Reply)>::new();
    for nth in 1.. {
        if replies.last().is_some_and(|(_, reply)| reply.status == 507) {
            break;
        }
        put(nth, "1".to_owned());
        assert_eq!(running.get(&path(0)).await.status, 404);
        replies.extend(answers.try_recv());
    }

    disk.inject(DiskFault::SpaceBytesMax(u64::MAX));
    drop(answered);
    while let Some(answer) = answers.recv().await {
        replies.push(answer);
    }
    for (nth, reply) in replies {
        let read = running.get(&path(nth)).await.status;
        if nth == 0 || reply.status == 201 {
            assert_eq!((reply.status, read), (201, 200), "{nth}");
        } else {
            // The mailbox may have filled before the full disk was detected.
            assert!([503, 507].contains(&reply.status), "{nth}: {reply:?}");
            assert_eq!((&reply.problem()["outcome"], read), (&"not_applied".into(), 404), "{nth}");
        }
    }
    running.stop().await;
}

/// The cases are a clean stop, a power cut and a copy-on-write file system.
#[actix_rt::test]
async fn a_region_starts_on_a_full_disk_and_shows_what_it_acknowledged() {
    for (has_lost_power, copies) in [(false, false), (true, false), (true, true)] {
        let disk = SimulatedDisk::new(1);
        let running = start_with_table(&disk, SHORT_SEGMENT, NEVER_SEALS).await;
        disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes() + FREE_BYTES));
        let (nth, _) = fill(&running).await;
        running.stop().await;

        if has_lost_power {
            disk.power_cut();
        } else {
            disk.process_end();
        }
        disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes()));
        if copies {
            disk.inject(DiskFault::CopyOnWrite);
        }
        let running = start_on(&disk, SHORT_SEGMENT, NEVER_SEALS).await;
        let refusal = running.put(&path(nth), "1").await;
        assert_full(&running, nth, &refusal).await;
        assert_resumes(&disk, running, nth).await;
    }
}

/// Overwriting needs space on btrfs, ZFS and overlay file systems.
#[actix_rt::test]
async fn a_full_copy_on_write_disk_refuses_writes_and_recovers() {
    let disk = SimulatedDisk::new(1);
    let running = start_with_table(&disk, LONG_SEGMENT, NEVER_SEALS).await;
    while disk.list("journal").unwrap().len() < 2 {
        assert_eq!(running.get("/livez").await.status, 200);
    }
    disk.inject(DiskFault::CopyOnWrite);
    disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes()));
    let (nth, refusal) = fill(&running).await;
    assert_full(&running, nth, &refusal).await;
    assert_resumes(&disk, running, nth).await;
}

#[actix_rt::test]
async fn a_region_without_file_descriptors_refuses_writes_until_it_has_some() {
    let disk = SimulatedDisk::new(1);
    let running = start_with_table(&disk, SHORT_SEGMENT, NEVER_SEALS).await;
    disk.inject(DiskFault::OutOfDescriptors);
    let value = format!("{:?}", "v".repeat(8 << 10));
    let mut refused_at = None;
    for nth in 0..PUTS_MAX {
        let reply = running.put(&path(nth), &value).await;
        if reply.status != 201 {
            assert!(is_too_fast(&reply), "{reply:?}");
            refused_at = Some(nth);
            break;
        }
    }
    let nth = refused_at.unwrap();
    assert_only_acknowledged_items(&running, nth).await;
    disk.heal();
    put_when_space_is_free(&running, nth).await;
    running.stop().await;
    assert_kept(&disk, nth + 1).await;
}

#[actix_rt::test]
async fn a_region_stops_while_its_state_file_waits_for_space() {
    let disk = SimulatedDisk::new(1);
    let running = start_with_table(&disk, SHORT_SEGMENT, SEALS_OFTEN).await;
    disk.inject(DiskFault::SpaceBytesMax(disk.used_bytes() + FREE_BYTES));
    let (nth, _) = fill(&running).await;
    running.stop().await;
    assert_kept(&disk, nth).await;
}
