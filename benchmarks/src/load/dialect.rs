//! How each store is asked to write and read an item, in its own protocol.
//!
//! A request is bytes that are written once and then patched, an answer is looked at only as far as
//! it takes to know that it is whole and good. So all dialects cost the load about the same, and
//! less than any server needs to serve them.

mod couch;
mod etcd;
mod http2;
pub(crate) mod postgres;
mod redis;
mod tombolo;

use std::fmt;
use std::net::SocketAddr;

use serde_json::Value;

use super::{Key, Stamp};
pub(crate) use couch::{DATABASE_PATH, Revisions};

/// One connection's side of a protocol. Requests take turns with their answers.
pub(super) trait Dialect: fmt::Debug {
    /// What is sent before the first request; each is answered before the next is sent.
    fn greetings(&mut self) -> Vec<Vec<u8>> {
        Vec::new()
    }

    /// The request that writes [`value`](super::value) `stamp` as item `key`.
    fn put(&mut self, key: Key, stamp: Stamp) -> &[u8];

    /// The request that reads item `key`.
    fn get(&mut self, key: Key) -> &[u8];

    /// The answer that `received` begins with, or nothing while its end has not arrived. What is
    /// no answer, and what refuses, is an error.
    fn answer(&mut self, received: &[u8]) -> anyhow::Result<Option<Answer>>;

    /// The value in `answer`, which answers a read of an item that is there.
    fn value(&self, answer: &[u8]) -> anyhow::Result<Value>;
}

/// The outline of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Answer {
    /// Its length. What follows belongs to the next.
    pub(super) bytes: usize,
    /// Whether what was asked for was done: false where the item to be read is not there.
    pub(super) is_done: bool,
}

/// Which protocol a store speaks.
#[derive(Debug, Clone)]
pub(crate) enum Language {
    /// Tombolo's REST API.
    Tombolo,
    /// RESP 2: SET and GET.
    Redis,
    /// Postgres' extended protocol: prepared statements on a table with a `jsonb` column.
    Postgres,
    /// gRPC: `Put`, and `Range` that is answered by the member that is asked.
    Etcd,
    /// `CouchDB`'s REST API, which wants to be told the revision that a write replaces.
    Couch(Revisions),
}

impl Language {
    /// A connection's side of it, for a connection to `server`.
    pub(super) fn dialect(&self, server: SocketAddr) -> anyhow::Result<Box<dyn Dialect>> {
        Ok(match self {
            Self::Tombolo => Box::new(tombolo::Tombolo::new(server)),
            Self::Redis => Box::new(redis::Redis::new()),
            Self::Postgres => Box::new(postgres::Postgres::new()?),
            Self::Etcd => Box::new(etcd::Etcd::new(server)),
            Self::Couch(revisions) => Box::new(couch::Couch::new(server, revisions.clone())),
        })
    }
}
