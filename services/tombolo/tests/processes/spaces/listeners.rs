//! The spaces of one process share its HTTP listeners, its metrics and its traces, but no data.

use std::collections::BTreeSet;

use serde_json::json;
use tombolo_settings::Settings;

use super::{await_ready, await_space, create, put_space};
use crate::support::{
    Distance, LocalCluster, RegionClient, RespClient, eventually, free_address, item,
    listen_for_redis,
};
use crate::traces::{MockCollector, PUT, put_traced, text};

#[test]
fn one_process_keeps_its_spaces_apart() {
    let mut collector = MockCollector::start();
    let redis = free_address();
    let sentinel = free_address();
    let cluster = LocalCluster::start_alone(&|settings| {
        listen_for_redis(settings);
        settings.space_mut("eu".parse().unwrap()).redis = Some(redis);
        settings.space_mut("eu".parse().unwrap()).sentinel = Some(sentinel);
        settings.telemetry.otlp_endpoint = collector.url.parse().unwrap();
    });
    let a = cluster.at("a");
    let connect = || RespClient::connect(redis).unwrap();
    let absent = connect().ask("SET k early");
    assert!(absent.contains("ERR") && absent.contains("eu"), "{absent}");

    let [eu] = create("eu", [a]);
    let mut plain = RespClient::to(a);
    let mut inside = connect();
    assert_eq!(plain.ask("EXISTS k; SET k plain"), "0; OK");
    assert_eq!(inside.ask("EXISTS k; SET k inside; GET k"), "0; OK; inside");
    let question = "SENTINEL GET-MASTER-ADDR-BY-NAME any";
    let master = format!("[{} {}]", redis.ip(), redis.port());
    assert_eq!(inside.ask(question), master);
    assert_eq!(RespClient::connect(sentinel).unwrap().ask(question), master);

    for region in [&**a, &eu] {
        region.define("t", "register");
        put_traced(region);
    }
    let [_, span] = [false, true].map(|is_in_space| {
        collector.find("a", PUT, |span| {
            span.attributes.iter().any(|attribute| attribute.key == "tombolo.space") == is_in_space
        })
    });
    assert_eq!(text(&span.attributes, "tombolo.space"), "eu");
    check_odd_paths(a);
    eu.put("t", "k", 3);
    check_metrics(a);

    // The cluster's calls leave the client in a session of its space.
    let listed = eu.call_admin("GET", "/v1/spaces");
    let session = listed.header("tombolo-session").unwrap();
    assert_eq!(eu.get(&format!("{}?session={session}", item("t", "k")))["value"], 3);

    assert!(a.call_admin("DELETE", "/v1/spaces/eu").status < 300);
    eventually("the space's series end", || {
        !a.call_admin("GET", "/metrics").text().contains("space=\"eu\"")
    });
    inside.expect_end();
    assert_eq!(connect().ask("GET k"), absent);
    create("eu", [a]);
    assert_eq!(connect().ask("EXISTS k"), "0");
    assert_eq!(plain.ask("GET k"), "plain");
}

#[test]
fn a_redis_home_outside_a_space_stands_for_its_first_member() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.redis.home = "a".parse().ok();
        settings.space_mut("eu".parse().unwrap()).redis = Some(free_address());
    });
    let [b, _] = create("eu", [cluster.at("b"), cluster.at("c")]);
    let connect = |name| {
        let settings = Settings::load(&cluster.at(name).settings_file, []).unwrap();
        RespClient::connect(settings.spaces.values().next().unwrap().redis.unwrap()).unwrap()
    };
    assert_eq!(connect("b").ask("SET lock b NX"), "OK");
    eventually("c knows the database", || connect("c").ask("GET lock") == "b");
    assert_eq!(connect("c").ask("SET lock c NX"), "nil");
    assert_eq!(b.get("/v1/tables/redis-0")["strategy"]["home"], "b");

    // Once the named region has joined, it is the home of the new databases only.
    put_space(cluster.at("b"), "eu", &json!({"regions": ["c", "b", "a"]}));
    for region in cluster.all() {
        await_space(region, "eu", "/state", "active");
        await_ready(region, "eu");
    }
    for (name, reply) in [("c", "OK; OK"), ("b", "OK; nil"), ("a", "OK; nil")] {
        eventually("the lock has one holder", || {
            connect(name).ask("SELECT 1; SET lock x NX") == reply
        });
    }
    let homes = [0, 1]
        .map(|database| b.get(&format!("/v1/tables/redis-{database}"))["strategy"]["home"].clone());
    assert_eq!(homes, ["b", "a"]);
}

/// No prefix that is almost right may reach the table of `default`.
fn check_odd_paths(region: &RegionClient) {
    for (prefix, code) in [
        ("/spaces", "no_such_space"),
        ("/spaces/", "no_such_space"),
        ("/spaces/..", "no_such_space"),
        ("/spaces/EU", "no_such_space"),
        ("/spaces/%64efault", "no_such_space"),
        ("/spaces/eu%2F..", "no_such_space"),
        ("/spaces/eu;a", "no_such_space"),
        ("/spaces/us", "no_such_space"),
        ("/spaces/eu/", "no_such_route"),
        ("/spaces/eu/../..", "no_such_route"),
        ("/spaces/eu/../default", "no_such_route"),
        ("/spaces/eu/spaces/default", "no_such_route"),
        ("/spaces/eu/v1/tokens/../..", "no_such_route"),
        ("//spaces/eu", "no_such_route"),
        ("/Spaces/eu", "no_such_route"),
    ] {
        let path = format!("{prefix}{}", item("t", "k"));
        for send in [RegionClient::call, RegionClient::send_admin] {
            assert_eq!(
                send(region, "PUT", &path, Some(&json!(2))).expect(404)["code"],
                code,
                "{path}"
            );
        }
    }
    for space in ["default", "eu"] {
        assert_eq!(region.in_space(space).value("t", "k"), 1);
    }
}

fn check_metrics(region: &RegionClient) {
    let page = region.call_admin("GET", "/metrics").text();
    let mut seen = BTreeSet::new();
    for line in page.lines() {
        assert!(seen.insert(line.rsplit_once(' ').unwrap().0), "twice: {line}");
    }
    let puts = r#"route="/v1/tables/{table}/items/{key}",method="PUT",status="2xx""#;
    for line in [
        r#"tombolo_space_up{space="eu"} 1"#,
        r#"tombolo_space_copies{space="eu",state="member"} 1"#,
        &format!("tombolo_http_requests_total{{{puts}}} 1"),
        &format!("tombolo_http_requests_total{{space=\"eu\",{puts}}} 2"),
    ] {
        assert!(page.lines().any(|found| found == line), "{line} in {page}");
    }
    assert_eq!(page.matches("\ntombolo_build_info").count(), 1);
}
