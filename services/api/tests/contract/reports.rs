//! These tests check the console's reports: settings, counts, series and verifications.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tombolo_datatypes::{JsonText, Operation};
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::{ItemKey, Key};

use crate::openapi::check;
use crate::space;
use crate::support::{Running, call, refused};

/// Asks until the report is `ready`, and checks it against the `OpenAPI` document.
pub(crate) async fn report(running: &Running, path: &str, ready: impl Fn(&Value) -> bool) -> Value {
    let document = call(running.admin, "GET", "/openapi.json", "", "").await.json();
    let poll = async {
        loop {
            let reply = call(running.admin, "GET", path, "", "").await;
            check(&document, ("GET", path.trim_start_matches("/spaces/default")), &reply);
            if ready(&reply.json()) {
                return reply.json();
            }
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(Duration::from_mins(1), poll).await.unwrap()
}

#[actix_rt::test]
async fn reports_are_for_operators_and_hide_secrets() {
    let running = Running::start_with(|settings| {
        settings.cluster.session_secret = "sesame".parse().unwrap();
    })
    .await;
    let all = report(&running, "/v1/settings", |_| true).await;
    let mut settings = all["settings"].as_array().unwrap().iter();
    let secret = settings.find(|setting| setting["key"] == "cluster.session_secret").unwrap();
    assert_eq!(secret["value"], "(hidden)");
    assert!(!all.to_string().contains("sesame"));
    for path in ["/v1/settings", "/v1/counts", "/v1/series", "/v1/capacity", "/v1/verifications"] {
        assert_eq!(running.get(path).await.refusal(), refused(404, "no_such_route"));
    }
    running.stop().await;
}

#[actix_rt::test]
async fn a_region_has_the_coordinates_of_its_place_unless_others_are_set() {
    for (set, expected) in [("", [39.04, -77.49]), ("1.5,-2.5", [1.5, -2.5])] {
        let running =
            Running::start_with(|settings| settings.admin.coordinates = set.parse().unwrap()).await;
        let region = running.get("/v1/region").await.json();
        assert_eq!(json!([region["latitude"], region["longitude"]]), json!(expected));
        running.stop().await;
    }
}

#[actix_rt::test]
async fn a_region_reports_its_console_and_its_resources() {
    let running = Running::start_with(|settings| {
        settings.admin.url = "https://ops.example".parse().unwrap();
    })
    .await;
    let region = report(&running, "/v1/region", |_| true).await;
    assert_eq!(region["console_url"], format!("https://ops.example{}", space::below("/console")));
    assert_eq!(region["last_backup_at"], Value::Null);
    let bytes = |name: &str| region["resources"][name].as_u64().unwrap();
    assert!((1..=bytes("disk_total_bytes")).contains(&bytes("disk_free_bytes")), "{region}");
    assert!(bytes("memory_bytes") > 1 << 20, "{region}");
    running.stop().await;
}

#[actix_rt::test]
async fn events_are_recorded_without_a_console_and_are_filtered_and_paged() {
    let running = Running::start_partitioned(|_| {}).await;
    let get = async |query: &str| {
        call(running.admin, "GET", &format!("/v1/events?{query}"), "", "").await
    };
    report(&running, "/v1/events", |all| all.to_string().contains("Raised: ")).await;
    call(running.admin, "POST", "/v1/links/eu-west/pause", "", "").await.json();
    let all = report(&running, "/v1/events", |all| all.to_string().contains("was paused")).await;
    assert_eq!(all["unreachable"][0]["region"], "eu-west");

    let links = get("kind=link&region=us-east").await.json();
    assert_eq!(links["events"][0]["message"], "The link to eu-west was paused here");
    assert_eq!((&links["events"][1], &links["unreachable"]), (&Value::Null, &json!([])));
    let events = all["events"].as_array().unwrap();
    let page = get(&format!("limit=1&cursor={}", events[0]["id"].as_str().unwrap())).await.json();
    assert_eq!((&page["events"], &page["next"]), (&json!([events[1]]), &events[1]["id"]));

    assert_eq!(get("kind=other").await.refusal(), refused(400, "bad_parameter"));
    assert_eq!(get("cursor=x").await.refusal(), refused(400, "bad_cursor"));
    assert_eq!(get("region=mars").await.refusal(), refused(404, "no_such_member"));
    running.stop().await;
}

#[actix_rt::test]
async fn counts_span_slices_and_follow_deletions_and_settlements() {
    let running = Running::start_with(crate::engine::share_layers).await;
    running.define("best", r#"{"type":"register","resolver":"max"}"#).await;
    let table = running.region().data().view().catalog().by_name("best").unwrap().id;
    for first in (0..1_100).step_by(100) {
        for value in [b"2", b"1"] {
            let put = |nth| {
                let item = ItemKey { table, key: Key::new(&format!("k{nth}")).unwrap() };
                let operation = Operation::Put(JsonText::parse(value).unwrap());
                running.region().data().submit(ItemCommand::new(item, operation).into())
            };
            let writes: JoinSet<_> = (first..first + 100).map(put).collect();
            assert!(writes.join_all().await.iter().all(Result::is_ok));
        }
    }
    running.put("/v1/tables/best/items/extra", "1").await.assert_success();
    let counts = async || {
        let mut counts = report(&running, "/v1/counts", |counts| counts["counting"] == false).await;
        let bytes = counts["tables"][0].as_object_mut().unwrap().remove("bytes").unwrap();
        assert!((1_100 * 20..1_100 * 200).contains(&bytes.as_u64().unwrap()), "{bytes}");
        counts["tables"].take()
    };
    assert_eq!(counts().await, json!([{"table": "best", "items": 1_101, "open_conflicts": 1_100}]));

    assert_eq!(running.delete("/v1/tables/best/items/extra").await.status, 204);
    let conflicts = running.get("/v1/conflicts?key=k7").await.json();
    let id = conflicts["conflicts"][0]["id"].as_str().unwrap();
    running.call("POST", &format!("/v1/conflicts/{id}/dismiss"), "", "").await.json();
    assert_eq!(counts().await, json!([{"table": "best", "items": 1_100, "open_conflicts": 1_099}]));
    running.stop().await;
}

#[actix_rt::test]
async fn series_cover_routes_and_links_and_an_outage_keeps_its_start() {
    let running = Running::start_partitioned(|_| {}).await;
    let since = async || report(&running, "/v1/links", |_| true).await["links"][0]["since"].take();
    let down_since = since().await;
    assert_eq!(running.get("/livez").await.status, 200);
    let livez_series = |series: &Value| {
        series["routes"]
            .as_array()
            .unwrap()
            .iter()
            .find(|entry| entry["route"] == "/livez")
            .cloned()
    };
    let series = report(&running, "/v1/series", |series| livez_series(series).is_some()).await;
    let route = livez_series(&series).unwrap();
    let link = &series["links"][0];
    let requests = route["requests"].as_array().unwrap();
    assert_eq!(requests.len(), series["times"].as_array().unwrap().len());
    let at = requests.iter().position(|count| count == 1).unwrap();
    assert!(route["p99_ms"][at].is_number(), "{route}");
    assert_eq!(link["peer"], "eu-west");
    assert!(link["lag_p50_ms"][at].is_number() && link["rtt_p50_ms"][at].is_null(), "{link}");
    assert_eq!(since().await, down_since);
    running.stop().await;
}

#[actix_rt::test]
async fn the_latest_verifications_are_kept_and_resyncs_are_among_them() {
    let running = Running::start_partitioned(|_| {}).await;
    let post = async |path| call(running.admin, "POST", path, "", "").await.json();
    let history = async || {
        let history = report(&running, "/v1/verifications", |all| all["running"] == false).await;
        history["verifications"].as_array().unwrap().clone()
    };
    post("/v1/links/eu-west/pause").await;
    post("/v1/links/eu-west/resync").await;
    assert_eq!(history().await.len(), 1);
    for _ in 0..128 {
        running.region().cluster().verify().await.unwrap();
    }
    let mut latest = post("/v1/verify").await["regions"][0].take();
    let history = history().await;
    latest["at"] = history[0]["at"].clone();
    assert_eq!((history.len(), &history[0]), (128, &latest));
    running.stop().await;
}
