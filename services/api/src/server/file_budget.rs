//! This module fits the listeners' threads and connections into the limit of file descriptors.
//!
//! The journal, the state file and the links come first, because a region needs them to write. Clients beyond
//! the limit wait to be accepted.

use core::num::NonZero;
use std::io;
use std::thread::available_parallelism;

use rustix::process::{Resource, getrlimit};
use thiserror::Error;
use tombolo_settings::Http;
use tombolo_settings::Settings;

const ADMIN_CONNECTIONS_MAX: u64 = 256;

/// The fewest files with which a region can start.
const FILES_MIN: u64 = 56;
/// Files reserved for the region's storage and threads, and for a backup.
const REGION_FILES: u64 = 80;
/// Files reserved for each peer: connections in both directions, and the journal read for them.
const FILES_PER_PEER: u64 = 12;
/// The fewest peers for which files are reserved, because members can be added at run time.
const PEERS_EXPECTED: u64 = 8;
/// At most one in this many files is reserved for unauthenticated replication connections. So a high
/// `replication.unauthenticated_connections_max` still leaves files for applications.
pub const UNAUTHENTICATED_DIVISOR: u64 = 8;
/// Files that the event loop of a thread opens.
const FILES_PER_WORKER: u64 = 4;
/// The tunnels that a listener gets even if no files are spare.
const TUNNELS_MIN: usize = 64;
/// One in this many spare files goes to a listener's tunnels in one direction. A node also passes tunnels on.
const TUNNELS_DIVISOR: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FileBudget {
    /// Threads that answer applications.
    pub(super) workers: usize,
    /// Connections of applications, divided equally among the workers.
    pub(super) api: usize,
    pub(super) admin: usize,
}

#[derive(Debug, Error)]
#[error("the open file limit is {files_max}, but a region needs at least {FILES_MIN}; {REMEDY}")]
struct TooFewFiles {
    files_max: u64,
}

const REMEDY: &str =
    "raise the limit with LimitNOFILE= in a systemd unit, or with ulimit -Hn in a shell";

impl FileBudget {
    /// Computes and logs this process's budget. Warns if it is below the settings.
    pub(super) fn for_process(settings: &Settings) -> io::Result<Self> {
        let files_max = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        if files_max < FILES_MIN {
            return Err(io::Error::other(TooFewFiles { files_max }));
        }
        let workers_max = settings.memory_shares().workers.min(Http::WORKERS_MAX);
        let requested = match settings.http.workers {
            0 => available_parallelism().map_or(1, NonZero::get).min(workers_max),
            workers => workers,
        };
        // A node keeps half of its files for connections to the holder and to the database.
        let own_files =
            if settings.storage.url.is_some() { FILES_MIN.max(files_max / 2) } else { files_max };
        let budget = Self::within(own_files, requested, settings);
        let Self { workers, api, admin } = budget;
        tracing::info!(files_max, api, admin, "connection limits");
        let connections_max = settings.http.connections_max;
        if api < connections_max {
            tracing::warn!(
                "http.connections_max is {connections_max}, but only {api} connections fit the open file \
                 limit of {files_max}; {REMEDY}"
            );
        }
        if workers < requested {
            tracing::warn!(
                "http.workers is {requested}, but only {workers} fit the open file limit of {files_max}; \
                 {REMEDY}"
            );
        }
        Ok(budget)
    }

    /// Returns the most tunnels of each listener, in each direction. They take the files that clients leave.
    pub(super) fn tunnels(self, settings: &Settings) -> [usize; 2] {
        let files_max = getrlimit(Resource::Nofile).current.and_then(|max| max.try_into().ok());
        let files_per_client = if settings.storage.url.is_some() { 2 } else { 1 };
        let spare = files_max
            .unwrap_or(usize::MAX)
            .saturating_sub(files_per_client * (self.api + self.admin));
        [self.api, self.admin]
            .map(|clients| (clients / 2).min(spare / TUNNELS_DIVISOR).max(TUNNELS_MIN))
    }

    fn within(files_max: u64, workers: usize, settings: &Settings) -> Self {
        let peers = settings.cluster.regions.len() as u64;
        let unauthenticated = (settings.replication.unauthenticated_connections_max as u64)
            .min(files_max / UNAUTHENTICATED_DIVISOR);
        let reserved = REGION_FILES + FILES_PER_PEER * peers.max(PEERS_EXPECTED) + unauthenticated;
        let left = files_max.saturating_sub(reserved);
        let workers = (workers as u64).min(left / (4 * FILES_PER_WORKER)).max(1);
        let left = left.saturating_sub(workers * FILES_PER_WORKER);
        // A few clients are served even if hardly any files are left.
        let admin = (left / 4).clamp(2, ADMIN_CONNECTIONS_MAX);
        let api = left.saturating_sub(admin).max(4).min(settings.http.connections_max as u64);
        // Each worker counts its own connections, and all have the same limit.
        let api = api.div_ceil(workers) * workers;
        let number = |count| usize::try_from(count).unwrap_or(usize::MAX);
        Self { workers: number(workers), api: number(api), admin: number(admin) }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;

    use super::*;

    fn within(files_max: u64, workers: usize) -> (usize, usize, usize) {
        let settings = Settings::for_region(RegionId::new("us-east").unwrap(), "/data");
        let FileBudget { workers, api, admin } = FileBudget::within(files_max, workers, &settings);
        (workers, api, admin)
    }

    #[test]
    fn clients_get_the_unreserved_files() {
        assert_eq!(within(u64::MAX, 512), (512, 10_240, 256));
        assert_eq!(within(20_000, 4), (4, 10_000, 256));
        assert_eq!(within(4_096, 4), (4, 3_584, 256));
        assert_eq!(within(1_024, 2), (2, 582, 194));
        assert_eq!(within(1_024, 512), (49, 441, 147));
        assert_eq!(within(FILES_MIN, 8), (1, 4, 2));
    }

    #[test]
    fn unauthenticated_connections_get_an_eighth_at_most() {
        let mut settings = Settings::for_region(RegionId::new("us-east").unwrap(), "/data");
        settings.replication.unauthenticated_connections_max = 10_000;
        assert_eq!(FileBudget::within(1_024, 2, &settings).api, 534);
        assert_eq!(FileBudget::within(4_096, 4, &settings).api, 3_136);
    }

    #[test]
    fn a_small_bound_of_the_settings_stays() {
        let mut settings = Settings::for_region(RegionId::new("us-east").unwrap(), "/data");
        settings.http.connections_max = 1;
        assert_eq!(FileBudget::within(64, 1, &settings).api, 1);
        assert_eq!(FileBudget::within(u64::MAX, 1, &settings).api, 1);
    }
}
