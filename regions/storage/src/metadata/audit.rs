//! The audit log keeps a region's latest operator actions, one JSON object a line.
//!
//! Refusals have files of their own, so that no stranger can push the actions out. Each log has a current and a
//! previous file. A line begins with a line end, so one that a crash has torn spoils no other.

use std::io;

use serde::{Deserialize, Serialize};

use crate::disk::Disk;
use crate::metadata::small_file;

pub(crate) const FOLDER: &str = "audit";

/// The size at which a file replaces the previous one.
pub const FILE_BYTES_MAX: u64 = 8 << 20;

/// One action or refusal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// The time of its result, in µs since 1970. No two entries of a process have the same.
    pub at_us: u64,
    /// The principal's name.
    pub who: String,
    /// The kind of action.
    pub action: String,
    /// Its object.
    pub target: String,
    /// `ok`, or an error's code.
    pub outcome: String,
}

/// One of the two logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditKind {
    /// Calls that were allowed, whatever became of them.
    Action,
    /// Calls that were not allowed.
    Refusal,
}

impl AuditKind {
    /// Returns the names of the current and the previous file.
    fn files(self) -> [&'static str; 2] {
        match self {
            Self::Action => ["audit/actions", "audit/actions.1"],
            Self::Refusal => ["audit/refusals", "audit/refusals.1"],
        }
    }
}

/// Appends `entries`; durable at return. Only one thread may do so.
pub fn append(disk: &dyn Disk, kind: AuditKind, entries: &[AuditEntry]) -> io::Result<()> {
    let [current, previous] = kind.files();
    let mut lines = Vec::new();
    for entry in entries {
        lines.push(b'\n');
        serde_json::to_writer(&mut lines, entry)?;
    }
    disk.create_folder(FOLDER)?;
    if disk.exists(current)? && disk.open(current)?.len_bytes()? >= FILE_BYTES_MAX {
        disk.rename(current, previous)?;
    }
    let file = if disk.exists(current)? { disk.open(current)? } else { disk.create(current)? };
    let end = file.len_bytes()?;
    file.write_all_at(&lines, end)?;
    file.sync_data()?;
    if end == 0 { disk.sync_dir(FOLDER) } else { Ok(()) }
}

/// Returns the latest `limit` entries of both logs before `before_us`, the newest first.
pub fn read(disk: &dyn Disk, before_us: u64, limit: usize) -> io::Result<Vec<AuditEntry>> {
    let mut entries = Vec::new();
    for name in [AuditKind::Action, AuditKind::Refusal].into_iter().flat_map(AuditKind::files) {
        let bytes = small_file::read_up_to(disk, name, 2 * FILE_BYTES_MAX)?.unwrap_or_default();
        let timed =
            bytes.split(|byte| *byte == b'\n').filter_map(|line| Some((time_us(line)?, line)));
        let mut lines: Vec<_> = timed.filter(|(at_us, _)| *at_us < before_us).collect();
        // A clock may have jumped back between two processes.
        lines.sort_by_key(|(at_us, _)| *at_us);
        let whole = lines.iter().rev().filter_map(|(_, line)| serde_json::from_slice(line).ok());
        entries.extend(whole.take(limit));
    }
    entries.sort_by_key(|entry: &AuditEntry| core::cmp::Reverse(entry.at_us));
    // A file that was renamed meanwhile has been read twice.
    entries.dedup();
    entries.truncate(limit);
    Ok(entries)
}

/// Reads the first field, so that only the lines of a page need parsing.
fn time_us(line: &[u8]) -> Option<u64> {
    let digits = line.strip_prefix(b"{\"at_us\":")?.split(|byte| *byte == b',').next()?;
    str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    fn entry(at_us: u64, target: &str) -> AuditEntry {
        let (who, action, outcome) = ("a\n\"b".into(), "login".into(), "ok".into());
        AuditEntry { at_us, who, action, target: target.into(), outcome }
    }

    fn times(disk: &dyn Disk, before_us: u64, limit: usize) -> Vec<u64> {
        read(disk, before_us, limit).unwrap().iter().map(|entry| entry.at_us).collect()
    }

    /// If this test fails, existing logs have become unreadable.
    #[test]
    fn the_format_is_stable_and_a_torn_line_spoils_no_other() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        let path = directory.path().join("audit/actions");
        assert_eq!(times(&disk, u64::MAX, 9), [0; 0]);
        append(&disk, AuditKind::Action, &[entry(7, "t")]).unwrap();
        let line = r#"{"at_us":7,"who":"a\n\"b","action":"login","target":"t","outcome":"ok"}"#;
        assert_eq!(std::fs::read_to_string(&path).unwrap(), format!("\n{line}"));
        std::fs::write(&path, format!("\n{line}\n{}", line[..20].replace('7', "8"))).unwrap();
        append(&disk, AuditKind::Action, &[entry(9, "t"), entry(3, "t")]).unwrap();
        append(&disk, AuditKind::Refusal, &[entry(5, "t")]).unwrap();
        assert_eq!(times(&disk, u64::MAX, 9), [9, 7, 5, 3]);
        assert_eq!(times(&disk, 9, 2), [7, 5]);
    }

    #[test]
    fn refusals_are_bounded_and_push_out_no_action() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        append(&disk, AuditKind::Action, &[entry(1, "t")]).unwrap();
        let half = "t".repeat(usize::try_from(FILE_BYTES_MAX).unwrap() / 2);
        for at_us in 2..=6 {
            append(&disk, AuditKind::Refusal, &[entry(at_us, &half)]).unwrap();
        }
        assert_eq!(times(&disk, u64::MAX, 9), [6, 5, 4, 1]);
    }
}
