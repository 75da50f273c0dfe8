//! A short transaction can name large items that exceed the bound together. It is refused, and a smaller one succeeds.

use serde_json::{Value, json};

use super::{BOUND_BYTES, leave_out_defaults, send};
use crate::support::{LocalCluster, LocalRegion, RespClient, item, listen_for_redis};

const ITEMS: usize = 48;
/// So many items exceed the cache, but not the limit of a transaction.
const FEW_ITEMS: usize = 8;
/// The elements of an item of about 5 MiB.
const ELEMENTS: usize = 500;
const ELEMENT_BYTES: usize = 10_000;
const REFUSAL: &str = "items of this request take more than 100663296 bytes of memory together";

fn bounded_region() -> LocalCluster {
    let mut cluster = LocalCluster::unstarted_alone(&|settings| {
        settings.region.memory_bytes_max = BOUND_BYTES;
        listen_for_redis(settings);
    });
    let region = cluster.at_mut("a");
    leave_out_defaults(region);
    region.start_and_catch_up();
    cluster
}

fn elements() -> Vec<String> {
    (0..ELEMENTS).map(|nth| format!("{nth:x<ELEMENT_BYTES$}")).collect()
}

fn assert_within_bound(region: &LocalRegion) {
    let peak_bytes = region.process().peak_bytes().unwrap();
    assert!(peak_bytes <= BOUND_BYTES as u64, "{} MiB", peak_bytes >> 20);
}

#[test]
fn a_transaction_on_more_items_than_fit_is_refused_and_a_batch_is_not() {
    let cluster = bounded_region();
    let region = cluster.at("a");
    region.define("sets", "set");
    let mut client = region.client();
    let zero = |key: usize| json!({"table": "sets", "key": key.to_string(), "patch": {"add": [0]}});
    let keyed = json!({"writes": (0..ITEMS / 2).map(zero).collect::<Value>()}).to_string();
    let send_keyed = || {
        let headers = [("Idempotency-Key", "early")];
        region
            .client()
            .send("POST", "/v1/transactions", &headers, keyed.as_bytes())
            .unwrap()
            .expect(200)
    };
    let first_answer = send_keyed();
    let mut add = |call: &str, keys: core::ops::Range<usize>, elements: &[String]| {
        let write = |key: usize| json!({"table": "sets", "key": key.to_string(), "patch": {"add": elements}});
        let body = json!({"writes": keys.map(write).collect::<Value>()});
        send(&mut client, "POST", &format!("/v1/{call}"), &body.to_string())
    };
    for key in 0..ITEMS {
        for part in elements().chunks(100) {
            add("batch", key..key + 1, part).expect(200);
        }
    }

    let refused = add("transactions", 0..ITEMS, &["refused".into()]);
    assert!(refused.text().contains(REFUSAL), "{refused:?}");
    assert_eq!(refused.expect(413)["code"], "value_too_large");
    add("transactions", 0..FEW_ITEMS, &["few".into()]).expect(200);
    add("batch", 0..ITEMS, &["batch".into()]).expect(200);

    for (key, added) in [(0, 3), (ITEMS - 1, 1)] {
        let set = send(&mut client, "GET", &item("sets", &key.to_string()), "").expect(200);
        assert_eq!(set["value"].as_array().unwrap().len(), ELEMENTS + added);
    }
    assert_within_bound(region);
    assert_eq!(
        send_keyed(),
        first_answer,
        "a retry must learn its outcome, however its items have grown"
    );
}

#[test]
fn a_redis_unit_that_writes_more_keys_than_fit_is_refused_and_later_commands_run() {
    let cluster = bounded_region();
    let region = cluster.at("a");
    let mut redis = RespClient::to(region);
    let elements = elements().join(" ");
    for key in 0..ITEMS {
        assert_eq!(redis.ask(&format!("RPUSH {key} {elements}")), ELEMENTS.to_string());
    }
    let multi = |keys: usize, command: &str| {
        let commands: Vec<_> =
            (0..keys).map(|key| command.replace('#', &key.to_string())).collect();
        format!("MULTI; {}; EXEC", commands.join("; "))
    };

    let script = format!("EVAL for\tkey=1,{ITEMS}\tdo\tredis.call('RPUSH',key-1,'x')\tend 0");
    for unit in [multi(ITEMS, "RPUSH # x"), multi(ITEMS, "DEL #"), script, multi(1, "FLUSHDB")] {
        let replies = redis.ask(&format!("{unit}; LLEN 0"));
        assert!(replies.contains(REFUSAL) && replies.ends_with("; 500"), "{unit}: {replies}");
    }
    let lengths = |keys: usize, length: &str| format!("[{}]", vec![length; keys].join(" "));
    assert!(redis.ask(&multi(ITEMS, "LLEN #")).ends_with(&lengths(ITEMS, "500")));
    assert!(redis.ask(&multi(FEW_ITEMS, "RPUSH # x")).ends_with(&lengths(FEW_ITEMS, "501")));
    let keys: Vec<_> = (0..ITEMS).map(|key| key.to_string()).collect();
    assert_eq!(redis.ask(&format!("DEL {}", keys.join(" "))), ITEMS.to_string());
    assert_within_bound(region);
}
