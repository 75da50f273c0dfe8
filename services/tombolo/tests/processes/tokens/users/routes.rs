//! Each route that writes a JSON value tries each kind of write as each user.

use serde_json::{Value, json};

use super::{ACCEPTED, EXCEEDED, VIOLATED, outcome, outcome_of, user};
use crate::support::{HttpReply, LocalRegion, RegionClient, escaped, eventually, item};

const SUBJECTS: [&str; 7] = ["create", "update", "delete", "value", "size", "full", "free"];
const FAR_MS: u64 = 4_000_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Create,
    Update,
    Delete,
    CreateForeign,
    UpdateForeign,
    CreateLarge,
    CreateExpiring,
}

/// One write of one user.
struct UserWrite<'a> {
    client: &'a RegionClient,
    table: &'a str,
    key: String,
    /// The value, unless it deletes.
    value: Option<Value>,
    expires: bool,
}

/// Sends a write, and returns its outcome. Returns `None` if the route has no such write.
type Route = fn(&UserWrite<'_>) -> Option<String>;

const REST_ROUTES: [(&str, Route); 7] = [
    ("item", by_path),
    ("query", by_query),
    ("transaction", |write| Some(outcome(&write.post_entry("/v1/transactions")))),
    ("batch", |write| Some(only_result(&write.post_entry("/v1/batch")))),
    ("dry-batch", |write| Some(only_result(&write.post_entry("/v1/batch/dry-run")))),
    ("import", |write| import(write, None)),
    ("dry-import", |write| import(write, Some(&json!({"type": "register"})))),
];
const COUCH_ROUTES: [(&str, Route); 5] = [
    ("put", couch_put),
    ("post", |write| Some(couch_outcome(&write.post_couch("", &write.couch_document()?)))),
    ("bulk", |write| couch_edit(write, "/_bulk_docs")),
    ("replicate", |write| couch_replicate(write, "/_bulk_docs")),
    ("dry-replicate", |write| couch_replicate(write, "/_bulk_docs_dry_run")),
];

impl Action {
    const ALL: [Self; 7] = [
        Self::Create,
        Self::Update,
        Self::Delete,
        Self::CreateForeign,
        Self::UpdateForeign,
        Self::CreateLarge,
        Self::CreateExpiring,
    ];

    fn needs_item(self) -> bool {
        matches!(self, Self::Update | Self::UpdateForeign | Self::Delete)
    }

    fn value(self, subject: &str) -> Option<Value> {
        Some(match self {
            Self::Delete => return None,
            Self::CreateForeign | Self::UpdateForeign => json!({"org": [subject, "other"], "n": 1}),
            Self::CreateLarge => json!({"org": subject, "n": "x".repeat(100)}),
            Self::Create | Self::Update | Self::CreateExpiring => json!({"org": subject, "n": 1}),
        })
    }

    fn expected(self, subject: &str) -> &'static str {
        let is_allowed = match subject {
            "create" => matches!(self, Self::Create | Self::CreateForeign | Self::CreateLarge),
            "update" => matches!(self, Self::Update | Self::UpdateForeign),
            "delete" | "full" => self == Self::Delete,
            "value" => !matches!(self, Self::CreateForeign | Self::UpdateForeign),
            "size" => self != Self::CreateLarge,
            _ => true,
        };
        match (is_allowed, subject) {
            (true, _) => ACCEPTED,
            (false, "full") => EXCEEDED,
            (false, _) => VIOLATED,
        }
    }
}

pub(super) fn cross(region: &LocalRegion, strategy: &Value) {
    region.define_with("registers", "register", strategy);
    region.define_with("documents", "document", strategy);
    region.define("claimed", "register");
    region.define("revisions", "revisions");
    let patch: [(&str, Route); 1] = [("patch", by_patch)];
    cross_routes(region, "registers", &REST_ROUTES);
    cross_routes(region, "documents", &[&REST_ROUTES[..], &patch].concat());
    cross_routes(region, "claimed", &[("claim", by_claim)]);
    cross_routes(region, "revisions", &[&COUCH_ROUTES[..], &REST_ROUTES[..1]].concat());
}

