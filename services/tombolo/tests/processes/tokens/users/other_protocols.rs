//! Redis, editors and the extras of `/couch` meet conditions and quotas too.

use serde_json::{Value, json};

use super::routes::couch_outcome;
use super::{ACCEPTED, EXCEEDED, QUOTA_BYTES, VIOLATED, configure, outcome, user};
use crate::support::{LocalRegion, RawEditor, RespClient, escaped, eventually, item};
use crate::tokens::start_alone;

/// The subjects whose rules have conditions.
const CONDITIONAL: [&str; 5] = ["create", "update", "delete", "value", "size"];

/// One command of each family that adds data. `K` is the user's prefix, and `K:text` exists.
const GROWING: [&str; 19] = [
    "SET K:a 1",
    "MSET K:a 1 K:b 2",
    "INCR K:n",
    "APPEND K:text more",
    "SETRANGE K:text 999 x",
    "SETBIT K:bits 9 1",
    "PFADD K:log a",
    "HSET K:hash f v",
    "HINCRBY K:hash n 1",
    "RPUSH K:list a",
    "SADD K:set a",
    "ZADD K:scores 1 a",
    "XADD K:trimmed MAXLEN 0 * f v",
    "XADD K:stream * f v",
    "COPY K:text K:copy",
    "RENAME K:text K:renamed",
    "SUNIONSTORE K:union K:set",
    "EVAL return(redis.call('SET',KEYS[1],1)) 1 K:a",
    "EVAL return(redis.call('SET',ARGV[1],1)) 0 K:undeclared",
];

pub(super) fn cross(region: &LocalRegion, strategy: &Value) {
    cross_redis(region, strategy);
    cross_texts(region);
    cross_couch_extras(region);
    cross_counters_and_sets(region, strategy);
}

fn redis(region: &LocalRegion, subject: &str) -> RespClient {
    let mut client = RespClient::connect(region.redis()).unwrap();
    let jwt = user(region, subject).credentials.token.unwrap();
    assert_eq!(client.ask(&format!("AUTH {jwt}")), "OK");
    client
}

fn cross_redis(region: &LocalRegion, strategy: &Value) {
    region.define_with("redis-0", "redis", strategy);
    let mut admin = RespClient::connect(region.redis()).unwrap();
    assert_eq!(admin.ask(&format!("AUTH {}", region.credentials.token.as_ref().unwrap())), "OK");
    let fill = "SET K:text 1; HSET K:hash a 1 b 2; RPUSH K:list a b; SADD K:set b c; XADD K:stream 1-1 f v";
    let removals = "HDEL K:hash a; LPOP K:list; SREM K:set b; XDEL K:stream 1-1; EXPIRE K:text 999; DEL K:text";
    for subject in CONDITIONAL.into_iter().chain(["full", "free"]) {
        let own = |commands: &str| commands.replace("K:", &format!("{subject}:"));
        admin.set_up(&own(fill));
        let mut client = redis(region, subject);
        for command in GROWING {
            let reply = client.ask(&own(command));
            let refusal = ["NOPERM", "OOM", "ERR"].into_iter().find(|word| reply.starts_with(word));
            let expected = match subject {
                "free" => None,
                "full" => Some("OOM"),
                _ => Some("NOPERM"),
            };
            assert_eq!(refusal, expected, "{subject}: {command}: {reply}");
        }
        let edit = json!({"action": "add", "type": "hash", "name": "new", "value": "w"});
        let target = format!("/v1/tables/redis-0/redis-key?key={subject}:hash");
        let edited = outcome(&user(region, subject).send_admin("PATCH", &target, Some(&edit)));
        let put = outcome(&user(region, subject).call(
            "PUT",
            &item("redis-0", &own("K:a")),
            Some(&json!("1")),
        ));
        match subject {
            "free" => assert_eq!([edited, put], [ACCEPTED; 2]),
            "full" => {
                assert_eq!([edited, put], [EXCEEDED; 2]);
                let transaction = client.ask(&own("MULTI; DEL K:text; SET K:a 1; EXEC"));
                assert!(transaction.starts_with("OK; QUEUED; QUEUED; OOM"), "{transaction}");
                assert_eq!(client.ask(&own(removals)), "1; a; 1; 1; 1; 1");
            }
            _ => {
                assert_eq!([edited, put], ["forbidden", VIOLATED]);
                for command in own(removals).split("; ").chain(["FLUSHDB"]) {
                    assert!(client.ask(command).starts_with("NOPERM"), "{subject}: {command}");
                }
            }
        }
    }
}

