//! These tests check that a problem says what to do, unless its detail says enough.

use crate::support::Running;

const JSON: &str = "Content-Type: application/json\r\n";
const JSON_PATCH: &str = "Content-Type: application/json-patch+json\r\n";
const ALICE: &str = "/v1/tables/users/items/alice";

/// A method, a path, headers, a body, and the start of the remedy.
#[rustfmt::skip]
const CALLS: [(&str, &str, &str, &str, Option<&str>); 14] = [
    ("GET", "/v1/tables/user/items/alice", "", "", Some("Check the name, or define the table.")),
    ("POST", "/v1/tables", "", "{}", Some("Define a table with a PUT of its own path")),
    ("PUT", "/v1/tables/t", "", "{}", Some(r#"Name the data type of the items, as in {"type""#)),
    ("PUT", "/v1/tables/t", "", r#"{"type":"set","ttl":5}"#, Some("Use only these fields: type, ")),
    ("PATCH", "/v1/tables/users", "", r#"{"ttl":5}"#, Some("Use only these fields: fields, ")),
    ("PUT", "/v1/tables/t", "", r#"{"type":"set","strategy":"quorum"}"#, Some(r#"Write it as in {"strategy":{"#)),
    ("PATCH", ALICE, JSON_PATCH, "[]", Some("Send operations such as")),
    ("PATCH", ALICE, JSON, r#"{"increment":1}"#, Some("A register takes no patch")),
    ("PUT", "/v1/tables/hits/items/a", "", "1", Some(r#"A counter takes a patch with {"increment":…}"#)),
    ("PUT", ALICE, "If-Match: 1\r\n", "1", Some("Read the current state")),
    ("GET", "/v1/tables/users/items/alice?consistency=strong", "", "", Some("Read at the level `quorum`")),
    ("PUT", ALICE, "If-None-Match: *\r\n", "1", None),
    ("GET", "/v1/tables/users/items/bob", "", "", None),
    ("GET", "/v1/nowhere", "", "", None),
];

#[actix_rt::test]
async fn a_problem_has_a_remedy_unless_its_detail_says_enough() {
    let running = Running::start().await;
    running.define("users", r#"{"type":"register"}"#).await;
    running.define("hits", r#"{"type":"counter"}"#).await;
    running.put(ALICE, "1").await.assert_success();
    for (method, path, headers, body, start) in CALLS {
        let problem = running.call(method, path, headers, body).await.problem();
        let remedy = problem.get("remedy").map(|remedy| remedy.as_str().unwrap());
        assert_eq!(remedy.is_some(), start.is_some(), "{method} {path}: {problem}");
        let is_right = remedy.unwrap_or_default().starts_with(start.unwrap_or_default());
        assert!(is_right, "{method} {path}: {problem}");
    }
    let refused = running.call("PATCH", ALICE, JSON_PATCH, "[]").await;
    assert_eq!((refused.status, refused.header("accept")), (415, Some("application/json")));
    running.stop().await;
}

#[actix_rt::test]
async fn the_api_listener_leads_to_the_admin_listener() {
    let running = Running::start().await;
    for path in ["/console", "/console/overview", "/metrics", "/v1/links"] {
        let problem = running.get(path).await.problem();
        assert_eq!(problem["code"], "no_such_route");
        assert_eq!(problem["detail"], format!("{path} is not on the API listener"));
        assert_eq!(problem["remedy"], "Ask the admin listener, by default on the next port.");
    }
    running.stop().await;
}
