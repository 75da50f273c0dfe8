//! Reads the CPU time of each thread of a process from `/proc`.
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
        })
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
}
