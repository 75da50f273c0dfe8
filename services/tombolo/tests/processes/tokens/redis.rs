//! A token decides which databases, keys and channels a Redis client may use, and for how long.

use std::time::Duration;

use serde_json::json;

use super::{create, issue, revoke, start_alone};
use crate::redis::refusals::{AllCommands, assert_among, refused};
use crate::support::{RespClient, eventually, listen_as_sentinel, listen_for_redis};

#[test]
fn a_redis_client_has_the_rights_of_its_token_until_that_is_revoked() {
    let cluster = start_alone(&listen_for_redis);
    let a = cluster.at("a");
    let tables = ["redis-0", "redis-channels"];
    let token = issue(
        a,
        &json!({"name": "ann", "scopes": ["read", "write"], "tables": tables, "key_prefix": "ann:"}),
    );
    let reader = issue(a, &json!({"name": "reader", "scopes": ["read"]}));
    let [mut ann, mut other] = [a; 2].map(RespClient::to);
    for (line, prefix) in [
        ("GET ann:k", "NOAUTH"),
        ("SUBSCRIBE ann:c", "NOAUTH"),
        ("HELLO 3", "NOAUTH"),
        ("AUTH guess", "WRONGPASS"),
    ] {
        assert!(ann.ask(line).starts_with(prefix), "{line}");
    }
    assert_eq!(other.ask(&format!("AUTH {}; SET bob:k 1", create(a, "all"))), "OK; OK");
    assert!(ann.ask(&format!("HELLO 3 AUTH default {token}")).contains("proto 3"));
    assert_eq!(ann.ask("SET ann:k 1; KEYS *; KEYS b*; PUBLISH ann:c 1"), "OK; [ann:k]; []; 0");
    assert_eq!(other.ask("SELECT 2; SET ann:k 1; SELECT 0"), "OK; OK; OK");
    let info = ann.ask("INFO");
    assert!(
        info.contains("db0:keys=1,")
            && info.contains("used_memory:70")
            && !info.contains("db2:keys"),
        "{info}"
    );
    let script = "EVAL return(redis.call('GET','bob:k')) 0";
    for line in [
        "GET bob:k",
        "RENAME ann:k bob:k",
        script,
        "PUBLISH bob:c 1",
        "PSUBSCRIBE *",
        "SCRIPT FLUSH",
    ] {
        assert!(ann.ask(line).starts_with("NOPERM"), "{line}");
    }
    assert_eq!(
        ann.ask("FLUSHDB; SELECT 1; SET ann:k 1"),
        "OK; OK; NOPERM the token has no access to this table"
    );
    assert_eq!(
        other.ask(&format!("AUTH {reader}; KEYS *; DEL bob:k")),
        "OK; [bob:k]; NOPERM the token lacks the scope write"
    );

    let counted = ["missing", "invalid", "forbidden"].map(|reason| {
        a.metric(&format!("tombolo_access_refusals_total{{reason=\"{reason}\"}}")).to_string()
    });
    assert_eq!(counted, ["3", "1", "8"]);
    eventually("the log names the refusal", || a.log().contains("NOAUTH"));

    assert_eq!(ann.ask("SUBSCRIBE ann:c"), "[subscribe ann:c 1]");
    revoke(a, &token);
    ann.expect_end();
}

#[test]
fn the_patterns_of_sort_reach_only_granted_keys() {
    let cluster = start_alone(&listen_for_redis);
    let a = cluster.at("a");
    let grants = json!([
        {"scopes": ["read", "write"], "key_prefix": "ann:"},
        {"scopes": ["read"], "key_prefix": "public:"},
    ]);
    let token = issue(a, &json!({"name": "ann", "grants": grants}));
    let [mut ann, mut other] = [a; 2].map(RespClient::to);
    assert_eq!(
        other.ask(&format!(
            "AUTH {}; SET bob:1 7; HSET bob:h1 f 7; SET public:1 9",
            create(a, "all")
        )),
        "OK; OK; 1; OK"
    );
    assert_eq!(
        ann.ask(&format!("AUTH {token}; RPUSH ann:ids 1 2; RPUSH ann:names bob:1; SET ann:2 x")),
        "OK; 2; 1; OK"
    );
    assert_eq!(ann.ask("SORT ann:ids BY public:* GET # GET ann:*"), "[2 x 1 nil]");
    for line in [
        "SORT ann:ids BY bob:*",
        "SORT_RO ann:ids GET bob:*",
        "SORT_RO ann:ids GET bob:missing*",
        "SORT_RO ann:ids BY bob:h*->f",
        "SORT_RO ann:names BY nosort GET *",
        "SORT ann:ids GET bob:* STORE ann:copy",
        "SORT ann:ids STORE bob:copy",
        "SORT ann:ids STORE public:copy",
        "EVAL return(redis.pcall('SORT','ann:ids','GET','bob:*')) 0",
    ] {
        assert!(ann.ask(line).starts_with("NOPERM"), "{line}");
    }
    assert_eq!(other.ask("KEYS *copy"), "[]");
}

