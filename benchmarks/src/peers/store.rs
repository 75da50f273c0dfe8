//! Lists the compared stores and their properties.

use clap::ValueEnum;
use serde::Serialize;

use super::installed::StorePrograms;
use super::running::RunningStore;
use super::{couch, etcd, postgres, redis, tombolo};
use crate::load::KEYS;

/// A store in the comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum ComparedStore {
    /// One region, over its REST API.
    Tombolo,
    /// Redis that makes every write durable before it acknowledges it.
    Redis,
    /// Redis that may lose a second of acknowledged writes.
    RedisEverysec,
    /// Kvrocks, which keeps its data on disk, with a synced log.
    Kvrocks,
    /// Postgres with its defaults.
    Postgres,
    /// A three-member etcd cluster.
    Etcd,
    /// pouchdb-server, a Couch-compatible server.
    Pouchdb,
}

/// Selects a store alone or with a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Copies {
    None,
    Some,
}

impl ComparedStore {
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Tombolo => "Tombolo",
            Self::Redis => "Redis",
            Self::RedisEverysec => "Redis everysec",
            Self::Kvrocks => "Kvrocks",
            Self::Postgres => "PostgreSQL",
            Self::Etcd => "etcd × 3",
            Self::Pouchdb => "PouchDB",
        }
    }

    /// Describes the store's guarantees and protocol.
    pub(super) fn terms(self) -> &'static str {
        match self {
            Self::Tombolo => "default settings; HTTP, PUT and GET of JSON",
            Self::Redis => "appendonly yes, appendfsync always, save \"\"; RESP 2, SET and GET",
            Self::RedisEverysec => "as Redis, but it may lose a second of acknowledged writes",
            Self::Kvrocks => "rocksdb.write_options.sync yes; RESP 2, SET and GET",
            Self::Postgres => {
                "default settings, thus synchronous_commit on; wal_level logical with a copy; \
                 extended protocol, prepared upsert and select of a jsonb row"
            }
            Self::Etcd => {
                "three members with default settings, two of which have a write on disk before it \
                 is acknowledged; gRPC, Put and serializable Range"
            }
            Self::Pouchdb => {
                "pouchdb-server on LevelDB, which never syncs: an outage loses what the kernel \
                 had not written; HTTP, PUT with the revision from the last, GET; 10,000 documents"
            }
        }
    }

    /// Returns the item count.
    pub(super) fn keys(self) -> u32 {
        match self {
            Self::Pouchdb => couch::DOCUMENTS,
            _ => KEYS,
        }
    }

    pub(super) fn version(self, installed: &StorePrograms) -> anyhow::Result<String> {
        match self {
            Self::Tombolo => Ok("(the binary under test)".to_owned()),
            Self::Redis | Self::RedisEverysec => installed.version("redis-server"),
            Self::Kvrocks => installed.version("kvrocks"),
            Self::Postgres => installed.version("postgres"),
            Self::Etcd => installed.version("etcd"),
            Self::Pouchdb => couch::version(),
        }
    }

    /// Returns true if the comparison must fail without this store.
    pub(super) fn is_required(self) -> bool {
        !matches!(self, Self::Kvrocks | Self::Etcd | Self::Pouchdb)
    }

    /// Starts the store and waits until it accepts requests.
    pub(super) async fn start(
        self,
        installed: &StorePrograms,
        copies: Copies,
    ) -> anyhow::Result<RunningStore> {
        match (self, copies) {
            (Self::Tombolo, Copies::None) => tombolo::alone(&installed.site).await,
            (Self::Tombolo, Copies::Some) => tombolo::replicated(&installed.site).await,
            (Self::Redis | Self::RedisEverysec | Self::Kvrocks, Copies::None) => {
                redis::alone(installed, self).await
            }
            (Self::Redis | Self::RedisEverysec | Self::Kvrocks, Copies::Some) => {
                redis::replicated(installed, self).await
            }
            (Self::Postgres, Copies::None) => postgres::alone(installed).await,
            (Self::Postgres, Copies::Some) => postgres::replicated(installed).await,
            (Self::Etcd, _) => etcd::start(installed, copies).await,
            (Self::Pouchdb, Copies::None) => couch::alone(installed).await,
            (Self::Pouchdb, Copies::Some) => couch::replicated(installed).await,
        }
    }
}
