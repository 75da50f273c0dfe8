//! This test makes every call of the API's reference on each table and key. A call that [`NEEDS`] lacks fails it.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use self::Need::{Cluster, Definition, Key, Nothing, Settlement, SomeKey, Table};
use super::{KEYS, READABLE, UNSEEN, WRITABLE, issue_to_ann};
use crate::support::{HttpClient, HttpReply, LocalRegion, column};
use crate::tokens::{client, start_alone};

const TABLES: [&str; 6] = ["docs", "outbox", "own", "vault", "watched", "wiki"];

/// The value of every item that Ann may not read. It wins against all others.
const CLASSIFIED: u64 = 987_654_321_987;

/// The permission that a call needs, beyond a scope that Ann has somewhere.
#[derive(Clone, Copy)]
enum Need {
    Nothing,
    Definition,
    Key(&'static str),
    SomeKey(&'static str),
    Table(&'static str),
    Settlement,
    Cluster,
}

/// Methods, paths with their queries, and their need. The calls that destroy something come last.
const NEEDS: &[(&str, &str, Need)] = &[
    ("GET", "/ /livez /readyz /docs /docs.js /openapi.json /console /console.js", Nothing),
    ("GET POST", "/console/{page}", Nothing),
    ("GET", "/metrics /v1/capacity /v1/cluster /v1/counts /v1/series /v1/settings", Nothing),
    ("GET", "/v1/links /v1/members /v1/region /v1/verifications", Nothing),
    ("GET", "/v1/backlog /v1/tables /v1/changes /v1/conflicts", Nothing),
    ("POST", "/v1/access/explain /v1/changes", Nothing),
    ("GET", "/v1/audit /v1/digests /v1/events /v1/resolvers /v1/tokens", Cluster),
    ("POST", "/v1/backups /v1/failover /v1/members /v1/promotion /v1/tokens /v1/verify", Cluster),
    ("POST", "/v1/links/{peer}/pause /v1/links/{peer}/resume /v1/links/{peer}/resync", Cluster),
    ("GET PUT DELETE", "/v1/resolvers/{name}", Cluster),
    ("GET", "/v1/spaces /v1/spaces/{name}", Nothing),
    ("PUT DELETE", "/v1/spaces/{name}", Cluster),
    ("DELETE", "/v1/members/{region} /v1/tokens/{id}", Cluster),
    ("GET", "/v1/tables/{table} /v1/tables/{table}/indexes", Definition),
    ("GET", "/v1/tables/{table}/home /v1/digests?table={table}", SomeKey("monitor")),
    ("GET", "/v1/tables/{table}/items /v1/tables/{table}/indexes/{name}", SomeKey("read")),
    ("GET", "/v1/changes?table={table} /v1/conflicts?table={table}", SomeKey("read")),
    ("POST", "/v1/tables/{table}/export /v1/changes?table={table}", SomeKey("read")),
    ("GET", "/v1/tables/{table}/items/{key} /v1/tables/{table}/item?key={key}", Key("read")),
    ("GET", "/v1/tables/{table}/items/{key}/history", Key("read")),
    ("GET", "/v1/tables/{table}/item/history?key={key}", Key("read")),
    ("GET", "/v1/tables/{table}/redis-key?key={key}", Key("read")),
    ("POST", "/v1/reads", Key("read")),
    ("POST", "/v1/conflicts/{id}/dismiss /v1/conflicts/{id}/undo", Settlement),
    ("POST", "/v1/conflicts/{id}/restore", Settlement),
    ("POST", "/v1/transactions /v1/batch /v1/batch/dry-run", Key("write")),
    ("POST", "/v1/tables/{table}/import", Key("write")),
    ("PUT DELETE", "/v1/tables/{table}/items/{key}", Key("write")),
    ("PUT DELETE", "/v1/tables/{table}/item?key={key}", Key("write")),
    // A register takes no patch, so the tests of documents and of Redis try these on each key.
    ("PATCH", "/v1/tables/{table}/items/{key}", SomeKey("write")),
    ("PATCH", "/v1/tables/{table}/item?key={key}", SomeKey("write")),
    ("PATCH", "/v1/tables/{table}/redis-key?key={key}", SomeKey("write")),
    ("POST", "/v1/tables/{table}/home", Table("operate")),
    ("POST", "/v1/tables/{table}/rehearsal", Table("administer")),
    ("PUT PATCH DELETE", "/v1/tables/{table}", Table("administer")),
];

/// Spells out Ann's permissions, without the product's code.
fn has(scope: &str, table: &str, key: &str) -> bool {
    match (table, scope) {
        ("docs", "read") => READABLE.contains(&key),
        ("docs", "write") => WRITABLE.contains(&key),
        ("wiki", "read")
        | ("outbox", "write")
        | ("watched", "monitor" | "operate")
        | ("own", _) => true,
        _ => false,
    }
}

impl Need {
    fn is_met(self, table: &str, key: &str) -> bool {
        match self {
            Nothing => true,
            Definition => table != "vault",
            Key(scope) => has(scope, table, key),
            SomeKey(scope) => KEYS.iter().any(|key| has(scope, table, key)),
            Table(scope) => KEYS.iter().all(|key| has(scope, table, key)),
            Settlement => has("read", table, key) && has("write", table, key),
            Cluster => false,
        }
    }

    /// Returns the tables and keys on which its calls are tried.
    fn targets(self) -> Vec<(&'static str, &'static str)> {
        match self {
            Nothing | Cluster => vec![("", "")],
            Definition | SomeKey(_) | Table(_) => TABLES.map(|table| (table, WRITABLE[0])).into(),
            Key(_) | Settlement => items().collect(),
        }
    }
}

/// Iterates over the stored items. The tables that Ann reads whole have no unseen key.
fn items() -> impl Iterator<Item = (&'static str, &'static str)> {
    let all = TABLES.into_iter().flat_map(|table| KEYS.map(|key| (table, key)));
    all.filter(|(table, key)| !(key.contains(UNSEEN) && has("read", table, key)))
}

fn calls() -> impl Iterator<Item = (&'static str, &'static str, Need)> {
    NEEDS.iter().flat_map(|&(methods, paths, need)| {
        paths
            .split(' ')
            .flat_map(move |path| methods.split(' ').map(move |method| (method, path, need)))
    })
}

#[test]
fn every_route_allows_what_one_grant_allows_and_nothing_else() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    assert_all_calls_are_listed(a);
    for table in TABLES {
        a.define_as(table, &json!({"type": "register", "resolver": "max"}));
    }
    for (table, key) in items() {
        a.put(table, key, if has("read", table, key) { 3 } else { CLASSIFIED });
        // The lower value makes a conflict.
        a.put(table, key, 2);
    }
    let before = unwritable_items(a);
    let mut ann = client(a.admin, &issue_to_ann(a));
    assert_lists_are_complete(&mut ann);
    walk_console(&mut ann);

    for (method, template, need) in calls() {
        for (table, key) in need.targets() {
            let mut path = template.replace("{table}", table).replace("{key}", key);
            if let Settlement = need {
                path = path.replace("{id}", &conflict_id(a, table, key));
            }
            let path = path.replace("{page}", "overview").replace(['{', '}'], "");
            let reply =
                ann.call(method, &path, body(method, template, table, key).as_ref()).unwrap();
            let call = format!("{method} {path} on {table}/{key}: {}", reply.text());
            let status = reply.body["results"][0]["status"].as_u64().unwrap_or(reply.status.into());
            let fits_the_table = !path.contains("redis") && !path.ends_with("restore");
            match need {
                Settlement if !has("read", table, key) => assert_eq!(status, 404, "{call}"),
                _ if !need.is_met(table, key) => assert_eq!(status, 403, "{call}"),
                Key(_) | Settlement if fits_the_table => {
                    assert!(status < 400, "{call}");
                }
                // The call may lack its body or its index, or not fit a register with the resolver `max`.
                _ => assert!(status < 500 && ![401, 403].contains(&status), "{call}"),
            }
            assert_nothing_leaks(&reply, key, &call);
        }
    }
    assert_eq!(unwritable_items(a), before);
}

/// The reference is made from the table of routes.
fn assert_all_calls_are_listed(region: &LocalRegion) {
    let document = region.call_admin("GET", "/openapi.json").expect(200);
    let listed: BTreeSet<_> = calls()
        .map(|(method, path, _)| (method.to_lowercase(), path.split('?').next().unwrap()))
        .collect();
    for (path, operations) in document["paths"].as_object().unwrap() {
        for method in operations.as_object().unwrap().keys() {
            assert!(listed.contains(&(method.clone(), path)), "{method} {path} is not in NEEDS");
        }
    }
}

fn body(method: &str, template: &str, table: &str, key: &str) -> Option<Value> {
    Some(match (method, template.rsplit('/').next().unwrap()) {
        (_, "reads") => json!({"reads": [{"table": table, "key": key}]}),
        (_, "transactions" | "batch" | "dry-run") => {
            json!({"writes": [{"table": table, "key": key, "put": 1}]})
        }
        (_, "import") => json!({"lines": [{"key": key, "value": 1}]}),
        (_, "export" | "explain") => json!({}),
        ("PUT", _) => json!(1),
        ("PATCH", _) => json!({"increment": 1}),
        _ => return None,
    })
}

fn conflict_id(region: &LocalRegion, table: &str, key: &str) -> String {
    let listed = region.call("GET", &format!("/v1/conflicts?table={table}&key={key}"), None);
    listed.expect(200)["conflicts"][0]["id"].as_str().unwrap().to_owned()
}

/// Returns the values and the versions.
fn unwritable_items(region: &LocalRegion) -> Value {
    let unwritable = items().filter(|(table, key)| !has("write", table, key));
    let reads: Vec<_> =
        unwritable.map(|(table, key)| json!({"table": table, "key": key})).collect();
    region.call("POST", "/v1/reads", Some(&json!({"reads": reads}))).expect(200)
}

/// An answer may repeat the `key` of its request.
#[track_caller]
fn assert_nothing_leaks(reply: &HttpReply, key: &str, call: &str) {
    // The client does not read chunks.
    assert_eq!(reply.header("transfer-encoding"), None, "{call}");
    let text = reply.text();
    assert!(!text.contains(&CLASSIFIED.to_string()), "{call}");
    for unseen in KEYS.into_iter().filter(|other| other.contains(UNSEEN) && *other != key) {
        assert!(!text.contains(unseen), "{call}");
    }
}

fn assert_lists_are_complete(ann: &mut HttpClient) {
    let mut get = |path: &str| ann.call("GET", path, None).unwrap().expect(200);
    let readable: BTreeSet<_> = items().filter(|(table, key)| has("read", table, key)).collect();
    for name in ["changes", "conflicts"] {
        let page = get(&format!("/v1/{name}"));
        let rows = page[name].as_array().unwrap().iter();
        let listed = rows.map(|row| (row["table"].as_str().unwrap(), row["key"].as_str().unwrap()));
        assert_eq!(listed.collect::<BTreeSet<_>>(), readable, "{name}");
    }
    assert_eq!(
        column(&get("/v1/tables")["tables"], "name"),
        json!(["docs", "outbox", "own", "watched", "wiki"])
    );
    assert_eq!(column(&get("/v1/counts")["tables"], "table"), json!(["own", "watched"]));
    assert_eq!(super::lists::keys(ann, "/v1/conflicts?table=docs", "conflicts"), READABLE);
}

fn walk_console(ann: &mut HttpClient) {
    for table in TABLES {
        for page in ["items", "conflicts"] {
            let path = format!("/console/{page}?table={table}");
            let reply = ann.call("GET", &path, None).unwrap();
            assert_nothing_leaks(&reply, "", &path);
            for key in READABLE {
                assert_eq!(reply.text().contains(key), has("read", table, key), "{key} in {path}");
            }
        }
    }
    let inbox = ann.call("GET", "/console/conflicts?table=docs", None).unwrap().text();
    assert!(inbox.contains("Select acme-ann-1") && !inbox.contains("Select acme-bob-1"));
}