fn cross_texts(region: &LocalRegion) {
    region.define("texts", "text");
    for subject in CONDITIONAL.into_iter().chain(["full", "free"]) {
        let client = user(region, subject);
        let key = format!("{subject}:text");
        let insert = json!({"insert": {"at": 0, "text": "a"}});
        let entry = json!({"table": "texts", "key": key, "patch": insert});
        let batch = client.call("POST", "/v1/batch", Some(&json!({"writes": [entry, entry]})));
        let patched = outcome(&client.call("PATCH", &item("texts", &key), Some(&insert)));
        assert_eq!(batch.body["results"][1]["code"].as_str().unwrap_or(ACCEPTED), patched);

        let room = format!("texts/{}", escaped(&format!("{subject}:room")));
        let editor = RawEditor::connect(&client, &room, client.credentials.token.as_deref());
        let edited = editor.unwrap().synchronize(&RawEditor::insertion(7, "hello"));
        let stored = region.value("texts", &format!("{subject}:room"));
        match subject {
            "free" => assert_eq!((&*patched, stored), (ACCEPTED, json!("hello"))),
            "full" => {
                assert_eq!((&*patched, stored), (EXCEEDED, Value::Null));
                assert!(edited.unwrap_err().starts_with("1013 The quota"));
            }
            _ => assert_eq!((&*patched, stored), (VIOLATED, Value::Null)),
        }
    }
}

fn cross_couch_extras(region: &LocalRegion) {
    let put = |subject: &str, id: &str, document: Value| {
        couch_outcome(&user(region, subject).call(
            "PUT",
            &format!("/couch/revisions/{id}"),
            Some(&document),
        ))
    };
    let attach = |subject: &str, bytes: usize| {
        let path = format!("/couch/revisions/{subject}:photo-{bytes}/a");
        let media = [("Content-Type", "image/png")];
        couch_outcome(
            &user(region, subject).client().send("PUT", &path, &media, &vec![0; bytes]).unwrap(),
        )
    };
    assert_eq!(
        [attach("size", 80), attach("size", 100), attach("full", 1)],
        [ACCEPTED, VIOLATED, EXCEEDED]
    );

    let large = json!({"seq": "x".repeat(100)});
    for subject in ["update", "value"] {
        assert_eq!(put(subject, "_local/sync", large.clone()), ACCEPTED);
    }
    assert_eq!(put("size", "_local/sync", large.clone()), VIOLATED);
    assert_eq!(put("full", "_local/sync", large), EXCEEDED);

    // A deletion stores its body, also for a document that never existed.
    let tombstone = json!({"_deleted": true, "_rev": "1-a", "padding": "x".repeat(100)});
    assert_eq!(put("size", "size:new?new_edits=false", tombstone.clone()), VIOLATED);
    assert_eq!(put("full", "full:new?new_edits=false", tombstone), EXCEEDED);

    region.put("revisions", "full:small", json!({}));
    let rev = region.get("/couch/revisions/full:small")["_rev"].take();
    let deletion = |bytes| json!({"_deleted": true, "_rev": rev, "padding": "x".repeat(bytes)});
    let sibling = |hash: &str| {
        let ids = [hash, rev.as_str().unwrap().strip_prefix("1-").unwrap()];
        let history = json!({"start": 2, "ids": ids});
        json!({"_id": "full:small", "_rev": format!("2-{hash}"), "_revisions": history, "_deleted": true})
    };
    let twice = json!({"new_edits": false, "docs": [sibling("a"), sibling("b")]});
    user(region, "full").call("POST", "/couch/revisions/_bulk_docs", Some(&twice)).expect(507);
    assert_eq!(
        [2_048, 1_024].map(|it| put("full", "full:small", deletion(it))),
        [EXCEEDED, ACCEPTED]
    );

    let branch = |rev, org| json!({"_id": "value:branches", "_rev": rev, "org": org});
    let push =
        json!({"new_edits": false, "docs": [branch("1-a", "other"), branch("1-b", "value")]});
    let refused = user(region, "value").call("POST", "/couch/revisions/_bulk_docs", Some(&push));
    assert_eq!(crate::support::column(&refused.expect(201), "rev"), json!(["1-a"]));
    assert_eq!(region.value("revisions", "value:branches"), json!({"org": "value"}));
}

