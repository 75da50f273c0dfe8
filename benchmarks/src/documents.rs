//! The `documents` benchmark measures the write that applications make, beside PostgreSQL.
//!
//! A plain `PUT` to a lone region shows a peak. An application also pays for TLS, a token, an idempotency key, a
//! document with an index, and two more copies. Here both stores do all of that for each write.

mod counts;
mod postgres;
mod regions;
mod times;

use std::path::PathBuf;

use clap::{Args, ValueEnum, value_parser};
use serde::Serialize;

use crate::run::{BenchRun, Benchmark};

/// The names of a region's groups of threads.
const THREAD_GROUPS: [&str; 4] = ["HTTP workers", "leader", "links", "other threads"];
const LEADER: usize = 1;
const OTHER_THREADS: usize = 3;

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The parts to run.
    #[arg(long, default_value = "times,counts", value_delimiter = ',')]
    parts: Vec<DocumentsPart>,
    /// The length of a turn, in seconds.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// The number of rounds at each rate.
    #[arg(long, default_value_t = 6, value_parser = value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The number of items in the timed part.
    #[arg(long, default_value_t = 20_000, value_parser = value_parser!(u32).range(64..=1_000_000))]
    items: u32,
    /// Puts the copies of both stores at the real distances of their regions, in the timed part.
    #[arg(long)]
    apart: bool,
    /// Also times this binary, such as the packages' build.
    #[arg(long, value_name = "FILE")]
    other_build: Option<PathBuf>,
    /// Also times regions whose syncs each take 1 ms longer. It needs strace.
    #[arg(long)]
    slow_disk: bool,
    /// Keeps callgrind's profile of each thread's long runs in this folder.
    #[arg(long, value_name = "DIR")]
    profiles: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Serialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
enum DocumentsPart {
    /// Rates, latencies and CPU times of both stores.
    Times,
    /// Tombolo's instructions and allocations, counted by valgrind.
    Counts,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        for part in &self.parts {
            match part {
                DocumentsPart::Times => times::measure(run, self).await?,
                DocumentsPart::Counts => counts::measure(run, self.profiles.as_deref()).await?,
            }
            run.report.surroundings.sample().await?;
        }
        Ok(())
    }
}

/// Returns the place in [`THREAD_GROUPS`] of the thread with this name.
fn group_of(thread: &str) -> usize {
    ["api", "leader", "links"].iter().position(|name| *name == thread).unwrap_or(OTHER_THREADS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_thread_belongs_to_one_group() {
        let groups = ["api", "leader", "links", "materializer"].map(group_of);
        assert_eq!(groups.map(|group| THREAD_GROUPS[group]), THREAD_GROUPS);
        assert_eq!(group_of("leader"), LEADER);
    }
}
