//! Injects failures under load, and records write pauses, refused reads and missing writes.
//!
//! A lost region is cut off and then killed. Its peers get no reset and must detect silence.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};

use super::client::TableClient;
use super::configuration::{ASYNC, CONFIGURATIONS, Configuration, REGIONS};
use crate::cluster::{BenchCluster, EmulatedWan};
use crate::http::{self, TimedResponse};

/// The region that survives every failure. Reads and missing writes are judged there.
pub(super) const OBSERVER: usize = 1;

/// The time of writing before the failure.
pub(super) const WARM_UP: Duration = Duration::from_secs(2);
/// The time of writing after the failure.
pub(super) const WINDOW: Duration = Duration::from_secs(8);
/// The time after the loss of the home at which an operator fails the async table over.
pub(super) const OPERATOR_DELAY: Duration = Duration::from_secs(4);
/// The pause between two writes of a client.
pub(super) const PAUSE: Duration = Duration::from_millis(25);
/// A lost region runs on for this long without its links, so that writes with one copy do go missing.
pub(super) const ISOLATION: Duration = Duration::from_millis(300);
/// The time that the last writes get to reach the observer.
const SETTLING: Duration = Duration::from_secs(1);
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(30);

/// The part of the cluster that is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FailureScenario {
    Follower,
    Home,
    Link,
}

/// The effect of a failure on one configuration.
#[derive(Debug)]
pub(super) struct FailureImpact {
    pub(super) configuration: Configuration,
    /// By region: the time until writes went on, or the code of the last refusal.
    pub(super) writes: Vec<Result<Duration, String>>,
    pub(super) refused_levels: Vec<&'static str>,
    pub(super) acknowledged: BTreeSet<String>,
    /// Acknowledged writes that the observer lacks during the failure.
    pub(super) missing: usize,
    /// The same after the failure has ended.
    pub(super) lost: usize,
    /// The writes listed as stranded after the failure has ended, if the table has a home.
    pub(super) stranded: Option<usize>,
}

/// The writes of one client, in order, each with its key.
type ClientWrites = Vec<(String, TimedResponse)>;

impl FailureScenario {
    pub(super) const ALL: [Self; 3] = [Self::Follower, Self::Home, Self::Link];

    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Follower => "A follower is lost",
            Self::Home => "The home is lost",
            Self::Link => "Link to home is cut",
        }
    }

    /// The region that is killed.
    pub(super) fn victim(self) -> Option<usize> {
        match self {
            Self::Follower => Some(2),
            Self::Home => Some(0),
            Self::Link => None,
        }
    }

    fn cut_links(self) -> impl Iterator<Item = [&'static str; 2]> {
        let is_cut = move |link: &[usize; 2]| {
            self.victim().map_or(*link == [0, OBSERVER], |victim| link.contains(&victim))
        };
        [[0, 1], [0, 2], [1, 2]].into_iter().filter(is_cut).map(|link| link.map(|end| REGIONS[end]))
    }

    pub(super) async fn measure(
        self,
        cluster: &mut BenchCluster,
        wan: &EmulatedWan,
    ) -> anyhow::Result<Vec<FailureImpact>> {
        let api = cluster.regions[OBSERVER].api;
        let admin = cluster.regions[OBSERVER].admin;
        let due = Instant::now() + WARM_UP;
        let writers = CONFIGURATIONS.map(|configuration| {
            let writer = |region: usize| {
                let client = TableClient { api: cluster.regions[region].api, configuration };
                self.keep_writing(client, region, due)
            };
            try_join_all([0, 1, 2].map(writer))
        });
        let (logs, failed_at) =
            tokio::try_join!(try_join_all(writers), self.inject(cluster, wan, due))?;
        sleep(SETTLING).await;
        let observed = CONFIGURATIONS.into_iter().zip(logs);
        let observed = observed.map(|(configuration, logs)| {
            observe(TableClient { api, configuration }, logs, failed_at)
        });
        let mut outcomes = try_join_all(observed).await?;

        self.cut_links().try_for_each(|[one, other]| wan.set_connected(one, other, true))?;
        if let Some(victim) = self.victim() {
            cluster.regions[victim].restart().await?;
        }
        cluster.wait_linked().await?;
        cluster.wait_converged(RECOVERY_TIME_MAX).await?;
        for outcome in &mut outcomes {
            let configuration = outcome.configuration;
            let keys = TableClient { api, configuration }.keys().await?;
            outcome.lost = outcome.acknowledged.difference(&keys).count();
            if configuration.has_home() {
                let home =
                    http::call(admin, "GET", &format!("{}/home", configuration.path()), None)
                        .await?;
                outcome.stranded = Some(
                    home["stranded"]
                        .as_array()
                        .context("the response does not list stranded writes")?
                        .len(),
                );
            }
        }
        Ok(outcomes)
    }

    /// Causes the failure when it is `due`, and plays the operator. Returns the time of the failure.
    async fn inject(
        self,
        cluster: &mut BenchCluster,
        wan: &EmulatedWan,
        due: Instant,
    ) -> anyhow::Result<Instant> {
        sleep_until(due).await;
        let failed_at = Instant::now();
        self.cut_links().try_for_each(|[one, other]| wan.set_connected(one, other, false))?;
        if let Some(victim) = self.victim() {
            sleep(ISOLATION).await;
            cluster.regions[victim].process.kill();
        }
        if self == Self::Home {
            sleep_until(failed_at + OPERATOR_DELAY).await;
            let body = json!({"region": REGIONS[OBSERVER], "kind": "unplanned"}).to_string();
            let path = format!("{}/home", ASYNC.path());
            http::call(cluster.regions[OBSERVER].admin, "POST", &path, Some(&body)).await?;
        }
        Ok(failed_at)
    }

    async fn keep_writing(
        self,
        client: TableClient,
        region: usize,
        due: Instant,
    ) -> anyhow::Result<ClientWrites> {
        let mut log = ClientWrites::new();
        while Instant::now() < due + WINDOW {
            let key = format!("{region}-{}", log.len());
            match client.write(&key).await {
                Ok(reply) => log.push((key, reply)),
                Err(_) if self.victim() == Some(region) && Instant::now() >= due => break,
                Err(error) => return Err(error),
            }
            sleep(PAUSE).await;
        }
        Ok(log)
    }
}

