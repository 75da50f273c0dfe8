//! This part counts the instructions and allocations of one write, for each group of threads.
//!
//! The regions run under callgrind, and the writer and one peer are counted.

use std::array::from_fn;
use std::cell::{Cell, RefCell};
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tokio::sync::Mutex;

use super::regions::OrderRegions;
use super::times::TimedStore as _;
use super::{LEADER, THREAD_GROUPS, group_of};
use crate::cluster::poll;
use crate::http::{self, BorrowedResponse};
use crate::load::{BenchLoad, LoadLength, StoreClient};
use crate::peers::callgrind::{
    self, COUNT_LATER, EXTRA_PASSES, MIMALLOC, SEPARATE_THREADS, ThreadProfile, tolerate_silence,
};
use crate::report::{ReportTable, progress};
use crate::run::BenchRun;

/// Writes take long under valgrind, so they get fewer items.
const ITEMS: u32 = 1_000;
/// The counted regions, in the order of the cluster.
const COUNTED: [&str; 2] = ["writer", "peer"];
/// The later load keeps some of the connections.
const LOADS: [CountedLoad; 2] = [
    CountedLoad { name: "64 connections", connections: 64, writes_per_pass: 512 },
    CountedLoad { name: "1 connection", connections: 1, writes_per_pass: 150 },
];
/// The polls are counted too, so they are rare.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(5);

struct CountedLoad {
    name: &'static str,
    connections: u32,
    writes_per_pass: u32,
}

/// The counts of a thread, or of several.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct Counts {
    instructions: f64,
    allocations: f64,
}

pub(super) async fn measure(run: &mut BenchRun, kept: Option<&Path>) -> anyhow::Result<()> {
    kept.iter().try_for_each(fs::create_dir_all)?;
    let folder = run.site.folder();
    let regions = start(run).await?;
    progress(&format!("loading {ITEMS} orders"));
    // Handshakes are slow under callgrind, so all passes use these connections.
    let filled = BenchLoad::fill(regions.server(), ITEMS).run_in(&regions.protocol()).await?;
    let clients = RefCell::new(filled.clients);
    let mut observers = Vec::new();
    for region in &regions.cluster.regions[..COUNTED.len()] {
        observers.push(StoreClient::open(region.api, &regions.protocol()).await?);
    }
    let observers = Mutex::new(observers);
    let pids: [u32; COUNTED.len()] = from_fn(|nth| regions.cluster.regions[nth].process.pid());
    pids.iter().try_for_each(|pid| callgrind::start_counting(folder, *pid))?;
    let take_profiles = || -> anyhow::Result<Vec<_>> {
        pids.iter().map(|pid| callgrind::take_thread_profiles(folder, *pid)).collect()
    };
    let trial = Cell::new(0);
    let written = RefCell::default();
    let mut table = ReportTable::new("", [("instructions", 0), ("allocations", 1)]);
    for CountedLoad { name, connections, writes_per_pass } in LOADS {
        progress(&format!("counting writes from {name}"));
        clients.borrow_mut().truncate(connections as usize);
        let length = LoadLength::Requests(writes_per_pass.into());
        let load = BenchLoad { connections, ..BenchLoad::put(regions.server(), ITEMS, 0, length) };
        let work = async |passes: Range<u32>| {
            for _ in passes {
                trial.update(|trial| trial + 1);
                let pass = BenchLoad { trial: trial.get(), ..load };
                let results = pass.run_over(clients.take()).await?;
                clients.replace(results.clients);
                written.replace(results.written);
            }
            let mut observers = observers.lock().await;
            poll(POLL_INTERVAL, CONVERGENCE_TIMEOUT, async || {
                has_applied(&regions, &mut observers).await
            })
            .await
        };
        let [long, short] = callgrind::long_and_short(take_profiles, work).await?;
        for (nth, region) in COUNTED.into_iter().enumerate() {
            let groups = each_write(&long[nth], &short[nth], EXTRA_PASSES * writes_per_pass)?;
            push_rows(&mut table, &format!("{region}, {name}"), &groups);
            if let Some(kept) = kept {
                keep(&kept.join(format!("{region}-{connections}")), &long[nth])?;
            }
        }
    }
    run.report.push("Counts", "In user space, for one write.", table);
    regions.read_back(&written.take()).await?;
    regions.check_copies(ITEMS).await
}