#[test]
fn a_confined_token_reaches_only_its_own_connections_and_shard_channels() {
    let cluster = start_alone(&listen_for_redis);
    let a = cluster.at("a");
    let scopes = ["read", "write"];
    let confined = issue(a, &json!({"name": "ann", "scopes": scopes, "key_prefix": "ann:"}));
    let wide = issue(a, &json!({"name": "bob", "scopes": scopes}));
    let [mut ann, mut second, mut bob] = [&confined, &confined, &wide].map(|token| {
        let mut client = RespClient::to(a);
        assert!(client.ask("SENTINEL MASTERS").starts_with("NOAUTH"));
        assert_eq!(client.ask(&format!("AUTH {token}")), "OK");
        client
    });
    assert_eq!(ann.ask("CLIENT LIST").lines().count(), 2);
    assert_eq!(bob.ask("CLIENT LIST").lines().count(), 3);
    assert_eq!(bob.ask("CLIENT KILL USER ann"), "0");
    assert_eq!(ann.ask("CLIENT KILL TYPE normal"), "1");
    second.expect_end();
    for line in ["SSUBSCRIBE c", "SPUBLISH c 1", "PUBSUB SHARDNUMSUB c", "CONFIG RESETSTAT"] {
        assert!(ann.ask(line).starts_with("NOPERM"), "{line}");
    }
    assert!(ann.ask("MULTI; SET ann:k 1; SCRIPT FLUSH; EXEC").contains("EXECABORT"));
    assert_eq!(ann.ask("SUBSCRIBE +switch-master"), "[subscribe +switch-master 1]");
    assert!(bob.ask("PUBLISH +switch-master elsewhere").starts_with("NOPERM"));
}

#[test]
fn a_token_for_one_database_hears_sentinel_but_cannot_speak_for_it() {
    let cluster = start_alone(&listen_as_sentinel);
    let a = cluster.at("a");
    let scopes = ["read", "write"];
    let shop = issue(a, &json!({"name": "shop", "scopes": scopes, "tables": ["redis-0"]}));
    let channels = [
        "+sentinel",
        "+slave",
        "-sdown",
        "+sdown",
        "-odown",
        "+odown",
        "+switch-master",
        "+reboot",
    ];
    for mut client in [RespClient::to(a), RespClient::at_sentinel(a)] {
        assert!(client.ask("SENTINEL MASTERS").starts_with("NOAUTH"));
        assert_eq!(client.ask(&format!("AUTH {shop}")), "OK");
        client.tell(&format!("SUBSCRIBE {}", channels.join(" ")));
        for (channel, count) in channels.into_iter().zip(1..) {
            assert_eq!(client.next_text(), format!("[subscribe {channel} {count}]"));
        }
    }
    let mut sentinel = RespClient::at_sentinel(a);
    assert_eq!(sentinel.ask(&format!("AUTH {shop}; PSUBSCRIBE *")), "OK; [psubscribe * 1]");

    let writer = issue(a, &json!({"name": "writer", "scopes": scopes}));
    let mut client = RespClient::to(a);
    assert_eq!(client.ask(&format!("AUTH {writer}")), "OK");
    for channel in ["+sentinel", "+reboot"] {
        assert!(client.ask(&format!("PUBLISH {channel} elsewhere")).starts_with("NOPERM"));
    }
}

#[test]
fn a_command_that_gets_noperm_has_written_nothing() {
    let cluster = start_alone(&listen_for_redis);
    let a = cluster.at("a");
    let token =
        issue(a, &json!({"name": "ann", "scopes": ["read", "write"], "tables": ["redis-0"]}));
    let [mut ann, mut other] = [a; 2].map(RespClient::to);
    let login = format!("AUTH {}; SET k 1; SELECT 1; SET k 1", create(a, "all"));
    assert_eq!(other.ask(&login), "OK; OK; OK; OK");
    assert_eq!(ann.ask(&format!("AUTH {token}")), "OK");
    for line in [
        "FLUSHALL",
        "EVAL redis.call('DEL','k')redis.call('PUBLISH','c',1) 0",
        "MULTI; DEL k; PUBLISH c 1; EXEC",
        "MULTI; DEL k; PUBSUB NUMSUB c; EXEC",
    ] {
        assert!(ann.ask(line).contains("NOPERM"), "{line}");
        assert_eq!(ann.ask("GET k"), "1", "{line}");
    }
}

