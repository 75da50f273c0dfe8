//! Measures the longest pause of clients that write to a `semi_sync` home while it fails.
//!
//! A pause is the time between two successful replies of one client, so it includes one ordinary write. The clients
//! have default timeouts, and go on after an error.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use redis::Cmd;
use rustix::process::Signal;
use serde_json::json;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until};
use tombolo_harness::{free_address, throttle};

use super::configuration::{Configuration, REGIONS};
use super::failures::{OBSERVER, PAUSE, WARM_UP, WINDOW};
use super::tables::CaptionedTable;
use crate::cluster::{BenchCluster, BenchRegion, EmulatedWan, NetworkOptions};
use crate::http::{self, ConnectionPool};
use crate::peers::commands::connect;
use crate::report::{GoalThreshold, ReportTable, progress};
use crate::run::{BenchRun, BenchSite};

const GOAL_S: f64 = 3.0;
const REDIS_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug)]
enum HomeFault {
    Kill,
    Freeze,
    CutLink,
}

/// The experience of one client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Interruption {
    longest_pause: Duration,
    errors: u32,
}

/// The experience of both clients of one region.
#[derive(Clone, Copy, Debug, Default)]
struct RegionClients {
    redis: Interruption,
    rest: Interruption,
}

/// The replies that one client has got.
#[derive(Debug)]
struct ReplyLog {
    /// The time of its start, and then those of its successful replies.
    successes: Vec<Instant>,
    errors: u32,
}

/// Measures each fault in `rounds` fresh clusters.
pub(super) async fn measure(run: &mut BenchRun, rounds: u32) -> anyhow::Result<CaptionedTable> {
    let columns = [("Redis, s", 2), ("Redis errors", 0), ("REST, s", 2), ("REST errors", 0)];
    let mut table = ReportTable::new("fault, and the clients' region", columns);
    for fault in HomeFault::ALL {
        let mut worst = [RegionClients::default(); REGIONS.len() - 1];
        let mut longest_s = Vec::new();
        for round in 1..=rounds {
            progress(&format!("pauses: {}, round {round} of {rounds}", fault.title()));
            run.report.surroundings.sample().await?;
            let regions = Box::pin(fault.measure(&run.site)).await?;
            let pauses = regions.iter().map(|clients| clients.redis.join(clients.rest));
            let all = pauses.fold(Interruption::default(), Interruption::join);
            longest_s.push(all.longest_pause.as_secs_f64());
            for (worst, clients) in worst.iter_mut().zip(regions) {
                worst.redis = worst.redis.join(clients.redis);
                worst.rest = worst.rest.join(clients.rest);
            }
        }
        for (region, RegionClients { redis, rest }) in REGIONS[1..].iter().zip(worst) {
            let figures = [redis, rest].into_iter().flat_map(Interruption::figures);
            table.push(format!("{}, {region}", fault.title()), figures);
        }
        let goal = format!("longest pause of a client, {}, s", fault.title());
        run.report.add_median_goal(&goal, GoalThreshold::AtMost(GOAL_S), &longest_s);
    }
    let text = format!(
        "A Redis client and a REST client in each other region write to a `semi_sync` home in {home}. The table gives\n\
         the longest time between two successful replies in {rounds} rounds, and the errors of all rounds. The cut link is the\n\
         one between {home} and {observer}. These clients retry nothing; [ours](../docs/build/clients.md) retry REST's errors.",
        home = REGIONS[0],
        observer = REGIONS[OBSERVER]
    );
    Ok(CaptionedTable { title: "The longest pause", text, table })
}

impl HomeFault {
    const ALL: [Self; 3] = [Self::Kill, Self::Freeze, Self::CutLink];