fn cross_routes(region: &LocalRegion, table: &str, routes: &[(&str, Route)]) {
    let key = |subject: &str, route: &str, action: Action| format!("{subject}:{route}:{action:?}");
    let before = |subject: &str| json!({"org": subject, "n": 0});
    let mut writes = Vec::new();
    for subject in SUBJECTS {
        for (route, _) in routes {
            let existing = Action::ALL.into_iter().filter(|action| action.needs_item());
            writes.extend(existing.map(|action| {
                json!({"table": table, "key": key(subject, route, action), "put": before(subject)})
            }));
        }
    }
    region.call("POST", "/v1/transactions", Some(&json!({"writes": writes}))).expect(200);

    let mut expected = serde_json::Map::new();
    for subject in SUBJECTS {
        let client = &user(region, subject);
        for ((name, route), action) in
            routes.iter().flat_map(|it| Action::ALL.map(|action| (it, action)))
        {
            let key = key(subject, name, action);
            let expires = action == Action::CreateExpiring;
            let write = UserWrite { client, table, key, value: action.value(subject), expires };
            let outcome = route(&write);
            if let Some(outcome) = &outcome {
                assert_eq!(outcome, action.expected(subject), "{table} {}", write.key);
            }
            let is_written = outcome.as_deref() == Some(ACCEPTED) && !name.starts_with("dry");
            let after =
                if is_written { write.value } else { action.needs_item().then(|| before(subject)) };
            expected.extend(after.map(|value| (write.key, value)));
        }
    }
    // A region or a node that shows this write shows the earlier ones.
    region.put(table, "last", json!({}));
    expected.insert("last".to_owned(), json!({}));
    let scan = |query: &str| region.get(&format!("/v1/tables/{table}/items?{query}"));
    eventually("the last write is shown", || scan("prefix=last")["items"][0].is_object());
    let page = scan("limit=1000");
    let items = page["items"].as_array().unwrap().iter();
    let stored =
        items.map(|item| (item["key"].as_str().unwrap().to_owned(), item["value"].clone()));
    assert_eq!(stored.collect::<serde_json::Map<_, _>>(), expected, "{table}");
}

impl UserWrite<'_> {
    /// Sends a `PUT` or a `DELETE` to `target`, which ends in `?` or `&`.
    fn put_or_delete(&self, target: &str) -> Option<String> {
        if self.expires && self.table == "revisions" {
            return None;
        }
        let method = if self.value.is_some() { "PUT" } else { "DELETE" };
        Some(outcome(&self.client.call(
            method,
            &(target.to_owned() + self.ttl()),
            self.value.as_ref(),
        )))
    }

    fn ttl(&self) -> &'static str {
        if self.expires { "ttl_ms=3600000" } else { "" }
    }

    fn post_entry(&self, path: &str) -> HttpReply {
        let mut entry = json!({"table": self.table, "key": self.key});
        match &self.value {
            Some(value) => entry["put"] = value.clone(),
            None => entry["delete"] = true.into(),
        }
        if self.expires {
            entry["ttl_ms"] = 3_600_000.into();
        }
        self.client.call("POST", path, Some(&json!({"writes": [entry]})))
    }

    fn post_couch(&self, call: &str, body: &Value) -> HttpReply {
        self.client.call("POST", &format!("/couch/{}{call}", self.table), Some(body))
    }

    fn couch_path(&self) -> String {
        format!("/couch/{}/{}", self.table, escaped(&self.key))
    }

    /// Returns the next revision as a CouchDB client sends it.
    fn couch_document(&self) -> Option<Value> {
        if self.expires {
            return None;
        }
        let mut document = self.value.clone().unwrap_or(json!({"_deleted": true}));
        document["_id"] = self.key.as_str().into();
        if let Some(rev) = self.client.call("GET", &self.couch_path(), None).body.get("_rev") {
            document["_rev"] = rev.clone();
        }
        Some(document)
    }
}