/// Starts the regions under callgrind, which does not count yet.
async fn start(run: &BenchRun) -> anyhow::Result<OrderRegions> {
    let mut site = run.site.clone();
    site.launcher = callgrind::launcher(site.folder())?;
    site.launcher.extend([SEPARATE_THREADS, COUNT_LATER].map(str::to_owned));
    progress("starting three regions under callgrind");
    OrderRegions::start(&site, |settings| {
        tolerate_silence(settings);
        // Heartbeats cancel only if both runs have as many.
        settings.replication.heartbeat = Duration::from_secs(1);
        // The connections are idle while the short run waits.
        settings.http.keep_alive = Duration::from_hours(1);
    })
    .await
}

/// Returns true if the counted regions show the same version vector to their `observers`.
async fn has_applied(
    regions: &OrderRegions,
    observers: &mut [StoreClient],
) -> anyhow::Result<bool> {
    let mut vectors = Vec::new();
    for (region, observer) in regions.cluster.regions.iter().zip(observers) {
        let request =
            region.credentials.authorize(http::request(region.api, "GET", "/v1/region", None));
        let answer = BorrowedResponse::parse(observer.exchange(request.as_bytes()).await?)?;
        let mut status: Value = serde_json::from_slice(answer.context("no answer")?.body())?;
        vectors.push(status["version_vector"].take());
    }
    ensure!(vectors[0].is_object(), "the response has no version vector");
    Ok(vectors[0] == vectors[1])
}

/// Returns each group's counts for one of the `writes` that the long run has more.
fn each_write(
    long: &[ThreadProfile],
    short: &[ThreadProfile],
    writes: u32,
) -> anyhow::Result<[Counts; THREAD_GROUPS.len()]> {
    let mut groups = [Counts::default(); THREAD_GROUPS.len()];
    for (threads, sign) in [(long, 1.0), (short, -1.0)] {
        for thread in threads {
            let [instructions, allocations] = callgrind::thread_counts(&thread.text, MIMALLOC)?;
            let group = &mut groups[group_of(&thread.name)];
            group.instructions += sign * instructions / f64::from(writes);
            group.allocations += sign * allocations / f64::from(writes);
        }
    }
    let has_allocated = groups[LEADER].allocations > 0.0;
    ensure!(
        has_allocated,
        "the profile has no allocation of the leader; use a binary with symbols"
    );
    Ok(groups)
}

/// Adds the sum of a region's groups, and then each group.
fn push_rows(table: &mut ReportTable, region: &str, groups: &[Counts]) {
    let sum = |of: fn(&Counts) -> f64| groups.iter().map(of).sum::<f64>();
    table.push(region, [sum(|group| group.instructions), sum(|group| group.allocations)]);
    for (name, group) in THREAD_GROUPS.into_iter().zip(groups) {
        table.push(format!("  {name}"), [group.instructions, group.allocations]);
    }
}

/// Writes each profile to `prefix`, with its thread's name and number as the extension.
fn keep(prefix: &Path, threads: &[ThreadProfile]) -> anyhow::Result<()> {
    for ThreadProfile { number, name, text } in threads {
        let name = name.replace(|letter: char| !letter.is_alphanumeric(), "-");
        fs::write(prefix.with_extension(format!("{name}-{number}")), text)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn thread(name: &str, instructions: u32, allocations: u32) -> ThreadProfile {
        let text =
            format!("fn=a\ncfn=mi_malloc\ncalls={allocations} 0\n\ntotals: {instructions}\n");
        ThreadProfile { number: 1, name: name.to_owned(), text }
    }

    #[test]
    fn a_group_has_the_difference_of_its_threads_for_each_write() {
        let long = [thread("api", 500, 8), thread("api", 300, 4), thread("leader", 900, 20)];
        let short = [thread("api", 400, 4), thread("leader", 100, 4), thread("log", 0, 0)];
        let groups = each_write(&long, &short, 4).unwrap();
        assert_eq!(groups[0], Counts { instructions: 100.0, allocations: 2.0 });
        assert_eq!(groups[LEADER], Counts { instructions: 200.0, allocations: 4.0 });
        assert_eq!(groups[2..], [Counts::default(); 2]);
    }

    #[test]
    fn a_profile_without_allocations_is_refused() {
        let refusal = each_write(&[thread("leader", 900, 0)], &[], 4).unwrap_err();
        assert!(refusal.to_string().contains("with symbols"));
    }
}
