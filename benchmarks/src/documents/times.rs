//! This part lets both stores take turns, at full load and at a fixed rate, and divides their CPU time by the writes.
//!
//! A turn counts from rest to rest, so it includes deferred work and the applying in both copies. Connecting,
//! warming up and checking fall outside.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;

use super::postgres::OrderDatabases;
use super::regions::OrderRegions;
use super::{LEADER, Options, THREAD_GROUPS};
use crate::binary::Binary;
use crate::cluster::poll;
use crate::disk::slow_launcher;
use crate::load::{BenchLoad, KeyNumber, LoadLength, StoreProtocol, WriteNumber, order};
use crate::report::GoalThreshold::AtMost;
use crate::report::{Percentiles, ReportTable, median, progress, quotient};
use crate::run::{BenchRun, BenchSite};

const FULL_LOAD: &str = "full load";
const PACED: &str = "500 a second";
const PACED_PER_SECOND: u32 = 500;
const PACED_CONNECTIONS: u32 = 16;
/// PostgreSQL plans a prepared statement anew for its first five executions.
const WARM_UP_WRITES_PER_CONNECTION: u32 = 8;
const SYNC_DELAY: Duration = Duration::from_millis(1);
const REST_TIMEOUT: Duration = Duration::from_mins(10);

/// A store with three copies, of which one takes the writes.
pub(super) trait TimedStore {
    /// Returns the address that takes the writes.
    fn server(&self) -> SocketAddr;

    fn protocol(&self) -> StoreProtocol;

    /// Waits until no server uses the processors. Sends them no request.
    async fn wait_idle(&self) -> anyhow::Result<()>;

    /// Returns true if every copy has all writes, and no deferred work is due.
    async fn has_caught_up(&self) -> anyhow::Result<bool>;

    /// Returns the CPU time so far, in seconds.
    fn cpu(&self) -> anyhow::Result<CpuTimes>;