/// Judges one table in the observer while the failure lasts.
async fn observe(
    client: TableClient,
    logs: Vec<ClientWrites>,
    failed_at: Instant,
) -> anyhow::Result<FailureImpact> {
    let is_acknowledged = |(_, reply): &&(String, TimedResponse)| reply.is_success();
    let acknowledged = logs.iter().flatten().filter(is_acknowledged);
    let acknowledged: BTreeSet<_> = acknowledged.map(|(key, _)| key.clone()).collect();
    let (key, last) = logs[OBSERVER].iter().rfind(is_acknowledged).context("no write succeeded")?;
    let reads = client.configuration.levels().map(|level| {
        let key = key.clone();
        let session = last.session.clone();
        async move {
            anyhow::Ok((!client.read(&key, level, &session).await?.is_success()).then_some(level))
        }
    });
    Ok(FailureImpact {
        configuration: client.configuration,
        writes: logs.iter().map(|log| resumed_after(log, failed_at)).collect(),
        refused_levels: try_join_all(reads).await?.into_iter().flatten().collect(),
        missing: acknowledged.difference(&client.keys().await?).count(),
        acknowledged,
        lost: 0,
        stranded: None,
    })
}

/// The time from the failure to the acknowledgement of the first later write after which none was refused.
fn resumed_after(log: &ClientWrites, failed_at: Instant) -> Result<Duration, String> {
    let newest_first = log.iter().rev().map(|(_, reply)| reply);
    let unbroken = newest_first.take_while(|reply| reply.is_success() && reply.sent >= failed_at);
    unbroken.last().map(|reply| reply.received - failed_at).ok_or_else(|| {
        let code = log.last().and_then(|(_, reply)| reply.body["code"].as_str());
        code.unwrap_or("no answer").to_owned()
    })
}

impl FailureImpact {
    /// The broken guarantee, if any: a write with two copies survives one failure, and every write returns.
    pub(super) fn broken(&self, failure: FailureScenario) -> Option<String> {
        let Self { configuration, missing, lost, .. } = self;
        (*lost > 0 || (*missing > 0 && configuration.copies() > 1)).then(|| {
            format!("{}, {configuration}: {missing} writes missing, {lost} lost", failure.title())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_have_gone_on_once_none_is_refused_any_more() {
        let start = Instant::now();
        let second = Duration::from_secs(1);
        let resumed = |statuses: &[u16]| {
            let write = |(&status, nth): (&u16, u32)| {
                let sent = start + second * nth;
                let body = json!({"code": "refused"});
                let session = String::new();
                let served_by = String::new();
                let received = sent + second;
                (String::new(), TimedResponse { status, body, session, served_by, sent, received })
            };
            resumed_after(&statuses.iter().zip(0..).map(write).collect(), start + second)
        };
        assert_eq!(resumed(&[201, 201, 201]), Ok(second));
        assert_eq!(resumed(&[201, 201, 503, 201, 201]), Ok(3 * second));
        assert_eq!(resumed(&[201, 201, 503]), Err("refused".to_owned()));
    }
}
