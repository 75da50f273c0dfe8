//! `tombolo serve` runs one region until it gets a shutdown signal or fails.

#[cfg(test)]
mod metrics_tests;
#[cfg(test)]
mod monitoring_tests;
mod node;
#[cfg(test)]
mod tests;

use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use rustix::process::{Signal, getppid, set_parent_process_death_signal};
use tokio::time::{sleep, timeout};
use tombolo_actors::{Impairment, Process, Region, StartError, Witness};
use tombolo_api::mount::{Mount, SocketService};
use tombolo_api::{Listeners, Servers, UNAUTHENTICATED_DIVISOR};
use tombolo_couch::Couch;
use tombolo_functions::QuickJs;
use tombolo_redis::Redis;
use tombolo_settings::Settings;
use tombolo_settings::TlsMode;
use tombolo_storage::{StorageError, start_freeing_thread, with_causes};
use tombolo_tls::Tls;
use tombolo_yjs::{Hocuspocus, Yjs};

use crate::backups::Schedule;
use crate::disk;
use crate::logging;
use crate::memory;
use crate::open_files;
use crate::pages::{DemoPages, PageRegion};
use crate::reload;
use crate::signals::Signals;
use crate::source;
use crate::systemd;

/// The word printed before a region's addresses once it accepts requests.
pub const READY: &str = "ready";

/// The time for running requests and an orderly stop after a failure.
const FAILED_STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// The arguments of `tombolo serve`.
#[derive(Clone, Copy, Debug)]
pub struct ServeOptions<'a> {
    /// The settings file. Without one, the local region runs.
    pub config: Option<&'a Path>,
    /// Whether to stop when the parent process exits.
    pub end_with_parent: bool,
    /// The regions that the demo's pages offer. It is empty outside a demo.
    pub demo_regions: &'a [PageRegion],
}

/// Runs the region or witness that the settings describe. Returns when it has stopped.
pub fn run(options: ServeOptions<'_>) -> anyhow::Result<()> {
    if options.config.is_none() {
        source::check_no_file_is_meant()?;
    }
    let mut settings = source::load_settings(options.config)?;
    logging::start(&settings.log)?;
    memory::fit(&mut settings, options.config);
    if options.config.is_none() && settings.storage.url.is_none() {
        source::announce_directory(&settings.region.data_dir)?;
    }
    disk::fit(&mut settings);
    open_files::raise_limit();
    // The HTTP listeners leave only this share of descriptors for unauthenticated connections.
    let unauthenticated = &mut settings.replication.unauthenticated_connections_max;
    *unauthenticated = open_files::share(UNAUTHENTICATED_DIVISOR).min(*unauthenticated);
    if options.end_with_parent {
        let parent = getppid();
        set_parent_process_death_signal(Some(Signal::TERM))
            .context("cannot watch the parent process")?;
        if getppid() != parent {
            bail!("the parent process has exited");
        }
    }
    start_freeing_thread().context("cannot start the thread that frees large items")?;
    let pages = DemoPages::enable(options.demo_regions, &mut settings)?;
    actix::System::new().block_on(serve(settings, options.config, pages))
}

/// Adds the data directory and any standard advice to a startup error.
///
/// The advice never suggests removing the directory: other regions may lack some of its data.
fn with_advice(error: StartError, directory: &Path) -> anyhow::Error {
    let advice = match &error {
        // These errors explain themselves.
        StartError::Storage(StorageError::Foreign { .. } | StorageError::HalfRestored)
        | StartError::Agreement(_)
        | StartError::Forked { .. } => None,
        StartError::Storage(error) if error.is_newer_release() => Some(
            "the directory is intact, but a newer release wrote it; run that release or a later one",
        ),
        StartError::Storage(error) if error.is_damage() => Some(
            "the directory is damaged or incomplete; keep it, and restore the region from a backup \
             or from its peers (see docs/reference/disks.md)",
        ),
        StartError::Storage(_) => Some("no damage was found, so do not delete the directory"),
        _ => return error.into(),
    };
    let advice = advice.map(|advice| format!("; {advice}")).unwrap_or_default();
    let file = if let StartError::Storage(error) = &error { error.file_name() } else { None };
    let file = file.map(|name| format!(": {}", directory.join(name).display())).unwrap_or_default();
    let directory = directory.display();
    let cause = with_causes(&error);
    anyhow!("cannot start from the data directory {directory}{file}: {cause}{advice}")
}

