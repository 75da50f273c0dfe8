//! The `redis` benchmark runs `redis-benchmark` on a region's Redis listener, and on a durable Redis and Kvrocks.

use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use clap::Args;
use redis::{Client, Cmd, Connection};
use serde::Serialize;
use tokio::task::spawn_blocking;
use tombolo_harness::{ProcessSession, Tether};

use super::installed::StorePrograms;
use super::running::RunningStore;
use super::store::ComparedStore::{Kvrocks, Redis};
use super::tombolo;
use crate::report::GoalThreshold::AtLeast;
use crate::report::{ReportTable, median};
use crate::run::{BenchRun, Benchmark};

const KEYS: u64 = 100_000;
/// The keys or members in one command that fills or reads a store.
const CHUNK: usize = 100;
const WARM_UP_REQUESTS: u64 = 20_000;

/// Each load's name and arguments, with the wanted and the least acceptable ratio to Redis.
const LOADS: [(&str, &str, f64, f64); 6] = [
    ("SET", "-c 64 -t set", 1.0, 0.7),
    ("INCR", "-c 64 -t incr", 1.0, 0.7),
    ("HSET", "-c 64 -t hset", 1.0, 0.7),
    ("GET", "-c 64 -t get", 1.0, 0.7),
    ("16 pipelined SETs", "-c 64 -t set -P 16", 0.8, 0.35),
    ("a lone SET", "-c 1 -t set", 1.0, 0.7),
];

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The approximate length of a turn, in seconds.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let programs = &StorePrograms::fetch(&run.site)?;
        let ours = tombolo::as_redis(&run.site).await?;
        let mut sides = vec![ours, super::redis::alone(programs, Redis).await?];
        let mut text = format!("Redis {}", Redis.version(programs)?);
        if programs.program("kvrocks").is_ok() {
            sides.push(super::redis::alone(programs, Kvrocks).await?);
            text = format!("{text} and Kvrocks {}", Kvrocks.version(programs)?);
        }
        for store in &sides {
            store.turn(async { fill(store.server, "MSET", "key:# xxx", KEYS) }).await?;
            store.turn(async { fill(store.server, "HSET myhash", "element:# xxx", KEYS) }).await?;
        }
        let columns =
            [("Tombolo", 0), ("Redis", 0), ("÷ Redis", 2), ("Kvrocks", 0), ("÷ Kvrocks", 2)];
        let mut table = ReportTable::new("commands/s", columns);
        for (name, arguments, wanted, least) in LOADS {
            let rounds = self.alternate(run, programs, arguments, &sides).await?;
            let rate = |side: usize| median(rounds.iter().map(|rates| rates[side]));
            let ratios = |side: usize| rounds.iter().map(move |rates| rates[0] / rates[side]);
            let others = (1..sides.len()).flat_map(|side| [rate(side), median(ratios(side))]);
            table.push(name, [rate(0)].into_iter().chain(others));
            let goal = format!("{name} ÷ Redis (the least is {least})");
            run.report.add_median_goal(&goal, AtLeast(wanted), &ratios(1).collect::<Vec<_>>());
        }
        run.report.push("Commands", &text, table);
        Ok(())
    }
}

impl Options {
    /// Runs one load on the stores in turns. Returns each round's commands per second.
    async fn alternate(
        &self,
        run: &mut BenchRun,
        programs: &StorePrograms,
        arguments: &str,
        sides: &[RunningStore],
    ) -> anyhow::Result<Vec<Vec<f64>>> {
        let program = programs.program("redis-benchmark")?;
        let mut requests = vec![WARM_UP_REQUESTS; sides.len()];
        let mut sent = vec![0; sides.len()];
        let mut turn = async |side: usize| {
            let store = &sides[side];
            let count = requests[side];
            let host = store.server.ip();
            let port = store.server.port();
            let line = format!("-h {host} -p {port} --csv -r {KEYS} -n {count} {arguments}");
            let mut command = Tether::kill(ProcessSession::Shared).command(&program);
            command.args(line.split(' '));
            let load = async { Ok(spawn_blocking(move || command.output()).await??) };
            let output = store.turn(load).await?;
            // redis-benchmark exits at the first error reply.
            let errors = String::from_utf8_lossy(&output.stderr);
            ensure!(output.status.success(), "redis-benchmark {line} failed: {}", errors.trim());
            let rate = rate_in(str::from_utf8(&output.stdout)?)
                .context("redis-benchmark printed no rate")?;
            sent[side] += count;
            // It has no time limit, so each turn sizes the next.
            requests[side] = u64::from(rate.max(1)) * self.seconds;
            Ok(f64::from(rate))
        };
        for side in 0..sides.len() {
            turn(side).await?;
        }
        let noise = &mut run.report.surroundings;
        let rounds = noise.rounds(arguments, self.rounds, sides.len(), turn).await?;
        if arguments.ends_with("incr") {
            for (store, sent) in sides.iter().zip(sent) {
                store.turn(async { check_counters(store.server, sent) }).await?;
            }
        }
        Ok(rounds)
    }
}

/// Finds the whole commands per second in the CSV of `redis-benchmark`.
fn rate_in(csv: &str) -> Option<u32> {
    csv.lines().last()?.split("\",\"").nth(1)?.split('.').next()?.parse().ok()
}

fn fill(server: SocketAddr, head: &str, each: &str, count: u64) -> anyhow::Result<()> {
    let mut connection = connect(server)?;
    Ok(chunks(head, each, count).try_for_each(|command| command.exec(&mut connection))?)
}

fn check_counters(server: SocketAddr, sent: u64) -> anyhow::Result<()> {
    let mut connection = connect(server)?;
    let mut sum = 0;
    for command in chunks("MGET", "counter:#", KEYS) {
        let counters: Vec<Option<u64>> = command.query(&mut connection)?;
        sum += counters.iter().flatten().sum::<u64>();
    }
    ensure!(sum == sent, "{sent} increments were acknowledged, but the counters add up to {sum}");
    Ok(())
}

/// Builds commands that repeat `each` for the numbers below `count`. The number replaces `#`, padded as
/// `__rand_int__` is.
fn chunks(head: &str, each: &str, count: u64) -> impl Iterator<Item = Cmd> {
    (0..count).step_by(CHUNK).map(move |first| {
        let mut command = Cmd::new();
        command.arg(head.split(' ').collect::<Vec<_>>());
        for number in (first..count).take(CHUNK) {
            let words = each.replace('#', &format!("{number:012}"));
            command.arg(words.split(' ').collect::<Vec<_>>());
        }
        command
    })
}

pub(crate) fn connect(server: SocketAddr) -> anyhow::Result<Connection> {
    Ok(Client::open(format!("redis://{server}"))?.get_connection()?)
}
