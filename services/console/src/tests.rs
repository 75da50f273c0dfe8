//! Tests of whole pages, against a mock of a cluster with three regions.

mod alarms;
mod browser;
mod capacity;
mod causes;
mod changes;
mod conflicts;
mod documents;
mod failover;
mod floors;
mod forms;
mod latency;
mod navigation;
mod pages;
mod permissions;
mod redis;
mod regions;
mod resolvers;
mod routing;
mod security;
mod sessions;
mod spaces;

use std::collections::BTreeMap;
use std::future;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tombolo_replication::access::{Grant, Grants, Principal, RequestLimits, Scope};

use crate::{
    AdminCall, AdminReply, Backend, Console, ConsoleAccess, ConsoleRequest, ConsoleResponse,
    ResponseContent,
};

const OWN: &str = "us-east";
const REGIONS: [&str; 3] = [OWN, "ap-southeast", "eu-west"];
const SINCE: &str = "2026-01-02T03:04:05.000Z";

/// Answers `GET` from fixed resources, accepts every change, and records the calls.
/// A call for an unknown resource is never answered.
pub(crate) struct Mock {
    /// By region and path.
    resources: Mutex<BTreeMap<(String, String), Value>>,
    calls: Mutex<Vec<AdminCall>>,
    console: Console,
    principal: Mutex<Option<Arc<Principal>>>,
}

impl Backend for Mock {
    fn call(&self, call: AdminCall) -> LocalBoxFuture<'static, Result<AdminReply, String>> {
        self.calls.lock().push(call.clone());
        let path = call.target.split('?').next().unwrap().to_owned();
        let key = (call.peer.unwrap_or(OWN.into()), path);
        let body = match self.resources.lock().get(&key) {
            Some(body) => body.clone(),
            None if call.method == "GET" => return Box::pin(future::pending()),
            None => json!({}),
        };
        let status = body["status"].as_u64().unwrap_or(200).try_into().unwrap();
        Box::pin(future::ready(Ok(AdminReply {
            status,
            etag: None,
            warnings: Vec::new(),
            body: body.to_string().into(),
        })))
    }
}

impl Mock {
    pub(crate) fn healthy() -> Arc<Self> {
        Self::new(ConsoleAccess::ReadWrite)
    }

    fn new(access: ConsoleAccess) -> Arc<Self> {
        let console = Console::new(OWN.into(), access);
        let mock = Self {
            resources: Mutex::default(),
            calls: Mutex::default(),
            console,
            principal: Mutex::default(),
        };
        for region in REGIONS {
            for (name, body) in resources(region).as_object().unwrap() {
                mock.edit(region, name, |it| *it = body.clone());
            }
        }
        Arc::new(mock)
    }

    /// Changes the answer of `region` to `/v1/{name}`.
    fn edit(&self, region: &str, name: &str, change: impl FnOnce(&mut Value)) {
        let key = (region.to_owned(), format!("/v1/{name}"));
        change(self.resources.lock().entry(key).or_default());
    }

    fn set_link(&self, from: &str, to: &str, state: &str, reason: &str) {
        self.edit(from, "links", |body| {
            let links = body["links"].as_array_mut().unwrap();
            let link = links.iter_mut().find(|link| link["peer"] == to).unwrap();
            link["state"] = json!(state);
            link["reason"] = json!(reason);
            link["inbound_lag_ms"] = json!(if state == "lagging" { 12_000 } else { 120 });
        });
    }

    async fn request(self: &Arc<Self>, target: &str, form: Option<&str>) -> ConsoleResponse {
        let principal = self.principal.lock().clone();
        self.console
            .respond(self.clone(), ConsoleRequest { principal, ..request(target, form) })
            .await
    }

    /// Makes the next requests as the principal `id`.
    fn sign_in(&self, id: &str, grants: impl Into<Grants>) {
        let name = format!("<{id}>");
        let limits = RequestLimits::default();
        *self.principal.lock() =
            Some(Arc::new(Principal { id: id.into(), name, grants: grants.into(), limits }));
    }

    /// A page, once the peers have answered.
    async fn page(self: &Arc<Self>, target: &str) -> String {
        // A set of local tasks ends when the refreshes that it started have ended.
        let tasks = tokio::task::LocalSet::new();
        tasks.run_until(self.request(target, None)).await;
        tasks.await;
        text(self.request(target, None).await)
    }

