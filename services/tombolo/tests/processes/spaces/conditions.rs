//! A change applies only to the space that its caller has seen, also in a region that lags.

use serde_json::json;

use super::{await_space, create, listed, put_space};
use crate::agreement::wait_for_voters;
use crate::support::{CliRun, LocalCluster, RegionClient, mock_region, mock_response};

/// Sends a change of the space `name` with one condition, and returns its status.
fn change(region: &RegionClient, method: &str, name: &str, condition: (&str, &str)) -> u16 {
    let body: &[u8] = if method == "PUT" { br#"{"outside":"refuse"}"# } else { b"" };
    let path = format!("/v1/spaces/{name}");
    region.client_of(region.admin).send(method, &path, &[condition], body).unwrap().status
}

#[test]
fn a_change_needs_the_current_tag() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    create("eu", [a]);
    let read = || a.call_admin("GET", "/v1/spaces/eu").header("etag").unwrap().to_owned();
    let first = read();
    assert_eq!(first, listed(a, "eu")["etag"].to_string());
    assert_eq!(change(a, "PUT", "eu", ("If-None-Match", "*")), 412);
    assert_eq!(change(a, "PUT", "eu", ("If-None-Match", &first)), 400);
    assert_eq!(change(a, "PUT", "other", ("If-Match", "*")), 412);
    assert_eq!(change(a, "PUT", "eu", ("If-Match", &first)), 200);
    assert_eq!(change(a, "PUT", "eu", ("If-Match", &first)), 412);
    assert_eq!(change(a, "DELETE", "eu", ("If-Match", &first)), 412);

    let repeated = CliRun::at(a, &["spaces", "create", "eu", "--regions=a", "-o", "json"]);
    assert_eq!(repeated.expect(0).json(), listed(a, "eu"));
    assert!(change(a, "DELETE", "eu", ("If-Match", &read())) < 300);
}

#[test]
fn a_creation_in_a_region_that_lags_alters_no_space() {
    let cluster = LocalCluster::start();
    let [a, c] = ["a", "c"].map(|name| cluster.at(name));
    wait_for_voters(a, &["a", "b", "c"]);
    let set_links = |action| ["a", "b"].map(|peer| c.control_link(peer, action));
    set_links("pause");
    a.wait_leader(&["c"]);
    put_space(a, "eu", &json!({"regions": ["a", "b"]}));
    await_space(a, "eu", "/state", "active");
    assert!(listed(c, "eu").is_null());

    // The command usually reads the list before c has caught up. It must fail in either case.
    let created = std::thread::scope(|scope| {
        let client: &RegionClient = c;
        let creation =
            scope.spawn(|| CliRun::at(client, &["spaces", "create", "eu", "--regions=b,c"]));
        set_links("resume");
        creation.join().unwrap()
    });
    assert_ne!(created.code, 0, "{created:?}");
    assert_eq!(await_space(c, "eu", "/state", "active")["regions"], json!(["a", "b"]));
}

#[test]
fn a_release_without_conditions_gets_the_change_alone_after_a_warning() {
    let space = json!({
        "name": "eu", "id": "1", "regions": ["a"], "outside": "relay", "state": "active",
        "copies": [], "here": {"role": "member"},
    });
    let refusal = json!({
        "type": "", "title": "", "status": 422, "detail": "a condition on a space",
        "code": "not_supported_yet", "retryable": false, "outcome": "not_applied",
    });
    let (admin, region) = mock_region(vec![
        mock_response(200, "", r#"{"spaces":[]}"#),
        mock_response(422, "", &refusal.to_string()),
        mock_response(201, "", &space.to_string()),
    ]);
    let create = ["spaces", "create", "eu", "--regions=a", "--no-wait", "--admin-url", &admin];
    let created = CliRun::standalone(&create).expect_notes();
    assert!(created.errors.contains("runs an earlier release"), "{created:?}");
    let requests = region.join().unwrap();
    let has_condition = |request: &String| request.to_lowercase().contains("if-none-match: *");
    assert_eq!(requests.iter().map(has_condition).collect::<Vec<_>>(), [false, true, false]);
}
