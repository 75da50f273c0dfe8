//! A process runs one region for each space that it holds. They share only these parts.

use std::sync::Arc;

use tombolo_memory::MemoryBudget;
use tombolo_settings::{CacheSizes, Settings};
use tombolo_storage::{CachePool, StoreOptions};
use tombolo_tls::Tls;

use crate::access::cluster_tokens::ClusterTokens;
use crate::cluster::roster::Roster;
use crate::error::StartError;
use crate::host::data_directory::{memory_budget, store_options};
use crate::host::port::ReplicationPort;
use crate::status::spaces::SpacesStatus;

/// The parts that all spaces of a process share. Cloning shares them.
#[derive(Clone, Debug)]
pub struct Process {
    /// The certificates.
    pub tls: Tls,
    /// The tokens of `default`.
    pub(crate) tokens: Arc<ClusterTokens>,
    /// The budget of requests.
    pub memory: MemoryBudget,
    /// The caches of large items.
    pub cache_pool: CachePool,
    /// The replication port.
    pub port: ReplicationPort,
    /// The list of spaces.
    pub spaces: SpacesStatus,
    pub(crate) roster: Arc<Roster>,
}

impl Process {
    /// Creates the parts from the settings of `default`.
    pub fn new(settings: &Settings, tls: Tls) -> Self {
        let port = ReplicationPort::new(settings, tls.clone());
        Self {
            port,
            tls,
            tokens: Arc::default(),
            memory: memory_budget(settings),
            cache_pool: CachePool::default(),
            spaces: SpacesStatus::default(),
            roster: Arc::new(Roster::new(settings)),
        }
    }

    /// Returns the name of this node. A region on files has no nodes.
    pub fn node_name(&self) -> Option<String> {
        self.roster.own_name()
    }

    /// Returns the name of the node that holds the lease of `default`.
    pub fn default_holder(&self) -> Option<String> {
        self.roster.default_holder()
    }

    /// Counts the spaces beside `default` that the region holds. Any node may have to run all of them.
    fn count_copies(&self, settings: &Settings) -> usize {
        let known = self.spaces.get();
        let spaces = known.list.iter().flat_map(|list| list.live());
        let copies = spaces.filter_map(|space| space.copy(settings.region.name));
        copies.filter(|copy| copy.state.runs()).count().min(settings.spaces_max())
    }

    /// Returns the current sizes of one space's caches.
    pub fn cache_sizes(&self, settings: &Settings) -> CacheSizes {
        settings.cache_sizes(self.count_copies(settings))
    }

    /// Returns the options of a store that shares this process's memory.
    pub(crate) fn store_options(&self, settings: &Settings) -> Result<StoreOptions, StartError> {
        Ok(StoreOptions {
            memory: self.memory.clone(),
            cache_pool: self.cache_pool.clone(),
            ..store_options(settings)?
        })
    }
}
