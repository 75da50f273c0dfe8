//! A completed two-phase commit of redb survives every power cut of the simulated disk.

use std::collections::BTreeMap;

use redb::{
    CommitError, Database, DatabaseError, ReadableDatabase, ReadableTable, TableDefinition,
};
use tombolo_simulation::{
    Random,
    disk::{DiskFault, Lie, SimulatedDisk},
};
use tombolo_storage::{RedbBackend, WriteBufferOptions, disk::Disk};

const TABLE: TableDefinition<u64, &[u8]> = TableDefinition::new("items");
const FILE: &str = "state.redb";
const SEEDS: u64 = 200;

type Rows = BTreeMap<u64, Vec<u8>>;
type Verdict = Result<(), String>;

fn open(disk: &SimulatedDisk) -> Result<Database, DatabaseError> {
    let file = disk.open(FILE).map_err(|error| DatabaseError::Storage(error.into()))?;
    // The buffer is smaller than a transaction, so some data reaches the file before the commit.
    let backend =
        RedbBackend::new(file, WriteBufferOptions { capacity_bytes: 1 << 14, has_thread: false });
    Database::builder().set_cache_size(1 << 20).create_with_backend(backend.unwrap())
}

/// Creates a fully durable database with its table.
fn create(disk: &SimulatedDisk) {
    disk.create(FILE).unwrap();
    disk.sync_dir("").unwrap();
    let database = open(disk).unwrap();
    commit(&database, &Rows::new()).unwrap();
}

fn commit(database: &Database, rows: &Rows) -> Result<(), redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_two_phase_commit(true);
    {
        let mut table = transaction.open_table(TABLE)?;
        for (key, value) in rows {
            table.insert(key, value.as_slice())?;
        }
    }
    transaction.commit().map_err(CommitError::into)
}

fn rows(database: &Database) -> Result<Rows, redb::Error> {
    let table = database.begin_read()?.open_table(TABLE)?;
    let mut rows = Rows::new();
    for entry in table.iter()? {
        let (key, value) = entry?;
        rows.insert(key.value(), value.value().to_vec());
    }
    Ok(rows)
}

fn some_rows(random: &mut Random) -> Rows {
    let count = 1 + random.below(12);
    (0..count)
        .map(|_| {
            let len = usize::try_from(random.below(600)).unwrap();
            (random.below(60), random.bytes(len))
        })
        .collect()
}

/// Crashes twice on one disk. Each time the committed rows must survive, with all or none of the interrupted
/// transaction.
fn run(seed: u64, lie: Option<Lie>) -> Verdict {
    let mut random = Random::new(seed);
    let disk = SimulatedDisk::new(random.next_u64());
    create(&disk);
    let mut committed = Rows::new();
    for _ in 0..2 {
        if let Some(lie) = lie {
            disk.inject(DiskFault::Lie(lie));
        }
        disk.inject(DiskFault::CrashAtCall(1 + random.below(150)));
        let mut attempted = committed.clone();
        if let Ok(database) = open(&disk) {
            for _ in 0..8 {
                let added = some_rows(&mut random);
                attempted.extend(added.clone());
                if commit(&database, &added).is_err() {
                    break;
                }
                committed.clone_from(&attempted);
            }
        }
        disk.power_cut();
        if random.one_in(2) {
            disk.inject(DiskFault::CrashAtCall(1 + random.below(40)));
            drop(open(&disk));
            disk.power_cut();
        }
        let database = open(&disk).map_err(|error| format!("refused to open: {error}"))?;
        let found = rows(&database).map_err(|error| format!("unreadable: {error}"))?;
        if found != committed && found != attempted {
            return Err("neither the committed state nor the attempted one".to_owned());
        }
        committed = found;
    }
    Ok(())
}

#[test]
fn committed_transactions_survive_whole_and_others_leave_nothing() {
    for seed in 0..SEEDS {
        assert_eq!(run(seed, None), Ok(()), "seed {seed}");
    }
}

/// redb may also panic after a disk has lied. That counts as detection.
#[test]
fn a_disk_that_lies_about_syncs_is_found_out() {
    let caught = (0..20)
        .filter(|&seed| {
            !matches!(std::panic::catch_unwind(|| run(seed, Some(Lie::SyncData))), Ok(Ok(())))
        })
        .count();
    assert!(caught > 0);
}

/// redb writes its magic number last, so it may refuse a file whose creation was interrupted. That file held
/// no data, so the creator starts again with a new one.
#[test]
fn a_new_file_recovers_from_an_interrupted_creation() {
    let mut refused = 0;
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let disk = SimulatedDisk::new(random.next_u64());
        disk.create(FILE).unwrap();
        disk.sync_dir("").unwrap();
        disk.inject(DiskFault::CrashAtCall(1 + random.below(20)));
        drop(open(&disk));
        disk.power_cut();
        refused += u64::from(open(&disk).is_err());
        disk.remove(FILE).unwrap();
        create(&disk);
        disk.power_cut();
        let database = open(&disk).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        assert_eq!(rows(&database).unwrap(), Rows::new(), "seed {seed}");
    }
    assert!((1..SEEDS).contains(&refused), "{refused} of {SEEDS}");
}