    /// Fails unless every copy has these writes.
    async fn read_back(&self, written: &[(KeyNumber, WriteNumber)]) -> anyhow::Result<()>;
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct CpuTimes {
    /// The writer, and then the two copies.
    pub(super) servers: [f64; 3],
    /// The writer's [`THREAD_GROUPS`]. PostgreSQL has none.
    pub(super) threads: [f64; THREAD_GROUPS.len()],
}

#[derive(Debug, Clone, Copy, Default)]
struct TurnFigures {
    per_second: f64,
    p50_ms: f64,
    p99_ms: f64,
    /// The CPU time for one write.
    cpu_us: CpuTimes,
}

/// The turns of both stores at one rate, in the order of their rounds.
struct RateFigures {
    ours: Vec<TurnFigures>,
    theirs: Vec<TurnFigures>,
}

pub(super) async fn measure(run: &mut BenchRun, options: &Options) -> anyhow::Result<()> {
    let Options { seconds, rounds, items, apart, .. } = *options;
    let setups = setups(&run.site, options)?;
    let names: Vec<_> = setups.iter().map(|(name, _)| *name).collect();
    progress(&format!("loading {items} orders"));
    let mut clusters = Vec::new();
    for (_, site) in &setups {
        let regions = if apart {
            OrderRegions::start_apart(site).await?
        } else {
            OrderRegions::start(site, |_| {}).await?
        };
        fill(&regions, items).await.context("Tombolo")?;
        regions.suspend();
        clusters.push(regions);
    }
    let regions = &clusters[0];
    let databases =
        OrderDatabases::start(run.site.folder(), &regions.writer().settings.tls, apart)?;
    fill(&databases, items).await.context("PostgreSQL")?;
    run.report.surroundings.sample().await?;

    let full = BenchLoad::put(regions.server(), items, 0, LoadLength::seconds(0, seconds.into()));
    let length = LoadLength::Paced { per_second: PACED_PER_SECOND, seconds };
    let paced = BenchLoad { connections: PACED_CONNECTIONS, length, ..full };
    let mut trial = 0;
    for (rate, load, ratio_max) in [(FULL_LOAD, full, 0.2), (PACED, paced, 0.6)] {
        let take_turn = async |side: usize| {
            // A turn has a warm-up and a load.
            trial += 2;
            let load = BenchLoad { trial, ..load };
            let Some(regions) = clusters.get(side) else {
                return turn(&databases, load).await.context("PostgreSQL");
            };
            regions.resume().await?;
            let figures = turn(regions, load).await.context("Tombolo");
            regions.suspend();
            figures
        };
        let sides = clusters.len() + 1;
        let rounds = run.report.surroundings.rounds(rate, rounds, sides, take_turn).await?;
        let (ours, theirs) = rounds.iter().map(|round| (round[0], round[sides - 1])).unzip();
        let figures = RateFigures { ours, theirs };
        let text = format!(
            "Orders of {} bytes over {items} items, from {} connections. CPU times are means of the \
             rounds, and the other figures medians.",
            order::BYTES,
            load.connections
        );
        run.report.push(&format!("Writes at {rate}"), &text, figures.table(rate));
        if names.len() > 1 {
            let table = setups_table(rate, &names, &rounds);
            run.report.push(&format!("Other setups at {rate}"), "Medians of the rounds.", table);
        }
        let goal = format!("CPU of all three ÷ PostgreSQL's, {rate}");
        run.report.add_median_goal(&goal, AtMost(ratio_max), &figures.ratios());
        if rate == FULL_LOAD {
            let leader: Vec<_> = figures.ours.iter().map(|it| it.cpu_us.threads[LEADER]).collect();
            run.report.add_median_goal("CPU of the leader at full load, µs", AtMost(35.0), &leader);
        }
    }
    for regions in &clusters {
        regions.resume().await?;
        regions.check_copies(items).await?;
    }
    databases.check_copies(items)
}

/// Returns the ways in which Tombolo runs, with their names. The first is the usual one.
fn setups(site: &BenchSite, options: &Options) -> anyhow::Result<Vec<(&'static str, BenchSite)>> {
    let mut setups = vec![("this binary", site.clone())];
    if let Some(file) = &options.other_build {
        let mut other = site.clone();
        other.binary = Binary::find(Some(file))?.into();
        setups.push(("the other build", other));
    }
    if options.slow_disk {
        let mut slow = site.clone();
        slow.launcher = slow_launcher(SYNC_DELAY)?;
        setups.push(("a slow disk", slow));
    }
    Ok(setups)
}

/// Gives each setup one row. Each round has the setups' turns, and then PostgreSQL's.
fn setups_table(rate: &str, names: &[&str], rounds: &[Vec<TurnFigures>]) -> ReportTable {
    let figures = [("writes/s", 0), ("p50 ms", 2), ("p99 ms", 2), ("cpu µs", 0)];
    let ratios = [("÷ this binary", 2), ("÷ PostgreSQL", 2)];
    let mut table = ReportTable::new("", figures.into_iter().chain(ratios));
    for (side, name) in names.iter().enumerate() {
        let of =
            |figure: fn(&TurnFigures) -> f64| median(rounds.iter().map(|it| figure(&it[side])));
        let divided_by = |other: usize| {
            let rounds = rounds.iter();
            median(rounds.map(|it| it[side].cpu_us.all_three() / it[other].cpu_us.all_three()))
        };
        let row = [
            of(|turn| turn.per_second),
            of(|turn| turn.p50_ms),
            of(|turn| turn.p99_ms),
            of(|turn| turn.cpu_us.all_three()),
            divided_by(0),
            divided_by(names.len()),
        ];
        table.push(format!("{rate}: {name}"), row);
    }
    table
}

async fn fill(store: &impl TimedStore, items: u32) -> anyhow::Result<()> {
    let results = BenchLoad::fill(store.server(), items).run_in(&store.protocol()).await?;
    cpu_at_rest(store).await?;
    store.read_back(&results.written).await
}

/// Warms new connections up, and measures `load` over them.
async fn turn(store: &impl TimedStore, load: BenchLoad) -> anyhow::Result<TurnFigures> {
    let load = BenchLoad { server: store.server(), ..load };
    let length = LoadLength::Requests((WARM_UP_WRITES_PER_CONNECTION * load.connections).into());
    let warm_up = BenchLoad { trial: load.trial - 1, length, ..load };
    let clients = warm_up.run_in(&store.protocol()).await?.clients;
    store.wait_idle().await?;
    let before = store.cpu()?;
    let results = load.run_over(clients).await?;
    let after = cpu_at_rest(store).await?;
    store.read_back(&results.written).await?;
    let latency = Percentiles::of_ns(&results.latency_ns);
    Ok(TurnFigures {
        per_second: results.per_second(),
        p50_ms: latency.p50_us / 1e3,
        p99_ms: latency.p99_us / 1e3,
        cpu_us: after.us_each_since(&before, results.answered),
    })
}

/// Waits until the store is at rest. Returns its CPU time before the last check, which is thus not counted.
async fn cpu_at_rest(store: &impl TimedStore) -> anyhow::Result<CpuTimes> {
    let mut cpu = CpuTimes::default();
    let is_at_rest = async || {
        store.wait_idle().await?;
        cpu = store.cpu()?;
        store.has_caught_up().await
    };
    poll(Duration::ZERO, REST_TIMEOUT, is_at_rest).await.context("the copies did not catch up")?;
    Ok(cpu)
}

impl CpuTimes {
    /// Returns the microseconds for each of `writes`, from two readings in seconds.
    fn us_each_since(&self, before: &Self, writes: u64) -> Self {
        let each = |after: f64, before: f64| (after - before) * quotient(1_000_000, writes);
        Self {
            servers: std::array::from_fn(|nth| each(self.servers[nth], before.servers[nth])),
            threads: std::array::from_fn(|nth| each(self.threads[nth], before.threads[nth])),
        }
    }

