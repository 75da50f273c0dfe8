//! Reads the CPU time and memory of a process tree from `/proc`.
//!
//! Processes that exit meanwhile are skipped. A reaped child's CPU time counts for its parent.

use std::fs;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};

/// Lists `root` and its descendants, in no particular order.
fn pids(root: u32) -> io::Result<Vec<u32>> {
    let mut pids = vec![root];
    let mut looked_at = 0;
    while let Some(pid) = pids.get(looked_at).copied() {
        looked_at += 1;
        let Some(threads) = unless_ended(fs::read_dir(proc_path(pid).join("task")))? else {
            continue;
        };
        for thread in threads {
            let Some(thread) = unless_ended(thread)? else { continue };
            let children = unless_ended(fs::read_to_string(thread.path().join("children")))?;
            let children = children.unwrap_or_default();
            pids.extend(
                children.split_ascii_whitespace().filter_map(|pid| pid.parse::<u32>().ok()),
            );
        }
    }
    Ok(pids)
}

/// Returns this process's CPU time, to the clock tick.
pub(crate) fn own_cpu() -> anyhow::Result<Duration> {
    let stat = fs::read_to_string("/proc/self/stat")
        .context("cannot read the statistics of this process")?;
    cpu_ticks_in(&stat).map(time_of).context("cannot read the CPU time of this process")
}

/// Converts clock ticks to a duration.
pub(super) fn time_of(ticks: u64) -> Duration {
    Duration::from_millis(ticks * 1_000 / rustix::param::clock_ticks_per_second().max(1))
}

/// Returns the tree's CPU time in clock ticks.
pub(super) fn cpu_ticks(root: u32) -> anyhow::Result<u64> {
    let mut ticks = 0;
    for pid in pids(root)? {
        let Some(stat) = unless_ended(fs::read_to_string(proc_path(pid).join("stat")))? else {
            continue;
        };
        ticks += cpu_ticks_in(&stat)
            .with_context(|| format!("cannot read the CPU time of process {pid}"))?;
    }
    Ok(ticks)
}

/// Returns the tree's resident memory. Shared pages count once.
pub(super) fn resident_bytes(root: u32) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for pid in pids(root)? {
        let shares = fs::read_to_string(proc_path(pid).join("smaps_rollup"));
        let Some(shares) =
            unless_ended(shares).context("cannot read the memory use of other processes")?
        else {
            continue;
        };
        // The file is empty for a zombie process.
        bytes += proportional_bytes_in(&shares).unwrap_or(0);
    }
    if bytes == 0 {
        bail!("cannot read the memory use of process {root}");
    }
    Ok(bytes)
}

fn proc_path(pid: u32) -> PathBuf {
    PathBuf::from("/proc").join(pid.to_string())
}

/// Returns `None` if the read failed because the process has exited.
fn unless_ended<T>(read: io::Result<T>) -> io::Result<Option<T>> {
    /// `ESRCH`, which has no kind of its own.
    const NO_SUCH_PROCESS: i32 = rustix::io::Errno::SRCH.raw_os_error();
    match read {
        Ok(read) => Ok(Some(read)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) if error.raw_os_error() == Some(NO_SUCH_PROCESS) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Sums the user and system time of a process and its reaped children: fields 14 to 17 of `/proc/[pid]/stat`.
/// Counting starts after the name, which may contain any character.
fn cpu_ticks_in(stat: &str) -> Option<u64> {
    let (_, behind_name) = stat.rsplit_once(')')?;
    let fields = behind_name.split_ascii_whitespace().skip(11).take(4);
    let ticks: Option<Vec<u64>> = fields.map(|field| field.parse().ok()).collect();
    ticks.filter(|ticks| ticks.len() == 4).map(|ticks| ticks.iter().sum())
}

/// Parses the proportional set size in `/proc/[pid]/smaps_rollup`.
fn proportional_bytes_in(shares: &str) -> Option<u64> {
    let line = shares.lines().find_map(|line| line.strip_prefix("Pss:"))?;
    let kilobytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes << 10)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn processor_time_is_found_behind_any_name() {
        let stat = "7 (a) R 1 b)) S 1 7 7 0 -1 4194304 5 0 0 0 321 45 3 1 20 0 9 0 99 1 2 3";
        assert_eq!(cpu_ticks_in(stat), Some(370));
        assert_eq!(cpu_ticks_in("7 (a) S 1 7 7"), None);
    }

    #[test]
    fn shared_pages_count_proportionally() {
        let shares =
            "55-66 ---p 0 0:0 0 [rollup]\nRss:  9000 kB\nPss:    2048 kB\nPss_Anon: 1 kB\n";
        assert_eq!(proportional_bytes_in(shares), Some(2_097_152));
        assert_eq!(proportional_bytes_in(""), None);
    }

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
        assert!(pids(pid).unwrap().len() >= 2);
        assert!(cpu_ticks(pid).unwrap() > 0);
        assert!(resident_bytes(pid).unwrap() > 0);

        shell.stdin.take().unwrap().write_all(b"").unwrap();
        shell.wait().unwrap();
        assert!(resident_bytes(pid).is_err());
    }
}
