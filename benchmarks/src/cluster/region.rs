//! Runs one region's process and queries its status.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;
use tombolo_harness::settings::listeners;
use tombolo_harness::{
    ProcessSession, Tether, free_address, metric_in, serve_command, without_settings,
};
use tombolo_settings::{LogLevel, Settings};

use super::{POLL_INTERVAL, ReportedVector, ServerProcess, poll};
use crate::http::{self, ClientCredentials, KeepAliveConnection};
use crate::run::BenchSite;

const MATERIALIZE_TIMEOUT: Duration = Duration::from_mins(10);

#[derive(Debug)]
pub(crate) struct BenchRegion {
    /// Its listener for applications.
    pub(crate) api: SocketAddr,
    /// Its listener for operators.
    pub(crate) admin: SocketAddr,
    pub(crate) process: ServerProcess,
    pub(crate) data_dir: PathBuf,
    /// The credentials for calls that set it up and observe it.
    pub(crate) credentials: ClientCredentials,
    pub(crate) site: BenchSite,
    /// The settings of its next start.
    pub(crate) settings: Settings,
    session: ProcessSession,
}

/// The status of a link to another region.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct ReportedLink {
    pub(crate) peer: String,
    /// `up`, `lagging`, `paused`, `down` or `needs_snapshot`.
    pub(crate) state: String,
    /// This region's lag behind the peer. `None` before first contact.
    pub(crate) inbound_lag_ms: Option<f64>,
    /// The circuit breakers of all paths. Older releases report none.
    #[serde(default)]
    pub(crate) breakers: Vec<Value>,
}

impl BenchRegion {
    /// Writes the settings into the site's folder and starts the process.
    pub(super) fn start(
        site: &BenchSite,
        mut settings: Settings,
        session: ProcessSession,
    ) -> anyhow::Result<Self> {
        settings.log.level = LogLevel::Warn;
        Ok(Self {
            api: settings.listen.api,
            admin: settings.listen.admin,
            process: serve(site, &settings, session)?,
            data_dir: settings.region.data_dir.clone(),
            credentials: ClientCredentials::default(),
            site: site.clone(),
            settings,
            session,
        })
    }

    /// Starts another node of this region, and waits until it is ready.
    pub(crate) async fn start_node(&self, site: &BenchSite) -> anyhow::Result<Self> {
        let site = &site.nested()?;
        let mut settings = self.settings.clone();
        settings.listen = listeners(free_address);
        settings.region.data_dir = site.folder().join(self.name());
        let mut node = Self::start(site, settings, self.session)?;
        node.wait_ready().await?;
        Ok(node)
    }

    pub(crate) async fn wait_ready(&mut self) -> anyhow::Result<()> {
        let probe =
            async || http::call_as(&self.credentials, self.api, "GET", "/readyz", None).await;
        self.process.wait_answer(async || probe().await.map(drop)).await
    }

    /// Kills the region and restarts it on the same data.
    pub(crate) async fn crash_and_start(&mut self) -> anyhow::Result<()> {
        self.process.kill();
        self.restart().await.map(drop)
    }

    /// Restarts a killed region on the same data. Returns the time until it is ready.
    pub(crate) async fn restart(&mut self) -> anyhow::Result<Duration> {
        let started = Instant::now();
        self.start_again()?;
        self.wait_ready().await?;
        Ok(started.elapsed())
    }

    /// Starts a killed region, and does not wait for it.
    pub(crate) fn start_again(&mut self) -> anyhow::Result<()> {
        self.process = serve(&self.site, &self.settings, self.session)?;
        Ok(())
    }

    pub(crate) fn name(&self) -> &str {
        self.settings.region.name.as_str()
    }

    /// Calls the admin listener.
    pub(crate) async fn get(&self, path: &str) -> anyhow::Result<Value> {
        http::call_as(&self.credentials, self.admin, "GET", path, None).await
    }

    pub(crate) async fn vector(&self) -> anyhow::Result<ReportedVector> {
        let body = http::call_as(&self.credentials, self.api, "GET", "/v1/region", None).await?;
        ReportedVector::deserialize(&body["version_vector"]).context("no version vector")
    }

