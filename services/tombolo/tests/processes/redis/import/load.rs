//! A Redis under 2,000 writes a second is followed, and compares equal once its writers stop. So does a region.
//!
//! By default there are a thousand keys. `TOMBOLO_FOLLOW_KEYS=1000000` gives the figures of the manual.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use tombolo_resp::Reply;

use super::pair::{EVENTS, RealRedis, RunningFollower, await_equal};
use crate::redis::{await_reply, start_alone};
use crate::support::{RespClient, throttle};

const WRITES_PER_SECOND: u32 = 2_000;
const PIPELINE_WRITES: u32 = 20;
/// The follower prints one status a second. The test reads one for this many keys.
const KEYS_PER_STATUS: usize = 16_000;

fn key_count() -> usize {
    std::env::var("TOMBOLO_FOLLOW_KEYS").map_or(1_000, |keys| keys.parse().unwrap())
}

/// Returns a write to key `number`. Of ten keys, seven are strings, and the others a hash, a sorted set and a list.
fn write(number: usize, version: usize) -> String {
    match number % 10 {
        0 => format!("HSET k{number} f{} {version:0100}", version % 4),
        1 => format!("ZINCRBY k{number} 0.1 m{}", version % 4),
        2 => format!("RPUSH k{number} {version}"),
        3 => format!("SET k{number} {version:0100} EX 86400"),
        _ => format!("SET k{number} {version:0100}"),
    }
}

fn send(client: &mut RespClient, commands: &[String]) {
    client.tell(&commands.join("; "));
    for command in commands {
        let reply = client.receive().unwrap();
        assert!(!matches!(reply, Reply::Error(_)), "{command}: {reply:?}");
    }
}

/// Writes all over the keys until `is_done`. One write in 23 deletes. Returns the writes per second.
fn keep_writing(address: SocketAddr, keys: usize, is_done: &AtomicBool) -> f64 {
    let mut client = RespClient::connect(address).unwrap();
    let began = Instant::now();
    let mut writes = 0;
    while !is_done.load(Ordering::Relaxed) {
        let command = |version: u32| {
            let number = version as usize * 7_919 % keys;
            if version.is_multiple_of(23) {
                format!("DEL k{number}")
            } else {
                write(number, version as usize)
            }
        };
        // A slow reply is made up for by a longer pipeline.
        let due = u32::try_from((began.elapsed() * WRITES_PER_SECOND).as_secs()).unwrap();
        let end = due.clamp(writes + PIPELINE_WRITES, writes + WRITES_PER_SECOND);
        send(&mut client, &(writes..end).map(command).collect::<Vec<_>>());
        writes = end;
        throttle(
            (Duration::from_secs(1) * writes / WRITES_PER_SECOND).saturating_sub(began.elapsed()),
        );
    }
    f64::from(writes) / began.elapsed().as_secs_f64()
}

/// Stops the writer even if the test fails.
struct WriterGuard<'a>(&'a AtomicBool);

impl Drop for WriterGuard<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[expect(clippy::print_stdout, reason = "the figures go into the manual")]
fn follow_under_load(direction: &str, from: SocketAddr, to: SocketAddr, keys: usize) {
    let route = format!("{from} --to {to}");
    let is_done = AtomicBool::new(false);
    let mut lags_ms = Vec::new();
    let began = Instant::now();
    let mut follower = RunningFollower::spawn(&route);
    let (first_copy, rate) = thread::scope(|scope| {
        let writer = scope.spawn(|| keep_writing(from, keys, &is_done));
        let guard = WriterGuard(&is_done);
        while follower.next_status()["state"] != "following" {}
        let first_copy = began.elapsed();
        for _ in 0..keys.div_ceil(KEYS_PER_STATUS) {
            lags_ms.push(follower.next_status()["lag_ms"].as_u64().unwrap());
        }
        drop(guard);
        (first_copy, writer.join().unwrap())
    });
    let stopped = Instant::now();
    await_equal(&route);
    let comparison = stopped.elapsed();
    let peak_mib = follower.process.peak_bytes().unwrap() >> 20;
    follower.process.stop();
    lags_ms.sort_unstable();
    println!(
        "{direction}: first copy {first_copy:.0?}, {rate:.0} writes a second, median lag {} ms, largest {} ms of {} \
         samples, {peak_mib} MiB; compared equal after {comparison:.0?}",
        lags_ms[lags_ms.len() / 2],
        lags_ms[lags_ms.len() - 1],
        lags_ms.len(),
    );
}

#[test]
fn a_busy_server_is_followed_in_and_back_and_compares_equal() {
    let keys = key_count();
    let cluster =
        start_alone(&|settings| settings.redis.notify_keyspace_events = "EA".parse().unwrap());
    let region = cluster.at("a").redis();
    let mut redis = RealRedis::start(&EVENTS);
    for first in (0..keys).step_by(100) {
        let writes: Vec<_> = (first..keys.min(first + 100)).map(|it| write(it, 0)).collect();
        send(&mut redis.client, &writes);
    }
    follow_under_load("in", redis.address, region, keys);
    redis.set_up("FLUSHALL");
    follow_under_load("back", region, redis.address, keys);
}

#[test]
#[expect(clippy::print_stdout, reason = "the figures go into the manual")]
fn a_change_of_one_field_of_a_large_hash_arrives() {
    let cluster = start_alone(&|_| ());
    let mut region = RespClient::to(cluster.at("a"));
    let mut redis = RealRedis::start(&EVENTS);
    let fields = key_count() / 50;
    let writes: Vec<_> = (0..fields).map(|it| format!("HSET hash f{it} {it:0100}")).collect();
    for page in writes.chunks(100) {
        send(&mut redis.client, page);
    }
    let _follower = RunningFollower::start(&redis.to(cluster.at("a").redis()));
    let mut delays = [1, 2, 3, 4, 5].map(|version| {
        let began = Instant::now();
        redis.set_up(&format!("HSET hash f0 {version}"));
        await_reply(&mut region, "HGET hash f0", &version.to_string());
        began.elapsed()
    });
    delays.sort_unstable();
    println!("a change in a hash of {fields} fields: median delay {:.1?}", delays[2]);
}
