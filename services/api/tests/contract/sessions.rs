//! Every response carries a session token, and no response falls behind the token that was sent.

use std::time::Duration;

use tombolo_causality::{Dot, Incarnation, Partition, RegionId, ReplicaId, Session, VersionVector};
use tombolo_protocol::{SessionKey, decode_session, encode_session, encode_version};

use crate::space;
use crate::support::{Reply, Running, call, refused};

const ITEM: &str = "/v1/tables/reg/items/k";

fn key() -> SessionKey {
    SessionKey::derive(&space::cluster_id(), "")
}

/// Returns the changes that the token of `reply` names, without their start ids.
fn session(reply: &Reply) -> Session {
    let token = reply.header("tombolo-session").unwrap();
    let session = decode_session(&key(), token.as_bytes()).unwrap();
    Session::from_parts(session.written().clone(), session.read().clone())
}

/// Returns the first write of an unknown incarnation of `region`.
fn unseen(region: &str) -> Dot {
    Dot::new(ReplicaId::new(RegionId::new(region).unwrap(), Incarnation(7)), 1)
}

fn token_with_write(dot: Dot) -> String {
    let mut session = Session::new();
    session.record_write(dot);
    encode_session(&key(), &session, VersionVector::new).unwrap().text
}

/// Returns a token with another region's write that has not arrived here.
pub(crate) fn ahead() -> String {
    token_with_write(unseen("eu-west"))
}

#[actix_rt::test]
async fn a_token_records_writes_and_reads() {
    let running = Running::with_tables().await;
    let put = running.put(ITEM, "1").await;
    let own = |seq| {
        let region = session(&put).written().iter().next().unwrap().0;
        [(region, seq)].into_iter().collect::<VersionVector>()
    };
    assert_eq!(session(&put), Session::from_parts(own(1), own(1)));
    assert_eq!(
        session(&running.get(ITEM).await),
        Session::from_parts(VersionVector::new(), own(1))
    );
    running.put("/v1/tables/reg/items/other", "2").await.assert_success();
    assert_eq!(session(&running.delete(ITEM).await), Session::from_parts(own(3), own(3)));

    // A 404 records the deletion in the session too.
    for gone in [running.get(ITEM).await, running.delete(ITEM).await] {
        assert_eq!(gone.refusal(), refused(404, "no_such_item"));
        assert_eq!(session(&gone), Session::from_parts(VersionVector::new(), own(3)));
    }
    let digests = call(running.admin, "GET", "/v1/digests", "", "").await;
    // A digest also covers the recorded protocol and the two definitions.
    let mut all = own(3);
    let replica = all.iter().next().unwrap().0;
    all.raise(ReplicaId { partition: Partition::AGREED, ..replica }, 3);
    assert_eq!(session(&digests), Session::from_parts(VersionVector::new(), all));
    running.stop().await;
}

#[actix_rt::test]
async fn a_token_goes_on_from_answer_to_answer() {
    let running = Running::with_tables().await;
    let first = running.put(ITEM, "1").await;
    let token = first.header("tombolo-session").unwrap();
    let header = format!("Tombolo-Session: {token}\r\n");
    for path in ["/livez", "/v1/tables", "/v1/nothing", "/v1/tables/reg/items/never"] {
        let reply = running.call("GET", path, &header, "").await;
        assert_eq!(reply.header("tombolo-session"), Some(token), "{path}");
        let reply = running.get(&format!("{path}?session={token}")).await;
        assert_eq!(reply.header("tombolo-session"), Some(token), "{path}");
    }
    let second = running.call("PUT", ITEM, &header, "2").await;
    assert_eq!(second.status, 200);
    assert!(session(&second).written().strictly_descends(session(&first).written()));
    assert_eq!(running.call("GET", ITEM, &header, "").await.json()["value"], 2);
    assert!(session(&running.get("/livez").await).is_empty());
    running.stop().await;
}

