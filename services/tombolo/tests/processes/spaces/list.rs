//! Operators list, create, change and drop spaces, over HTTP and on the command line.

use std::fs;

use serde_json::json;

use super::{await_ready, await_space, create, listed};
use crate::agreement::wait_for_voters;
use crate::support::{CliRun, LocalCluster, RegionClient, column, eventually};

fn run(region: &RegionClient, line: &str) -> CliRun {
    CliRun::at(region, &line.split(' ').collect::<Vec<_>>())
}

#[track_caller]
fn assert_fails(region: &RegionClient, line: &str, code: i32, cause: &str) {
    let failed = run(region, line).expect(code);
    assert!(failed.errors.contains(cause), "{line}: {}", failed.errors);
}

fn assert_bad_calls_are_refused(region: &RegionClient) {
    for (name, goal, status, code) in [
        ("default", json!({"regions": ["a"]}), 400, "bad_space"),
        ("EU", json!({"regions": ["a"]}), 400, "bad_space"),
        ("eu", json!(["a"]), 400, "bad_space"),
        ("eu", json!({"regions": "a"}), 400, "bad_space"),
        ("eu", json!({"witness": 1}), 400, "bad_space"),
        ("eu", json!({"outside": null}), 400, "bad_space"),
        ("eu", json!({"outsider": "refuse"}), 422, "unknown_member"),
        ("eu", json!({"regions": ["c", "mars"]}), 422, "regions_mismatch"),
        ("new", json!({}), 422, "regions_mismatch"),
        ("eu", json!({"regions": ["a"]}), 409, "space_conflict"),
    ] {
        let reply = region.send_admin("PUT", &format!("/v1/spaces/{name}"), Some(&goal));
        assert_eq!(reply.expect(status)["code"], code, "{name}: {goal}");
    }
    for method in ["GET", "DELETE"] {
        assert_eq!(
            region.call_admin(method, "/v1/spaces/new").expect(404)["code"],
            "no_such_space"
        );
    }
    region.define("notes", "register");
    for (method, table) in [
        ("PUT", json!({"type": "register", "regions": ["a"]})),
        ("PATCH", json!({"regions": ["a"]})),
    ] {
        let refusal = region.call(method, "/v1/tables/notes", Some(&table)).expect(422);
        assert!(refusal["detail"].as_str().unwrap().contains("tombolo spaces create"), "{refusal}");
    }
    assert_fails(region, "spaces create eu --regions b,c", 4, "tombolo spaces alter");
    assert_fails(region, "members remove c", 4, "has a copy of space");
    assert_fails(region, "members remove c --lost", 4, "has the last copy");
}

#[test]
fn the_list_keeps_a_space_until_its_last_copy_is_erased() {
    let mut cluster = LocalCluster::start();
    let a = cluster.at("a");
    let created = run(a, "spaces create eu --regions c --outside refuse -o json").json();
    assert_eq!(created["copies"], json!([{"region": "c", "state": "member"}]));
    assert_eq!(created["here"]["role"], "outsider");
    assert_bad_calls_are_refused(a);
    assert_eq!(
        a.send_admin("PUT", "/v1/spaces/eu", Some(&json!({"regions": ["c"]}))).expect(200),
        created
    );

    assert_eq!(await_space(cluster.at("b"), "eu", "/state", "active"), created);

    wait_for_voters(cluster.at("b"), &["a", "b", "c"]);
    cluster.at_mut("c").kill();
    let a = cluster.at("a");
    a.wait_leader(&["c"]);
    await_space(a, "eu", "/state", "unavailable");
    assert!(run(a, "spaces").expect(0).out.contains("no copy answers"));
    assert_fails(a, "spaces drop eu --timeout-s 0", 1, "c is erasing");
    assert_fails(a, "spaces alter eu --regions a", 3, "has been dropped");
    cluster.at_mut("a").crash_and_start();
    assert_eq!(await_space(cluster.at("a"), "eu", "/state", "dropping")["id"], created["id"]);

    cluster.at_mut("c").start();
    let a = cluster.at("a");
    eventually("c has erased its copy", || listed(a, "eu").is_null());
    assert_eq!(
        column(&run(a, "spaces -o json").expect(0).json()["spaces"], "name"),
        json!(["default"])
    );
}

#[test]
fn members_that_have_all_lost_a_space_do_not_serve_it_empty() {
    let mut cluster = LocalCluster::start();
    let [a, b] = create("eu", [cluster.at("a"), cluster.at("b")]);
    a.define("t", "register");
    a.put("t", "k", 1);
    for name in ["a", "b"] {
        let region = cluster.at_mut(name);
        region.kill();
        fs::rename(region.data_dir.join("spaces"), region.data_dir.with_extension("aside"))
            .unwrap();
    }
    cluster.start_together(&["a", "b"]);
    for name in ["a", "b"] {
        let failed = await_space(cluster.at(name), "eu", "/here/status", "failed");
        assert!(failed["here"]["error"].as_str().unwrap().contains("tombolo restore --space eu"));
    }
    for name in ["a", "c"] {
        await_space(cluster.at(name), "eu", "/state", "unavailable");
    }

    let region = cluster.at_mut("a");
    region.kill();
    fs::remove_dir_all(region.data_dir.join("spaces")).unwrap();
    fs::rename(region.data_dir.with_extension("aside"), region.data_dir.join("spaces")).unwrap();
    region.start();
    assert_eq!(await_ready(&b, "eu").value("t", "k"), 1);
    await_space(cluster.at("c"), "eu", "/state", "active");
}
