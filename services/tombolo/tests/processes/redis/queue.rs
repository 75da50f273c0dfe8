//! A long queue keeps every job, in order, through a kill, a failover, a state transfer, a backup and a `DEL`.
//!
//! By default it has just over 8 MiB of long jobs. `TOMBOLO_QUEUE_JOBS=1000000` gives it a million of 100 bytes.

use std::ops::Range;
use std::thread;

use serde_json::json;
use tombolo_harness::postgres::Server;
use tombolo_resp::Reply;
use tombolo_settings::Settings;

use super::{await_reply, define_with_home, fail_over};
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, RespClient, WAIT_TIMEOUT, eventually,
    listen_for_redis,
};

const QUEUE_BYTES_MIN: usize = 8_500_000;
/// The size of the jobs in one command or reply.
const CHUNK_BYTES: usize = 100_000;
const MEMORY_BYTES: usize = 4 << 30;

/// The model of the list `jobs`. A job is its number, with leading zeros.
struct Queue {
    held: Range<usize>,
    job_bytes: usize,
}

impl Queue {
    fn fill(region: &LocalRegion) -> Self {
        let jobs = std::env::var("TOMBOLO_QUEUE_JOBS").map_or(1_000, |jobs| jobs.parse().unwrap());
        let mut queue = Self { held: 0..0, job_bytes: (QUEUE_BYTES_MIN / jobs).max(100) };
        queue.push(region, jobs);
        queue
    }

    fn job(&self, number: usize) -> String {
        let digits = number.to_string();
        "0".repeat(self.job_bytes - digits.len()) + &digits
    }

    fn chunks(&self, numbers: Range<usize>) -> impl Iterator<Item = Range<usize>> + use<> {
        let step = CHUNK_BYTES.div_ceil(self.job_bytes);
        numbers.clone().step_by(step).map(move |start| start..numbers.end.min(start + step))
    }

    fn push(&mut self, region: &LocalRegion, count: usize) {
        let mut client = RespClient::to(region);
        for chunk in self.chunks(self.held.end..self.held.end + count) {
            self.held.end = chunk.end;
            let mut request = vec!["RPUSH".to_owned(), "jobs".to_owned()];
            request.extend(chunk.map(|number| self.job(number)));
            client.send(&[request]).unwrap();
            assert_eq!(client.next_text(), self.held.len().to_string());
        }
    }

    /// Adds one job and takes one.
    fn rotate(&mut self, region: &LocalRegion) {
        self.push(region, 1);
        assert_eq!(RespClient::to(region).ask("LPOP jobs"), self.job(self.held.start));
        self.held.start += 1;
    }

    /// Waits until `region` has the last job, and compares all.
    fn check(&self, region: &LocalRegion) {
        let mut client = RespClient::to(region);
        let end = format!("{}; {}", self.job(self.held.end - 1), self.held.len());
        await_reply(&mut client, "LINDEX jobs -1; LLEN jobs", &end);
        for ranks in self.chunks(0..self.held.len()) {
            let found = client.call(&format!("LRANGE jobs {} {}", ranks.start, ranks.end - 1));
            let jobs = ranks.clone().map(|rank| self.job(self.held.start + rank));
            let expected =
                Reply::Array(jobs.map(|job| Reply::Bulk(job.into_bytes().into())).collect());
            assert!(found == expected, "{} has other jobs at {ranks:?}", region.name);
        }
    }
}

/// The journal is shorter than the queue, so a new directory needs a state transfer.
fn configure(settings: &mut Settings) {
    listen_for_redis(settings);
    settings.backup.directory =
        settings.region.data_dir.parent().unwrap().to_str().unwrap().parse().unwrap();
    settings.region.memory_bytes_max = MEMORY_BYTES;
    settings.http.value_bytes_max = 16 << 10;
    settings.leader.group_bytes_max = 128 << 10;
    settings.journal.segment_bytes = 1 << 20;
    settings.changes.bytes_max = Some(2 << 20);
    settings.overlay.replay_bytes = 2 << 20;
    settings.overlay.sealed_layers_max = 64;
}

