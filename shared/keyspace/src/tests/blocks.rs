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
    commit(store, "SETRANGE long 9998 a");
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
fn only_single_bits_are_written_beyond_the_longest_string() {
    let store = &mut Memory::default();
    commit(store, "SETBIT k 80000 1");
    commit(store, "BITFIELD k SET u1 0 1 SET u1 4294967295 1");
    let mut tx = begin(store, 0);
    for line in ["BITFIELD k INCRBY u8 0 1", "BITFIELD new INCRBY u8 79993 1"] {
        let Reply::Error(error) = run(&mut tx, line).unwrap() else { panic!("{line}") };
        assert!(error.starts_with("ERR string exceeds maximum allowed size"), "{error}");
    }
    for line in ["GET k", "APPEND k a", "BITOP NOT new k", "PFADD k a"] {
        assert!(matches!(run(&mut tx, line), Err(Abort::Exhausted)), "{line}");
    }
    assert_eq!(tx.finish(), []);
}

#[test]
fn a_long_bitmap_costs_only_its_blocks() {
    let store = &mut Memory::default();
    // The blocks 999,999 and 1,000,000 have names of different forms.
    for offset in [9, 1_023_999_999, 1_024_000_000, u32::MAX] {
        commit(store, &format!("SETBIT a {offset} 1"));
    }
    commit(store, "SETBIT b 1024000000 1");
    commit(store, "SETBIT b 2000000007 0");
    commit(store, "EXPIRE a 100");
    commit(store, "RENAME a moved");
    for (line, expected) in [
        ("STRLEN moved", 1 << 29),
        ("TTL moved", 100),
        ("EXISTS a", 0),
        ("BITCOUNT moved", 4),
        ("BITCOUNT moved 10 1024000000 BIT", 2),
        ("BITPOS moved 1 2", 1_023_999_999),
        ("BITPOS moved 1 128000001", u32::MAX.into()),
        ("BITPOS moved 0 1023999999 -1 BIT", 1_024_000_001),
        ("BITOP AND both moved b", 1 << 29),
        ("BITPOS both 1", 1_024_000_000),
        ("BITOP XOR moved moved b", 1 << 29),
        ("BITCOUNT moved", 3),
        ("SETBIT moved 9 0", 1),
        ("BITCOUNT moved", 2),
        ("COPY b both REPLACE", 1),
        ("STRLEN both", 250_000_001),
        ("BITCOUNT both", 1),
        ("DEL moved both", 2),
    ] {
        assert_eq!(commit(store, line), Reply::Integer(expected), "{line}");
    }
}

#[test]
fn bitmaps_around_the_longest_string_combine_like_their_bytes() {
    let mut random = crate::random::Random(7);
    let read = |store: &mut Memory, key: &str| match commit(store, &format!("GET {key}")) {
        Reply::Bulk(bytes) => bytes.to_vec(),
        other => panic!("{other:?}"),
    };
    for _ in 0..40 {
        let store = &mut Memory::default();
        for key in ["a", "b"] {
            commit(store, &format!("SETRANGE {key} {} text", random.below(5_000)));
            for _ in 0..4 {
                commit(
                    store,
                    &format!("SETBIT {key} {} {}", random.below(100_000), random.below(2)),
                );
            }
        }
        let [a, b] = ["a", "b"].map(|key| read(store, key));
        let byte = |bytes: &[u8], at: usize| bytes.get(at).copied().unwrap_or(0);
        let xor: Vec<_> = (0..a.len().max(b.len())).map(|at| byte(&a, at) ^ byte(&b, at)).collect();
        commit(store, "BITOP XOR xor a b");
        commit(store, "BITOP NOT not a");
        commit(store, "RENAME b moved");
        assert_eq!(read(store, "xor"), xor);
        assert_eq!(read(store, "not"), a.iter().map(|byte| !byte).collect::<Vec<_>>());
        assert_eq!(read(store, "moved"), b);
        let ones: u32 = xor.iter().map(|byte| byte.count_ones()).sum();
        assert_eq!(commit(store, "BITCOUNT xor"), Reply::Integer(ones.into()));
    }
}