fn by_path(write: &UserWrite<'_>) -> Option<String> {
    write.put_or_delete(&(item(write.table, &write.key) + "?"))
}

fn by_query(write: &UserWrite<'_>) -> Option<String> {
    write.put_or_delete(&format!("/v1/tables/{}/item?key={}&", write.table, escaped(&write.key)))
}

fn by_patch(write: &UserWrite<'_>) -> Option<String> {
    let target = format!("{}?{}", item(write.table, &write.key), write.ttl());
    let patch = json!({"merge": write.value.as_ref()?});
    Some(outcome(&write.client.call("PATCH", &target, Some(&patch))))
}

fn by_claim(write: &UserWrite<'_>) -> Option<String> {
    let value = write.value.as_ref().filter(|_| write.key.contains("Create"))?.to_string();
    let target = format!("{}?scope=global&{}", item(write.table, &write.key), write.ttl());
    let reply =
        write.client.client().send("PUT", &target, &[("If-None-Match", "*")], value.as_bytes());
    Some(outcome(&reply.unwrap()))
}

fn import(write: &UserWrite<'_>, dry_run: Option<&Value>) -> Option<String> {
    let mut line = json!({"key": write.key, "value": write.value.as_ref()?});
    if write.expires {
        line["expires_at_ms"] = FAR_MS.into();
    }
    let body = json!({"lines": [line], "dry_run": dry_run});
    let path = format!("/v1/tables/{}/import", write.table);
    Some(only_result(&write.client.call("POST", &path, Some(&body))))
}

fn only_result(reply: &HttpReply) -> String {
    let result = &reply.body["results"][0];
    result["status"].as_u64().map_or_else(|| reply.text(), |status| outcome_of(status, result))
}

fn couch_put(write: &UserWrite<'_>) -> Option<String> {
    let document = write.couch_document()?;
    let reply = if write.value.is_some() {
        write.client.call("PUT", &write.couch_path(), Some(&document))
    } else {
        let rev = document["_rev"].as_str().unwrap();
        write.client.call("DELETE", &format!("{}?rev={rev}", write.couch_path()), None)
    };
    Some(couch_outcome(&reply))
}

fn couch_edit(write: &UserWrite<'_>, call: &str) -> Option<String> {
    Some(couch_outcome(&write.post_couch(call, &json!({"docs": [write.couch_document()?]}))))
}

fn couch_replicate(write: &UserWrite<'_>, call: &str) -> Option<String> {
    let mut document = write.couch_document()?;
    let parent = document["_rev"].as_str().map(|rev| rev.strip_prefix("1-").unwrap().to_owned());
    let ids: Vec<_> = ["f".to_owned()].into_iter().chain(parent).collect();
    document["_rev"] = format!("{}-f", ids.len()).into();
    document["_revisions"] = json!({"start": ids.len(), "ids": ids});
    Some(couch_outcome(&write.post_couch(call, &json!({"docs": [document], "new_edits": false}))))
}

/// Translates an answer of `/couch`. A broken rule must be `forbidden`, and a quota must fail the request with 507.
pub(super) fn couch_outcome(reply: &HttpReply) -> String {
    let result = reply.body.get(0).unwrap_or(&reply.body);
    let is_about_rule = result["reason"].as_str().is_some_and(|reason| reason.contains("rule"));
    match (reply.status, result["error"].as_str()) {
        (200..300, None) => ACCEPTED.to_owned(),
        (201 | 403, Some("forbidden")) if is_about_rule => VIOLATED.to_owned(),
        (507, Some(EXCEEDED)) => EXCEEDED.to_owned(),
        _ => reply.text(),
    }
}
