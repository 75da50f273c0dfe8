//! Every region returns unusual values and keys unchanged. Input just beyond a limit is refused with the
//! right code, and writes nothing.

mod edges;
mod keys;
mod numbers;
mod unicode;

use crate::support::{HttpReply, LocalCluster, LocalRegion, escaped};

/// Returns an item's address with the key in the path.
fn in_path(table: &str, key: &str) -> String {
    format!("/v1/tables/{table}/items/{}", escaped(key))
}

/// Returns an item's address with the key in the query.
fn in_query(table: &str, key: &str) -> String {
    format!("/v1/tables/{table}/item?key={}", escaped(key))
}

#[track_caller]
fn send(region: &LocalRegion, method: &str, path: &str, body: &[u8]) -> HttpReply {
    region.client().send(method, path, &[], body).unwrap()
}

#[track_caller]
fn refused(region: &LocalRegion, method: &str, path: &str, body: &[u8], expected: (u16, &str)) {
    let reply = send(region, method, path, body);
    let code = reply.body["code"].as_str().unwrap_or_default();
    let excerpt = String::from_utf8_lossy(body.get(..100).unwrap_or(body));
    assert_eq!((reply.status, code), expected, "{method} {path} {excerpt}");
    assert_eq!(reply.body["outcome"], "not_applied", "{method} {path} {excerpt}");
}

/// The text of an item's value, as the answer writes it.
#[track_caller]
fn value_text(region: &LocalRegion, path: &str) -> String {
    let reply = send(region, "GET", path, b"");
    assert_eq!(reply.status, 200, "{path}: {reply:?}");
    text_of(&reply)
}

/// The text between `"value":` and the version that follows it.
#[track_caller]
fn text_of(reply: &HttpReply) -> String {
    let text = std::str::from_utf8(&reply.bytes).unwrap();
    let before = text.find("\"value\":").unwrap();
    let after = text.rfind(",\"version\":").unwrap();
    text[before + "\"value\":".len()..after].to_owned()
}

fn with_tables(tables: &[(&str, &str)]) -> LocalCluster {
    let cluster = LocalCluster::start();
    for (table, data_type) in tables {
        cluster.at("a").define(table, data_type);
    }
    cluster
}
