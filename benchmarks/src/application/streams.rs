//! This part times each entry of 1,000 streams of the change feed, from the moment when its write is sent.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, interval, timeout};
use tombolo_harness::escaped;

use super::{TIMEOUT, define};
use crate::cluster::BenchCluster;
use crate::http::{self, KeepAliveConnection};
use crate::load;
use crate::pair::REGIONS;
use crate::report::{GoalThreshold, Percentiles, ReportTable, median};
use crate::run::BenchRun;

const STREAMS: usize = 1_000;
const WRITES: usize = 200;
const WRITE_EVERY: Duration = Duration::from_millis(40);
/// These bytes occur once in each key and in each value, and nowhere else in a stream.
const KEY_MARK: u8 = b'!';
const VALUE_MARK: u8 = b'#';
/// The name of each side, and its goal in ms.
const SIDES: [(&str, f64); 2] = [("1,000 streams", 20.0), ("1,000 filtered streams", 30.0)];

pub(super) async fn measure(run: &mut BenchRun, rounds: u32) -> anyhow::Result<()> {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files })?;
    let turn = async |side| {
        let cluster = BenchCluster::start(&run.site, &REGIONS[..1], |_| {}).await?;
        let trial = timeout(TIMEOUT, trial(cluster.regions[0].api, side == 1)).await;
        trial.context("a stream has missed an entry")?
    };
    let delays = run.report.surroundings.rounds("streams", rounds, SIDES.len(), turn).await?;
    let mut table =
        ReportTable::new("from a write's request to its entry", [("p50 ms", 2), ("p99 ms", 2)]);
    for (side, (name, goal_ms)) in SIDES.into_iter().enumerate() {
        let p50_ms = median(delays.iter().map(|round| round[side].p50_us / 1e3));
        let p99_ms: Vec<_> = delays.iter().map(|round| round[side].p99_us / 1e3).collect();
        table.push(name, [p50_ms, median(p99_ms.iter().copied())]);
        let goal = format!("a write reaches each of {name}, ms: p99");
        run.report.add_median_goal(&goal, GoalThreshold::AtMost(goal_ms), &p99_ms);
    }
    let caption = "Every stream gets each of 25 writes a second. Their reader shares the machine with the region.";
    run.report.push("The change feed", caption, table);
    Ok(())
}

async fn trial(server: SocketAddr, is_filtered: bool) -> anyhow::Result<Percentiles> {
    define(server, "events", &json!({ "type": "register" })).await?;
    let mut readers = Vec::new();
    for nth in 0..STREAMS {
        let least = if is_filtered { nth % WRITES } else { 0 };
        let selector = json!({ "n": { "$gte": least }, "by": { "$ne": format!("user-{nth}") } });
        let filter = format!("&filter={}", escaped(&selector.to_string()));
        let stream = open(server, if is_filtered { &filter } else { "" }).await?;
        readers.push(tokio::task::spawn_local(arrivals(stream, WRITES - least)));
    }
    let mut connection = KeepAliveConnection::open(server).await?;
    let mut sent = Vec::new();
    let mut due = interval(WRITE_EVERY);
    for nth in 0..WRITES {
        let path = format!("/v1/tables/events/items/{nth}!");
        let value = json!({ "n": nth, "by": "#" }).to_string();
        let request = http::request(server, "PUT", &path, Some(&value));
        due.tick().await;
        sent.push(Instant::now());
        connection.exchange(request.as_bytes()).await?.check()?;
    }
    let mut delays_ns = load::histogram()?;
    for arrived in try_join_all(readers).await? {
        for (arrived, sent) in arrived?.into_iter().zip(&sent) {
            delays_ns.record((arrived - *sent).as_nanos().try_into()?)?;
        }
    }
    Ok(Percentiles::of_ns(&delays_ns))
}

/// Opens a stream at the present, and waits for the head of its answer.
async fn open(server: SocketAddr, filter: &str) -> anyhow::Result<TcpStream> {
    let path = format!("/v1/changes?table=events&since=now{filter}");
    let request = http::request(server, "GET", &path, None);
    let mut stream = TcpStream::connect(server).await?;
    stream.write_all(http::with_header(&request, "Accept", "text/event-stream").as_bytes()).await?;
    let mut head = [0; 12];
    stream.read_exact(&mut head).await?;
    ensure!(head == *b"HTTP/1.1 200", "a stream was refused: {}", String::from_utf8_lossy(&head));
    Ok(stream)
}

/// Returns the time at which each entry arrived. Exactly `matches` of them must have a value.
async fn arrivals(mut stream: TcpStream, matches: usize) -> anyhow::Result<Vec<Instant>> {
    let mut arrived = Vec::with_capacity(WRITES);
    let mut buffer = vec![0; 4_096];
    let mut values = 0;
    while arrived.len() < WRITES || values < matches {
        let bytes = stream.read(&mut buffer).await?;
        ensure!(bytes > 0, "the region has ended a stream");
        arrived.extend(memchr::memchr_iter(KEY_MARK, &buffer[..bytes]).map(|_| Instant::now()));
        values += memchr::memchr_iter(VALUE_MARK, &buffer[..bytes]).count();
    }
    ensure!(values == matches, "a stream got {values} values instead of {matches}");
    Ok(arrived)
}
