//! This module fits a region's settings and its allocator into the memory that the process may use.

mod available;

use core::time::Duration;
use std::collections::BTreeMap;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::{env, io};

use tokio::time::sleep;
use tombolo_settings::Settings;

/// By default mimalloc keeps freed memory for four seconds. That is faster, but can double the size of a small region.
/// Threads also take back pages in which they free something, and an idle one then keeps them.
const ALLOCATOR_OPTIONS: [(&str, &str); 2] = [
    // mimalloc waits four times this many milliseconds.
    ("MIMALLOC_PURGE_DELAY", "2"),
    ("MIMALLOC_PAGE_RECLAIM_ON_FREE", "-1"),
];

/// Below this bound, one request can take half the memory.
const SCARCE_BYTES: usize = 512 << 20;

/// The allocator's options that take precedence below `SCARCE_BYTES`. With any delay, freed memory stays until the
/// allocator next looks for it.
const SCARCE_ALLOCATOR_OPTIONS: [(&str, &str); 3] = [
    ("MIMALLOC_PURGE_DELAY", "0"),
    ("MIMALLOC_GENERIC_COLLECT", "100"),
    ("MIMALLOC_PAGE_FULL_RETAIN", "0"),
];

const RELEASE_INTERVAL: Duration = Duration::from_secs(2);

/// Applies the memory bound to `settings`, which were read from `config`. Call it before the region opens
/// anything, because it may start the program again in this process.
pub(crate) fn fit(settings: &mut Settings, config: Option<&Path>) {
    let available = available::bytes(Path::new("/"));
    let excessive = settings.fit_memory(available);
    let bound = settings.region.memory_bytes_max;
    if !settings.has_ample_memory()
        && let Err(error) = configure_allocator(config, bound)
    {
        tracing::warn!(%error, "cannot configure the allocator; see docs/operating/sizing.md");
    }
    match available {
        None if bound == 0 => {
            tracing::warn!("cannot read the size of the memory; set region.memory_bytes_max");
        }
        Some(available) if available < bound => tracing::warn!(
            "region.memory_bytes_max is {bound}, but only {available} bytes are available, so the \
             kernel may kill the region under load; see docs/operating/sizing.md"
        ),
        _ => tracing::info!(bytes_max = bound, available, "memory limit"),
    }
    if !excessive.is_empty() {
        tracing::warn!(
            "the region can exceed region.memory_bytes_max ({bound}); lower or remove {}",
            excessive.join(", ")
        );
    }
}

/// Applies the memory bound to the `settings` of a command that opens a region's state, such as a restore.
pub fn fit_command_memory(settings: &mut Settings) {
    settings.fit_memory(available::bytes(Path::new("/")));
}

/// Returns freed memory to the system once its delay has passed. By itself mimalloc does that only while the process
/// allocates, so a region at rest would keep the memory of its last layer.
pub(crate) async fn release_freed() {
    loop {
        sleep(RELEASE_INTERVAL).await;
        mimalloc::collect(false);
    }
}

/// Executes the program again with the options that its environment lacks. mimalloc reads some of them before `main`.
fn configure_allocator(config: Option<&Path>, bound: usize) -> io::Result<()> {
    let mut missing = BTreeMap::from(ALLOCATOR_OPTIONS);
    if bound < SCARCE_BYTES {
        missing.extend(SCARCE_ALLOCATOR_OPTIONS);
    }
    missing.retain(|name, _| env::var_os(name).is_none());
    if missing.is_empty() {
        return Ok(());
    }
    if config.is_some_and(|file| !file.is_file()) {
        return Err(io::Error::other("the settings are not in a regular file"));
    }
    let mut arguments = env::args_os();
    let name = arguments.next().unwrap_or_default();
    Err(Command::new(env::current_exe()?).arg0(name).args(arguments).envs(missing).exec())
}
