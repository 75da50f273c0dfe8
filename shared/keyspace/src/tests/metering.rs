//! These tests check the memory that commands announce before they take it.

use std::sync::Arc;

use super::{Memory, begin, commit, numbers, run};
use crate::{Abort, MemoryMeter};

#[derive(Debug)]
struct FixedMemory(usize);

impl MemoryMeter for FixedMemory {
    fn cover(&self, bytes: usize) -> Result<(), Abort> {
        if bytes <= self.0 { Ok(()) } else { Err(Abort::NeedsMemory) }
    }
}

fn fits(store: &mut Memory, bytes: usize, line: &str) -> bool {
    let mut tx = begin(store, 0);
    tx.set_meter(Arc::new(FixedMemory(bytes)));
    match run(&mut tx, line) {
        Ok(_) => true,
        Err(Abort::NeedsMemory) => false,
        Err(other) => panic!("{other:?}"),
    }
}

#[test]
fn a_short_command_stops_once_what_it_becomes_has_no_memory() {
    let mut store = Memory::default();
    commit(&mut store, "SADD s a");
    for line in
        ["SRANDMEMBER s -1000", "SETRANGE k 9000 x", &format!("SADD t {}", numbers(100).join(" "))]
    {
        assert!(!fits(&mut store, 20_000, line), "{line}");
        assert!(fits(&mut store, 200_000, line), "{line}");
    }
    assert!(fits(&mut store, 20_000, "EVAL 100 0 INCR n"));
}

#[test]
fn a_transaction_holds_only_some_of_the_keys_that_it_has_read_and_all_that_it_has_written() {
    let mut store = Memory::default();
    let keys = numbers(2_000);
    for key in &keys {
        commit(&mut store, &format!("SETRANGE {key} 9999 x"));
    }
    let mut tx = begin(&mut store, 0);
    tx.set_meter(Arc::new(FixedMemory(12 << 20)));
    run(&mut tx, "SET written 1").unwrap();
    for key in &keys {
        run(&mut tx, &format!("STRLEN {key}")).unwrap();
    }
    assert!(tx.drafts.len() < keys.len() / 2);
    assert_eq!(tx.finish().len(), 1);
}
