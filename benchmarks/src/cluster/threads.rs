//! Reads the CPU time and the wake-ups of each thread of a process from `/proc`.
//!
//! The times are exact, where those of a process are in clock ticks. A thread that has ended is missing.

use std::time::Duration;

use anyhow::Context as _;
use procfs::ProcResult;
use procfs::process::{Process, Task};

use super::tree::unless_ended;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ThreadUsage {
    pub(crate) id: i32,
    pub(crate) name: String,
    pub(crate) cpu: Duration,
    /// The number of times that the thread has gone to sleep.
    pub(crate) wake_ups: u64,
}

impl ThreadUsage {
    /// Returns the usage of each thread of process `pid` since the thread's start.
    pub(crate) fn read(pid: u32) -> anyhow::Result<Vec<Self>> {
        let read = || -> ProcResult<Vec<Self>> {
            let mut threads = Vec::new();
            for task in Process::new(pid.cast_signed())?.tasks()? {
                threads.extend(unless_ended(task.and_then(|task| Self::of(&task)).map(Some))?);
            }
            Ok(threads)
        };
        read().with_context(|| format!("cannot read the threads of process {pid}"))
    }

    fn of(task: &Task) -> ProcResult<Self> {
        Ok(Self {
            id: task.tid,
            name: task.stat()?.comm,
            cpu: Duration::from_nanos(task.schedstat()?.sum_exec_runtime),
            wake_ups: task.status()?.voluntary_ctxt_switches.unwrap_or_default(),
        })
    }

    /// Returns this thread's usage since an `earlier` reading of its process.
    pub(crate) fn since(&self, earlier: &[Self]) -> Self {
        let mut usage = self.clone();
        if let Some(earlier) = earlier.iter().find(|thread| thread.id == self.id) {
            usage.cpu = self.cpu.saturating_sub(earlier.cpu);
            usage.wake_ups = self.wake_ups.saturating_sub(earlier.wake_ups);
        }
        usage
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_is_read_with_its_name() {
        let read = || ThreadUsage::read(std::process::id()).unwrap();
        let reader = std::thread::Builder::new().name("reader".to_owned()).spawn(read).unwrap();
        assert!(reader.join().unwrap().iter().any(|thread| thread.name == "reader"));
    }

    #[test]
    fn a_new_thread_counts_from_its_start() {
        let thread = |id, ms, wake_ups| {
            let cpu = Duration::from_millis(ms);
            ThreadUsage { id, name: "api".to_owned(), cpu, wake_ups }
        };
        let earlier = [thread(1, 10, 3)];
        assert_eq!(thread(1, 15, 4).since(&earlier), thread(1, 5, 1));
        assert_eq!(thread(2, 15, 4).since(&earlier), thread(2, 15, 4));
    }
}
