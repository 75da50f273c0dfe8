//! Speaks the extended query protocol to Postgres. Each request executes a statement that was
//! prepared at connection time. The server must use `trust` authentication.

use std::net::SocketAddr;

use anyhow::{Context as _, bail, ensure};
use bytes::BytesMut;
use fallible_iterator::FallibleIterator as _;
use postgres_protocol::IsNull;
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;
use serde_json::Value;

use super::{Dialect, StoreReply};
use crate::http::ClientCredentials;
use crate::load::request::{REQUEST_KEY, Template};
use crate::load::{KeyNumber, StoreClient, WriteNumber, order, value};

const PUT: &str = "INSERT INTO bench VALUES ($1, $2) \
                   ON CONFLICT (key) DO UPDATE SET value = excluded.value";
const PUT_ORDER: &str = "WITH request AS (INSERT INTO requests (id, key) VALUES ($3, $1)) \
                         INSERT INTO bench VALUES ($1, $2) \
                         ON CONFLICT (key) DO UPDATE SET value = excluded.value";
const GET: &str = "SELECT value FROM bench WHERE key = $1";
const SCAN: &str = "SELECT key, value FROM bench WHERE key >= $1 ORDER BY key LIMIT $2";
/// `ReadyForQuery`, outside a transaction.
const READY: &[u8] = b"Z\0\0\0\x05I";
/// `SSLRequest`.
const TLS_REQUEST: &[u8] = b"\0\0\0\x08\x04\xd2\x16\x2f";

#[derive(Debug)]
pub(super) struct PostgresDialect {
    handshake: Vec<Vec<u8>>,
    put: Template,
    get: Template,
    credentials: ClientCredentials,
}

/// Executes a statement without parameters over a connection of its own.
pub(crate) async fn execute(server: SocketAddr, sql: &str) -> anyhow::Result<()> {
    let mut query = BytesMut::new();
    frontend::query(sql, &mut query)?;
    let session =
        PostgresDialect { handshake: vec![startup()?, query.into()], ..PostgresDialect::new()? };
    let done = StoreClient::connect(server, Box::new(session)).await;
    done.map(drop).with_context(|| format!("cannot execute {sql}"))
}

/// Returns the one value that `sql` selects, over a connection of its own.
pub(crate) async fn select(server: SocketAddr, sql: &str) -> anyhow::Result<Value> {
    let mut query = BytesMut::new();
    frontend::query(sql, &mut query)?;
    let mut client = StoreClient::connect(server, Box::new(PostgresDialect::new()?)).await?;
    PostgresDialect::new()?.value(client.exchange(&query).await?)
}

impl PostgresDialect {
    pub(super) fn new() -> anyhow::Result<Self> {
        Self::writing(PUT, &[&value(WriteNumber(0))])
    }

    pub(super) fn for_orders(credentials: ClientCredentials) -> anyhow::Result<Self> {
        Ok(Self { credentials, ..Self::writing(PUT_ORDER, &[&order::placeholder(), REQUEST_KEY])? })
    }

    /// Writes with the statement `put`, whose parameters are the key and then `values`.
    fn writing(put: &str, values: &[&str]) -> anyhow::Result<Self> {
        let key = KeyNumber(0).to_string();
        let mut statements = BytesMut::new();
        frontend::parse("put", put, [], &mut statements)?;
        frontend::parse("get", GET, [], &mut statements)?;
        frontend::parse("scan", SCAN, [], &mut statements)?;
        frontend::sync(&mut statements);
        Ok(Self {
            handshake: vec![startup()?, statements.into()],
            put: Template::new(execution("put", &[&[key.as_str()], values].concat())?),
            get: Template::new(execution("get", &[&key])?),
            credentials: ClientCredentials::default(),
        })
    }
}

impl Dialect for PostgresDialect {
    fn credentials(&self) -> ClientCredentials {
        self.credentials.clone()
    }

