//! `tombolo serve` runs one region until it gets a shutdown signal or fails.
//!
//! A [`Runner`] runs the space `default`. The [supervisor](spaces) starts one for each other space of the region.

mod files;
#[cfg(test)]
mod metrics_tests;
#[cfg(test)]
mod monitoring_tests;
mod node;
mod runner;
mod shared;
mod spaces;
mod stop;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rustix::process::{Signal, getppid, set_parent_process_death_signal};
use tombolo_api::UNAUTHENTICATED_DIVISOR;
use tombolo_region::{Process, Witness};
use tombolo_settings::{Settings, TlsMode};
use tombolo_storage::start_freeing_thread;
use tombolo_tls::Tls;

use self::files::with_advice;
use self::runner::Runner;
use self::shared::{Shared, bind};
use crate::pages::{DemoPages, PageRegion};
use crate::signals::Signals;
use crate::{disk, logging, memory, open_files, reload, source, systemd};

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
    crate::backups::check_endpoints(&settings)?;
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

async fn serve(
    settings: Settings,
    config: Option<&Path>,
    pages: Option<DemoPages>,
) -> anyhow::Result<()> {
    let signals = Signals::catch().context("cannot install signal handlers")?;
    let tls = Tls::load(&settings)?;
    reload::start(tls.clone(), config.map(Path::to_owned))
        .context("cannot watch the certificates")?;
    systemd::starting();
    tokio::spawn(memory::release_freed());
    let process = Process::new(&settings, tls);
    if settings.is_witness() {
        return witness(&process, settings, signals).await;
    }
    let shared = Arc::new(Shared::open(process, settings)?);
    let all = async {
        tokio::join!(
            run_default(&shared, pages),
            spaces::supervise(&shared),
            watch_servers(&shared)
        )
    };
    tokio::select! {
        (ended, (), servers) = all => ended.and(servers),
        never = shared.stop.follow_signals(signals) => match never {},
    }
}

/// Runs `default`. The other spaces and the listeners end with it.
async fn run_default(shared: &Shared, pages: Option<DemoPages>) -> anyhow::Result<()> {
    let mut has_served = false;
    let run = async {
        let runner =
            Runner { pages, ..Runner::new(shared, shared.settings.clone(), &shared.stop)? };
        let ended = runner.run().await;
        has_served = runner.has_served.get();
        ended
    };
    let ended = run.await;
    shared.stop_spaces().await;
    if !has_served {
        // Stop the listeners first, so that the error is the last line printed.
        shared.servers.abort().await;
    }
    ended
}

/// Stops the process if its listeners fail.
async fn watch_servers(shared: &Shared) -> anyhow::Result<()> {
    tokio::select! {
        biased;
        () = shared.stop.requested() => Ok(()),
        part = shared.servers.failed() => {
            shared.stop_spaces().await;
            bail!("the region stopped because its {part} failed; restart it (no acknowledged write is lost)")
        }
    }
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

/// Runs a region that votes and holds no data.
async fn witness(
    process: &Process,
    mut settings: Settings,
    mut signals: Signals,
) -> anyhow::Result<()> {
    let name = settings.region.name;
    let listener = bind("listen.admin", &mut settings.listen.admin)?;
    let witness = Witness::start(&settings, process.tls.clone(), &process.port)
        .map_err(|error| with_advice(error, &settings))?;
    let admin = url(settings.tls.admin, settings.listen.admin);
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
