//! `verify`, `links` and `failover --from` cover all spaces, also those that the asked region does not hold.

use serde_json::json;

use super::{await_ready, await_space, create};
use crate::support::{
    CliRun, LocalCluster, RegionClient, column, home_at, mock_region, mock_response,
};

fn run(region: &RegionClient, line: &str) -> CliRun {
    CliRun::at(region, &line.split(' ').collect::<Vec<_>>())
}

#[test]
fn homes_move_in_every_space_and_those_that_stay_fail_the_command() {
    let mut cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    let [in_b, in_a] = create("eu", [b, a]);
    create("solo", [a]);
    for (outsider, space) in [(c, "eu"), (c, "solo"), (b, "solo")] {
        await_space(outsider, space, "/state", "active");
        await_ready(outsider, space);
    }
    in_a.define_with("ledger", "register", &home_at("a", "async"));

    let stuck = run(c, "failover --from a --to c").expect(4);
    assert_eq!(stuck.out, "no table of the space default has a as its home\n");
    let advice = "space eu: a is still the home of ledger, because c does not hold this space; \
                  repeat the command with --space eu --to b";
    assert!(stuck.errors.contains(advice) && !stuck.errors.contains("solo"), "{stuck:?}");
    let alone = run(c, "failover --from a --to b --space default").expect(0);
    assert_eq!(alone.out, "no table has a as its home\n");

    let moved = run(c, "failover --from a --to b -o json").expect(0).json();
    assert_eq!(moved["tables"], json!([]));
    assert_eq!(column(&moved["spaces"], "space"), json!(["eu"]));
    assert_eq!(column(&moved["spaces"][0]["tables"], "home"), json!(["b"]));
    cluster.at_mut("a").stop();
    in_b.put("ledger", "during-the-restart", 1);

    // The space `solo` has stopped with `a`.
    let partial = run(cluster.at("b"), "verify -o json").expect(1);
    let spaces = partial.json()["spaces"].clone();
    let solo = spaces.as_array().unwrap().iter().find(|it| it["space"] == "solo").unwrap();
    assert!(solo["error"].is_string(), "{partial:?}");
    for space in ["default", "eu", "solo"] {
        assert!(partial.errors.contains(&format!("space {space}: ")), "{partial:?}");
    }
}

#[test]
fn a_pause_covers_the_links_of_the_asked_region_and_no_others() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    assert!(run(a, "links -o json").expect(0).json().get("spaces").is_none());
    let [in_a, in_b] = create("eu", [a, b]);
    in_a.wait_link("b", "up");
    in_b.wait_link("a", "up");
    await_ready(c, "eu");
    let verified = run(c, "verify -o json").expect(0).json();
    assert_eq!(column(&verified["regions"], "identical"), json!([true, true]));
    assert_eq!(column(&verified["spaces"][0]["regions"], "identical"), json!([true]));
    run(a, "audit --space default").expect(0);

    let outside = run(c, "links pause b").expect_notes();
    assert!(outside.errors.contains("omits the space eu"), "{outside:?}");
    assert!(in_a.link("b")["state"] != "paused" && in_b.link("a")["state"] != "paused");
    assert_eq!(run(a, "links resume c -o json").expect(0).json()["spaces"], json!([]));

    let paused = run(a, "links pause b -o json").expect(0).json();
    assert_eq!(paused["state"], "paused");
    assert_eq!(column(&paused["spaces"], "state"), json!(["paused"]));
    run(a, "links resume b --space default").expect_note("a has resumed its link to b");
    assert_eq!(in_a.link("b")["state"], "paused");
    run(a, "links resume b").expect_note("a has resumed its link to b");
    in_a.wait_link("b", "up");
}

#[test]
fn a_release_without_spaces_gets_no_note_and_an_unknown_list_fails() {
    let links = |statuses: [u16; 2]| {
        let [list, report] = statuses.map(|status| mock_response(status, "", "{}"));
        let answer = mock_response(200, "", r#"{"links":[]}"#);
        let (admin, region) = mock_region(vec![list, report, answer]);
        let run = CliRun::standalone(&["links", "-o", "json", "--admin-url", &admin]);
        region.join().unwrap();
        assert_eq!(run.out, "{\"links\":[]}\n");
        run
    };
    links([404, 200]).expect(0);
    assert!(links([503, 503]).expect(1).errors.contains("covers only the space default"));
}