    /// Fetches one metric by its name and labels, spelled as in `/metrics`.
    pub(crate) async fn metric(&self, series: &str) -> anyhow::Result<u64> {
        self.metric_in(&self.metrics().await?, series)
    }

    /// Finds one metric among those that were fetched.
    pub(crate) fn metric_in(&self, metrics: &str, series: &str) -> anyhow::Result<u64> {
        metric_in(series, metrics)
            .with_context(|| format!("{} has no metric {series}", self.name()))
    }

    /// Fetches all metrics in the Prometheus text format.
    pub(crate) async fn metrics(&self) -> anyhow::Result<String> {
        let mut connection = KeepAliveConnection::open_as(&self.credentials, self.admin).await?;
        let request =
            self.credentials.authorize(http::request(self.admin, "GET", "/metrics", None));
        let answer = connection.exchange(request.as_bytes()).await?;
        answer.check()?;
        Ok(str::from_utf8(answer.body())?.to_owned())
    }

    /// Waits until no sealed layer remains, and the process is idle.
    pub(crate) async fn wait_at_rest(&self) -> anyhow::Result<()> {
        self.wait_flushed().await?;
        self.process.wait_idle().await
    }

    /// Waits until no sealed layer remains.
    pub(crate) async fn wait_flushed(&self) -> anyhow::Result<()> {
        let flushed = poll(POLL_INTERVAL, MATERIALIZE_TIMEOUT, || self.is_flushed()).await;
        flushed.with_context(|| format!("{} did not flush its write buffers", self.name()))
    }

    /// Returns true if no sealed layer remains.
    pub(crate) async fn is_flushed(&self) -> anyhow::Result<bool> {
        Ok(self.metric("tombolo_overlay_layers").await? <= 1)
    }

    pub(crate) async fn links(&self) -> anyhow::Result<Vec<ReportedLink>> {
        Vec::deserialize(&self.get("/v1/links").await?["links"]).context("no list of links")
    }

    pub(crate) async fn link(&self, peer: &str) -> anyhow::Result<ReportedLink> {
        let links = self.links().await?;
        let link = links.into_iter().find(|link| link.peer == peer);
        link.with_context(|| format!("{} has no link to {peer}", self.name()))
    }
}

/// Renders only the settings that differ from the defaults: older releases refuse newer keys.
fn without_defaults(settings: &Settings) -> anyhow::Result<String> {
    let defaults: toml::Table = Settings::for_region(settings.region.name, "").to_toml().parse()?;
    let mut file: toml::Table = settings.to_toml().parse()?;
    file.retain(|name, section| {
        let Some(keys) = section.as_table_mut() else { return true };
        keys.retain(|key, value| {
            (name, key) == ("region", "name")
                || defaults.get(name).and_then(|keys| keys.get(key)) != Some(value)
        });
        !keys.is_empty()
    });
    Ok(file.to_string())
}

/// Starts a region, with its log beside its settings.
fn serve(
    site: &BenchSite,
    settings: &Settings,
    session: ProcessSession,
) -> anyhow::Result<ServerProcess> {
    let name = settings.region.name.as_str();
    let file = site.folder().join(format!("{name}.toml"));
    fs::write(&file, without_defaults(settings)?).context("cannot write the settings")?;
    let binary = without_settings(site.command(Tether::kill(session), &site.binary.path));
    let log = file.with_extension("log");
    let mut process = ServerProcess::start(name, &mut serve_command(binary, &file), &log);
    process.site = Some(site.clone());
    Ok(process)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_settings_file_omits_defaults() {
        let mut settings = Settings::for_region("a".parse().unwrap(), "/a");
        settings.log.level = LogLevel::Warn;
        let expected = "region = { name = 'a', data_dir = '/a' }\nlog.level = 'warn'";
        assert_eq!(without_defaults(&settings).unwrap().parse::<toml::Table>(), expected.parse());
    }
}
