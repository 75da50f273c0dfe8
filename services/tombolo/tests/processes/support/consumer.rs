//! Consumers read the change feed: page by page from any region, or as a stream of events.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;

use serde_json::Value;

use super::{LocalRegion, RegionClient, connect, read_head};

/// A consumer that keeps a copy of the items.
#[derive(Debug)]
pub(crate) struct FeedConsumer {
    pub(crate) position: String,
    /// The values by `table/key`.
    pub(crate) items: BTreeMap<String, Value>,
}

impl FeedConsumer {
    /// Begins at the present of `region`.
    #[track_caller]
    pub(crate) fn from_now(region: &LocalRegion) -> Self {
        let page = region.get("/v1/changes?since=now");
        Self { position: page["next"].as_str().unwrap().to_owned(), items: BTreeMap::new() }
    }

    /// Reads one page with the further parameters in `query`.
    #[track_caller]
    pub(crate) fn page(&mut self, region: &LocalRegion, query: &str) -> Value {
        let path = format!("/v1/changes?since={}&{query}", self.position);
        let page = region.get(&path);
        for entry in page["changes"].as_array().unwrap() {
            match entry.get("value") {
                Some(value) => self.items.insert(name(entry), value.clone()),
                None => self.items.remove(&name(entry)),
            };
        }
        page["next"].as_str().unwrap().clone_into(&mut self.position);
        page
    }

    /// Reads to the present of `region`, and returns the `table/key` of each entry.
    #[track_caller]
    pub(crate) fn catch_up(&mut self, region: &LocalRegion, query: &str) -> Vec<String> {
        let mut names = Vec::new();
        loop {
            let page = self.page(region, query);
            names.extend(page["changes"].as_array().unwrap().iter().map(name));
            if page["more"] != true {
                return names;
            }
        }
    }
}

fn name(entry: &Value) -> String {
    format!("{}/{}", entry["table"].as_str().unwrap(), entry["key"].as_str().unwrap_or_default())
}

/// An open stream of events.
#[derive(Debug)]
pub(crate) struct FeedEvents {
    pub(crate) head: String,
    /// The latest `id`, and the latest comment.
    pub(crate) id: String,
    pub(crate) comment: String,
    connection: BufReader<TcpStream>,
    received: String,
}

impl FeedEvents {
    /// Opens a stream with the region's token. `headers` are whole lines.
    #[track_caller]
    pub(crate) fn open(region: &RegionClient, query: &str, headers: &str) -> Self {
        let mut stream = connect(region.api);
        let token = region.credentials.token.as_ref();
        let token = token.map(|it| format!("Authorization: Bearer {it}\r\n")).unwrap_or_default();
        let prefix = &region.prefix;
        let request = format!(
            "GET {prefix}/v1/changes?{query} HTTP/1.1\r\nHost: x\r\nAccept: text/event-stream\r\n{token}{headers}\r\n"
        );
        stream.write_all(request.as_bytes()).unwrap();
        let mut connection = BufReader::new(stream);
        let head = read_head(&mut connection).unwrap();
        let (id, comment, received) = Default::default();
        Self { head, id, comment, connection, received }
    }

    pub(crate) fn status(&self) -> u16 {
        self.head[9..12].parse().unwrap()
    }

    /// Reads one block of lines. Returns its data, which is null if it has none, or `None` at the end.
    pub(crate) fn block(&mut self) -> Option<Value> {
        assert_eq!(self.status(), 200, "{}", self.head);
        while !self.received.contains("\n\n") {
            let mut size = String::new();
            self.connection.read_line(&mut size).unwrap();
            let size = usize::from_str_radix(size.trim(), 16).ok().filter(|size| *size > 0)?;
            let mut chunk = vec![0; size + 2];
            self.connection.read_exact(&mut chunk).unwrap();
            self.received.push_str(str::from_utf8(&chunk[..size]).unwrap());
        }
        let block: String = self.received.drain(..self.received.find("\n\n")? + 2).collect();
        let mut data = Value::Null;
        for line in block.trim_end().lines() {
            match line.split_once(": ").unwrap() {
                ("", comment) => comment.clone_into(&mut self.comment),
                ("id", id) => id.clone_into(&mut self.id),
                ("data", text) => data = serde_json::from_str(text).unwrap(),
                other => panic!("{other:?}"),
            }
        }
        assert!(data.is_null() || data["position"] == self.id, "{block}");
        Some(data)
    }

    /// Returns the next entry, or `None` at the end.
    pub(crate) fn entry(&mut self) -> Option<Value> {
        std::iter::from_fn(|| self.block()).find(|data| !data.is_null())
    }

    /// Returns the keys of the next `count` entries.
    #[track_caller]
    pub(crate) fn keys(&mut self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.entry().unwrap()["key"].as_str().unwrap().to_owned()).collect()
    }
}
