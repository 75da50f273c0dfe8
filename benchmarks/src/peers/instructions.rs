//! The `instructions` benchmark counts a request's instructions and allocations, which show steps of 1 %.

use std::fs;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use redis::Value;
use serde::Serialize;
use tombolo_harness::free_address;
use tombolo_settings::Settings;

use super::callgrind::{self, EXTRA_PASSES, JEMALLOC, MIMALLOC, tolerate_silence};
use super::commands::connect;
use super::installed::StorePrograms;
use super::store::ComparedStore;
use crate::cluster::{BenchCluster, poll};
use crate::http;
use crate::load::{BenchLoad, LoadLength, RequestKind, StoreProtocol};
use crate::report::{GoalThreshold, ReportTable, progress, write_file};
use crate::run::{BenchRun, BenchSite, Benchmark};

const KEYS: u32 = 5_000;
/// Single PUTs take long under valgrind, so they get fewer keys.
const PUT_KEYS: u32 = 500;
/// The commands of a pipeline, and the entries of a batch.
const AT_ONCE: u32 = 100;
const LOADS: [&str; 7] = ["set", "incr", "hset", "get", "put", "batch", "apply"];
const GOALS: [(&str, f64); 3] = [("set", 10_000.0), ("incr", 12_000.0), ("hset", 12_000.0)];

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The loads to count.
    #[arg(long, value_delimiter = ',', default_values = LOADS, value_parser = LOADS)]
    loads: Vec<String>,
    /// Keeps callgrind's profile of each long run in this folder.
    #[arg(long, value_name = "DIR")]
    profiles: Option<PathBuf>,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        self.profiles.iter().try_for_each(fs::create_dir_all)?;
        let site = &mut run.site.clone();
        site.launcher = callgrind::launcher(site.folder())?;
        let redis = super::redis::alone(&StorePrograms::fetch(site)?, ComparedStore::Redis).await?;
        let listener = free_address();
        let adjust = |settings: &mut Settings| settings.listen.redis = Some(listener);
        let region = BenchCluster::start_one(site, "us", adjust).await?;
        let columns = ["instructions", "allocations", "Redis: instructions", "Redis: allocations"];
        let mut table = ReportTable::new("", columns.into_iter().zip([0, 1, 0, 1]));
        for load in LOADS.into_iter().filter(|load| self.loads.iter().any(|name| name == load)) {
            let name = format!("tombolo.{load}");
            let keys = if load == "put" { PUT_KEYS } else { KEYS };
            let ours = CountedRun { name, keys, pid: region.process.pid(), allocator: MIMALLOC };
            let row = match load {
                "put" | "batch" => {
                    let entries = if load == "put" { 1 } else { AT_ONCE };
                    self.count(site, ours, |passes| write(region.api, keys, passes, entries))
                        .await?
                }
                "apply" => {
                    let mut cluster =
                        BenchCluster::start(&run.site, &["us", "eu"], tolerate_silence).await?;
                    cluster.regions[0].site.launcher.clone_from(&site.launcher);
                    cluster.regions[0].crash_and_start().await?;
                    let ours = CountedRun { pid: cluster.regions[0].process.pid(), ..ours };
                    let row = self.count(site, ours, |passes| drain(&cluster, passes)).await?;
                    cluster.check_digests().await?;
                    row
                }
                _ => {
                    let name = format!("redis.{load}");
                    let other = CountedRun {
                        name,
                        keys,
                        pid: redis.processes[0].pid(),
                        allocator: JEMALLOC,
                    };
                    let send = |server| async move |passes| pipeline(server, load, passes);
                    let row = self.count(site, ours, send(listener)).await?;
                    [row, self.count(site, other, send(redis.server)).await?].concat()
                }
            };
            if let Some((_, most)) = GOALS.into_iter().find(|(name, _)| *name == load) {
                let goal = format!("instructions for one {load}");
                run.report.add_goal(&goal, GoalThreshold::AtMost(most), row[0]);
            }
            table.push(load, row);
        }
        run.report.push("Counts", "In user space, for one command, entry or change.", table);
        Ok(())
    }
}

/// A named load on a process under callgrind.
struct CountedRun {
    name: String,
    keys: u32,
    pid: u32,
    allocator: &'static str,
}

impl Options {
    /// Returns the instructions and the allocations for one key in one pass of `work`.
    async fn count(
        &self,
        site: &BenchSite,
        CountedRun { name, keys, pid, allocator }: CountedRun,
        work: impl AsyncFn(Range<u32>) -> anyhow::Result<()>,
    ) -> anyhow::Result<Vec<f64>> {
        progress(&format!("counting {name}"));
        let requests = f64::from(keys * EXTRA_PASSES);
        let take_profile = || callgrind::take_profile(site.folder(), pid);
        let [profile, short] = callgrind::long_and_short(take_profile, work).await?;
        let short = callgrind::counts(&short, allocator)?;
        let long = callgrind::counts(&profile, allocator)?;
        if let Some(folder) = &self.profiles {
            write_file(&folder.join(name), &profile)?;
        }
        Ok(long.iter().zip(short).map(|(long, short)| (long - short) / requests).collect())
    }
}

/// Sends a command for each key in each pass, and checks every reply. The first pass creates the keys.
fn pipeline(server: SocketAddr, load: &str, passes: Range<u32>) -> anyhow::Result<()> {
    let mut connection = connect(server)?;
    for pass in passes {
        let (words, expected) = match load {
            "incr" => ("INCR counter:#", Value::Int((pass + 1).into())),
            "hset" => ("HSET myhash element:# xxx", Value::Int((pass == 0).into())),
            "get" if pass > 0 => ("GET key:#", Value::BulkString("xxx".into())),
            _ => ("SET key:# xxx", Value::Okay),
        };
        for first in (0..KEYS).step_by(AT_ONCE as usize) {
            let mut commands = redis::pipe();
            for nth in first..first + AT_ONCE {
                // A prime step scatters the keys.
                let line = words.replace('#', &format!("{:012}", nth * 1_237 % KEYS));
                commands.add_command(redis::Cmd::new()).arg(line.split(' ').collect::<Vec<_>>());
            }
            let replies: Vec<Value> = commands.query(&mut connection)?;
            ensure!(replies.iter().all(|reply| *reply == expected), "{words} got {replies:?}");
        }
    }
    Ok(())
}

/// Writes random items over one connection, `entries` in a request. The first pass creates them all.
async fn write(api: SocketAddr, keys: u32, passes: Range<u32>, entries: u32) -> anyhow::Result<()> {
    let mut load = BenchLoad::fill(api, keys);
    if passes.start > 0 {
        let length = LoadLength::Requests(((passes.end - passes.start) * keys / entries).into());
        let work = RequestKind::Batch(entries);
        load = BenchLoad { connections: 1, trial: passes.start, work, length, ..load };
    }
    StoreProtocol::Tombolo.read_back(api, &load.run().await?.written).await
}

/// Lets the first region apply a backlog of the second's PUTs.
async fn drain(cluster: &BenchCluster, passes: Range<u32>) -> anyhow::Result<()> {
    let peer = &cluster.regions[1];
    http::call(peer.admin, "POST", "/v1/links/us/pause", None).await?;
    for trial in passes {
        BenchLoad { trial, ..BenchLoad::fill(peer.api, KEYS) }.run().await?;
    }
    http::call(peer.admin, "POST", "/v1/links/us/resume", None).await?;
    // The polls are counted too, so they are rare.
    poll(Duration::from_secs(1), Duration::from_mins(5), || cluster.is_converged()).await
}
