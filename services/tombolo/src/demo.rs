//! `tombolo demo` runs a cluster on this machine, with one process per region and measured latencies.
//!
//! This process starts and stops the regions and hosts the relay between them. They are unaware of both.
//! SIGHUP keeps its default here: a closed terminal ends the demo, and its regions end with it.

mod balancer;
mod hints;
mod plan;
mod regions;
mod security;
mod settings_file;
mod space;
pub(crate) mod test_cluster;
mod tour;

use std::io::{self, Write as _};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, bail};
use tombolo_postgres::NodeDatabase;
use tombolo_replication::space::SpaceName;
use tombolo_server::{Signals, logging, open_files};
use tombolo_settings::places::PLACES;
use tombolo_storage::disk::RealDisk;

use self::plan::DemoPlan;
use self::regions::DemoProcesses;
use self::space::DemoSpace;
use crate::cli::{Demo, exit_with_usage_error};
use crate::output::LossyStdout;

pub(crate) fn run(arguments: &Demo, space: Option<SpaceName>) -> anyhow::Result<()> {
    if arguments.list {
        return list();
    }
    let mut plan = DemoPlan::new(arguments).unwrap_or_else(|error| exit_with_usage_error(&error));
    if arguments.tour.is_wanted {
        return tour::run(arguments);
    }
    plan.space =
        DemoSpace::new(arguments, space).unwrap_or_else(|error| exit_with_usage_error(&error));
    logging::detach()?;
    // The relay needs two sockets per connection. Each region raises its own limit.
    open_files::raise_limit();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(demo(&plan))
}

async fn demo(plan: &DemoPlan) -> anyhow::Result<()> {
    let mut signals = Signals::catch().context("cannot install signal handlers")?;
    // Lock the folder first: a demo that already runs there needs its settings files for restarts.
    let _folder = RealDisk::open(plan.data_dir())?;
    let addresses = plan.replication_addresses().await?;
    let relay = plan.relay(&addresses)?;
    fs::create_dir_all(plan.backups())
        .with_context(|| format!("cannot create {}", plan.backups().display()))?;
    let mut all = plan.settings(&addresses, relay.as_ref())?;
    for settings in &all {
        if settings.storage.url.is_some() {
            // A node would wait for ever for a database that is absent or emptied.
            NodeDatabase::check(settings, &settings.region.data_dir)
                .context("cannot use the database")?;
        }
        let directory = &settings.region.data_dir;
        fs::create_dir_all(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
    }
    let credentials =
        if plan.is_secure { security::secure(plan.data_dir(), &mut all)? } else { None };
    if let Some(credentials) = &credentials {
        credentials.write_profile(plan)?;
    }
    for (process, settings) in plan.processes.iter().zip(all) {
        settings_file::update(&plan.settings_file(process), settings)?;
    }
    let mut regions = DemoProcesses::start(plan, credentials)?;
    let ended = tokio::select! {
        () = signals.next() => Ok(()),
        ended = regions.watch() => ended,
    };
    regions.stop().await?;
    ended
}

fn list() -> anyhow::Result<()> {
    for place in &PLACES {
        writeln!(LossyStdout, "{:20} {:16} {}", place.name, place.aws, place.city)
            .context("cannot write to standard output")?;
    }
    Ok(())
}

/// Returns a command that runs this program without the variables whose names begin with `prefix`.
fn this_program_without(prefix: &str) -> io::Result<Command> {
    let kept =
        env::vars_os().filter(|(name, _)| !name.as_encoded_bytes().starts_with(prefix.as_bytes()));
    let mut command = Command::new(env::current_exe()?);
    command.env_clear().envs(kept);
    Ok(command)
}

/// Refuses an invalid list of regions.
fn check(arguments: &Demo) -> anyhow::Result<()> {
    let count = arguments.regions.len();
    if !(1..=9).contains(&count) {
        bail!("--regions takes 1 to 9 regions, not {count}");
    }
    for (at, region) in arguments.regions.iter().enumerate() {
        if arguments.regions[..at].contains(region) {
            bail!("--regions lists {region} twice");
        }
    }
    Ok(())
}
