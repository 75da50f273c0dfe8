//! Any region lists the actions and refusals of all, the newest first.

use serde_json::{Value, json};

use super::{SERVED, assert_refused, await_verdict, client, create, id, issue, revoke, start};
use crate::support::{CliRun, Distance, HttpClient, LocalRegion};

/// Reads the whole log in pages of two, and asks `regions` in turn.
fn entries(regions: &[&LocalRegion]) -> Vec<Value> {
    let mut entries = Vec::new();
    let mut cursor = String::new();
    for region in regions.iter().cycle() {
        let page = region.call_admin("GET", &format!("/v1/audit?limit=2&cursor={cursor}"));
        let page = page.expect(200);
        assert_eq!(page["unreachable"], json!([]));
        entries.extend(page["entries"].as_array().unwrap().iter().cloned());
        let Some(next) = page["next"].as_str() else { break };
        assert_eq!(entries.len() % 2, 0);
        next.clone_into(&mut cursor);
    }
    entries
}

#[test]
fn the_log_merges_all_regions_in_pages_and_outlasts_a_kill() {
    let mut cluster = start(Distance::None, &|_| {});
    let [a, b, c] = cluster.all();
    b.define("notes", "register");
    let app = create(c, "app");
    let operator = issue(a, &json!({"name": "olga", "scopes": ["operate"]}));
    await_verdict(b, &app, SERVED);
    await_verdict(c, &operator, SERVED);
    // Reads and writes of items are no actions.
    a.put("notes", "k", 1);
    let pause = |mut client: HttpClient, peer: &str| {
        client.call("POST", &format!("/v1/links/{peer}/pause"), None).unwrap()
    };
    assert_refused(&pause(client(b.admin, &app), "a"), 403, "forbidden");
    assert_refused(&pause(HttpClient::new(a.admin), "b"), 401, "unauthenticated");
    assert_refused(&pause(client(c.admin, &operator), "mars"), 404, "no_such_peer");
    revoke(b, &app);

    let all = entries(&[a, b, c]);
    let row = |entry: &Value| {
        ["region", "who", "action", "outcome"].map(|it| entry[it].as_str().unwrap()).join(", ")
    };
    let expected = [
        "b, recovered, DELETE /v1/tokens/{id}, ok",
        "c, olga, POST /v1/links/{peer}/pause, no_such_peer",
        "a, anonymous, POST /v1/links/{peer}/pause, unauthenticated",
        "b, app, POST /v1/links/{peer}/pause, forbidden",
        "a, recovered, POST /v1/tokens, ok",
        "c, recovered, POST /v1/tokens, ok",
        "b, recovered, PUT /v1/tables/{table}, ok",
        "a, local operator, recover, ok",
    ];
    assert_eq!(all.iter().map(row).collect::<Vec<_>>(), expected);
    assert_eq!(all[0]["target"], format!("/v1/tokens/{} name=app", id(&app)));
    assert!(all.is_sorted_by(|one, other| one["at"].as_str() >= other["at"].as_str()));

    let lines = CliRun::at(c, &["audit", "--region", "b", "--limit", "2", "-o", "json"]).expect(0);
    let decode = |line| row(&serde_json::from_str(line).unwrap());
    assert_eq!(lines.out.lines().map(decode).collect::<Vec<_>>(), [expected[0], expected[3]]);

    cluster.at_mut("b").kill();
    let partial = CliRun::at(cluster.at("a"), &["audit"]);
    assert_eq!((partial.code, partial.lines().len()), (5, 1 + 5), "{partial:?}");
    assert!(partial.errors.contains("b is unreachable"), "{partial:?}");
    cluster.at_mut("b").start();
    cluster.wait_connected();
    assert_eq!(entries(&[cluster.at("b")]), all);
}