fn cross_counters_and_sets(region: &LocalRegion, strategy: &Value) {
    region.define_with("counters", "counter", strategy);
    region.define_with("sets", "set", strategy);
    region.define_with("flags", "flag", strategy);
    region.define("stock", "bounded_counter");
    let write = |subject: &str, method, table, body: &Value| {
        outcome(&user(region, subject).call(
            method,
            &item(table, &format!("{subject}:1")),
            Some(body),
        ))
    };
    for (table, method, creation, update) in [
        ("counters", "PATCH", json!({"increment": 1}), json!({"increment": 1})),
        ("sets", "PATCH", json!({"add": ["a"]}), json!({"add": ["b"]})),
        ("flags", "PUT", json!(true), json!({"disable": true})),
        ("stock", "PUT", json!({"floor": 0, "value": 9}), json!({"decrement": 1})),
    ] {
        let creations =
            ["create", "update", "value", "full"].map(|it| write(it, method, table, &creation));
        assert_eq!(creations, [ACCEPTED, VIOLATED, VIOLATED, EXCEEDED], "{table}");
        assert_eq!(write("create", "PATCH", table, &update), VIOLATED, "{table}");
    }
    let add = |element: &str| write("size", "PATCH", "sets", &json!({"add": [element.repeat(60)]}));
    assert_eq!([add("a"), add("b")], [ACCEPTED, VIOLATED]);
}

/// Repeats `write` until it is refused. Returns the number of writes that were accepted.
fn fill(mut write: impl FnMut(usize) -> bool) -> usize {
    (0..1_000).position(|number| !write(number)).unwrap()
}

#[test]
fn a_quota_counts_all_that_its_prefix_stores_and_opens_after_deletions() {
    let mut cluster = start_alone(&configure);
    let a = cluster.at("a");
    let client = user(a, "org");
    let text = "x".repeat(QUOTA_BYTES / 10);
    let put = |table: &str, number: usize, value: &Value| {
        outcome(&client.call("PUT", &item(table, &format!("org:{number}")), Some(value)))
            == ACCEPTED
    };
    let drop_table =
        |table: &str| drop(a.call("DELETE", &format!("/v1/tables/{table}"), None).expect(204));

    // Two tables share the quota, and another prefix has its own.
    a.define("counted-a", "register");
    a.define("counted-b", "document");
    let value = json!({"text": text});
    assert_eq!(fill(|number| put(["counted-a", "counted-b"][number % 2], number, &value)), 10);
    user(a, "free").put("counted-a", "free:1", 1);
    a.put("counted-a", "org:by-a-token", 1);
    client.call("DELETE", &item("counted-a", "org:0"), None).expect(204);
    assert_eq!(fill(|number| put("counted-a", 100 + number, &value)), 1);
    a.call("DELETE", &item("counted-a", "org:100"), None).expect(204);

    // The request that fills the quota gets its answer again.
    let body = value.to_string();
    let keyed = || {
        let target = item("counted-a", "org:keyed");
        client.client().send("PUT", &target, &[("Idempotency-Key", "k")], body.as_bytes()).unwrap()
    };
    eventually("the token's deletion is noticed", || keyed().status == 201);
    assert!(!put("counted-a", 0, &json!(1)) && keyed().status == 201);
    drop_table("counted-a");
    drop_table("counted-b");

    // Each item has 4 kB of JSON, and 1,000 entries in the index.
    a.define_as("counted", &json!({"type": "register", "indexes": {"n": {"fields": ["/n"]}}}));
    let indexed = json!({"n": (0..1_000).collect::<Vec<_>>()});
    eventually("the dropped tables no longer count", || put("counted", 0, &indexed));
    assert!((1..=3).contains(&fill(|number| put("counted", 1 + number, &indexed))));
    drop_table("counted");

    a.define("counted", "revisions");
    let attach = |number: usize| {
        let path = format!("/couch/counted/org:{number}/a");
        let bytes = format!("{number}{text}");
        client
            .client()
            .send("PUT", &path, &[("Content-Type", "text/plain")], bytes.as_bytes())
            .unwrap()
            .status
    };
    eventually("the dropped table no longer counts", || attach(999) == 201);
    assert_eq!(fill(|number| attach(number) == 201), 9);
    client.call("PUT", "/couch/counted/_local/sync", Some(&json!({}))).expect(201);
    drop_table("counted");

    // A short command can store much.
    let mut commands = redis(a, "org");
    let grow = |commands: &mut RespClient, number: usize| {
        !commands.ask(&format!("SELECT 1; SETRANGE org:{number} {} x", text.len())).contains("OOM")
    };
    eventually("the dropped table no longer counts", || grow(&mut commands, 999));
    assert_eq!(fill(|number| grow(&mut commands, number)), 9);

    cluster.at_mut("a").restart();
    let mut commands = redis(cluster.at("a"), "org");
    assert!(!grow(&mut commands, 0));
    assert_eq!(commands.ask("FLUSHDB"), "OK");
    assert!(grow(&mut commands, 0));

    // A key that has expired gives no credit to the write that replaces it.
    for number in 1..30 {
        eventually("the last key has expired", || {
            commands.ask(&format!("SET org:{number} {text} PX 1")) == "OK"
        });
    }
    eventually("all have expired", || commands.ask("EXISTS org:29") == "0");
    assert!(fill(|number| commands.ask(&format!("SET org:{} {text}", 1 + number)) == "OK") <= 9);
}
