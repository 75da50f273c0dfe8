//! Reads the CPU time and memory of a process tree from `/proc`.
//!
//! Processes that exit meanwhile are skipped. A reaped child's CPU time counts for its parent.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use procfs::process::Process;
use procfs::{ProcError, ProcResult};

/// Adds up `figure` over `pid` and its descendants.
fn sum(pid: u32, figure: fn(&Process) -> ProcResult<u64>) -> ProcResult<u64> {
    unless_ended(Process::new(pid.cast_signed()).and_then(|process| {
        let mut total = figure(&process)?;
        for thread in process.tasks()? {
            for child in unless_ended(thread.and_then(|thread| thread.children()))? {
                total += sum(child, figure)?;
            }
        }
        Ok(total)
    }))
}

pub(super) fn unless_ended<T: Default>(read: ProcResult<T>) -> ProcResult<T> {
    match read {
        Err(ProcError::NotFound(_) | ProcError::Incomplete(_)) => Ok(T::default()),
        read => read,
    }
}

/// Returns this process's CPU time, to the clock tick.
pub(crate) fn own_cpu() -> anyhow::Result<Duration> {
    ticks_of(&Process::myself()?).map(time_of).context("cannot read the CPU time of this process")
}

/// Returns the tree's CPU time, to the clock tick. An unreaped child keeps its pid, so it is never another's.
pub(crate) fn tree_cpu(root: u32) -> anyhow::Result<Duration> {
    sum(root, ticks_of).map(time_of).with_context(|| format!("cannot read process {root}"))
}

/// Converts clock ticks to a duration.
fn time_of(ticks: u64) -> Duration {
    Duration::from_millis(ticks * 1_000 / procfs::ticks_per_second().max(1))
}

fn ticks_of(process: &Process) -> ProcResult<u64> {
    let stat = process.stat()?;
    Ok(stat.utime + stat.stime + (stat.cutime + stat.cstime).unsigned_abs())
}

/// Returns the tree's resident memory. Shared pages count once.
pub(super) fn resident_bytes(root: u32) -> anyhow::Result<u64> {
    let bytes = sum(root, |process| {
        let maps = process.smaps_rollup()?.memory_map_rollup;
        Ok(maps.iter().filter_map(|it| it.extension.map.get("Pss")).sum())
    })?;
    ensure!(bytes > 0, "cannot read the memory use of process {root}");
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_tree_includes_grandchildren_and_reaped_children() {
        // A child uses CPU time, and a grandchild waits for the end of its input.
        let script = "i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done & wait; \
                      (cat; :) <&3 & echo ready; wait";
        let mut command = Command::new("sh");
        command.args(["-c", &format!("exec 3<&0; {script}")]);
        let mut shell = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(shell.stdout.take().unwrap()).read_line(&mut line).unwrap();
        assert_eq!(line, "ready\n");

        let pid = shell.id();
        assert!(sum(pid, |_| Ok(1)).unwrap() >= 2);
        assert!(!tree_cpu(pid).unwrap().is_zero());
        assert!(resident_bytes(pid).unwrap() > 0);

        shell.stdin.take().unwrap().write_all(b"").unwrap();
        shell.wait().unwrap();
        assert!(resident_bytes(pid).is_err());
    }
}
