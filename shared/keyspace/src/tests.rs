//! These tests cover what the comparison with a real Redis cannot: limits, time, cursors and random choices.

mod blocks;
mod large;
mod memory;
mod metering;
mod streams;

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply};

use self::memory::Memory;
use crate::{Abort, Blocking, BudgetLimits, Command, Script, Transaction, matches};

const LIMITS: BudgetLimits =
    BudgetLimits { value_bytes_max: 10_000, steps: 50_000, bytes: 200_000 };

fn request(line: &str) -> (&'static Command, Vec<Bytes>) {
    let words: Vec<Bytes> = line.split(' ').map(|word| word.as_bytes().into()).collect();
    (Command::find(&words[0]).unwrap(), words)
}

/// A script is a number, and calls its arguments that often.
fn begin(store: &mut Memory, now_ms: u64) -> Transaction<'_> {
    let eval: crate::Eval = &|Script { source, arguments, call, .. }| {
        let calls = 0..tombolo_resp::parse_integer(source).unwrap();
        Ok(Reply::count(calls.map_while(|_| call(arguments.to_vec())).count()))
    };
    Transaction::new(store, eval, LIMITS, now_ms, 1)
}

fn run(tx: &mut Transaction, line: &str) -> Result<Reply, Abort> {
    let (command, request) = request(line);
    tx.execute(command, &request)
}

fn commit(store: &mut Memory, line: &str) -> Reply {
    let mut tx = begin(store, 0);
    let reply = run(&mut tx, line).unwrap();
    let writes = tx.finish();
    store.commit(writes);
    reply
}

fn numbers(count: usize) -> Vec<String> {
    (0..count).map(|nth| format!("{nth:03}")).collect()
}

fn texts(reply: &Reply) -> Vec<String> {
    match reply {
        Reply::Bulk(text) => vec![String::from_utf8_lossy(text).into()],
        Reply::Array(all) | Reply::Set(all) | Reply::Keyed(all) => {
            all.iter().flat_map(texts).collect()
        }
        other => panic!("{other:?}"),
    }
}

/// Returns the number of pages, and their sorted contents.
fn scan(tx: &mut Transaction, command: &str) -> (usize, Vec<String>) {
    let mut cursor = "0".to_owned();
    let mut pages = 0;
    let mut found = Vec::new();
    while pages == 0 || cursor != "0" {
        let mut page = texts(&run(tx, &format!("{command} {cursor}")).unwrap());
        cursor = page.remove(0);
        pages += 1;
        found.append(&mut page);
    }
    found.sort();
    (pages, found)
}

#[test]
fn a_small_request_for_much_work_exhausts_the_transaction() {
    let store = &mut Memory::default();
    commit(store, "SETRANGE long 9999 a");
    commit(store, &format!("SADD set {}", numbers(500).join(" ")));
    commit(store, &format!("SADD wide {}", "a".repeat(10_000)));
    for line in [
        "SRANDMEMBER set -1152921504606846976",
        "SRANDMEMBER wide -20",
        &format!("MGET{}", " long".repeat(20)),
        &format!("SUNION{}", " set".repeat(100)),
        &format!("SINTER{}", " set".repeat(100)),
        &format!("ZUNION 100{}", " set".repeat(100)),
        &format!("ZINTERCARD 100{}", " set".repeat(100)),
        &format!("SORT set BY nosort{}", " GET #".repeat(100)),
        &format!("SORT set BY {}*", "a".repeat(1_000)),
        "LCS long long",
        &format!("SSCAN wide 0 MATCH *{}b", "a".repeat(5_000)),
        "EVAL 20 0 SETRANGE long 0 a",
        "EVAL 2000 0 GET long",
        "EVAL 5000 0 PUBLISH channel message",
    ] {
        assert!(matches!(run(&mut begin(store, 0), line), Err(Abort::Exhausted)), "{line:.40}");
    }
    assert_eq!(commit(store, "EVAL 1000 0 GET long"), Reply::Integer(1000));
}

#[test]
fn a_transaction_without_writes_keeps_collections_open_but_no_short_strings() {
    let store = &mut Memory::default();
    commit(store, "MSET a 1 b 2");
    commit(store, "SADD set x");
    let mut tx = begin(store, 0);
    tx.promise_no_writes();
    assert_eq!(texts(&run(&mut tx, "MGET a a b a").unwrap()), ["1", "1", "2", "1"]);
    assert_eq!(run(&mut tx, "GET missing").unwrap(), Reply::Null);
    assert_eq!(run(&mut tx, "SCARD set").unwrap(), Reply::Integer(1));
    assert_eq!(tx.drafts.len(), 1);
    run(&mut tx, &format!("MGET{}", " a b c".repeat(400))).unwrap();
    assert_eq!(tx.drafts.len(), 3, "keys that recur very often stay open");
}

#[test]
fn expected_keys_do_not_change_which_items_are_written() {
    let item = |key: &str| crate::item_key(key.as_bytes()).unwrap();
    let expected = ["a", "", "unused"].map(item);
    let escaped = expected[1].as_str();
    let store = &mut Memory::default();
    let mut tx = begin(store, 0);
    tx.expect_keys(&expected);
    run(&mut tx, &format!("MSET a 1 a 2 {escaped} 3 b 4")).unwrap();
    let written: Vec<_> = tx.finish().into_iter().map(|(key, _)| key).collect();
    assert_eq!(written, ["a", "b", escaped].map(item));
}