/// Region `a` is on PostgreSQL, and the others are on files.
#[test]
fn a_long_queue_survives_a_kill_a_failover_a_transfer_a_backup_and_a_concurrent_del() {
    let server = Server::new().unwrap();
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        configure(settings);
        if settings.region.name.as_str() == "a" {
            settings.storage.url = Some(server.url().parse().unwrap());
            settings.storage.single_copy = true;
        }
    });
    for region in cluster.processes() {
        region.answer_timeout = 4 * WAIT_TIMEOUT;
    }
    define_with_home(&cluster, 0, "semi_sync");
    let mut queue = Queue::fill(cluster.at("a"));
    follow_feed(cluster.at("a"), &mut queue);

    kill_and_fail_over(&mut cluster, &mut queue);
    transfer(&mut cluster, &mut queue);
    back_up_and_restore(&mut cluster, &queue);
    delete_beside_pushes(&cluster, &mut queue);
}

fn follow_feed(region: &LocalRegion, queue: &mut Queue) {
    let start = region.get("/v1/changes?table=redis-0&since=now");
    queue.push(region, 1);
    let page =
        region.get(&format!("/v1/changes?table=redis-0&since={}", start["next"].as_str().unwrap()));
    let entry = &page["changes"][0];
    assert_eq!(
        json!([entry["type"], entry["length"], entry["value"]]),
        json!(["list", queue.held.len(), null])
    );
}

fn kill_and_fail_over(cluster: &mut LocalCluster, queue: &mut Queue) {
    cluster.at_mut("b").crash_and_start();
    queue.check(cluster.at("b"));
    queue.rotate(cluster.at("a"));
    cluster.at_mut("a").kill();
    fail_over(cluster);
    await_reply(&mut RespClient::to(cluster.at("b")), "DEL nothing", "0");
    queue.rotate(cluster.at("b"));
    cluster.at_mut("a").start();
    queue.check(cluster.at("a"));
}

/// The queue is written throughout the transfer and a verification.
fn transfer(cluster: &mut LocalCluster, queue: &mut Queue) {
    cluster.at_mut("c").kill_and_wipe();
    cluster.at_mut("c").spawn();
    let [_, b, c] = cluster.all();
    eventually("c has copied the queue", || {
        queue.rotate(b);
        c.log().contains("state transfer finished")
    });
    thread::scope(|scope| {
        let verification = scope.spawn(|| b.call_admin("POST", "/v1/verify").expect(200));
        while !verification.is_finished() {
            queue.rotate(b);
        }
        for peer in verification.join().unwrap()["regions"].as_array().unwrap() {
            assert_eq!(peer["identical"], true, "{peer}");
        }
    });
    queue.check(c);
}

fn back_up_and_restore(cluster: &mut LocalCluster, queue: &Queue) {
    let backup = cluster.folder().join("backup");
    let backup = backup.to_str().unwrap();
    CliRun::at(cluster.at("c"), &["backup", backup])
        .expect_note("c has written a backup on its own machine");
    // Without its peers, the region must find the queue in the backup.
    cluster.control_links_to("c", "pause");
    let c = cluster.at_mut("c");
    c.kill_and_wipe();
    let settings = c.settings_file.to_str().unwrap();
    CliRun::standalone(&["restore", "--from", backup, "--config", settings]).expect(0);
    c.start();
    queue.check(c);
    cluster.control_links_to("c", "resume");
    cluster.wait_connected();
}

/// The deletion removes the jobs that it has seen, and no other.
fn delete_beside_pushes(cluster: &LocalCluster, queue: &mut Queue) {
    let [a, b, _] = cluster.all();
    let strategy = json!({"strategy": {"mode": "multi_leader"}});
    b.call("PATCH", "/v1/tables/redis-0", Some(&strategy)).expect(200);
    cluster.converge();
    cluster.cut_off("b");
    assert_eq!(RespClient::to(a).ask("DEL jobs; LLEN jobs"), "1; 0");
    let first_unseen = queue.held.end;
    queue.push(b, 50);
    queue.held.start = first_unseen;
    cluster.control_links_of("b", "resume");
    for region in cluster.all() {
        queue.check(region);
    }
    cluster.converge();
}
