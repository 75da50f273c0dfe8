//! A dialect writes and reads items in one store's protocol.
//!
//! Requests are encoded once and then patched. Responses are parsed only to check that they are complete and
//! successful. All dialects thus cost the client about the same, and less than they cost any server.

mod couch;
mod etcd;
mod http2;
pub(crate) mod postgres;
mod redis;
mod tombolo;

use std::fmt;
use std::net::SocketAddr;

use serde_json::Value;

use super::{KeyNumber, WriteNumber};
use crate::http::ClientCredentials;
pub(crate) use couch::{DATABASE_PATH, Revisions};
use tombolo::TomboloDialect;

/// The client side of a protocol on one connection.
pub(super) trait Dialect: fmt::Debug {
    /// Returns the credentials to connect with.
    fn credentials(&self) -> ClientCredentials {
        ClientCredentials::default()
    }

    /// Returns the message that asks the server for TLS, if the protocol has one.
    fn tls_request(&self) -> Option<&'static [u8]> {
        None
    }

    /// Returns the handshake messages. Each is answered before the next is sent.
    fn handshake(&mut self) -> Vec<Vec<u8>> {
        Vec::new()
    }

    /// Returns the request that writes [`value`](super::value) `stamp` to item `key`.
    fn put(&mut self, key: KeyNumber, stamp: WriteNumber) -> &[u8];

    /// Returns the request for several writes, if the dialect has one.
    fn put_many(&mut self, _writes: &[(KeyNumber, WriteNumber)]) -> Option<&[u8]> {
        None
    }

    /// Returns the request that reads item `key`.
    fn get(&mut self, key: KeyNumber) -> &[u8];

    /// Parses the first response in `received`. Returns `None` if it is incomplete, and fails if it is
    /// malformed or a refusal.
    fn answer(&mut self, received: &[u8]) -> anyhow::Result<Option<StoreReply>>;

    /// Extracts the value from the response to a successful read.
    fn value(&self, answer: &[u8]) -> anyhow::Result<Value>;
}

/// The outline of an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StoreReply {
    /// The response's length. Later bytes belong to the next response.
    pub(super) bytes: usize,
    /// False if the item is missing.
    pub(super) is_done: bool,
}

#[derive(Debug, Clone)]
pub(crate) enum StoreProtocol {
    /// Tombolo's REST API.
    Tombolo,
    /// The same with a new `Idempotency-Key` on each single write, as the clients send it.
    KeyedTombolo,
    /// The same over TLS, with a token on each request.
    SecureTombolo(ClientCredentials),
    /// The same with an [order](super::order) and a new `Idempotency-Key` in each single write.
    TomboloOrders(ClientCredentials),
    /// Single writes and reads below the prefix of a space.
    InSpace(String),
    /// RESP 2: SET and GET.
    Redis,
    /// Postgres' extended protocol: prepared statements on a table with a `jsonb` column.
    Postgres,
    /// The same with an order in each write. The statement also inserts a new idempotency key.
    PostgresOrders(ClientCredentials),
    /// gRPC: `Put`, and a `Range` that the contacted member answers locally.
    Etcd,
    /// `CouchDB`'s REST API, in which a write names the revision that it replaces.
    Couch(Revisions),
}

impl StoreProtocol {
    pub(super) fn dialect(&self, server: SocketAddr) -> anyhow::Result<Box<dyn Dialect>> {
        let plain = || TomboloDialect::new(server, ClientCredentials::default());
        Ok(match self {
            Self::Tombolo => Box::new(plain()),
            Self::KeyedTombolo => Box::new(plain().with_keys()),
            Self::SecureTombolo(secrets) => Box::new(TomboloDialect::new(server, secrets.clone())),
            Self::TomboloOrders(secrets) => {
                Box::new(TomboloDialect::new(server, secrets.clone()).with_orders())
            }
            Self::InSpace(prefix) => {
                Box::new(TomboloDialect::below(prefix, server, ClientCredentials::default()))
            }
            Self::Redis => Box::new(redis::RedisDialect::new()),
            Self::Postgres => Box::new(postgres::PostgresDialect::new()?),
            Self::PostgresOrders(secrets) => {
                Box::new(postgres::PostgresDialect::for_orders(secrets.clone())?)
            }
            Self::Etcd => Box::new(etcd::EtcdDialect::new(server)),
            Self::Couch(revisions) => Box::new(couch::CouchDialect::new(server, revisions.clone())),
        })
    }
}
