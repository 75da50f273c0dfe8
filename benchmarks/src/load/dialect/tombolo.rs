//! Speaks Tombolo's REST API.

use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use memchr::memmem;
use serde_json::Value;

use super::{Dialect, StoreReply};
use crate::http::{self, ClientCredentials};
use crate::load::client::StoreBusy;
use crate::load::request::{REQUEST_KEY, Template};
use crate::load::{ITEMS_PATH, KeyNumber, WriteNumber, order, value};

/// The manual tells clients to repeat a request that fails with one of these codes.
const BUSY_CODES: [&str; 2] = [r#""code":"overloaded""#, r#""code":"starting""#];

#[derive(Debug)]
pub(super) struct TomboloDialect {
    put: Template,
    get: Template,
    batch: Template,
    /// The entries of an unanswered batch.
    entries: Option<usize>,
    server: SocketAddr,
    credentials: ClientCredentials,
}

impl TomboloDialect {
    pub(super) fn new(server: SocketAddr, credentials: ClientCredentials) -> Self {
        Self::below("", server, credentials)
    }

    pub(super) fn below(prefix: &str, server: SocketAddr, credentials: ClientCredentials) -> Self {
        let path = format!("{prefix}{ITEMS_PATH}{}", KeyNumber(0));
        let put = http::request(server, "PUT", &path, Some(&value(WriteNumber(0))));
        let get = http::request(server, "GET", &path, None);
        let [put, get] = [put, get].map(|request| Template::new(credentials.authorize(request)));
        Self { put, get, batch: Template::default(), entries: None, server, credentials }
    }

    /// Gives each single write an `Idempotency-Key`.
    pub(super) fn with_keys(mut self) -> Self {
        let put = String::from_utf8_lossy(self.put.patch(KeyNumber(0), WriteNumber(0)));
        self.put = Template::new(http::with_header(&put, "Idempotency-Key", REQUEST_KEY));
        self
    }

    /// Gives each single write an order as its value, and an `Idempotency-Key`.
    pub(super) fn with_orders(mut self) -> Self {
        let path = format!("{ITEMS_PATH}{}", KeyNumber(0));
        let put = http::request(self.server, "PUT", &path, Some(&order::placeholder()));
        let put = http::with_header(&put, "Idempotency-Key", REQUEST_KEY);
        self.put = Template::new(self.credentials.authorize(put));
        self
    }
}

impl Dialect for TomboloDialect {
    fn credentials(&self) -> ClientCredentials {
        self.credentials.clone()
    }

    /// A region closes a connection whose first request is late, and the other connections' TLS handshakes take time.
    fn handshake(&mut self) -> Vec<Vec<u8>> {
        Vec::from_iter(self.credentials.uses_tls().then(|| self.get(KeyNumber(0)).to_vec()))
    }

    fn put(&mut self, key: KeyNumber, stamp: WriteNumber) -> &[u8] {
        self.put.patch(key, stamp)
    }

    fn put_many(&mut self, writes: &[(KeyNumber, WriteNumber)]) -> Option<&[u8]> {
        if self.batch.items() != writes.len() {
            let key = KeyNumber(0);
            let value = value(WriteNumber(0));
            let entry = format!(r#"{{"table":"bench","key":"{key}","put":{value}}}"#);
            let body = format!(r#"{{"writes":[{}]}}"#, vec![entry; writes.len()].join(","));
            let request = http::request(self.server, "POST", "/v1/batch", Some(&body));
            self.batch = Template::new(self.credentials.authorize(request));
        }
        self.entries = Some(writes.len());
        Some(self.batch.patch_all(writes))
    }

    fn get(&mut self, key: KeyNumber) -> &[u8] {
        self.get.patch(key, WriteNumber(0))
    }

    fn answer(&mut self, received: &[u8]) -> anyhow::Result<Option<StoreReply>> {
        let Some(answer) = http::BorrowedResponse::parse(received)? else { return Ok(None) };
        let count = |text: &str| memmem::find_iter(answer.body(), text).count();
        let is_done = match self.entries.take() {
            Some(entries) => count(r#""status":20"#) == entries,
            None => answer.status() < 300,
        };
        if !is_done && answer.status() != 404 {
            ensure!(BUSY_CODES.into_iter().all(|code| count(code) == 0), StoreBusy);
            answer.check()?;
        }
        Ok(Some(StoreReply { bytes: received.len(), is_done }))
    }

    fn value(&self, answer: &[u8]) -> anyhow::Result<Value> {
        let mut item = http_json(answer)?;
        item.get_mut("value").map(Value::take).context("the item has no value")
    }
}

pub(super) fn http_answer(received: &[u8]) -> anyhow::Result<Option<StoreReply>> {
    let Some(answer) = http::BorrowedResponse::parse(received)? else { return Ok(None) };
    let is_done = answer.status() != 404;
    if is_done {
        answer.check()?;
    }
    Ok(Some(StoreReply { bytes: received.len(), is_done }))
}

/// Parses the JSON body of an HTTP response.
pub(super) fn http_json(answer: &[u8]) -> anyhow::Result<Value> {
    let answer = http::BorrowedResponse::parse(answer)?.context("the response is incomplete")?;
    serde_json::from_slice(answer.body()).context("the answer is not JSON")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_the_one_written_out() {
        let server = "127.0.0.1:7401".parse().unwrap();
        let key = KeyNumber(90_417);
        let stamp = WriteNumber(12_000_300_000_045);
        let mut tombolo = TomboloDialect::new(server, ClientCredentials::default());
        let path = "/v1/tables/bench/items/k0090417";
        let put = http::request(server, "PUT", path, Some(&value(stamp)));
        assert_eq!(tombolo.put(key, stamp), put.as_bytes());
        let get = http::request(server, "GET", path, None);
        assert_eq!(tombolo.get(key), get.as_bytes());
    }

    #[test]
    fn each_write_has_its_own_key_of_32_hex_digits() {
        let server = "127.0.0.1:7401".parse().unwrap();
        let mut tombolo = TomboloDialect::new(server, ClientCredentials::default()).with_keys();
        let [first, second, again] = [1, 2, 1].map(|stamp| {
            let stamp = WriteNumber(stamp);
            let put = String::from_utf8(tombolo.put(KeyNumber(7), stamp).to_vec()).unwrap();
            let key = put.lines().find_map(|line| line.strip_prefix("Idempotency-Key: ")).unwrap();
            let path = "/v1/tables/bench/items/k0000007";
            let unkeyed = http::request(server, "PUT", path, Some(&value(stamp)));
            assert_eq!(put, http::with_header(&unkeyed, "Idempotency-Key", key));
            assert_eq!(key.len(), 32);
            u128::from_str_radix(key, 16).unwrap()
        });
        assert_eq!(first, again);
        // Neighbours in time must not be neighbours on the disk.
        assert_ne!(first >> 112, second >> 112);
    }

    #[test]
    fn an_order_is_sent_with_a_new_key() {
        let server = "127.0.0.1:7401".parse().unwrap();
        let mut tombolo = TomboloDialect::new(server, ClientCredentials::default()).with_orders();
        let put = String::from_utf8(tombolo.put(KeyNumber(7), WriteNumber(3)).to_vec()).unwrap();
        let key = put.lines().find_map(|line| line.strip_prefix("Idempotency-Key: ")).unwrap();
        u128::from_str_radix(key, 16).unwrap();
        let order = order::json(KeyNumber(7), WriteNumber(3));
        let unkeyed = http::request(server, "PUT", "/v1/tables/bench/items/k0000007", Some(&order));
        assert_eq!(put, http::with_header(&unkeyed, "Idempotency-Key", key));
    }

    #[test]
    fn every_request_carries_the_token() {
        let credentials = ClientCredentials::default().with_token("abc");
        let mut tombolo = TomboloDialect::new("127.0.0.1:7401".parse().unwrap(), credentials);
        let head = "/v1/tables/bench/items/k0000007 HTTP/1.1\r\nAuthorization: Bearer abc\r\nHost:";
        let put = tombolo.put(KeyNumber(7), WriteNumber(1));
        assert!(put.starts_with(format!("PUT {head}").as_bytes()));
        assert!(tombolo.get(KeyNumber(7)).starts_with(format!("GET {head}").as_bytes()));
    }

    #[test]
    fn a_batch_is_done_only_if_every_entry_is() {
        let mut tombolo =
            TomboloDialect::new("127.0.0.1:7401".parse().unwrap(), ClientCredentials::default());
        let mut answer = |second: &str| {
            tombolo.put_many(&[(KeyNumber(1), WriteNumber(1)); 2]).unwrap();
            let body = format!(r#"{{"results":[{{"status":201}},{{"status":{second}}}]}}"#);
            let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", body.len());
            tombolo.answer((head + &body).as_bytes()).map(|reply| reply.unwrap().is_done)
        };
        assert!(answer("200").unwrap());
        assert!(!answer("412").unwrap());
        assert!(answer(r#"503,"code":"overloaded""#).unwrap_err().is::<StoreBusy>());
        assert!(answer(r#"503,"code":"starting""#).unwrap_err().is::<StoreBusy>());
    }

    #[test]
    fn not_found_is_a_reply_and_a_refusal_is_an_error() {
        let answer = |status: &str| {
            http_answer(format!("HTTP/1.1 {status}\r\nContent-Length: 2\r\n\r\n{{}}").as_bytes())
        };
        assert_eq!(
            answer("404 Not Found").unwrap(),
            Some(StoreReply { bytes: 47, is_done: false })
        );
        assert_eq!(answer("200 OK").unwrap(), Some(StoreReply { bytes: 40, is_done: true }));
        assert!(answer("503 Service Unavailable").is_err());
    }
}
