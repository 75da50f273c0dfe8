//! This test makes every call of both listeners with every scope. A call that [`RULES`] lacks fails it.

use std::collections::BTreeSet;

use serde_json::json;

use super::{Caller, Secured};
use crate::openapi::check;

const SCOPES: [&str; 5] = ["read", "write", "monitor", "operate", "administer"];
const ANY: &str = "read write monitor operate";
const STATE: &str = "monitor operate";
/// No token is needed.
const OPEN: &str = "nobody read write monitor operate";

/// Methods, a path, and the callers beside `administer` who may make the call.
const RULES: [(&str, &str, &str); 68] = [
    ("GET", "/livez", OPEN),
    ("GET", "/readyz", OPEN),
    ("GET", "/", ANY),
    ("GET", "/docs", ANY),
    ("GET", "/docs.js", ANY),
    ("GET", "/openapi.json", ANY),
    ("GET", "/console", ANY),
    ("GET", "/console.js", ANY),
    ("GET POST", "/console/{page}", ANY),
    ("POST", "/v1/access/explain", ANY),
    ("GET", "/v1/tables", ANY),
    ("GET", "/v1/tables/{table}", ANY),
    ("PUT PATCH DELETE", "/v1/tables/{table}", ""),
    ("GET", "/v1/tables/{table}/item", "read"),
    ("GET", "/v1/tables/{table}/item/history", "read"),
    ("GET", "/v1/tables/{table}/items", "read"),
    ("GET", "/v1/tables/{table}/items/{key}", "read"),
    ("GET", "/v1/tables/{table}/items/{key}/history", "read"),
    ("PUT PATCH DELETE", "/v1/tables/{table}/item", "write"),
    ("PUT PATCH DELETE", "/v1/tables/{table}/items/{key}", "write"),
    ("GET", "/v1/tables/{table}/indexes", ANY),
    ("GET", "/v1/tables/{table}/indexes/{name}", "read"),
    ("POST", "/v1/transactions", "write"),
    ("POST", "/v1/batch", "write"),
    ("POST", "/v1/batch/dry-run", "write"),
    ("GET", "/v1/backlog", "write"),
    ("POST", "/v1/reads", "read"),
    ("POST", "/v1/tables/{table}/export", "read"),
    ("POST", "/v1/tables/{table}/import", "write"),
    ("GET", "/v1/tables/{table}/redis-key", "read"),
    ("PATCH", "/v1/tables/{table}/redis-key", "write"),
    ("GET POST", "/v1/changes", "read"),
    ("GET", "/v1/conflicts", "read"),
    // These need `read` and `write` together.
    ("POST", "/v1/conflicts/{id}/dismiss", ""),
    ("POST", "/v1/conflicts/{id}/restore", ""),
    ("POST", "/v1/conflicts/{id}/undo", ""),
    ("GET", "/metrics", "monitor"),
    ("GET", "/v1/counts", "monitor"),
    ("GET", "/v1/digests", "monitor"),
    ("GET", "/v1/series", "monitor"),
    ("GET", "/v1/capacity", "monitor"),
    ("GET", "/v1/events", "monitor"),
    ("GET", "/v1/cluster", "monitor"),
    ("GET", "/v1/settings", "monitor"),
    ("GET", "/v1/links", STATE),
    ("GET", "/v1/members", STATE),
    ("GET", "/v1/region", STATE),
    ("GET", "/v1/tables/{table}/home", STATE),
    ("GET", "/v1/verifications", STATE),
    ("POST", "/v1/backups", "operate"),
    ("POST", "/v1/failover", "operate"),
    ("POST", "/v1/links/{peer}/pause", "operate"),
    ("POST", "/v1/links/{peer}/resume", "operate"),
    ("POST", "/v1/links/{peer}/resync", "operate"),
    ("POST", "/v1/promotion", "operate"),
    ("POST", "/v1/tables/{table}/home", "operate"),
    ("POST", "/v1/verify", "operate"),
    ("GET", "/v1/audit", ""),
    ("GET", "/v1/resolvers", ""),
    ("POST", "/v1/tables/{table}/rehearsal", ""),
    ("GET PUT DELETE", "/v1/resolvers/{name}", ""),
    ("GET", "/v1/spaces", ANY),
    ("GET", "/v1/spaces/{name}", ANY),
    ("PUT DELETE", "/v1/spaces/{name}", ""),
    ("POST", "/v1/members", ""),
    ("DELETE", "/v1/members/{region}", ""),
    ("GET POST", "/v1/tokens", ""),
    ("DELETE", "/v1/tokens/{id}", ""),
];

#[actix_rt::test]
async fn every_call_admits_exactly_the_scopes_of_its_rule() {
    let secured = Secured::start().await;
    let mut callers = vec![("nobody", secured.anonymous())];
    for scope in SCOPES {
        callers.push((scope, secured.holder(json!({"scopes": [scope]})).await));
    }
    let mut walked = BTreeSet::new();
    for listener in [secured.running.api, secured.running.admin] {
        let document = secured.root.at(listener).get("/openapi.json").await.json();
        for (template, operations) in document["paths"].as_object().unwrap() {
            for method in operations.as_object().unwrap().keys().map(|it| it.to_uppercase()) {
                let allowed = rule(&method, template);
                for (who, caller) in &callers {
                    let may = *who == "administer" || allowed.contains(who);
                    let refusal = (!may).then_some(if *who == "nobody" { 401 } else { 403 });
                    let caller = caller.at(listener);
                    assert_answer(&document, &caller, (&method, template), refusal).await;
                }
                walked.insert((method, template.clone()));
            }
        }
    }
    let calls = RULES.iter().map(|(methods, ..)| methods.split(' ').count());
    assert_eq!(walked.len(), calls.sum::<usize>(), "a rule names a call that does not exist");
    secured.stop().await;
}

fn rule(method: &str, template: &str) -> &'static str {
    let rule =
        RULES.iter().find(|(methods, path, _)| methods.contains(method) && *path == template);
    assert!(rule.is_some(), "{method} {template} has no rule in this test");
    rule.unwrap().2
}

/// Asserts that the call is refused with that status as the document says, or passes the check.
async fn assert_answer(
    document: &serde_json::Value,
    caller: &Caller,
    (method, template): (&str, &str),
    refusal: Option<u16>,
) {
    let path = template.replace("{page}", "overview").replace(['{', '}'], "");
    // No such table, peer or id exists, so an admitted call changes nothing.
    let reply = caller.send(method, &path, "").await;
    let seen = Some(reply.status).filter(|status| [401, 403].contains(status));
    assert_eq!(seen, refusal, "{method} {path} with {}: {}", caller.headers, reply.text());
    assert_eq!(reply.header("www-authenticate").is_some(), refusal == Some(401), "{reply:?}");
    if refusal.is_some() && !template.starts_with("/console") {
        let code = if refusal == Some(401) { "unauthenticated" } else { "forbidden" };
        assert_eq!(reply.problem()["code"], code);
        check(document, (method, template), &reply);
    }
    if method == "GET" && refusal.is_some() {
        assert_eq!(Some(caller.send("HEAD", &path, "").await.status), refusal, "HEAD {path}");
    }
}
