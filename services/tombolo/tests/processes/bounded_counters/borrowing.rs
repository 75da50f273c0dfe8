//! A region that lacks share borrows it, or says why it cannot.

use serde_json::{Value, json};

use super::{
    BORROW_ROUNDS, assert_sold_out, cluster_with_table, cluster_with_tea, everywhere, refusal,
    sell_out, shares, stock, take,
};
use crate::strategies::{isolate, reconnect};
use crate::support::{HttpReply, LocalCluster, LocalRegion, item};

#[test]
fn one_decrement_borrows_the_shares_of_all_regions() {
    let cluster = cluster_with_tea(90);
    let b = cluster.at("b");
    let refused = take(b, "tea", 91);
    assert_eq!((refusal(&refused), &refused.body["retryable"]), ("below_floor", &json!(false)));
    assert_eq!(take(b, "tea", 90).expect(200)["value"], 0);
    assert!(b.metric(BORROW_ROUNDS) >= 1.0);
    assert_sold_out(&cluster, "tea");
}

#[test]
fn a_region_asks_its_peers_before_it_says_below_floor() {
    let cluster = cluster_with_tea(90);
    let [a, _, c] = cluster.all();
    isolate(&cluster, "c");
    c.increment("stock", "tea", 100);
    assert_eq!(refusal(&take(a, "tea?timeout_ms=500", 150)), "allowance_exhausted");
    reconnect(&cluster, "c");
    assert_eq!(take(a, "tea?timeout_ms=8000", 150).expect(200)["value"], 40);
}