    fn tls_request(&self) -> Option<&'static [u8]> {
        Some(TLS_REQUEST)
    }

    fn handshake(&mut self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.handshake)
    }

    fn put(&mut self, key: KeyNumber, stamp: WriteNumber) -> &[u8] {
        self.put.patch(key, stamp)
    }

    fn get(&mut self, key: KeyNumber) -> &[u8] {
        self.get.patch(key, WriteNumber(0))
    }

    fn answer(&mut self, received: &[u8]) -> anyhow::Result<Option<StoreReply>> {
        answer(received)
    }

    fn value(&self, answer: &[u8]) -> anyhow::Result<Value> {
        let mut rest = BytesMut::from(answer);
        loop {
            if let Message::DataRow(row) =
                Message::parse(&mut rest)?.context("the query returned no row")?
            {
                let column = row.ranges().next()?.flatten().context("the row has no value")?;
                return serde_json::from_slice(&row.buffer()[column]).context("invalid JSON");
            }
        }
    }
}

/// Parses a response up to `ReadyForQuery`. A count of 0 rows means that the item is missing.
fn answer(received: &[u8]) -> anyhow::Result<Option<StoreReply>> {
    // A long response arrives in pieces, and is parsed only once.
    if !received.ends_with(READY) && !received.starts_with(b"E") {
        return Ok(None);
    }
    let mut rest = BytesMut::from(received);
    let mut is_done = true;
    while let Some(message) = Message::parse(&mut rest)? {
        match message {
            Message::ErrorResponse(error) => {
                let fields: Vec<_> =
                    error.fields().map(|field| Ok(field.value_bytes().to_vec())).collect()?;
                bail!("a request was refused: {}", String::from_utf8_lossy(&fields.join(&b' ')));
            }
            Message::CommandComplete(command) => is_done = !command.tag()?.ends_with(" 0"),
            Message::ReadyForQuery(_) => {
                return Ok(Some(StoreReply { bytes: received.len() - rest.len(), is_done }));
            }
            _ => {}
        }
    }
    Ok(None)
}

fn startup() -> anyhow::Result<Vec<u8>> {
    let mut request = BytesMut::new();
    frontend::startup_message([("user", "bench"), ("database", "postgres")], &mut request)?;
    Ok(request.into())
}

/// Encodes one execution of the statement `name`, with parameters and results in text format.
pub(crate) fn execution(name: &str, parameters: &[&str]) -> anyhow::Result<Vec<u8>> {
    let mut request = BytesMut::new();
    let encode = |text: &&str, buffer: &mut BytesMut| {
        buffer.extend_from_slice(text.as_bytes());
        Ok(IsNull::No)
    };
    let bound = frontend::bind("", name, [], parameters, encode, [], &mut request);
    ensure!(bound.is_ok(), "cannot encode the parameters of {name}");
    frontend::execute("", 0, &mut request)?;
    frontend::sync(&mut request);
    Ok(request.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(kind: u8, parts: &[&[u8]]) -> Vec<u8> {
        let content = parts.concat();
        [&[kind, 0, 0, 0, u8::try_from(content.len() + 4).unwrap()][..], &content].concat()
    }

    #[test]
    fn an_execution_binds_executes_and_asks_for_an_answer() {
        let expected = b"B\0\0\0\x1b\0get\0\0\0\0\x01\0\0\0\x08k0000042\0\0\
                         E\0\0\0\x09\0\0\0\0\0S\0\0\0\x04";
        assert_eq!(PostgresDialect::new().unwrap().get(KeyNumber(42)), expected);
    }

    #[test]
    fn an_answer_ends_when_the_server_is_ready() {
        let row = message(b'D', &[&[0, 1, 0, 0, 0, 2], b"{}"]);
        let ready = message(b'Z', &[b"I"]);
        for (tag, is_done) in [("SELECT 1\0", true), ("SELECT 0\0", false), ("INSERT 0 1\0", true)]
        {
            let received = [row.clone(), message(b'C', &[tag.as_bytes()]), ready.clone()].concat();
            for bytes in 0..received.len() {
                assert_eq!(answer(&received[..bytes]).unwrap(), None, "{bytes}");
            }
            let whole = Some(StoreReply { bytes: received.len(), is_done });
            assert_eq!(answer(&received).unwrap(), whole);
        }
        assert_eq!(PostgresDialect::new().unwrap().value(&row).unwrap(), serde_json::json!({}));
    }

    #[test]
    fn a_refusal_is_an_error_with_its_reason() {
        let refusal = answer(&message(b'E', &[b"SERROR\0Mno table\0\0"])).unwrap_err();
        assert_eq!(refusal.to_string(), "a request was refused: ERROR no table");
    }
}