#[test]
fn a_redis_client_without_a_token_gets_little_time_and_memory() {
    let cluster = start_alone(&|settings| {
        listen_for_redis(settings);
        settings.http.keep_alive = Duration::from_secs(3);
    });
    let [mut idle, mut greedy] = [cluster.at("a"); 2].map(RespClient::to);
    assert!(
        greedy
            .ask(&format!("AUTH {}", "x".repeat(600_000)))
            .starts_with("ERR the connection takes too much memory")
    );
    idle.expect_end();
}

#[test]
fn a_rate_limit_refuses_no_command_that_later_ones_depend_on() {
    let cluster = start_alone(&|settings| {
        listen_for_redis(settings);
        settings.security.token_requests_per_s_max = 1;
    });
    let a = cluster.at("a");
    let login = format!("AUTH {}; {}", a.credentials.token.as_ref().unwrap(), "PING; ".repeat(100));
    let replies = RespClient::to(a).ask(&(login + "SELECT 1; WATCH k; MULTI; EXEC"));
    assert!(replies.contains("TRYAGAIN") && replies.ends_with("; OK; OK; OK; []"), "{replies}");
}

#[test]
fn events_and_invalidations_name_only_granted_keys() {
    let cluster = start_alone(&listen_for_redis);
    let a = cluster.at("a");
    let token = issue(
        a,
        &json!({"name": "ann", "scopes": ["read", "write"], "tables": ["redis-0"], "key_prefix": "ann:"}),
    );
    let reader = issue(a, &json!({"name": "reader", "scopes": ["read"]}));
    let [mut ann, mut cache, mut other] = [a; 3].map(RespClient::to);
    let set = "CONFIG SET notify-keyspace-events";
    assert_eq!(
        other.ask(&format!("AUTH {reader}; {set} E$")),
        "OK; NOPERM the token lacks the scope write"
    );
    assert_eq!(
        ann.ask(&format!(
            "AUTH {token}; {set} E$; {set} Ex; CONFIG GET notify*; PSUBSCRIBE __key*"
        )),
        "OK; OK; OK; [notify-keyspace-events $xE]; [psubscribe __key* 1]"
    );
    assert!(
        cache
            .ask(&format!("HELLO 3 AUTH default {token}; CLIENT TRACKING ON BCAST"))
            .ends_with("OK")
    );

    other.set_up(&format!("AUTH {}; PUBLISH __keys secret", create(a, "all")));
    assert_eq!(
        other.ask("SELECT 1; SET ann:1 v; FLUSHDB; SELECT 0; MSET bob:0 v ann:0 v"),
        "OK; OK; OK; OK; OK"
    );
    assert_eq!(ann.next_text(), "[pmessage __key* __keyevent@0__:set ann:0]");
    assert_eq!(cache.next_text(), "[invalidate [ann:0]]");
    assert_eq!(cache.ask(&format!("AUTH {reader}")), "OK");
    assert_eq!(cache.next_text(), "[invalidate nil]");
}

#[test]
fn every_command_that_a_token_forbids_gets_one_error() {
    let cluster = start_alone(&listen_for_redis);
    let a = cluster.at("a");
    let mut all = RespClient::to(a);
    assert_eq!(all.ask(&format!("AUTH {}", create(a, "all"))), "OK");
    let requests = AllCommands::of(&mut all).with("1");
    assert_eq!(refused(a.redis(), "PING", &requests, "NOAUTH").len(), requests.len() - 4);

    let both = ["read", "write"];
    for (grant, cause, expected) in [
        (json!({"name": "reader", "scopes": ["read"]}), "NOPERM", "del mset publish"),
        (
            json!({"name": "prefix", "scopes": both, "key_prefix": "app:"}),
            "NOPERM",
            "mget subscribe psubscribe ssubscribe",
        ),
        (json!({"name": "table", "scopes": both, "tables": ["other"]}), "NOPERM", "mget subscribe"),
    ] {
        let setup = format!("AUTH {}", issue(a, &grant));
        assert_among(&refused(a.redis(), &setup, &requests, cause), expected);
    }
    assert_eq!(all.ask("DBSIZE"), "0");

    let token = issue(a, &json!({"name": "app", "scopes": both, "key_prefix": "app:"}));
    let mixed = ["subscribe app:a other:b other:c", "psubscribe app:* other:*"].map(str::to_owned);
    assert_eq!(refused(a.redis(), &format!("AUTH {token}"), &mixed, "NOPERM").len(), 2);
    let replies = RespClient::to(a).ask(&format!("HELLO 2 AUTH default {token} SETNAME é; PING"));
    assert!(replies.starts_with("ERR Client names") && replies.ends_with("required."), "{replies}");

    let slow = issue(a, &json!({"name": "slow", "scopes": ["read"], "requests_per_s_max": 1}));
    assert!(
        !refused(a.redis(), &format!("AUTH {slow}; PING; PING"), &requests, "TRYAGAIN").is_empty()
    );
}