#[actix_rt::test]
async fn a_token_that_was_not_issued_here_is_refused() {
    let running = Running::with_tables().await;
    let token = running.put(ITEM, "1").await.header("tombolo-session").unwrap().to_owned();
    let other =
        encode_session(&SessionKey::derive("other", ""), &Session::new(), VersionVector::new);
    let long = "A".repeat(3_000);
    for bad in ["x", "", &token[1..], &token.to_lowercase(), &other.unwrap().text, &long] {
        for method in ["GET", "PUT", "DELETE"] {
            let header = format!("Tombolo-Session: {bad}\r\n");
            let reply = running.call(method, ITEM, &header, "2").await;
            assert_eq!(reply.refusal(), refused(400, "bad_session_token"), "{method} {bad}");
            assert!(session(&reply).is_empty());
        }
        let reply = running.get(&format!("{ITEM}?session={bad}")).await;
        assert_eq!(reply.refusal(), refused(400, "bad_session_token"), "{bad}");
    }
    assert_eq!(running.get(ITEM).await.json()["value"], 1);
    running.stop().await;
}

#[actix_rt::test]
async fn a_token_cannot_be_forged_without_the_secret() {
    let running = Running::start_with(|settings| {
        settings.cluster.session_secret = "sand".parse().unwrap();
    })
    .await;
    let own = running.get("/livez").await.header("tombolo-session").unwrap().to_owned();
    let header = format!("Tombolo-Session: {own}\r\n");
    assert_eq!(running.call("GET", "/livez", &header, "").await.status, 200);
    let header = format!("Tombolo-Session: {}\r\n", ahead());
    let forged = running.call("GET", "/livez", &header, "").await;
    assert_eq!(forged.refusal(), refused(400, "bad_session_token"));
    let nowhere = running.call("GET", "/v1/nowhere", &header, "").await;
    assert_eq!(nowhere.refusal(), refused(404, "no_such_route"));
    let method = running.call("TRACE", "/livez", &header, "").await;
    assert_eq!(method.refusal(), refused(405, "method_not_allowed"));
    running.stop().await;
}

#[actix_rt::test]
async fn a_region_behind_the_session_refuses_reads_and_writes() {
    let running = Running::with_tables().await;
    running.put(ITEM, "1").await.assert_success();
    let header = format!("Tombolo-Session: {}\r\n", ahead());
    let call = async |method: &str, query: &str| {
        running.call(method, &format!("{ITEM}?wait_ms=20&{query}"), &header, "2").await
    };
    for (method, query) in [
        ("GET", ""),
        ("GET", "consistency=session"),
        ("GET", "consistency=read_your_writes"),
        ("PUT", ""),
        ("PUT", "consistency=session&w=1"),
        ("DELETE", ""),
    ] {
        let reply = call(method, query).await;
        assert_eq!(reply.refusal(), refused(503, "stale_replica"), "{method} {query}");
        assert!(reply.header("retry-after").is_some(), "{reply:?}");
        let problem = reply.problem();
        let retryable = &problem["retryable"];
        let outcome = &problem["outcome"];
        assert_eq!((retryable, outcome), (&true.into(), &"not_applied".into()));
        assert_eq!(reply.header("tombolo-session"), Some(&*ahead()));
    }
    for query in ["consistency=eventual", "consistency=monotonic_reads"] {
        assert_eq!(call("GET", query).await.json()["value"], 1, "{query}");
    }
    // The session is checked before the table, whose definition may not have arrived.
    let unknown = "/v1/tables/nothing/items/k?wait_ms=20";
    let reply = running.call("GET", unknown, &header, "").await;
    assert_eq!(reply.refusal(), refused(503, "stale_replica"));
    assert_eq!(call("PUT", "consistency=eventual").await.status, 200);
    running.stop().await;
}

