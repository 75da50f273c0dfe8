//! Speaks Tombolo's REST API.

use std::net::SocketAddr;

use anyhow::Context as _;
use serde_json::Value;

use super::{Answer, Dialect};
use crate::http;
use crate::load::request::Template;
use crate::load::{ITEMS_PATH, Key, Stamp, value};

/// The request templates of one Tombolo connection.
#[derive(Debug)]
pub(super) struct Tombolo {
    put: Template,
    get: Template,
}

impl Tombolo {
    pub(super) fn new(server: SocketAddr) -> Self {
        let path = format!("{ITEMS_PATH}{}", Key(0));
        let put = http::request(server, "PUT", &path, Some(&value(Stamp(0))));
        let get = http::request(server, "GET", &path, None);
        Self { put: Template::new(put), get: Template::new(get) }
    }
}

impl Dialect for Tombolo {
    fn put(&mut self, key: Key, stamp: Stamp) -> &[u8] {
        self.put.aimed(key, stamp)
    }

    fn get(&mut self, key: Key) -> &[u8] {
        self.get.aimed(key, Stamp(0))
    }

    fn answer(&mut self, received: &[u8]) -> anyhow::Result<Option<Answer>> {
        http_answer(received)
    }

    fn value(&self, answer: &[u8]) -> anyhow::Result<Value> {
        let mut item = http_json(answer)?;
        item.get_mut("value").map(Value::take).context("an item without a value")
    }
}

/// Parses `received` as one HTTP response.
pub(super) fn http_answer(received: &[u8]) -> anyhow::Result<Option<Answer>> {
    let Some(answer) = http::Answer::parse(received)? else { return Ok(None) };
    let is_done = answer.status() != 404;
    if is_done {
        answer.check()?;
    }
    Ok(Some(Answer { bytes: received.len(), is_done }))
}

/// Parses the JSON body of an HTTP response.
pub(super) fn http_json(answer: &[u8]) -> anyhow::Result<Value> {
    let answer = http::Answer::parse(answer)?.context("half an answer")?;
    serde_json::from_slice(answer.body()).context("the answer is not JSON")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_the_one_written_out() {
        let server = "127.0.0.1:7401".parse().unwrap();
        let (key, stamp) = (Key(90_417), Stamp(12_000_300_000_045));
        let mut tombolo = Tombolo::new(server);
        let path = "/v1/tables/bench/items/k0090417";
        let put = http::request(server, "PUT", path, Some(&value(stamp)));
        assert_eq!(tombolo.put(key, stamp), put.as_bytes());
        let get = http::request(server, "GET", path, None);
        assert_eq!(tombolo.get(key), get.as_bytes());
    }

    #[test]
    fn what_is_not_there_is_an_answer_and_what_is_refused_an_error() {
        let answer = |status: &str| {
            http_answer(format!("HTTP/1.1 {status}\r\nContent-Length: 2\r\n\r\n{{}}").as_bytes())
        };
        assert_eq!(answer("404 Not Found").unwrap(), Some(Answer { bytes: 47, is_done: false }));
        assert_eq!(answer("200 OK").unwrap(), Some(Answer { bytes: 40, is_done: true }));
        assert!(answer("503 Service Unavailable").is_err());
    }
}
