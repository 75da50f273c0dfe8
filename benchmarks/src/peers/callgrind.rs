//! Counts the instructions and allocations of a running server with valgrind's callgrind.
//!
//! Each figure is the difference between a long and a short run, so the cost of a run's start and end cancels.
//! The short run then idles until it has taken as long, so the server's timers cancel too.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use tokio::time::{Instant, sleep};
use tombolo_settings::Settings;

use crate::binary::run_to_end;
use crate::cluster::ThreadUsage;

/// The entry points of Tombolo's allocator, and of Redis's.
pub(crate) const MIMALLOC: &str = "mi_wmalloc_small mi_wzalloc_small mi_malloc mi_zalloc mi_realloc \
                                   mi_malloc_aligned mi_zalloc_aligned mi_realloc_aligned";
pub(super) const JEMALLOC: &str = "malloc calloc realloc je_malloc je_calloc je_realloc";
/// The [`launcher`] with this flag gives each thread a profile of its own.
pub(crate) const SEPARATE_THREADS: &str = "--separate-threads=yes";
/// With this flag, a server starts faster, and is counted only from [`start_counting`] on.
pub(crate) const COUNT_LATER: &str = "--instr-atstart=no";
/// The passes over all keys in the warm-up, the long run and the short run.
const RUNS: [Range<u32>; 3] = [0..1, 1..4, 4..5];
/// The passes that the long run has more than the short one.
pub(crate) const EXTRA_PASSES: u32 = 2;

#[derive(Debug)]
pub(crate) struct ThreadProfile {
    /// Valgrind's number of the thread.
    pub(crate) number: u32,
    pub(crate) name: String,
    pub(crate) text: String,
}

/// Returns the words that run a server under callgrind, with its files in `folder`.
pub(crate) fn launcher(folder: &Path) -> anyhow::Result<Vec<String>> {
    run_to_end(Command::new("valgrind").arg("--version")).context("valgrind is needed")?;
    // Redis starts through a script.
    let words = "valgrind --quiet --tool=callgrind --trace-children=yes --compress-strings=no";
    let files = ["--callgrind-out-file", "--vgdb-prefix"].map(|flag| file_flag(flag, folder));
    Ok(words.split(' ').map(str::to_owned).chain(files).collect())
}

fn file_flag(flag: &str, folder: &Path) -> String {
    format!("{flag}={}/profile", folder.display())
}

/// A region under valgrind seems silent, and would get changes twice. Its handshakes are slow too.
pub(crate) fn tolerate_silence(settings: &mut Settings) {
    settings.replication.silence_max = Duration::from_mins(10);
    settings.replication.dial_timeout = Duration::from_mins(1);
}

pub(crate) fn start_counting(folder: &Path, pid: u32) -> anyhow::Result<()> {
    vgdb(folder, pid, &["instrumentation", "on"]).map(drop)
}

/// Runs the passes of `work`, and returns the profiles of the long and the short run. Pass 0 warms up.
pub(crate) async fn long_and_short<P>(
    take_profile: impl Fn() -> anyhow::Result<P>,
    work: impl AsyncFn(Range<u32>) -> anyhow::Result<()>,
) -> anyhow::Result<[P; 2]> {
    let [warm_up, long, short] = RUNS;
    work(warm_up).await?;
    take_profile()?;
    let began = Instant::now();
    work(long).await?;
    let took = began.elapsed();
    let profile = take_profile()?;
    let padding = sleep(took);
    work(short).await?;
    padding.await;
    Ok([profile, take_profile()?])
}

/// Returns the profile of process `pid` since the previous call.
pub(super) fn take_profile(folder: &Path, pid: u32) -> anyhow::Result<String> {
    dump(folder, pid)?.pop().context("callgrind wrote no profile")
}

