//! A retry finds a first attempt that came before tokens were turned on.

use serde_json::json;

use super::{SERVED, await_verdict, client, create};
use crate::support::{LocalCluster, item};

#[test]
fn a_retry_counts_once_although_tokens_were_turned_on_meanwhile() {
    let mut cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at_mut("a");
    a.define("points", "counter");
    let token = create(a, "shop");
    let patch = json!({"increment": 5});
    let entries = json!({"writes": [{"table": "points", "key": "ann", "patch": patch}]});
    let requests = [
        ("PATCH", item("points", "ann"), &patch),
        ("POST", "/v1/transactions".to_owned(), &entries),
        ("POST", "/v1/batch".to_owned(), &entries),
    ];
    let api = a.api;
    let send_all = || {
        for (method, path, body) in &requests {
            let key = [("Idempotency-Key", "order-2")];
            let reply = client(api, &token).send(method, path, &key, body.to_string().as_bytes());
            reply.unwrap().expect(200);
        }
        client(api, &token).call("GET", &item("points", "ann"), None).unwrap().body["value"].take()
    };
    assert_eq!(send_all(), 15);

    a.change_settings(&|settings| settings.security.tokens = true);
    a.restart();
    await_verdict(a, &token, SERVED);
    assert_eq!(send_all(), 15);
}
