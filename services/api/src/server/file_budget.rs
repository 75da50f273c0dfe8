//! This module fits the listeners' threads and connections into the limit of file descriptors.
//!
//! The journal, the state file and the links come first, because a region needs them to write. Clients beyond
//! the limit wait to be accepted. Each space that the region runs lowers the limit, also if it is created later.
//! A fixed reserve for 16 spaces would take most of 1,024 files from a region that has none.

use core::num::NonZero;
use std::io;
use std::sync::Arc;
use std::thread::available_parallelism;

use rustix::process::{Resource, getrlimit};
use thiserror::Error;
use tombolo_causality::RegionId;
use tombolo_replication::space::Space;
use tombolo_settings::{Http, Settings};

use super::slots::Slots;
use super::tunnel::Tunnels;
use crate::telemetry::capacity::FILES_PER_SPACE;

const ADMIN_CONNECTIONS_MAX: u64 = 256;

/// The fewest files with which a region can start.
const FILES_MIN: u64 = 56;
/// Files reserved for the region's storage and threads, and for a backup.
const REGION_FILES: u64 = 80;
/// Files reserved for each peer: connections in both directions, and the journal read for them.
const FILES_PER_PEER: u64 = 12;
/// The fewest peers for which files are reserved, because members can be added at run time.
const PEERS_EXPECTED: u64 = 8;
/// Files reserved for each link within a space.
const FILES_PER_SPACE_PEER: u64 = 4;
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
        let files_max = files_max();
        if files_max < FILES_MIN {
            return Err(io::Error::other(TooFewFiles { files_max }));
        }
        let workers_max = settings.memory_shares().workers.min(Http::WORKERS_MAX);
        let requested = match settings.http.workers {
            0 => available_parallelism().map_or(1, NonZero::get).min(workers_max),
            workers => workers,
        };
        let budget = Self::within(files_max, requested, settings);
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

    /// Keeps the listeners' limits within the files that the spaces leave, until the future is dropped.
    pub(super) async fn follow_spaces(self, tunnels: Arc<Tunnels>, [api, admin]: [Arc<Slots>; 2]) {
        let settings = &tunnels.settings;
        let files_max = files_max();
        let mut current = self;
        let mut known = tunnels.process.spaces.get();
        loop {
            let spaces = known.list.iter().flat_map(|list| list.live());
            let space_files = spaces.map(|space| files_of(space, settings.region.name)).sum();
            let next = self.less(space_files, files_max, settings);
            if next != current {
                api.set_limit(next.api);
                admin.set_limit(next.admin);
                let Self { api, admin, .. } = next;
                tracing::info!(files_max, space_files, api, admin, "connection limits");
                if api < current.api {
                    tracing::warn!(
                        "only {api} connections fit the open file limit of {files_max} beside the spaces; {REMEDY}"
                    );
                }
                current = next;
            }
            known = tunnels.process.spaces.after(&known).await;
        }
    }

    /// Returns the budget that is left beside `space_files`. The workers run already, so they stay.
    fn less(self, space_files: u64, files_max: u64, settings: &Settings) -> Self {
        let left = Self::unreserved(files_max.saturating_sub(space_files), settings);
        Self::divide(left, self.workers as u64, settings)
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
        let left = Self::unreserved(files_max, settings);
        let workers = (workers as u64).min(left / (4 * FILES_PER_WORKER)).max(1);
        Self::divide(left, workers, settings)
    }

    /// Returns the files that `default` leaves to the workers and the clients.
    fn unreserved(files_max: u64, settings: &Settings) -> u64 {
        // A node keeps half of its files for connections to the holder and to the database.
        let files_max =
            if settings.storage.url.is_some() { FILES_MIN.max(files_max / 2) } else { files_max };
        let peers = settings.cluster.regions.len() as u64;
        let unauthenticated = (settings.replication.unauthenticated_connections_max as u64)
            .min(files_max / UNAUTHENTICATED_DIVISOR);
        let reserved = REGION_FILES + FILES_PER_PEER * peers.max(PEERS_EXPECTED) + unauthenticated;
        files_max.saturating_sub(reserved)
    }

    fn divide(left: u64, workers: u64, settings: &Settings) -> Self {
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

fn files_max() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Returns the files that `region` reserves for `space`. A witness counts as a copy.
fn files_of(space: &Space, region: RegionId) -> u64 {
    let copies = space.copies.iter().filter(|copy| copy.state.runs()).map(|copy| copy.region);
    let parts: Vec<_> = copies.chain(space.witness).collect();
    if !parts.contains(&region) {
        return 0;
    }
    FILES_PER_SPACE + FILES_PER_SPACE_PEER * (parts.len() as u64 - 1)
}

#[cfg(test)]
mod tests {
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
    fn spaces_take_their_files_from_both_listeners() {
        let settings = Settings::for_region(RegionId::new("us-east").unwrap(), "/data");
        let beside = |space_files, files_max| {
            let budget = FileBudget::within(files_max, 2, &settings);
            let FileBudget { workers, api, admin } = budget.less(space_files, files_max, &settings);
            (workers, api, admin)
        };
        assert_eq!(beside(0, 1_024), within(1_024, 2));
        assert_eq!(beside(12 * 44, 1_024), (2, 188, 62));
        assert_eq!(beside(2_000, 1_024), (2, 4, 2));
        assert_eq!(beside(16 * 72, 16_384), within(16_384, 2));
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