#[test]
fn a_command_with_a_long_key_or_string_writes_nothing() {
    let store = &mut Memory::default();
    assert_eq!(commit(store, "SETRANGE long 9999 a"), Reply::Integer(10_000));
    assert_eq!(commit(store, &format!("SET {} 1", "k".repeat(2_048))), Reply::OK);
    let mut tx = begin(store, 0);
    for line in [
        "APPEND long a",
        "SETRANGE new 9223372036854775807 a",
        &format!("RPUSH new a {}", "a".repeat(10_001)),
    ] {
        assert_eq!(
            run(&mut tx, line).unwrap(),
            Reply::error(
                "ERR string exceeds maximum allowed size (10000 bytes); see redis.string_bytes_max"
            )
        );
    }
    let reply = run(&mut tx, &format!("MSET new 1 {} 1", "k".repeat(2_049))).unwrap();
    assert_eq!(reply, Reply::error("ERR key exceeds 2048 bytes; binary data counts a third more"));
    assert_eq!(tx.finish(), []);
}

#[test]
fn a_key_that_is_too_long_is_a_miss_for_a_read() {
    let store = &mut Memory::default();
    let long = "k".repeat(2_049);
    commit(store, "SET short 1");
    let values = vec![Reply::bulk("1"), Reply::Null];
    assert_eq!(commit(store, &format!("MGET short {long}")), Reply::Array(values));
    for (command, reply) in [("EXISTS", 0), ("TTL", -2), ("HLEN", 0)] {
        assert_eq!(commit(store, &format!("{command} {long}")), Reply::Integer(reply));
    }
}

#[test]
fn many_stars_need_few_comparisons() {
    let pattern = format!("{}b", "*a".repeat(100));
    assert!(!matches(pattern.as_bytes(), &[b'a'; 500]));
    assert!(matches(pattern.as_bytes(), "ab".repeat(250).as_bytes()));
}

#[test]
fn a_scan_returns_each_key_once_with_the_transactions_writes() {
    let store = &mut Memory::default();
    commit(store, &format!("MSET {} v", numbers(25)[1..].join(" v ")));
    commit(store, "SET expired v PX 5");
    commit(store, "SET deleted v");
    let mut tx = begin(store, 5);
    run(&mut tx, "MSET 000 v 010 v 025 v").unwrap();
    run(&mut tx, "SET deleted v PXAT 5").unwrap();
    assert_eq!(scan(&mut tx, "SCAN"), (3, numbers(26)));
    assert_eq!(run(&mut tx, "SCAN 7").unwrap(), Reply::error("ERR invalid cursor"));
}

#[test]
fn scans_and_pops_return_each_member_once() {
    let store = &mut Memory::default();
    commit(store, &format!("SADD set {}", numbers(500).join(" ")));
    assert_eq!(scan(&mut begin(store, 0), "SSCAN set"), (4, numbers(500)));
    let pops = ["SPOP set", "SPOP set 400", "SPOP set 400"].map(|line| texts(&commit(store, line)));
    assert_eq!(pops.each_ref().map(Vec::len), [1, 400, 99]);
    let mut popped = pops.concat();
    popped.sort();
    assert_eq!(popped, numbers(500));
}

#[test]
fn a_version_changes_with_each_write_and_at_the_deadline() {
    let store = &mut Memory::default();
    let mut versions = Vec::new();
    for (line, now_ms, changes) in [
        ("GET k", 0, true),
        ("SET k v", 0, true),
        ("DEL k", 0, true),
        ("SET k v PX 5", 0, true),
        ("SETNX k w", 4, false),
        ("GET k", 5, true),
    ] {
        commit(store, line);
        let version = begin(store, now_ms).version(b"k").unwrap();
        assert_eq!(!versions.contains(&version), changes, "{line}");
        versions.push(version);
    }
}

#[test]
fn a_watched_version_does_not_match_the_write_of_another_start() {
    let store = &mut Memory::default();
    store.start = Some(tombolo_causality::StartId::from_random(1));
    commit(store, "SET k v");
    let watched = begin(store, 0).version(b"k").unwrap();
    store.prune("k");
    assert!(begin(store, 0).has_version(b"k", &watched).unwrap());
    store.start = Some(tombolo_causality::StartId::from_random(2));
    assert!(!begin(store, 0).has_version(b"k", &watched).unwrap());
}

#[test]
fn a_watched_version_outlasts_a_pruning_but_no_write_and_no_expiry() {
    let store = &mut Memory::default();
    commit(store, "SET k v PX 5");
    for _ in 0..2 {
        let watched = begin(store, 0).version(b"k").unwrap();
        store.prune("k");
        assert!(begin(store, 0).has_version(b"k", &watched).unwrap());
        assert!(!begin(store, 5).has_version(b"k", &watched).unwrap());
        commit(store, "SET k v PX 5");
        assert!(!begin(store, 0).has_version(b"k", &watched).unwrap());
    }
    for malformed in [&b""[..], b"\x01", b"{}\x01", b"{a: 1}\x01"] {
        assert!(!begin(store, 0).has_version(b"k", malformed).unwrap());
    }
}

#[test]
fn commands_tell_their_keys_waits_and_scans() {
    let (command, words) = request("BZMPOP 0.0001 2 a b MIN");
    let keys = words[3..5].to_vec();
    assert!(command.keys_of(&words).eq(&keys));
    assert_eq!(command.blocking(&words), Some(Blocking::pop(&keys, Kind::SortedSet, Some(1))));
    for command in Command::all() {
        let only_name = &words[..1];
        assert_eq!(command.keys_of(only_name).count(), 0);
        assert_eq!(command.blocking(only_name), None);
    }
    let scans: Vec<_> =
        Command::all().filter(|command| command.scans()).map(|command| command.name).collect();
    assert_eq!(scans, ["dbsize", "flushdb", "keys", "randomkey", "scan"]);
}