#[test]
fn allowance_exhausted_says_how_much_is_where_and_its_key_can_be_repeated() {
    let cluster = cluster_with_tea(90);
    let a = cluster.at("a");
    isolate(&cluster, "c");
    let [.., away] = shares(a, "tea");
    let order = |query: &str| {
        let path = item("stock", "tea") + query;
        let key = [("Idempotency-Key", "order-1")];
        a.client().send("PATCH", &path, &key, br#"{"decrement":90}"#).unwrap()
    };
    let refused = order("?timeout_ms=500");
    assert_eq!(refusal(&refused), "allowance_exhausted");
    let HttpReply { body, .. } = &refused;
    assert_eq!((&body["retryable"], &body["regions"]), (&json!(true), &json!(["c"])));
    let listed = body["shares"].as_object().unwrap().values().map(|it| it.as_i64().unwrap());
    assert_eq!((listed.sum::<i64>(), &body["shares"]["c"]), (90, &json!(away)), "{body}");

    assert!(a.metric("tombolo_allowances_exhausted_total") >= 1.0);

    let writes = json!({"writes": [{"table": "stock", "key": "tea", "patch": {"decrement": 90}}]});
    let post = |path: &str| a.call("POST", &format!("/v1/{path}?timeout_ms=500"), Some(&writes));
    for entry in [&post("transactions").expect(409), &post("batch").expect(200)["results"][0]] {
        let seen = (&entry["code"], &entry["shares"]["c"]);
        assert_eq!(seen, (&json!("allowance_exhausted"), &json!(away)), "{entry}");
    }

    reconnect(&cluster, "c");
    let first = order("?timeout_ms=8000").expect(200);
    assert_eq!(order("").expect(200), first);
    assert_sold_out(&cluster, "tea");
}

#[test]
fn a_call_without_time_to_borrow_blames_no_reachable_region() {
    let cluster = cluster_with_tea(90);
    let refused = take(cluster.at("b"), "tea?timeout_ms=0", 90);
    assert_eq!((refusal(&refused), &refused.body["regions"]), ("allowance_exhausted", &json!([])));
}

#[test]
fn a_repetition_that_borrows_in_vain_gets_the_answer_of_the_attempt_that_took_the_last_units() {
    let cluster = cluster_with_tea(90);
    let path = item("stock", "tea?timeout_ms=8000");
    let key = [("Idempotency-Key", "order-1")];
    let answers = everywhere(&cluster, |region| {
        region.client().send("PATCH", &path, &key, br#"{"decrement":90}"#).unwrap().expect(200)
    });
    assert!(answers.iter().all(|it| *it == answers[0]), "{answers:?}");
    assert_sold_out(&cluster, "tea");
}

#[test]
fn one_of_several_regions_that_each_want_more_than_half_gets_it() {
    let cluster = cluster_with_table();
    for key in ["tea", "mug", "pot"] {
        stock(&cluster, key, 100);
        let target = format!("{key}?timeout_ms=8000");
        let mut replies = everywhere(&cluster, |region| take(region, &target, 60));
        replies.sort_by_key(|reply| reply.status);
        let [sold, others @ ..] = &replies;
        assert_eq!(sold.status, 200, "{}", sold.text());
        assert_eq!(others.each_ref().map(refusal), ["below_floor"; 2]);
        cluster.converge();
        assert_eq!(cluster.at("c").value("stock", key), 40);
    }
}

/// Takes two units of tea and one pot, and writes the order.
fn check_out(region: &LocalRegion, order: &str) -> HttpReply {
    let writes = json!({"writes": [
        {"table": "orders", "key": order, "put": "tea and a pot", "if_none_match": "*"},
        {"table": "stock", "key": "tea", "patch": {"decrement": 2}},
        {"table": "stock", "key": "pot", "patch": {"decrement": 1}},
    ]});
    region.call("POST", "/v1/transactions?timeout_ms=8000", Some(&writes))
}

#[test]
fn a_checkout_takes_the_stock_and_writes_the_order_or_does_neither() {
    let cluster = cluster_with_tea(30);
    stock(&cluster, "pot", 10);
    cluster.at("a").define("orders", "register");
    let placed = everywhere(&cluster, |region| {
        // The regions ask for 3, 6 and 9 pots, so some must borrow.
        let buyers = 3 * (1 + region.name.as_bytes()[0] - b'a');
        let replies = (0..buyers).map(|nth| check_out(region, &format!("{}{nth}", region.name)));
        let refused = |reply: &HttpReply| {
            (refusal(reply), &reply.body["index"]) == ("below_floor", &json!(2))
        };
        replies
            .inspect(|it| assert!(it.status == 200 || refused(it), "{}", it.text()))
            .filter(|reply| reply.status == 200)
            .count()
    });
    assert_eq!(placed.iter().sum::<usize>(), 10);
    assert_sold_out(&cluster, "pot");
    for region in cluster.all() {
        let orders = region.get("/v1/tables/orders/items");
        assert_eq!(orders["items"].as_array().unwrap().len(), 10);
        assert_eq!(region.value("stock", "tea"), 10);
    }
}

#[test]
fn each_entry_of_a_batch_borrows_for_itself() {
    let cluster = cluster_with_tea(90);
    let entry = |amount| json!({"table": "stock", "key": "tea", "patch": {"decrement": amount}});
    let writes = json!({"writes": ([50, 50, 40].map(entry))}).to_string();
    for _ in 0..2 {
        let key = [("Idempotency-Key", "load-1")];
        let reply = cluster.at("b").client().send("POST", "/v1/batch", &key, writes.as_bytes());
        let results = reply.unwrap().expect(200)["results"].take();
        let statuses = results.as_array().unwrap().iter().map(|it| it["status"].clone());
        assert_eq!(statuses.collect::<Value>(), json!([200, 409, 200]), "{results}");
    }
    assert_sold_out(&cluster, "tea");
}

#[test]
fn a_batch_asks_the_peers_once_about_a_sold_out_counter() {
    let cluster = cluster_with_tea(0);
    let entry = json!({"table": "stock", "key": "tea", "patch": {"decrement": 1}});
    let writes = json!({"writes": vec![entry; 50]});
    let results =
        cluster.at("b").call("POST", "/v1/batch", Some(&writes)).expect(200)["results"].take();
    assert!(results.as_array().unwrap().iter().all(|it| it["code"] == "below_floor"), "{results}");
    assert!(cluster.at("b").metric(BORROW_ROUNDS) < 50.0);
}

#[test]
fn a_quorum_table_sells_its_stock_once() {
    let cluster = LocalCluster::start();
    let definition = json!({"type": "bounded_counter", "strategy": {"mode": "quorum"}});
    cluster.at("a").define_as("stock", &definition);
    stock(&cluster, "tea", 30);
    let sold = take(cluster.at("b"), "tea", 20);
    assert!(sold.header("tombolo-acks").unwrap().contains(','), "{sold:?}");
    assert_eq!(everywhere(&cluster, |region| sell_out(region, "tea")).iter().sum::<i64>(), 10);
    assert_sold_out(&cluster, "tea");
}
