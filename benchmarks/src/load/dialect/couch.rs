//! Speaks `CouchDB`'s REST API. A write must name the revision that it replaces. The client remembers it from
//! the last write, which saves the read that most applications need.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;

use anyhow::{Context as _, bail};
use serde_json::Value;

use super::tombolo::{http_answer, http_json};
use super::{Dialect, StoreReply};
use crate::http;
use crate::load::{KeyNumber, WriteNumber, value};

pub(crate) const DATABASE_PATH: &str = "/bench";

/// The last revision of every document, known to all connections.
#[derive(Debug, Clone)]
pub(crate) struct Revisions(Rc<RefCell<Vec<String>>>);

impl Revisions {
    /// Takes the initial revisions in key order.
    pub(crate) fn new(revisions: Vec<String>) -> Self {
        Self(Rc::new(RefCell::new(revisions)))
    }
}

#[derive(Debug)]
pub(super) struct CouchDialect {
    server: SocketAddr,
    revisions: Revisions,
    /// The document being written, or `None` during a read.
    written: Option<KeyNumber>,
    sent: String,
}

impl CouchDialect {
    pub(super) fn new(server: SocketAddr, revisions: Revisions) -> Self {
        Self { server, revisions, written: None, sent: String::new() }
    }
}

impl Dialect for CouchDialect {
    fn put(&mut self, key: KeyNumber, stamp: WriteNumber) -> &[u8] {
        let revisions = self.revisions.0.borrow();
        let revision = revisions.get(key.0 as usize).map_or("", String::as_str);
        let path = format!("{DATABASE_PATH}/{key}?rev={revision}");
        self.sent = http::request(self.server, "PUT", &path, Some(&value(stamp)));
        self.written = Some(key);
        self.sent.as_bytes()
    }

    fn get(&mut self, key: KeyNumber) -> &[u8] {
        self.sent = http::request(self.server, "GET", &format!("{DATABASE_PATH}/{key}"), None);
        self.written = None;
        self.sent.as_bytes()
    }

    fn answer(&mut self, received: &[u8]) -> anyhow::Result<Option<StoreReply>> {
        let Some(answer) = http_answer(received)? else { return Ok(None) };
        if let Some(key) = self.written {
            let written = http_json(received)?;
            let revision =
                written["rev"].as_str().context("the response to a write has no revision")?;
            match self.revisions.0.borrow_mut().get_mut(key.0 as usize) {
                Some(known) => revision.clone_into(known),
                None => bail!("document {key} was not found"),
            }
        }
        Ok(Some(answer))
    }

    fn value(&self, answer: &[u8]) -> anyhow::Result<Value> {
        let mut document = http_json(answer)?;
        let fields = document.as_object_mut().context("a document is not a JSON object")?;
        fields.retain(|name, _| !name.starts_with('_'));
        Ok(document)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_share_revisions() {
        let server = "127.0.0.1:5984".parse().unwrap();
        let revisions = Revisions::new(vec!["1-a".to_owned(), "1-b".to_owned()]);
        let mut one = CouchDialect::new(server, revisions.clone());
        let mut other = CouchDialect::new(server, revisions);
        assert!(
            one.put(KeyNumber(1), WriteNumber(1)).starts_with(b"PUT /bench/k0000001?rev=1-b HTTP")
        );
        let body = r#"{"ok":true,"id":"k0000001","rev":"2-c"}"#;
        let answer =
            format!("HTTP/1.1 201 Created\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        assert!(one.answer(answer.as_bytes()).unwrap().unwrap().is_done);
        assert!(
            other
                .put(KeyNumber(1), WriteNumber(2))
                .starts_with(b"PUT /bench/k0000001?rev=2-c HTTP")
        );
        assert!(
            other
                .put(KeyNumber(0), WriteNumber(3))
                .starts_with(b"PUT /bench/k0000000?rev=1-a HTTP")
        );
    }

    #[test]
    fn a_value_omits_server_fields() {
        let revisions = Revisions::new(Vec::new());
        let couch = CouchDialect::new("127.0.0.1:5984".parse().unwrap(), revisions);
        let body = r#"{"_id":"k0000001","_rev":"1-a","n":1}"#;
        let answer = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        assert_eq!(couch.value(answer.as_bytes()).unwrap(), serde_json::json!({ "n": 1 }));
    }
}