    fn title(self) -> &'static str {
        match self {
            Self::Kill => "killed home",
            Self::Freeze => "frozen home",
            Self::CutLink => "cut link",
        }
    }

    /// Returns the results of each region but the home.
    async fn measure(self, site: &BenchSite) -> anyhow::Result<Vec<RegionClients>> {
        let (cluster, wan) = start(site).await?;
        let (home, others) = cluster.regions.split_first().context("no regions")?;
        let due = Instant::now() + WARM_UP;
        let clients = others.iter().map(|region| write_in(region, due + WINDOW));
        let (regions, ()) = tokio::try_join!(try_join_all(clients), self.inject(home, &wan, due))?;
        Ok(regions)
    }

    async fn inject(
        self,
        home: &BenchRegion,
        wan: &EmulatedWan,
        due: Instant,
    ) -> anyhow::Result<()> {
        sleep_until(due).await;
        match self {
            Self::Kill => home.process.signal(Signal::KILL),
            Self::Freeze => home.process.signal(Signal::STOP),
            Self::CutLink => wan.set_connected(REGIONS[0], REGIONS[OBSERVER], false)?,
        }
        Ok(())
    }
}

/// Starts a cluster in which the first region is the home of Redis's database 0 and of the table `pauses`.
async fn start(site: &BenchSite) -> anyhow::Result<(BenchCluster, EmulatedWan)> {
    let (cluster, wan) =
        BenchCluster::start_apart_with(site, &REGIONS, NetworkOptions::default(), |settings| {
            settings.listen.redis = Some(free_address());
        })
        .await?;
    let register = Configuration::LeaderFollower { acks: "semi_sync" }.definition();
    let database = json!({"type": "redis", "strategy": register["strategy"]});
    for (path, definition) in [("/v1/tables/pauses", register), ("/v1/tables/redis-0", database)] {
        http::call(cluster.regions[0].api, "PUT", path, Some(&definition.to_string())).await?;
    }
    Ok((cluster, wan))
}

async fn write_in(region: &BenchRegion, end: Instant) -> anyhow::Result<RegionClients> {
    let listener = region.settings.listen.redis.context("the region has no Redis listener")?;
    let redis = spawn_blocking(move || write_by_redis(listener, end));
    let rest = write_by_rest(region.api, end).await?;
    Ok(RegionClients { redis: redis.await??, rest })
}

fn write_by_redis(listener: SocketAddr, end: Instant) -> anyhow::Result<Interruption> {
    let mut connection = connect(listener)?;
    connection.set_read_timeout(Some(REDIS_TIMEOUT))?;
    let mut log = ReplyLog::new(Instant::now());
    while Instant::now() < end {
        match Cmd::incr("count", 1).exec(&mut connection) {
            Ok(()) => log.successes.push(Instant::now()),
            Err(error) if error.is_io_error() => return Err(error.into()),
            Err(_) => log.errors += 1,
        }
        throttle(PAUSE);
    }
    Ok(log.close(Instant::now()))
}

async fn write_by_rest(api: SocketAddr, end: Instant) -> anyhow::Result<Interruption> {
    let pool = ConnectionPool::new(api);
    let mut log = ReplyLog::new(Instant::now());
    while Instant::now() < end {
        let reply = pool.send("PUT", "/v1/tables/pauses/items/k", Some("1")).await?;
        if reply.is_success() {
            log.successes.push(reply.received);
        } else {
            log.errors += 1;
        }
        sleep(PAUSE).await;
    }
    Ok(log.close(Instant::now()))
}

impl ReplyLog {
    fn new(start: Instant) -> Self {
        Self { successes: vec![start], errors: 0 }
    }

    /// A pause that has not ended counts until `end`.
    fn close(mut self, end: Instant) -> Interruption {
        self.successes.push(end);
        let pauses = self.successes.windows(2).map(|pair| pair[1] - pair[0]);
        Interruption { longest_pause: pauses.max().unwrap_or_default(), errors: self.errors }
    }
}

impl Interruption {
    fn join(self, other: Self) -> Self {
        let longest_pause = self.longest_pause.max(other.longest_pause);
        Self { longest_pause, errors: self.errors + other.errors }
    }

    fn figures(self) -> [f64; 2] {
        [self.longest_pause.as_secs_f64(), self.errors.into()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_pause_may_be_one_that_has_not_ended() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let longest_s = |end| {
            let log = ReplyLog { successes: [0, 1, 4, 5].map(at).into(), errors: 0 };
            log.close(at(end)).longest_pause.as_secs()
        };
        assert_eq!([6, 10].map(longest_s), [3, 5]);
    }
}