/// Does the same for each thread of a process that runs with [`SEPARATE_THREADS`].
pub(crate) fn take_thread_profiles(folder: &Path, pid: u32) -> anyhow::Result<Vec<ThreadProfile>> {
    let profiles = dump(folder, pid)?;
    let ids = thread_ids(&vgdb(folder, pid, &["v.info", "scheduler"])?);
    let threads = ThreadUsage::read(pid)?;
    let named = |text: String| {
        let number = text.lines().find_map(|line| line.strip_prefix("thread: "));
        let number = number.context("the profile names no thread")?.parse()?;
        let thread = threads.iter().find(|thread| ids.get(&number) == Some(&thread.id));
        let name = thread.map_or("ended", |thread| &thread.name).to_owned();
        Ok(ThreadProfile { number, name, text })
    };
    profiles.into_iter().map(named).collect()
}

/// Maps valgrind's number of each running thread to the kernel's id.
fn thread_ids(scheduler: &str) -> BTreeMap<u32, i32> {
    let parse = |line: &str| {
        let (number, status) = line.strip_prefix("Thread ")?.split_once(':')?;
        let (_, id) = status.strip_suffix(')')?.split_once("(lwpid ")?;
        Some((number.parse().ok()?, id.parse().ok()?))
    };
    scheduler.lines().filter_map(parse).collect()
}

/// Makes callgrind write its profiles and reset its counts. Reads and removes the files.
fn dump(folder: &Path, pid: u32) -> anyhow::Result<Vec<String>> {
    vgdb(folder, pid, &["dump"])?;
    let mut profiles = Vec::new();
    for entry in fs::read_dir(folder)? {
        let file = entry?.path();
        // Callgrind numbers its dumps.
        if file.extension().is_some() && file.with_extension("").ends_with("profile") {
            profiles.push(fs::read_to_string(&file)?);
            fs::remove_file(file)?;
        }
    }
    Ok(profiles)
}

/// Sends a command to valgrind, and returns the answer.
fn vgdb(folder: &Path, pid: u32, words: &[&str]) -> anyhow::Result<String> {
    let process = [file_flag("--vgdb-prefix", folder), format!("--pid={pid}")];
    let output =
        Command::new("vgdb").args(process).args(words).output().context("cannot run vgdb")?;
    ensure!(output.status.success(), "vgdb failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns the [`thread_counts`] of a whole process, which must have allocated.
pub(super) fn counts(profile: &str, allocator: &str) -> anyhow::Result<[f64; 2]> {
    let [instructions, allocations] = thread_counts(profile, allocator)?;
    ensure!(allocations > 0.0, "the profile has none of {allocator}; use a binary with symbols");
    Ok([instructions, allocations])
}

/// Returns a profile's instructions, and its calls of the functions in `allocator`.
pub(crate) fn thread_counts(profile: &str, allocator: &str) -> anyhow::Result<[f64; 2]> {
    let (_, total) = profile.rsplit_once("\ntotals:").context("the profile is incomplete")?;
    let mut allocations = 0.0;
    for call in profile.split("\ncfn=").skip(1) {
        let (callee, rest) = call.split_once("\ncalls=").context("a call has no count")?;
        // The names of callers can follow an apostrophe.
        if allocator.split(' ').any(|name| callee.split('\'').next() == Some(name)) {
            allocations += rest.split(' ').next().unwrap_or_default().parse::<f64>()?;
        }
    }
    Ok([total.trim().parse()?, allocations])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scheduler_gives_the_id_of_each_thread() {
        let scheduler = "sched status:\n  running_tid=0\n\n\
                         Thread 1: status = VgTs_WaitSys syscall 202 (lwpid 7719)\n\
                         ==7719==    by 0x48CE1F4: start_thread (pthread_create.c:442)\n\
                         Thread 12: status = VgTs_Yielding (lwpid 7730)\n";
        assert_eq!(thread_ids(scheduler), [(1, 7719), (12, 7730)].into());
    }

    #[test]
    fn only_calls_of_the_allocator_count_and_a_profile_without_them_is_refused() {
        let profile = "fn=a\ncfn=malloc\ncalls=3 0\n0 90\ncfn=malloc_usable_size\ncalls=5 0\n0 9\n\
                       cfn=realloc'a\ncalls=4 0\n0 21\n\ntotals: 120\n";
        assert_eq!(counts(profile, JEMALLOC).ok(), Some([120.0, 7.0]));
        assert!(counts(profile, MIMALLOC).unwrap_err().to_string().contains("with symbols"));
    }
}
