//! `tombolo import --compare` names exactly the keys that differ.

use serde_json::{Value, json};

use super::pair::{RealRedis, compare};
use super::{import, numbered};
use crate::redis::start_alone;
use crate::support::RespClient;

#[test]
fn a_comparison_names_each_difference_and_ignores_encodings() {
    let cluster = start_alone(&|_| ());
    let mut source = RealRedis::start(&["--hll-sparse-max-bytes", "0"]);
    let mut target = RespClient::to(cluster.at("a"));
    let route = source.to(cluster.at("a").redis());
    let names = numbered(1_100, &|n| format!("e{n}"));
    let pairs = numbered(1_100, &|n| format!("0.{n}1 e{n}"));
    for commands in [
        "MSET missing 1 type 1 value 1 ttl 1; SET later 1 EX 900; SET near 1 PXAT 4102444800000",
        "HSET hash z 1 a 2; SADD set 10 9; ZADD zset 0.1 a inf b; RPUSH list a b; PFADD hll a; PFADD counts a",
        &format!(
            "HSET big-hash {pairs}; ZADD big-zset {pairs}; SADD big-set {names}; RPUSH big-list {names}"
        ),
        "XADD entries 1-1 f v; XADD groups 1-1 f v; XADD groups 2-1 f v; XGROUP CREATE groups g 0",
        "XREADGROUP GROUP g ann STREAMS groups >; XDEL groups 1-1",
    ] {
        source.set_up(commands);
    }
    import(&route).expect(0);
    target.set_up("DEL hll; PFADD hll a; PEXPIREAT near 4102444802000");
    assert_ne!(target.ask("STRLEN hll"), source.ask("STRLEN hll"));
    assert_eq!(compare(&route).expect(0).out, "18 compared, 0 differing\n");

    for commands in [
        "DEL missing type; SADD type 1; SET value 2; EXPIRE ttl 900; PEXPIREAT near 4102444802001; PERSIST later",
        "HSET hash z 2 a 1; SREM set 9; SADD set 8; ZADD zset 0.1000001 a; LMOVE list list LEFT RIGHT; PFADD counts b",
        "HSET big-hash 0.71 x; ZADD big-zset 5 e7; SREM big-set e7; SADD big-set x; LSET big-list -1 x",
        "DEL entries; XADD entries 1-1 f w; XACK groups g 2-1; SELECT 9",
    ] {
        target.set_up(commands);
    }
    target.send(&[vec![&b"SET"[..], b"\x1b[2J\n\xff", b"1"]]).unwrap();
    assert_eq!(target.next_text(), "OK");
    let run = compare(&format!("{route} -o json")).expect(4);
    let mut lines: Vec<Value> = run.lines().iter().map(|it| it.parse().unwrap()).collect();
    assert_eq!(lines.pop().unwrap(), json!({"compared": 19, "differing": 18}));
    assert_eq!(lines.pop().unwrap()["key_base64"], "G1sySgr/");
    let text = |line: &Value, name| line[name].as_str().unwrap().to_owned();
    let mut found: Vec<_> =
        lines.iter().map(|it| text(it, "key") + ":" + &text(it, "difference")).collect();
    found.sort();
    assert_eq!(
        found.join(" "),
        "big-hash:value big-list:value big-set:value big-zset:value counts:value entries:value groups:groups \
         hash:value later:ttl list:value missing:missing near:ttl set:value ttl:ttl type:type value:value zset:value"
    );
    let table = compare(&route).expect(4).out;
    assert!(
        table.contains("database 9, key \"\\x1b[2J\\n\\xff\": extra in the target\n"),
        "{table}"
    );

    // The other direction finds the same keys, and neither has written anything.
    let changes = |source: &mut RealRedis| source.ask("INFO persistence");
    let before = changes(&mut source);
    let back = compare(&format!("{} --to {}", cluster.at("a").redis(), source.address)).expect(4);
    assert!(back.out.ends_with("19 compared, 18 differing\n"), "{back:?}");
    assert_eq!(changes(&mut source), before);
}
