//! A restore keeps to the bound too, however long its archive is.

use std::time::{Duration, Instant};

use serde_json::Value;

use super::{BOUND_BYTES, leave_out_defaults};
use crate::backups::long_archive::{LongArchive, size};
use crate::support::{LocalCluster, Process, tombolo, until};

const PIECES: usize = 100;

#[test]
#[expect(clippy::print_stdout, reason = "the manual has this figure")]
fn a_replay_of_twice_as_much_data_stays_within_the_bound() {
    let root = tempfile::tempdir().unwrap();
    let changes = size("TOMBOLO_REPLAY_CHANGES", 400_000);
    let value_bytes = 2 * BOUND_BYTES / changes;
    LongArchive { pieces: PIECES, changes_per_piece: changes / PIECES, value_bytes }
        .write(root.path());
    let cluster = LocalCluster::unstarted_alone(&|settings| {
        settings.region.memory_bytes_max = BOUND_BYTES;
    });
    let a = cluster.at("a");
    leave_out_defaults(a);

    let mut command = tombolo();
    command.args(["restore", "--latest", "-o", "json", "--from"]).arg(root.path());
    command.arg("--config").arg(&a.settings_file);
    let began = Instant::now();
    let mut restore = Process::start(&mut command, &root.path().join("log"));
    let mut peak_bytes = 0;
    let status = until(Duration::from_mins(30), "the restore ends", || {
        // A process that has exited no longer tells its memory.
        peak_bytes = restore.peak_bytes().unwrap_or(peak_bytes);
        restore.exit_status().ok_or_else(|| restore.log())
    });
    println!("{changes} changes take {:.1?} and {} MiB", began.elapsed(), peak_bytes >> 20);
    assert!(status.success(), "{}", restore.log());
    let restored: Value = serde_json::from_str(&restore.line()).unwrap();
    assert_eq!(restored["items"], changes);
    assert!(restored["replayed"].as_u64().unwrap() >= changes as u64, "{restored}");
    assert!((1..=BOUND_BYTES as u64).contains(&peak_bytes), "{} MiB", peak_bytes >> 20);
}
