//! Bitmaps and HyperLogLogs count as those of Redis do, and cost what a command touches.

use super::*;

fn add(store: &mut Memory, key: &str, numbers: core::ops::Range<usize>) {
    let elements: Vec<_> = numbers.map(|number| format!("visitor:{number}")).collect();
    assert_eq!(commit(store, &format!("PFADD {key} {}", elements.join(" "))), Reply::Integer(1));
}

/// The counts and the lengths are those of Redis 7.0.15.
#[test]
fn a_hyperloglog_counts_as_redis_does_in_blocks_and_as_a_value() {
    let store = &mut Memory::default();
    for (numbers, count, bytes) in
        [(0..10, 10, 48), (10..1_000, 990, 1_882), (1_000..20_000, 19_946, 12_304)]
    {
        add(store, "blocks", numbers.clone());
        add(store, "value", numbers);
        commit(store, "RENAME value moved");
        commit(store, "RENAME moved value");
        commit(store, "PFMERGE merged value");
        for key in ["blocks", "value", "merged"] {
            assert_eq!(commit(store, &format!("PFCOUNT {key}")), Reply::Integer(count));
            assert_eq!(commit(store, &format!("STRLEN {key}")), Reply::Integer(bytes));
        }
    }
}

#[test]
fn a_short_request_cannot_build_many_long_bitmaps() {
    let store = &mut Memory::default();
    commit(store, "SETBIT long 79999 1");
    for line in [
        &format!("MGET{}", " long".repeat(30)),
        &format!("BITOP OR out{}", " long".repeat(400)),
        &format!("PFCOUNT{}", " missing".repeat(1000)),
        "EVAL 400 0 BITCOUNT long",
        "EVAL 400 0 INCR long",
        "EVAL 400 0 PFADD long a",
    ] {
        assert!(matches!(run(&mut begin(store, 0), line), Err(Abort::Exhausted)), "{line:.40}");
    }
    for command in ["GETBIT long 7", "SETBIT long 7 1", "STRLEN long", "BITFIELD long SET u1 9 1"] {
        assert_eq!(commit(store, &format!("EVAL 400 0 {command}")), Reply::Integer(400));
    }
}

#[test]
fn a_bit_beyond_the_longest_value_reads_as_zero_and_is_not_written() {
    let store = &mut Memory::default();
    let mut tx = begin(store, 0);
    for line in [
        "SETBIT k 80000 1",
        "BITFIELD k SET u1 0 1 SET u1 4294967295 1",
        "BITFIELD k INCRBY u8 79993 1",
    ] {
        let Reply::Error(error) = run(&mut tx, line).unwrap() else { panic!("{line}") };
        assert!(error.starts_with("ERR string exceeds maximum allowed size"), "{error}");
    }
    assert_eq!(run(&mut tx, "GETBIT k 4294967295").unwrap(), Reply::Integer(0));
    assert_eq!(tx.finish(), []);
}
