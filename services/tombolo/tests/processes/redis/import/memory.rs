//! No mode makes its source evict a key or refuse a write, while that has 4 MiB and four times its largest element free.

use parking_lot::Mutex;

use super::pair::{EVENTS, RealRedis, RunningFollower, await_equal, compare};
use super::relay::relay;
use super::{import, numbered};
use crate::redis::start_alone;
use crate::support::RespClient;

const ELEMENT_BYTES: usize = 200_000;
/// Each key with this many large elements exceeds the free memory.
const LARGE_ELEMENTS: usize = 30;

/// Gives each type large elements. Where there are small ones too, no sample at the start shows the large ones.
fn fill(source: &mut RealRedis) {
    let large = "x".repeat(ELEMENT_BYTES);
    let names = numbered(2_000, &|n| format!("e{n}"));
    source.set_up(&format!("RPUSH skewed-list {names}; HSET skewed-hash {names}"));
    source.set_up("EVAL for\tn=1,2000\tdo\tredis.call('XADD','skewed-stream','*','f',n)end 0");
    for n in 0..LARGE_ELEMENTS {
        for command in [
            format!("SET string:{n} {large}"),
            format!("HSET page:{n} expires 0 data {large}"),
            format!("HSET hash f{n} {large}"),
            format!("RPUSH skewed-list {large}"),
            format!("HSET skewed-hash f{n} {large}"),
            format!("XADD skewed-stream * f {large}"),
            format!("ZADD zset {n} {n}{large}"),
        ] {
            source.set_up(&command);
        }
    }
    source.set_up("XGROUP CREATE skewed-stream g 0");
    // Small reads keep the peak of the memory low.
    source.set_up("XREADGROUP GROUP g ann COUNT 2000 STREAMS skewed-stream >");
    for _ in 0..LARGE_ELEMENTS {
        source.set_up("XREADGROUP GROUP g ann COUNT 1 STREAMS skewed-stream >");
    }
}

fn assert_no_mode_fills_the_source(options: &[&str]) {
    let cluster = start_alone(&|_| ());
    let mut source = RealRedis::start(&[&EVENTS, options].concat());
    fill(&mut source);
    let limit = source.info("used_memory") + (4 << 20) + 4 * ELEMENT_BYTES;
    source.set_up(&format!("CONFIG SET maxmemory {limit}"));
    // An application writes beside each request. A refusal makes the relay panic, which ends the connection.
    let mut application = RespClient::connect(source.address).unwrap();
    application.set_up("SELECT 1");
    let application = Mutex::new(application);
    let busy_source = relay(source.address, move |_, _| {
        application.lock().set_up("INCR visits");
        None
    });
    let region = cluster.at("a").redis();
    let route = format!("{busy_source}/0 --to {region}");
    let mut assert_unharmed = |mode| {
        // Redis notes its peak after each command, with the reply. Below the limit, it neither evicts nor refuses.
        let peak = source.info("used_memory_peak");
        assert!(peak <= limit, "{mode}: {} bytes too many", peak - limit);
        assert_eq!(source.info("evicted_keys"), 0, "{mode}");
    };

    import(&route).expect(0);
    assert_unharmed("import");
    compare(&route).expect(0);
    compare(&format!("{region}/0 --to {busy_source}")).expect(0);
    assert_unharmed("compare");
    RespClient::to(cluster.at("a")).set_up("FLUSHDB");
    let mut follower = RunningFollower::start(&route);
    await_equal(&route);
    follower.process.stop();
    assert_unharmed("follow");
}

#[test]
fn a_nearly_full_source_evicts_nothing() {
    assert_no_mode_fills_the_source(&["--maxmemory-policy", "allkeys-lru"]);
}

#[test]
fn a_nearly_full_source_refuses_nothing() {
    // A compressed list takes far less memory than its reply.
    assert_no_mode_fills_the_source(&[
        "--maxmemory-policy",
        "noeviction",
        "--list-compress-depth",
        "1",
    ]);
}

#[test]
fn long_names_and_long_listpacks_are_read_in_parts() {
    let mut source = RealRedis::start(&["--hash-max-listpack-value", "20000"]);
    let target = RealRedis::start(&[]);
    for n in 0..400 {
        source.set_up(&format!("SET {n:030000} 1; HSET hash f{n} {n:016000}"));
    }
    // A longer reply ends the connection.
    let limit = ["CONFIG", "SET", "client-output-buffer-limit", "normal 3mb 0 0"];
    source.client.send(&[limit.to_vec()]).unwrap();
    assert_eq!(source.client.next_text(), "OK");
    import(&source.to(target.address)).expect(0);
    compare(&source.to(target.address)).expect(0);
}

#[test]
fn a_second_copy_of_a_large_key_makes_the_target_evict_nothing() {
    let mut source = RealRedis::start(&[]);
    let mut target = RealRedis::start(&["--maxmemory-policy", "allkeys-lru"]);
    let route = source.to(target.address);
    source.set_up("SET small 1");
    for _ in 0..LARGE_ELEMENTS {
        source.set_up(&format!("RPUSH jobs {}", "x".repeat(ELEMENT_BYTES)));
    }
    import(&route).expect(0);
    let used = target.info("used_memory");
    target.set_up(&format!("CONFIG SET maxmemory {}", used + (4 << 20)));
    assert!(import(&route).expect(4).errors.contains("\"jobs\": the target has no room"));
    assert_eq!(target.info("evicted_keys"), 0);
    compare(&route).expect(0);
    target.set_up(&format!("CONFIG SET maxmemory {}", 4 * used));
    import(&route).expect(0);
}
