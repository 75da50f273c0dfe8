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

use super::{TIMEOUT, define};
use crate::cluster::BenchCluster;
use crate::http::{self, KeepAliveConnection};
use crate::load;
use crate::pair::REGIONS;
use crate::report::{self, GoalThreshold, Percentiles, ReportTable, median};
use crate::run::BenchRun;

const STREAMS: usize = 1_000;
const WRITES: usize = 200;
const WRITE_EVERY: Duration = Duration::from_millis(40);
/// The last byte of each written value. It occurs nowhere else in a stream.
const MARK: u8 = b'!';

pub(super) async fn measure(run: &mut BenchRun, rounds: u32) -> anyhow::Result<()> {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files })?;
    let mut delays = Vec::new();
    for round in 1..=rounds {
        report::progress(&format!("streams, round {round} of {rounds}"));
        let folder = tempfile::tempdir_in(run.folder())?;
        let cluster =
            BenchCluster::start(&run.binary, folder.path(), &REGIONS[..1], |_| {}).await?;
        let round = timeout(TIMEOUT, trial(cluster.regions[0].api)).await;
        delays.push(round.context("a stream has missed an entry")??);
    }
    let p99_ms: Vec<_> = delays.iter().map(|it| it.p99_us / 1e3).collect();
    let mut table =
        ReportTable::new("from a write's request to its entry", [("p50 ms", 2), ("p99 ms", 2)]);
    table.push(
        "1,000 streams",
        [median(delays.iter().map(|it| it.p50_us / 1e3)), median(p99_ms.iter().copied())],
    );
    run.report.add_median_goal(
        "a write reaches each of 1,000 streams, ms: p99",
        GoalThreshold::AtMost(20.0),
        &p99_ms,
    );
    let caption = "Every stream gets each of 25 writes a second. Their reader shares the machine with the region.";
    run.report.push("The change feed", caption, table);
    Ok(())
}

async fn trial(server: SocketAddr) -> anyhow::Result<Percentiles> {
    define(server, "events", &json!({ "type": "register" })).await?;
    let mut readers = Vec::new();
    for _ in 0..STREAMS {
        readers.push(tokio::task::spawn_local(arrivals(open(server).await?)));
    }
    let mut connection = KeepAliveConnection::open(server).await?;
    let mut sent = Vec::new();
    let mut due = interval(WRITE_EVERY);
    for nth in 0..WRITES {
        let request = http::request(
            server,
            "PUT",
            &format!("/v1/tables/events/items/{nth}"),
            Some(r#""event!""#),
        );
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
async fn open(server: SocketAddr) -> anyhow::Result<TcpStream> {
    let request = http::request(server, "GET", "/v1/changes?table=events&since=now", None);
    let mut stream = TcpStream::connect(server).await?;
    stream
        .write_all(request.replacen("\r\n", "\r\nAccept: text/event-stream\r\n", 1).as_bytes())
        .await?;
    let mut head = [0; 12];
    stream.read_exact(&mut head).await?;
    ensure!(head == *b"HTTP/1.1 200", "a stream was refused: {}", String::from_utf8_lossy(&head));
    Ok(stream)
}

/// Returns the time at which each entry arrived.
async fn arrivals(mut stream: TcpStream) -> anyhow::Result<Vec<Instant>> {
    let mut arrived = Vec::with_capacity(WRITES);
    let mut buffer = vec![0; 4_096];
    while arrived.len() < WRITES {
        let bytes = stream.read(&mut buffer).await?;
        ensure!(bytes > 0, "the region has ended a stream");
        arrived
            .extend(buffer[..bytes].iter().filter(|byte| **byte == MARK).map(|_| Instant::now()));
    }
    Ok(arrived)
}