#[actix_rt::test]
async fn a_session_covers_table_changes() {
    let running = Running::with_tables().await;
    for path in ["/v1/tables", "/v1/tables/reg"] {
        let ahead = format!("{path}?wait_ms=20&session={}", ahead());
        assert_eq!(running.get(&ahead).await.refusal(), refused(503, "stale_replica"), "{path}");
        assert_eq!(running.get(&format!("{ahead}&consistency=eventual")).await.status, 200);
    }
    let defined = running.put("/v1/tables/new", r#"{"type":"register"}"#).await;
    let dropped = running.delete("/v1/tables/new?w=1").await;
    let written = [defined, dropped].map(|reply| session(&reply).written().clone());
    assert!(!written[0].is_empty() && written[1].strictly_descends(&written[0]), "{written:?}");
    running.stop().await;
}

#[actix_rt::test]
async fn writes_lost_with_an_incarnation_are_reported_once() {
    let running = Running::with_tables().await;
    running.put(ITEM, "1").await.assert_success();
    let lost = unseen("us-east");
    let header = format!("Tombolo-Session: {}\r\n", token_with_write(lost));
    for method in ["GET", "PUT"] {
        let reply = running.call(method, &format!("{ITEM}?wait_ms=20"), &header, "1").await;
        assert_eq!((reply.status, reply.header("tombolo-session-lost")), (200, Some("1")));
        let next = format!("Tombolo-Session: {}\r\n", reply.header("tombolo-session").unwrap());
        let reply = running.call(method, ITEM, &next, "1").await;
        assert_eq!((reply.status, reply.header("tombolo-session-lost")), (200, None));
    }
    // The item can never have a version with the lost write.
    let version = encode_version(&[(lost.replica, lost.seq)].into_iter().collect()).unwrap();
    let header = format!("If-Match: \"{version}\"\r\n");
    let reply = running.call("PUT", &format!("{ITEM}?wait_ms=20"), &header, "2").await;
    assert_eq!(reply.refusal(), refused(412, "version_mismatch"));
    assert_eq!(reply.header("tombolo-session-lost"), None);
    running.stop().await;
}

#[actix_rt::test]
async fn waiting_requests_are_bounded() {
    let running = Running::start_with(|settings| {
        settings.http.waiting_requests_max = 1;
        settings.http.wait_max = Duration::from_millis(1_500);
    })
    .await;
    running.define("reg", r#"{"type":"register"}"#).await;
    let path = format!("{ITEM}?wait_ms=60000&session={}", ahead());
    // The one that waits is cut short by the setting, the others are refused at once.
    let asked = (0..3).map(|_| {
        let api = running.api;
        let path = path.clone();
        actix_rt::spawn(async move { call(api, "GET", &path, "", "").await.refusal() })
    });
    let mut answered = Vec::new();
    for asked in asked.collect::<Vec<_>>() {
        answered.push(asked.await.unwrap());
    }
    answered.sort();
    let (stale, overloaded) = (refused(503, "stale_replica"), refused(503, "overloaded"));
    assert_eq!(answered, [overloaded.clone(), overloaded, stale]);
    running.stop().await;
}

#[actix_rt::test]
async fn a_write_that_too_few_regions_hold_stays_and_says_so() {
    let running = Running::start_partitioned_with_short_timeout().await;
    running.define_pending("reg", r#"{"type":"register"}"#).await;
    let unmet = running.put(&format!("{ITEM}?w=2&timeout_ms=20"), "1").await;
    assert_eq!(unmet.refusal(), refused(504, "write_concern_unmet"));
    let problem = unmet.problem();
    let retryable = &problem["retryable"];
    let outcome = &problem["outcome"];
    assert_eq!((retryable, outcome), (&false.into(), &"applied_locally".into()));
    assert_eq!(unmet.header("tombolo-acks"), Some("us-east"));
    assert_eq!(session(&unmet).written().len(), 1);
    assert_eq!(running.get(ITEM).await.json()["value"], 1);

    let many = running.put(&format!("{ITEM}?w=3"), "2").await;
    assert_eq!(many.refusal(), refused(422, "write_concern_too_large"));
    let met = running.put(&format!("{ITEM}?w=1"), "2").await;
    assert_eq!((met.status, met.header("tombolo-acks")), (200, Some("us-east")));
    running.stop().await;
}

#[actix_rt::test]
async fn a_list_of_tokens_is_joined_into_one() {
    let running = Running::with_tables().await;
    let token = |reply: &Reply| reply.header("tombolo-session").unwrap().to_owned();
    let with = async |path: &str, tokens: &str| {
        running.call("GET", path, &format!("Tombolo-Session: {tokens}\r\n"), "").await
    };
    let wrote = token(&running.put("/v1/tables/reg/items/a", "1").await);
    running.put("/v1/tables/reg/items/b", "1").await.assert_success();
    let read = token(&running.get("/v1/tables/reg/items/b").await);
    let both = token(&with("/v1/tables/reg/items/b", &wrote).await);
    assert_eq!(token(&with("/livez", &format!("{wrote}, {read}")).await), both);
    assert_eq!(token(&with("/livez", &format!("{read},{wrote},{read}")).await), both);
    let damaged = with("/livez", &format!("{wrote},x")).await;
    assert_eq!(damaged.refusal(), refused(400, "bad_session_token"));
    running.stop().await;
}