    fn all_three(&self) -> f64 {
        self.servers.iter().sum()
    }
}

impl RateFigures {
    /// Divides our CPU time by PostgreSQL's within each round.
    fn ratios(&self) -> Vec<f64> {
        let rounds = self.ours.iter().zip(&self.theirs);
        rounds.map(|(ours, theirs)| ours.cpu_us.all_three() / theirs.cpu_us.all_three()).collect()
    }

    fn table(&self, rate: &str) -> ReportTable {
        let sides = [&self.ours, &self.theirs];
        let medians = |of: fn(&TurnFigures) -> f64| sides.map(|turns| median(turns.iter().map(of)));
        // Few turns flush a write buffer, so a median would leave that work out.
        let means = |of: &dyn Fn(&CpuTimes) -> f64| {
            sides.map(|turns| {
                let sum: f64 = turns.iter().map(|turn| of(&turn.cpu_us)).sum();
                sum * quotient(1, turns.len() as u64)
            })
        };
        let mut table = ReportTable::new("", [("Tombolo", 0), ("PostgreSQL", 0)]);
        table.push(format!("{rate}: writes/s"), medians(|turn| turn.per_second));
        table.push_with("  p50 ms", 2, medians(|turn| turn.p50_ms));
        table.push_with("  p99 ms", 2, medians(|turn| turn.p99_ms));
        table.push(format!("{rate}: cpu µs of all three"), means(&CpuTimes::all_three));
        table.push("  writer", means(&|cpu| cpu.servers[0]));
        for (group, name) in THREAD_GROUPS.into_iter().enumerate() {
            table.push(format!("    {name}"), [means(&|cpu| cpu.threads[group])[0]]);
        }
        table.push("  each peer", means(&|cpu| f64::midpoint(cpu.servers[1], cpu.servers[2])));
        table.push_with("  all three ÷ PostgreSQL", 2, [median(self.ratios())]);
        table
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_between_two_readings_is_divided_by_the_writes() {
        let before = CpuTimes { servers: [1.0; 3], threads: [0.25; 4] };
        let after = CpuTimes { servers: [3.0, 2.0, 1.5], threads: [1.25, 0.75, 0.5, 0.5] };
        let each = CpuTimes { servers: [200.0, 100.0, 50.0], threads: [100.0, 50.0, 25.0, 25.0] };
        assert_eq!(after.us_each_since(&before, 10_000), each);
    }

    #[test]
    fn the_table_has_mean_times_and_the_median_of_the_ratios() {
        let turn = |writer| {
            let cpu_us = CpuTimes { servers: [writer, 40.0, 60.0], threads: [0.0, 30.0, 0.0, 0.0] };
            TurnFigures { cpu_us, ..TurnFigures::default() }
        };
        let ours = [100.0, 100.0, 700.0].map(turn).into();
        let theirs = [900.0, 400.0, 1_100.0].map(turn).into();
        let table = RateFigures { ours, theirs }.table(PACED);
        let row = |name| table.cells(&[name], &["Tombolo", "PostgreSQL"]).unwrap();
        assert_eq!(row("500 a second: cpu µs of all three"), ["400", "900"]);
        assert_eq!(row("leader"), ["30", ""]);
        assert_eq!(row("each peer"), ["50", "50"]);
        assert_eq!(row("all three ÷ PostgreSQL"), ["0.40", ""]);
    }

    #[test]
    fn each_setup_is_divided_by_the_first_and_by_postgresql_within_each_round() {
        let turn = |writer| {
            let cpu_us = CpuTimes { servers: [writer, 0.0, 0.0], ..CpuTimes::default() };
            TurnFigures { cpu_us, ..TurnFigures::default() }
        };
        let rounds = [[100.0, 80.0, 800.0], [200.0, 100.0, 400.0], [400.0, 360.0, 900.0]];
        let table = setups_table(PACED, &["one", "other"], &rounds.map(|it| it.map(turn).into()));
        let columns = ["cpu µs", "÷ this binary", "÷ PostgreSQL"];
        let cells = table.cells(&["500 a second: other"], &columns);
        assert_eq!(cells.unwrap(), ["100", "0.80", "0.25"]);
    }
}
