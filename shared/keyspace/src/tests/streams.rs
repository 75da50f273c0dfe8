//! These tests cover the time, the cost and the size of streams.

use tombolo_datatypes::redis::Kind;
use tombolo_resp::Reply;

use super::memory::Memory;
use super::{LIMITS, begin, commit, request, run, texts};
use crate::{Abort, BudgetLimits, Transaction};

const MANY_STEPS: usize = 10_000_000;

/// Commits commands that must take at most `steps` together, and returns the last reply.
fn within(store: &mut Memory, steps: usize, lines: &str) -> Reply {
    let limits = BudgetLimits { steps, bytes: 32 << 20, ..LIMITS };
    let mut tx = Transaction::new(store, &|_| Err(Abort::Exhausted), limits, 0, 1);
    let mut reply = Reply::Null;
    for line in lines.split_terminator("; ") {
        reply = run(&mut tx, line).unwrap_or_else(|abort| panic!("{line}: {abort:?}"));
        assert!(!matches!(reply, Reply::Error(_)), "{line}: {reply:?}");
    }
    let writes = tx.finish();
    store.commit(writes);
    reply
}

/// Returns a stream with the ids from `0-1` on, and a group before them.
fn filled(entries: usize) -> Memory {
    let mut store = Memory::default();
    commit(&mut store, "XGROUP CREATE s g 0 MKSTREAM");
    within(&mut store, MANY_STEPS, &"XADD s * f v; ".repeat(entries));
    store
}

#[test]
fn a_long_backlog_comes_in_parts_and_commands_cost_what_they_touch() {
    let store = &mut filled(10_005);
    let delivered = texts(&within(store, MANY_STEPS, "XREADGROUP GROUP g ann STREAMS s >"));
    assert_eq!(delivered[delivered.len() - 3], "0-10000");
    for line in [
        "XADD s * f v",
        "XADD s MAXLEN 10006 * f v",
        "XACK s g 0-5000",
        "XREADGROUP GROUP g bo COUNT 1 STREAMS s >",
        "XREADGROUP GROUP g bo STREAMS s 0",
        "XREAD COUNT 1 STREAMS s 0-7000",
        "XREVRANGE s + - COUNT 1",
        "XPENDING s g",
        "XPENDING s g - + 10 bo",
        "XAUTOCLAIM s g bo 0 0-9000 COUNT 1",
        "XINFO GROUPS s",
        "XDEL s 0-6000",
    ] {
        within(store, 30, line);
    }
    // The group goes as one range, between two removals by name.
    within(store, MANY_STEPS, "XDEL s 0-2; XGROUP DESTROY s g; XDEL s 0-3");
    assert_eq!(commit(store, "XLEN s"), Reply::Integer(10_003));
    let elements = begin(store, 0).open(b"s", Kind::Stream).ok().map(|key| key.len());
    assert_eq!(elements, Some(10_004));
}

#[test]
fn a_backlog_of_large_entries_comes_in_smaller_parts() {
    let store = &mut filled(0);
    within(store, MANY_STEPS, &format!("XADD s * f {}; ", "v".repeat(8 << 10)).repeat(200));
    for last in ["0-128", "0-200"] {
        let delivered = texts(&within(store, MANY_STEPS, "XREADGROUP GROUP g ann STREAMS s >"));
        assert_eq!(delivered[delivered.len() - 3], last);
    }
}

#[test]
fn an_idle_consumer_writes_only_once_in_a_while() {
    let store = &mut filled(1);
    commit(store, "XREADGROUP GROUP g ann STREAMS s >");
    for (line, now_ms, writes) in [
        ("XREADGROUP GROUP g ann STREAMS s >", 60_000, 0),
        ("XREADGROUP GROUP g ann STREAMS s 1", 10_000, 0),
        ("XREADGROUP GROUP g ann STREAMS s 1", 10_001, 1),
        ("XAUTOCLAIM s g bo 500 0", 499, 0),
        ("XAUTOCLAIM s g bo 500 0", 500, 1),
        ("XACK s g 7", 0, 0),
        ("XTRIM s MAXLEN 1", 0, 0),
    ] {
        let mut tx = begin(store, now_ms);
        assert!(!matches!(run(&mut tx, line).unwrap(), Reply::Error(_)));
        assert_eq!(tx.finish().len(), writes, "{line} at {now_ms}");
    }
}

#[test]
fn an_approximate_trim_removes_whole_blocks() {
    let store = &mut filled(450);
    for (options, removed) in
        [("~ 351", 0), ("420", 30), ("~ 300", 70), ("~ 0 LIMIT 150", 100), ("~ 0", 250)]
    {
        assert_eq!(commit(store, &format!("XTRIM s MAXLEN {options}")), Reply::Integer(removed));
    }
    for _ in 0..5 {
        commit(store, &format!("XADD s MAXLEN ~ 2 * f {}", "v".repeat(3_000)));
    }
    assert_eq!(commit(store, "XLEN s"), Reply::Integer(2));
}

#[test]
fn an_entry_is_one_value_and_its_copies_count() {
    let store = &mut Memory::default();
    let half = "v".repeat(5_000);
    assert_eq!(
        commit(store, &format!("XADD s * a {half} b {half}")),
        Reply::error(
            "ERR string exceeds maximum allowed size (10000 bytes); see redis.string_bytes_max"
        )
    );
    commit(store, &format!("XADD s * a {half}"));
    let read = format!("XREAD STREAMS{}{}", " s".repeat(50), " 0".repeat(50));
    assert!(matches!(run(&mut begin(store, 0), &read), Err(Abort::Exhausted)));
}

#[test]
fn a_group_may_have_the_name_of_an_option() {
    let (command, words) = request("XREADGROUP GROUP streams streams NOACK STREAMS a b > >");
    assert!(command.keys_of(&words).eq(&words[6..8]));
}