async fn serve(
    settings: Settings,
    config: Option<&Path>,
    pages: Option<DemoPages>,
) -> anyhow::Result<()> {
    let mut signals = Signals::catch().context("cannot install signal handlers")?;
    let tls = Tls::load(&settings)?;
    reload::start(tls.clone(), config.map(Path::to_owned))
        .context("cannot watch the certificates")?;
    let bind = |what: &str, address| {
        TcpListener::bind(address)
            .with_context(|| format!("cannot listen on {address} (listen.{what})"))
    };
    systemd::starting();
    if settings.is_witness() {
        return witness(bind("admin", settings.listen.admin)?, (settings, tls), signals).await;
    }
    let backups = Schedule::new(&settings)?;
    let redis = settings.listen.redis.map(|address| bind("redis", address)).transpose()?;
    let listeners = Listeners {
        api: bind("api", settings.listen.api)?,
        admin: bind("admin", settings.listen.admin)?,
        redis: redis.map(|listener| (settings.space_name(), listener)).into_iter().collect(),
    };
    if settings.storage.url.is_some() {
        let node = node::run((settings, tls), listeners, (backups.clone(), pages), signals);
        let ended = Box::pin(node).await;
        backups.stopped().await;
        return ended;
    }
    let api = url(settings.tls.api, listeners.api.local_addr()?);
    let admin = url(settings.tls.admin, listeners.admin.local_addr()?);
    let redis =
        redis_field(listeners.redis.first().map(|(_, redis)| redis.local_addr()).transpose()?);
    let directory = settings.region.data_dir.clone();
    let process = Process::new(&settings, tls);
    let server = Servers::open(&process, &settings, listeners)?;
    let gate = server.gate(&settings, None);
    let started = tokio::select! {
        started = Region::start(process, settings, Arc::new(QuickJs)) => Some(started),
        () = signals.next() => None,
    };
    let region = match started {
        Some(Ok(region)) => region.with_text(Arc::new(tombolo_text::Yrs)),
        ended => {
            // Stop the listeners first, so that the error is the last line printed.
            server.abort().await;
            return match ended {
                Some(Err(error)) => Err(with_advice(error, &directory)),
                _ => Ok(()),
            };
        }
    };
    let (mounts, service) = mounts(&region, pages);
    let served = gate.serve(region.clone(), mounts, service);
    announce(&format!(
        "{} {READY} api={api} admin={admin} replication={}{redis} pid={}",
        region.name(),
        region.replication_address(),
        std::process::id(),
    ));
    let mut failed = tokio::select! {
        () = signals.next() => None,
        part = region.failed() => Some(part),
        part = server.failed() => Some(part),
        () = served.gather_statistics() => Some("statistics"),
        never = backups.run(&region) => match never {},
    };
    systemd::stopping();
    if failed.is_none() {
        // A second signal skips the handover.
        tokio::select! {
            () = region.hand_over() => {}
            () = signals.next() => {}
            part = region.failed() => failed = Some(part),
            part = server.failed() => failed = Some(part),
        }
    }
    let stop = async {
        region.stop_waiting_for_space();
        let stopped = server.stop().await;
        tokio::join!(region.stop(), backups.stopped());
        Ok(stopped?)
    };
    let Some(part) = failed else {
        return tokio::select! {
            stopped = stop => stopped,
            () = disk_hangs(&region) => bail!("the region stopped without closing its files, because its disk does not respond"),
        };
    };
    // The stop may wait for the part that has failed.
    if !matches!(timeout(FAILED_STOP_TIMEOUT, stop).await, Ok(Ok(()))) {
        tracing::warn!("the region did not shut down cleanly");
    }
    bail!(
        "the region stopped because its {part} failed; restart it (no acknowledged write is lost)"
    )
}

/// The protocols beside REST: those on the API listener, and that of the Redis listener.
type ProtocolServers = (Vec<Box<dyn Mount>>, Option<Arc<dyn SocketService>>);

fn mounts(region: &Region, pages: Option<DemoPages>) -> ProtocolServers {
    let restricted = region.restricted();
    let yjs = Yjs::new(&restricted);
    let hocuspocus = Hocuspocus::beside(&yjs);
    let mut mounts: Vec<Box<dyn Mount>> =
        vec![Box::new(Couch::new(&restricted)), Box::new(yjs), Box::new(hocuspocus)];
    if let Some(pages) = pages {
        mounts.push(Box::new(pages));
    }
    (mounts, Some(Redis::start(&restricted)))
}

/// Returns the Redis listener's part of the ready line.
fn redis_field(address: Option<SocketAddr>) -> String {
    address.map(|address| format!(" redis={address}")).unwrap_or_default()
}

/// Tells the user and systemd that the process accepts requests.
fn announce(status: &str) {
    logging::print_status(status);
    systemd::ready(status);
}

/// Returns the URL of a listener.
pub fn url(mode: TlsMode, address: SocketAddr) -> String {
    format!("{}://{address}", if mode == TlsMode::Off { "http" } else { "https" })
}

/// Returns if the disk does not respond after a stop has had its time.
async fn disk_hangs(region: &Region) {
    loop {
        sleep(FAILED_STOP_TIMEOUT).await;
        if region.impairment() == Some(Impairment::DiskStalled) {
            return;
        }
    }
}

/// Runs a region that votes and holds no data.
async fn witness(
    listener: TcpListener,
    (settings, tls): (Settings, Tls),
    mut signals: Signals,
) -> anyhow::Result<()> {
    let name = settings.region.name;
    let directory = settings.region.data_dir.clone();
    let process = Process::new(&settings, tls);
    let witness = Witness::start(settings.clone(), process.tls, &process.port)
        .map_err(|error| with_advice(error, &directory))?;
    let admin = url(settings.tls.admin, listener.local_addr()?);
    let server = tombolo_api::serve_witness(witness.clone(), &settings, listener)?;
    announce(&format!(
        "{name} {READY} witness admin={admin} replication={} pid={}",
        witness.replication_address(),
        std::process::id(),
    ));
    tokio::select! {
        biased;
        () = signals.next() => {
            systemd::stopping();
            Ok(())
        }
        part = witness.failed() => bail!("the witness stopped because its {part} failed"),
        ended = server => {
            ended?;
            bail!("the witness stopped because its HTTP server exited")
        }
    }
}