    /// The method and target of every call but `GET`.
    fn changes(&self) -> Vec<String> {
        let calls = self.calls.lock();
        let changes = calls.iter().filter(|call| call.method != "GET");
        changes.map(|call| format!("{} {}", call.method, call.target)).collect()
    }

    /// The body of every call but `GET`.
    fn bodies(&self) -> Vec<String> {
        let calls = self.calls.lock();
        let changes = calls.iter().filter(|call| call.method != "GET");
        changes.map(|call| String::from_utf8_lossy(&call.body).into_owned()).collect()
    }
}

fn request(target: &str, form: Option<&str>) -> ConsoleRequest {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let path = path.into();
    let query = query.into();
    let form = form.map(Into::into);
    ConsoleRequest {
        path,
        query,
        host: "localhost:7402".into(),
        form,
        is_tls: false,
        principal: None,
        cluster_principal: None,
    }
}

fn grant(scopes: &[Scope]) -> Grant {
    Grant { scopes: scopes.iter().copied().collect(), ..Grant::ALL }
}

fn header<'a>(response: &'a ConsoleResponse, name: &str) -> &'a str {
    &response.headers.iter().find(|(other, _)| *other == name).unwrap().1
}

fn resources(region: &str) -> Value {
    let links = REGIONS.iter().filter(|peer| **peer != region).map(|peer| {
        json!({
            "peer": peer, "state": "up", "since": SINCE, "breakers": [], "inbound_lag_ms": 120,
            "outbound_pending_changes": 1200, "outbound_pending_bytes": 48_000,
            "wrong_clock": [], "bytes_sent": 0, "bytes_received": 0, "batches_sent": 0, "breaker": "",
        })
    });
    let members =
        REGIONS.map(|it| json!({"region": it, "replication": "h:1", "unconfirmed_by": []}));
    let setting = |key: &str, value: &str, per_region: bool| {
        json!({
            "key": key, "value": value, "source": "file", "per_region": per_region, "meaning": "",
        })
    };
    let settings = [setting("log.level", "info", false), setting("region.name", region, true)];
    let homed = json!({"mode": "leader_follower", "home": "ap-southeast", "acks": "async"});
    let table = |name: &str, strategy: Value| {
        json!({
            "name": name, "strategy": strategy, "type": "register", "resolver": "last_write_wins",
            "consistency": "eventual", "regions": REGIONS, "id": "", "fields": {},
        })
    };
    let accounts = table("accounts", homed);
    let users = table("users", json!({"mode": "multi_leader"}));
    json!({
        "links": {"links": links.collect::<Vec<_>>()},
        "region": {
            "is_member": true, "members": REGIONS, "exceptions": [], "version": "0.1.0",
            "storage_full": false, "catching_up": false, "version_vector": {}, "region": region,
            "membership_epoch": 0, "incarnation": "", "pid": 1, "clock": "", "started_at": "",
        },
        "members": {"epoch": 0, "orderer": OWN, "members": members, "removed": [], "agreement": {
            "begun": true, "leader": OWN, "term": 1, "voters": REGIONS, "witnesses": [],
            "silent": [], "upgrade_needed": [], "learners": [],
        }},
        "tables": {"tables": [accounts, users]},
        "tables/accounts": accounts,
        "tables/users": users,
        "counts": {"counting": false, "tables": [
            {"table": "accounts", "open_conflicts": 2}, {"table": "users", "open_conflicts": 3},
        ]},
        "tokens": {"tokens": [{
            "id": "t1", "name": "<shop>", "scopes": ["read"], "tables": ["a*"], "key_prefix": "<k>",
            "created_at": SINCE, "created_in": OWN, "expires_at": SINCE, "expired": true,
            "requests_per_s_max": 1000, "connections_max": null,
        }]},
        "spaces": {"spaces": []},
        "capacity": {"resources": []},
        "events": {"events": [], "unreachable": []},
        "series": {"interval_s": 5, "times": [], "routes": [], "links": []},
        "settings": {"settings": settings},
    })
}

/// Runs a test on a paused clock, which advances only while all tasks sleep.
pub(crate) fn run(test: impl Future<Output = ()>) {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().unwrap();
    tokio::task::LocalSet::new().block_on(&runtime, test);
}

fn text(response: ConsoleResponse) -> String {
    let ResponseContent::Full(bytes) = response.body else { panic!("the body is a stream") };
    String::from_utf8(bytes).unwrap()
}

#[track_caller]
fn assert_has(page: &str, parts: &[&str]) {
    for part in parts {
        assert!(page.contains(part), "{part:?} is not in {page}");
    }
}
