//! The contract checks that an engine keeps the promises of [`Database`].
//!
//! It needs an empty region, and leaves data behind. It repeats a write while the database is unavailable, because
//! some engines report conflicts that way. It injects no faults, so it cannot prove durability.

use std::sync::mpsc;
use std::thread;

use super::{
    Area, Database, DatabaseError, DatabaseReader, Fence, KeyValue, Page, Selection, StoredLease,
    WriteSet,
};

const ATTEMPTS: usize = 20;
const TAKEOVERS: u8 = 40;
const RACING_PINS: u8 = 20;
const EVERYTHING: Selection<'_> =
    Selection::Range { start: &[], end: &[0xFF; 9], is_descending: false, limit: 1 << 20 };
/// The holder of most checks. Its id exceeds a signed integer.
const HOLDER: Fence<'_> = Fence { holder: u64::MAX - 1, journal_key: &[] };

/// A failed check.
#[derive(Debug, thiserror::Error)]
pub enum ContractViolation {
    /// A call that must succeed has failed.
    #[error(transparent)]
    Failed(#[from] DatabaseError),
    /// A result was wrong.
    #[error("expected that {0}")]
    Wrong(&'static str),
}

type Outcome = Result<(), ContractViolation>;
type Check = fn(&dyn Database) -> Outcome;

const CHECKS: [(&str, Check); 10] = [
    ("the lease changes hands only as expected", lease),
    ("reads are ordered and bounded", reads),
    ("a commit clears, removes and then writes", edits),
    ("a fenced write changes nothing", fences),
    ("announcements need no lease", announcements),
    ("a pin keeps its snapshot", pins),
    ("pins hold beside racing commits", racing_pins),
    ("large writes are atomic", large_writes),
    ("one of two racing transfers wins", racing_transfers),
    ("no write lands after a takeover", racing_writes),
];

/// Runs the checks up to the first violation. It tells `report` each one's name, and whether it has passed.
pub fn check(
    database: &dyn Database,
    report: &mut dyn FnMut(&str, bool),
) -> Result<(), ContractViolation> {
    CHECKS.iter().try_for_each(|(name, check)| {
        let outcome = check(database);
        report(name, outcome.is_ok());
        outcome
    })
}

fn ensure(holds: bool, expectation: &'static str) -> Outcome {
    holds.then_some(()).ok_or(ContractViolation::Wrong(expectation))
}

/// Repeats `write` until its outcome is known. Returns false if it is fenced.
fn lands(write: &dyn Fn() -> Result<(), DatabaseError>) -> Result<bool, DatabaseError> {
    let known = (1..ATTEMPTS)
        .map(|_| write())
        .find(|result| !matches!(result, Err(DatabaseError::Unavailable(_))));
    match known.unwrap_or_else(write) {
        Err(DatabaseError::Fenced) => Ok(false),
        result => result.map(|()| true),
    }
}

fn succeeds(write: &dyn Fn() -> Result<(), DatabaseError>) -> Outcome {
    ensure(lands(write)?, "a write whose condition holds is not fenced")
}

fn all(reader: &dyn DatabaseReader, area: Area) -> Result<Page, DatabaseError> {
    reader.read(area, EVERYTHING, usize::MAX)
}

fn entries(keys: &[&[u8]], value: &[u8]) -> Vec<KeyValue> {
    keys.iter().map(|key| (key.to_vec(), value.to_vec())).collect()
}

/// Replaces all entries of `area`, and returns its new revision.
fn fill(
    database: &dyn Database,
    area: Area,
    written: &[KeyValue],
) -> Result<u64, ContractViolation> {
    let revision = database.read(area, Selection::Keys(&[]), 1)?.revision + 1;
    let writes = WriteSet {
        cleared: vec![vec![]..vec![0xFF; 9]],
        removed: vec![],
        written: written.to_vec(),
    };
    succeeds(&|| database.commit(HOLDER, area, revision, &writes)).map(|()| revision)
}

/// Runs `background` on another thread while `foreground` runs.
fn race(
    background: &mut (dyn FnMut() -> Outcome + Send),
    foreground: &mut dyn FnMut() -> Outcome,
) -> Outcome {
    thread::scope(|scope| {
        let other = scope.spawn(background);
        let own = foreground();
        other.join().unwrap_or(Err(ContractViolation::Wrong("no call panics"))).and(own)
    })
}

fn lease(database: &dyn Database) -> Outcome {
    ensure(database.lease()? == StoredLease::default(), "a new region's lease is free")?;
    for area in Area::ALL {
        ensure(all(database, area)? == Page::default(), "a new region is empty")?;
    }
    let holder = HOLDER.holder;
    succeeds(&|| database.transfer(StoredLease::default(), holder))?;
    succeeds(&|| database.commit(HOLDER, Area::Nodes, 2, &WriteSet::default()))?;
    for stale in [StoredLease { holder, revision: 1 }, StoredLease { holder: 0, revision: 2 }] {
        ensure(!lands(&|| database.transfer(stale, 7))?, "a stale transfer is fenced")?;
    }
    ensure(
        database.lease()? == StoredLease { holder, revision: 2 },
        "a transfer and a renewal each count once",
    )
}

fn reads(database: &dyn Database) -> Outcome {
    let stored = entries(&[b"", b"\0", b"\0\0", b"B", b"a", b"\x80"], b"\0\xFF");
    let revision = fill(database, Area::State, &stored)?;
    let range = |is_descending, limit| Selection::Range {
        start: b"\0",
        end: b"\x80",
        is_descending,
        limit,
    };
    let keys = [vec![], b"A".to_vec(), b"B".to_vec(), b"a".to_vec()];
    let cases: [(_, _, &[usize]); 8] = [
        (range(false, usize::MAX), usize::MAX, &[1, 2, 3, 4]),
        (range(true, 3), 99, &[4, 3, 2]),
        (range(false, 9), 4, &[1, 2]),
        (range(false, 9), 5, &[1, 2, 3]),
        (range(true, 9), 1, &[4]),
        (range(false, 0), 99, &[]),
        (Selection::Keys(&keys), 99, &[0, 3, 4]),
        (Selection::Keys(&keys), 3, &[0, 3]),
    ];
    cases.into_iter().try_for_each(|(selection, bytes_max, found)| {
        let page =
            Page { revision, entries: found.iter().map(|nth| stored[*nth].clone()).collect() };
        ensure(
            database.read(Area::State, selection, bytes_max)? == page,
            "a page has the selected entries in byte order",
        )
    })
}

fn edits(database: &dyn Database) -> Outcome {
    for area in Area::ALL {
        let revision =
            fill(database, area, &entries(&[b"a", b"b", b"c", b"d", b"e", b"f"], b"old"))? + 1;
        let writes = WriteSet {
            cleared: vec![b"a".to_vec()..b"c".to_vec()],
            removed: vec![b"d".to_vec(), b"e".to_vec()],
            written: entries(&[b"b", b"e", b"f"], b""),
        };
        let mut page = Page { revision, entries: writes.written.clone() };
        page.entries.insert(1, (b"c".to_vec(), b"old".to_vec()));
        for _ in 0..2 {
            succeeds(&|| database.commit(HOLDER, area, revision, &writes))?;
            ensure(
                all(database, area)? == page,
                "a commit and its repetition leave the same entries",
            )?;
        }
    }
    Ok(())
}

fn fences(database: &dyn Database) -> Outcome {
    let area = Area::Journal;
    let old = entries(&[b"m"], b"old");
    let revision = fill(database, area, &old)?;
    let writes = WriteSet { written: entries(&[b"m", b"z"], b"new"), ..WriteSet::default() };
    for fence in [Fence { holder: 7, ..HOLDER }, Fence { journal_key: b"n", ..HOLDER }] {
        ensure(!lands(&|| database.append(fence, &writes.written))?, "an append is fenced")?;
        ensure(!lands(&|| database.append(fence, &[]))?, "an empty append is fenced")?;
        ensure(
            !lands(&|| database.commit(fence, area, revision + 1, &writes))?,
            "a commit is fenced",
        )?;
    }
    for wrong in [revision - 1, revision + 2] {
        ensure(
            !lands(&|| database.commit(HOLDER, area, wrong, &writes))?,
            "another revision is fenced",
        )?;
    }
    ensure(all(database, area)? == Page { revision, entries: old }, "fenced writes leave nothing")?;
    for journal_key in [b"m", b"n"] {
        succeeds(&|| database.append(Fence { journal_key, ..HOLDER }, &writes.written))?;
    }
    ensure(
        all(database, area)? == Page { revision, entries: writes.written },
        "an append replaces entries and leaves the revision",
    )
}

fn announcements(database: &dyn Database) -> Outcome {
    let revision = fill(database, Area::Nodes, &[])?;
    for value in [Some(&b"1"[..]), Some(b"2"), None, None] {
        succeeds(&|| database.announce(b"a", value))?;
        let entries = value.map(|value| entries(&[b"a"], value)).unwrap_or_default();
        ensure(
            all(database, Area::Nodes)? == Page { revision, entries },
            "an announcement changes only its entry",
        )?;
    }
    Ok(())
}

fn pins(database: &dyn Database) -> Outcome {
    for area in Area::ALL {
        let before = all(database, area)?;
        let pin = database.pin()?;
        let revision = fill(database, area, &entries(&[b"later"], b""))?;
        ensure(all(&*pin, area)? == before, "a pin misses later commits")?;
        drop(pin);
        ensure(all(database, area)?.revision == revision, "other reads see them")?;
    }
    Ok(())
}

/// An engine with uncertain clocks cannot tell whether a commit just after a pin came before it. It may then fail
/// the pin's read, or move its snapshot. Nothing repeats such a read, so this check does not either.
fn racing_pins(database: &dyn Database) -> Outcome {
    let area = Area::State;
    let rows = |round: u8| entries(&[&[0], &[1, round], &[0xFF]], &[round]);
    let first = Page { revision: fill(database, area, &rows(0))?, entries: rows(0) };
    let oldest = database.pin()?;
    let mut latest = first.clone();
    for round in 1..=RACING_PINS {
        let pin = database.pin()?;
        let is_kept = || {
            ensure(all(&*pin, area)? == latest, "a pin has all earlier commits, and no later one")
        };
        // In every other round, the pin's first read follows the commit.
        race(&mut || fill(database, area, &rows(round)).map(drop), &mut || {
            (0..round % 2 * 5).try_for_each(|_| is_kept())
        })?;
        is_kept()?;
        ensure(all(&*oldest, area)? == first, "a pin outlasts many commits and later pins")?;
        latest = Page { revision: latest.revision + 1, entries: rows(round) };
    }
    Ok(())
}

fn large_writes(database: &dyn Database) -> Outcome {
    let mut written: Vec<_> =
        (0..5_000_u32).map(|nth| (nth.to_be_bytes().to_vec(), vec![1; 100])).collect();
    written.extend(entries(&[&[1; 1_100], b"a"], &vec![2; 5 << 20]));
    let empty = fill(database, Area::State, &[])?;
    let ends = [vec![0; 4], 4_999_u32.to_be_bytes().to_vec()];
    race(&mut || fill(database, Area::State, &written).map(drop), &mut || {
        (0..500).try_for_each(|_| {
            let page = database.read(Area::State, Selection::Keys(&ends), usize::MAX)?;
            ensure(
                [(empty, 0), (empty + 1, 2)].contains(&(page.revision, page.entries.len())),
                "a read sees all of a commit or nothing",
            )
        })
    })?;
    fill(database, Area::Journal, &[])?;
    succeeds(&|| database.append(HOLDER, &written))?;
    for area in [Area::State, Area::Journal] {
        ensure(all(database, area)?.entries == written, "all entries are stored")?;
        fill(database, area, &[])?;
        ensure(all(database, area)?.entries.is_empty(), "a large range is cleared")?;
    }
    Ok(())
}

fn racing_transfers(database: &dyn Database) -> Outcome {
    for _ in 0..10 {
        let lease = database.lease()?;
        let mut first = false;
        let mut second = false;
        let contend = |holder, has_won: &mut bool| {
            *has_won = lands(&|| database.transfer(lease, holder))?;
            Ok(())
        };
        race(&mut || contend(1, &mut first), &mut || contend(2, &mut second))?;
        let won = StoredLease { holder: 1 + u64::from(second), revision: lease.revision + 1 };
        ensure(first != second && database.lease()? == won, "the only winner holds the lease")?;
    }
    Ok(())
}

fn racing_writes(database: &dyn Database) -> Outcome {
    for round in 0..TAKEOVERS {
        let area = if round % 4 == 0 { Area::State } else { Area::Journal };
        let lease = database.lease()?;
        let before = all(database, area)?;
        let fence = Fence { holder: lease.holder, ..HOLDER };
        let mut acknowledged = before.entries;
        let mut seen = Page::default();
        let (starting, started) = mpsc::channel::<()>();
        let mut starting = Some(starting);
        let mut write = || {
            let mut starting = starting.take();
            for nth in 1..=u8::MAX {
                let writes =
                    WriteSet { written: entries(&[&[round, nth]], b""), ..WriteSet::default() };
                if !lands(&|| match area {
                    Area::Journal => database.append(fence, &writes.written),
                    _ => database.commit(fence, area, before.revision + u64::from(nth), &writes),
                })? {
                    break;
                }
                acknowledged.extend(writes.written);
                drop(starting.take());
            }
            Ok(())
        };
        race(&mut write, &mut || {
            // The channel closes after the first write.
            started.iter().for_each(drop);
            succeeds(&|| database.transfer(lease, lease.holder + 1))?;
            seen = all(database, area)?;
            Ok(())
        })?;
        ensure(
            seen.entries.starts_with(&acknowledged),
            "the new holder sees every acknowledged write",
        )?;
        ensure(all(database, area)? == seen, "nothing changes after the transfer")?;
    }
    Ok(())
}
