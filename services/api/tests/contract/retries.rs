//! These tests repeat an idempotent request with other parameters or another spelling of its path.

use tombolo_datatypes::Operation;
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::{ItemCommand, WriteCommand};
use tombolo_replication::{ItemKey, Key};

use crate::support::{Reply, Running, refused};

const ITEM: &str = "/v1/tables/cnt/items/page";
const ADD_1: &str = r#"{"increment":1}"#;
const IDEMPOTENT: &str = "Content-Type: application/json\r\nIdempotency-Key: order-17\r\n";

async fn add(running: &Running, target: &str) -> Reply {
    running.call("PATCH", target, IDEMPOTENT, ADD_1).await
}

async fn value(running: &Running) -> i64 {
    running.get(ITEM).await.json()["value"].as_i64().unwrap()
}

/// Starts `us-east` without its peer, with the counter table `cnt`.
async fn partitioned() -> Running {
    let running = Running::start_partitioned_with_short_timeout().await;
    running.define_pending("cnt", r#"{"type":"counter"}"#).await;
    running
}

#[actix_rt::test]
async fn neither_parameters_nor_spelling_make_a_request_another_one() {
    let running = Running::with_tables().await;
    let first = add(&running, &format!("{ITEM}?w=1&timeout_ms=200")).await;
    let token = first.header("tombolo-session").unwrap();
    for target in [
        ITEM,
        &format!("{ITEM}?w=1&timeout_ms=2000"),
        &format!("{ITEM}?consistency=eventual&wait_ms=5"),
        &format!("{ITEM}?session={token}"),
        "/v1/tables/cnt/items/p%61ge",
        "/v1/tables/%63nt/item?key=page&w=1",
    ] {
        let again = add(&running, target).await;
        assert_eq!((again.status, &again.body), (200, &first.body), "{target}");
    }
    let with_token = format!("{IDEMPOTENT}Tombolo-Session: {token}\r\n");
    assert_eq!(running.call("PATCH", ITEM, &with_token, ADD_1).await.body, first.body);
    assert_eq!(value(&running).await, 1);

    let other =
        running.call("PATCH", &format!("{ITEM}?w=1"), IDEMPOTENT, r#"{"increment":2}"#).await;
    assert_eq!(other.refusal(), refused(422, "idempotency_key_reused"));
    assert_eq!(add(&running, "/v1/tables/cnt/items/page%2F2?w=1").await.json()["value"], 1);
    assert_eq!(add(&running, "/v1/tables/cnt/item?key=page/2").await.json()["value"], 1);
    running.stop().await;
}

#[actix_rt::test]
async fn deletions_tables_and_conflicts_are_recognized_as_well() {
    let running = Running::with_tables().await;
    let twice = async |method: &str, path: &str, body: &str| {
        let first = running.call(method, path, IDEMPOTENT, body).await;
        let again =
            running.call(method, &format!("{path}?w=1&timeout_ms=9"), IDEMPOTENT, body).await;
        assert_eq!((again.status, &again.body), (first.status, &first.body), "{method} {path}");
        first.status
    };
    assert_eq!(twice("PUT", "/v1/tables/reg/items/k", "1").await, 201);
    assert_eq!(twice("DELETE", "/v1/tables/reg/items/k", "").await, 204);
    assert_eq!(
        twice("PUT", "/v1/tables/best", r#"{"type":"register","resolver":"max"}"#).await,
        201
    );
    running.put("/v1/tables/best/items/k", "2").await.assert_success();
    running.put("/v1/tables/best/items/k", "1").await.assert_success();
    let conflicts = running.get("/v1/conflicts").await.json();
    let id = conflicts["conflicts"][0]["id"].as_str().unwrap();
    assert_eq!(twice("POST", &format!("/v1/conflicts/{id}/dismiss"), "").await, 200);
    assert_eq!(twice("DELETE", "/v1/tables/best", "").await, 204);
    running.stop().await;
}

#[actix_rt::test]
async fn a_repetition_waits_for_as_many_regions_as_it_asks_for() {
    let running = partitioned().await;
    assert_eq!(add(&running, ITEM).await.status, 200);
    let unmet = add(&running, &format!("{ITEM}?w=2&timeout_ms=1")).await;
    assert_eq!(unmet.refusal(), refused(504, "write_concern_unmet"));
    assert_eq!(unmet.problem()["outcome"], "applied_locally");
    assert_eq!(add(&running, &format!("{ITEM}?w=1")).await.json()["value"], 1);
    assert_eq!(value(&running).await, 1);
    running.stop().await;
}

#[actix_rt::test]
async fn a_duplicate_in_flight_is_done_once_whatever_its_timeout() {
    let running = partitioned().await;
    let [short, long] = [50, 60].map(|ms| format!("{ITEM}?w=2&timeout_ms={ms}"));
    let both = tokio::join!(add(&running, &long), add(&running, &short));
    assert_eq!([both.0, both.1].map(|reply| reply.status), [504, 504]);
    assert_eq!(value(&running).await, 1);
    running.stop().await;
}

/// Earlier releases identified a request by its target as sent. Their records are still in the log.
#[actix_rt::test]
async fn a_request_that_an_earlier_release_recorded_with_its_query_is_found() {
    let running = Running::with_tables().await;
    let target = format!("{ITEM}?w=1&timeout_ms=200");
    let request = IdempotentRequest {
        key: IdempotencyKeyHash(hash(&["PATCH", &target, "order-17"])),
        hash: RequestHash(hash(&["\0", "", "", ADD_1])),
    };
    let table = running.region().data().view().catalog().by_name("cnt").unwrap().id;
    let item = ItemKey { table, key: Key::new("page").unwrap() };
    let command = ItemCommand::new(item, Operation::Increment(1));
    running
        .region()
        .data()
        .submit(WriteCommand { request: Some(request.into()), ..WriteCommand::from(command) })
        .await
        .unwrap();

    assert_eq!(add(&running, &target).await.json()["value"], 1);
    let other = running.call("PATCH", &target, IDEMPOTENT, r#"{"increment":2}"#).await;
    assert_eq!(other.refusal(), refused(422, "idempotency_key_reused"));
    assert_eq!(value(&running).await, 1);
    running.stop().await;
}

/// Hashes as earlier releases did. It is a copy, so that it does not follow changes to the code.
fn hash(parts: &[&str]) -> [u8; 16] {
    let with_lengths = parts
        .iter()
        .flat_map(|part| (part.len() as u64).to_be_bytes().into_iter().chain(part.bytes()));
    let bytes: Vec<_> = with_lengths.collect();
    blake3::hash(&bytes).as_bytes()[..16].try_into().unwrap()
}

#[actix_rt::test]
async fn the_life_of_a_key_is_checked_and_may_differ_in_a_repetition() {
    let running =
        Running::start_with(|it| it.requests.idempotency_ttl = core::time::Duration::from_hours(1))
            .await;
    running.define("cnt", r#"{"type":"counter"}"#).await;
    let with_life = |life: &str| format!("{IDEMPOTENT}Idempotency-TTL: {life}\r\n");
    for life in ["0", "-1", "+1", "1.5", "x", "", "3601", "99999999999", "1\r\nIdempotency-TTL: 1"]
    {
        let keyless = format!("Content-Type: application/json\r\nIdempotency-TTL: {life}\r\n");
        for headers in [with_life(life), keyless] {
            let reply = running.call("PATCH", ITEM, &headers, ADD_1).await;
            assert_eq!(reply.refusal(), refused(400, "bad_header"), "{headers}");
        }
    }
    let first = running.call("PATCH", ITEM, &with_life("3600"), ADD_1).await;
    for headers in [IDEMPOTENT, &with_life("5")] {
        assert_eq!(running.call("PATCH", ITEM, headers, ADD_1).await.body, first.body);
    }
    assert_eq!(value(&running).await, 1);
    running.stop().await;
}

#[actix_rt::test]
async fn an_idle_region_forgets_a_key_after_its_life() {
    let ttl = core::time::Duration::from_secs(1);
    let running = Running::start_with(|it| it.requests.idempotency_ttl = ttl).await;
    running.define("cnt", r#"{"type":"counter"}"#).await;
    let began = std::time::Instant::now();
    let repeating = async {
        while add(&running, ITEM).await.json()["value"] == 1 {
            tokio::time::sleep(ttl / 10).await;
        }
    };
    let waited = tokio::time::timeout(core::time::Duration::from_mins(1), repeating).await;
    assert!(waited.is_ok(), "the key is never forgotten");
    assert!(began.elapsed() >= ttl);
    running.stop().await;
}
