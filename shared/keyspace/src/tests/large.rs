//! A command on a large collection costs what it touches. The budgets here are smaller than the collections.

use core::cell::RefCell;
use std::collections::BTreeMap;

use super::*;
use crate::ElementCursors;

const ELEMENTS: usize = 4_200;

#[derive(Default)]
struct Server {
    names: RefCell<BTreeMap<u64, Bytes>>,
}

impl ElementCursors for Server {
    fn save(&self, cursor: u64, name: Bytes) {
        self.names.borrow_mut().insert(cursor, name);
    }

    fn load(&self, cursor: u64) -> Option<Bytes> {
        self.names.borrow().get(&cursor).cloned()
    }
}

impl Server {
    /// Commits a command that must take at most `steps`.
    fn ask(&self, store: &mut Memory, steps: usize, line: &str) -> Reply {
        let limits = BudgetLimits { steps, bytes: 50_000, ..LIMITS };
        let mut tx = Transaction::new(store, &|_| Err(Abort::Exhausted), limits, 0, 1)
            .with_element_cursors(self);
        let reply = run(&mut tx, line).unwrap_or_else(|abort| panic!("{line}: {abort:?}"));
        let writes = tx.finish();
        store.commit(writes);
        reply
    }

    /// Adds a page of members to `found`, and returns the next cursor.
    fn page(&self, store: &mut Memory, steps: usize, cursor: u64, found: &mut Vec<String>) -> u64 {
        let page = texts(&self.ask(store, steps, &format!("ZSCAN z {cursor}")));
        found.extend(page.iter().skip(1).step_by(2).cloned());
        page[0].parse().unwrap()
    }
}

fn sorted_set() -> (Memory, Vec<String>) {
    let mut store = Memory::default();
    let mut members = numbers(ELEMENTS);
    members.extend(["", "!", "\""].map(String::from));
    members.sort();
    commit(&mut store, &format!("ZADD z 0 {}", members.join(" 0 ")));
    (store, members)
}

#[test]
fn commands_visit_only_their_elements() {
    let (mut store, _) = sorted_set();
    commit(&mut store, &format!("RPUSH l {}", numbers(ELEMENTS).join(" ")));
    commit(&mut store, &format!("SADD s {}", numbers(ELEMENTS).join(" ")));
    commit(&mut store, "SADD few 007 x");
    let server = Server::default();
    assert_eq!(server.ask(&mut store, 10_000, "SDIFF s s"), Reply::Set(Vec::new()));
    for (line, expected) in [
        ("SINTERCARD 2 s few", Reply::Integer(1)),
        ("SINTERCARD 2 s s LIMIT 3", Reply::Integer(3)),
        ("LINDEX l 2000", Reply::bulk("2000")),
        ("LREM l -1 4198", Reply::Integer(1)),
        ("LTRIM l 1 -2", Reply::OK),
        ("LTRIM l 1999 2000", Reply::OK),
        ("LRANGE l 0 -1", Reply::Array(vec![Reply::bulk("2000"), Reply::bulk("2001")])),
        ("ZCOUNT z 0 0", Reply::Integer(4_203)),
        ("ZREMRANGEBYRANK z 1 -2", Reply::Integer(4_201)),
        ("ZRANGE z 0 -1", Reply::Array(vec![Reply::bulk(""), Reply::bulk("999")])),
    ] {
        assert_eq!(server.ask(&mut store, 1_000, line), expected, "{line}");
    }
}

#[test]
fn a_scan_seeks_and_returns_each_member_once_while_scores_change() {
    let (mut store, members) = sorted_set();
    let server = Server::default();
    let mut found = Vec::new();
    let mut cursor = server.page(&mut store, 1_000, 0, &mut found);
    while cursor != 0 {
        commit(&mut store, &format!("ZINCRBY z 1 {}", found.last().unwrap()));
        commit(&mut store, "ZINCRBY z -1 999");
        cursor = server.page(&mut store, 1_000, cursor, &mut found);
    }
    found.sort();
    assert_eq!(found, members);
}

#[test]
fn a_scan_misses_nothing_on_another_server() {
    let (mut store, mut members) = sorted_set();
    let mut found = Vec::new();
    let mut cursor = Server::default().page(&mut store, 1_000, 0, &mut found);
    let second = Server::default();
    cursor = second.page(&mut store, 10_000, cursor, &mut found);
    found.sort();
    assert_eq!(found, [&members[..2], &members[3..=found.len()]].concat());

    let next = String::from_utf8(second.load(cursor).unwrap().to_vec()).unwrap();
    commit(&mut store, &format!("ZREM z {next}"));
    members.retain(|member| *member != next);
    while cursor != 0 {
        cursor = Server::default().page(&mut store, 10_000, cursor, &mut found);
    }
    found.sort();
    found.dedup();
    assert_eq!(found, members);
}
