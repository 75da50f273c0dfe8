//! A forwarded request keeps its principal.

use serde_json::json;

use super::{SERVED, assert_refused, await_verdict, client, create, issue, start};
use crate::support::{Distance, LocalRegion, eventually, item};

#[test]
fn a_forwarded_request_keeps_its_grant_and_its_own_idempotency_keys() {
    let cluster = start(Distance::None, &|_| {});
    let [a, b, c] = cluster.all();
    let home = json!({"mode": "leader_follower", "home": "a", "failover_after_ms": null});
    b.define_with("hits", "counter", &home);
    eventually("the home serves", || {
        a.call_admin("GET", "/v1/tables/hits/home").body["state"] == "serving"
    });
    let [one, other] = ["same name"; 2].map(|name| create(a, name));
    let confined = issue(a, &json!({"name": "al", "scopes": ["read"], "key_prefix": "al-"}));
    for token in [&one, &other, &confined] {
        await_verdict(b, token, SERVED);
        await_verdict(c, token, SERVED);
    }

    let increment = |(region, token): (&LocalRegion, &String)| {
        let path = item("hits", "all");
        let key = [("Idempotency-Key", "1")];
        let reply = client(region.api, token).send("PATCH", &path, &key, br#"{"increment":1}"#);
        reply.unwrap().expect(200)["value"].as_u64().unwrap()
    };
    let calls = [(b, &one), (c, &one), (a, &one), (b, &other), (a, &other), (c, &one)];
    assert_eq!(calls.map(increment), [1, 1, 1, 2, 2, 1]);

    // The rest takes the detour through `c`.
    b.control_link("a", "pause");
    assert_eq!([(b, &one), (b, &other)].map(increment), [1, 2]);
    a.increment("hits", "al-1", 1);
    let mut al = client(b.api, &confined);
    let scan = al.call("GET", "/v1/tables/hits/items?consistency=strong", None).unwrap();
    assert_eq!(scan.header("tombolo-served-by"), Some("a"));
    let items = scan.expect(200)["items"].clone();
    assert_eq!((items.as_array().unwrap().len(), &items[0]["key"]), (1, &json!("al-1")));
    let path = "/v1/tables/hits/items/all?consistency=strong";
    assert_refused(&al.call("GET", path, None).unwrap(), 403, "forbidden");
}
