//! A grant is checked for each entry of a transaction, a batch and a read, also at a distant home.

use serde_json::{Value, json};

use super::{SERVED, await_verdict, client, issue, start};
use crate::support::{Distance, led_by};

#[test]
fn an_entry_outside_the_grant_is_named_and_a_key_belongs_to_its_principal() {
    let cluster = start(Distance::None, &|_| {});
    let [a, b, _] = cluster.all();
    a.define_with("t", "counter", &led_by("a", "sync"));
    let [ann, bob] = ["ann", "bob"].map(|name| {
        let token =
            issue(b, &json!({"name": name, "scopes": ["read", "write"], "key_prefix": "x"}));
        await_verdict(b, &token, SERVED);
        token
    });
    let post = |token, path, body: &Value| {
        let key = [("Idempotency-Key", "1")];
        client(b.api, token).send("POST", path, &key, body.to_string().as_bytes()).unwrap()
    };
    let add = |key| json!({"table": "t", "key": key, "patch": {"increment": 1}});
    let writes = json!({"writes": [add("x"), add("y")]});
    let reads = json!({"reads": [{"table": "t", "key": "x"}, {"table": "t", "key": "y"}]});
    assert_eq!(post(&ann, "/v1/transactions", &writes).expect(403)["index"], 1);
    let refused = client(b.api, &ann).call("POST", "/v1/reads", Some(&reads)).unwrap();
    assert_eq!(refused.expect(403)["index"], 1);
    for token in [&ann, &ann, &bob] {
        let results = &post(token, "/v1/batch", &writes).expect(200)["results"];
        assert_eq!([&results[0]["status"], &results[1]["status"]], [200, 403]);
    }
    assert_eq!([a.value("t", "x"), a.value("t", "y")], [json!(2), Value::Null]);
}
