//! Adds and removes regions under load. No acknowledged write is lost, and a removed region's stranded writes
//! never enter the cluster.

mod command;
mod counting;
mod join;
mod lost;
mod unshipped;

use std::time::Duration;

use serde_json::{Value, json};
use tombolo_harness::settings::cluster_settings;
use tombolo_settings::MemberSettings;
use tombolo_settings::Settings;
use tombolo_wan::LinkShape;

use crate::kill::{advance, written_by_all};
use crate::support::{
    DataSummary, Distance, HttpReply, LocalCluster, LocalRegion, WAIT_TIMEOUT, WriteLoad,
    WriteTally, converge, eventually, free_address, item, until,
};

/// Configures a joining region whose settings name itself and `a`.
pub(crate) fn joining_region(cluster: &LocalCluster, name: &str) -> LocalRegion {
    joining_region_via(cluster, "a", name)
}

/// Configures a joining region whose settings name itself and `known`.
fn joining_region_via(cluster: &LocalCluster, known: &str, name: &str) -> LocalRegion {
    joining_region_via_address(cluster, (known, cluster.at(known).replication), name)
}

/// Configures a joining region with the name and address of any member.
fn joining_region_via_address(
    cluster: &LocalCluster,
    known: (&str, std::net::SocketAddr),
    name: &str,
) -> LocalRegion {
    let mut settings = cluster_settings(&[name], cluster.folder(), free_address).remove(0);
    settings.http.workers = 1;
    let (known, address) = known;
    let known = MemberSettings { name: known.parse().unwrap(), replication: address.into() };
    settings.cluster.regions.insert(0, known);
    settings.cluster.joins = true;
    LocalRegion::new(&settings)
}

/// Sends `asked` a request to add `region`.
#[track_caller]
pub(crate) fn add(receiver: &LocalRegion, region: &LocalRegion) -> HttpReply {
    let body = json!({"region": region.name, "replication": region.replication.to_string()});
    receiver.send_admin("POST", "/v1/members", Some(&body))
}

/// Sends `asked` a request to remove the region `name`.
#[track_caller]
fn remove(receiver: &LocalRegion, name: &str) -> HttpReply {
    receiver.call_admin("DELETE", &format!("/v1/members/{name}"))
}

fn members(region: &LocalRegion) -> Value {
    region.call_admin("GET", "/v1/members").expect(200)
}

fn names(region: &LocalRegion) -> Vec<String> {
    let shown = members(region);
    let members = shown["members"].as_array().unwrap().iter();
    members.map(|member| member["region"].as_str().unwrap().to_owned()).collect()
}

/// Shortens the wait for a dead member.
fn short_timeout(settings: &mut Settings) {
    settings.replication.definition_timeout = Duration::from_secs(2);
}

fn wait_for_writes(region: &LocalRegion) {
    advance(region, 50);
}

#[test]
fn a_fourth_region_is_added_under_load_and_then_takes_part_in_everything() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    WriteLoad::prepare(&cluster);
    let load = WriteLoad::begin(&cluster, 1);
    wait_for_writes(a);

    // A region may start before it is added. It refuses requests and keeps connecting.
    let mut d = joining_region(&cluster, "d");
    d.start();
    let waiting = d.call("GET", &item("hits", "everyone"), None);
    assert_eq!((waiting.status, &waiting.body["code"]), (503, &json!("catching_up")));
    assert_eq!(d.call("PUT", &item("marks", "d"), Some(&json!(1))).body["code"], "catching_up");
    assert_eq!(d.call("GET", "/readyz", None).status, 503);
    eventually("it is told why", || {
        d.link("a")["reason"]
            .as_str()
            .is_some_and(|reason| reason.contains("not in the member list"))
    });
    wait_for_writes(a);

    assert_eq!(add(b, &d).expect(201)["region"], "d");
    for region in [a, b, c] {
        assert_eq!(names(region), ["a", "b", "c", "d"], "{}", region.name);
        let counted = ["tombolo_members", "tombolo_membership_epoch"];
        eventually("the metrics show it", || {
            counted.map(|series| region.metric(series).to_string()) == ["4", "1"]
        });
    }
    // Adding is idempotent.
    add(a, &d).expect(200);
    d.wait_caught_up();
    wait_for_writes(c);
    eventually("enough is written", || written_by_all(&cluster) > 400);
    let mut tally = WriteTally::default();
    load.end(&mut tally);
    let all = [a, b, c, &d];
    converge(&all);
    tally.check_in(&all);
    assert!(tally.registers() > 100, "{}", tally.registers());
    assert_eq!(names(&d), ["a", "b", "c", "d"]);

    // The new member counts for write concerns, definitions and digests.
    let held = a.call("PUT", "/v1/tables/marks/items/all?w=4", Some(&json!(1)));
    assert_eq!(held.status, 201, "{held:?}");
    let too_many = a.call("PUT", "/v1/tables/marks/items/all?w=5", Some(&json!(1)));
    assert_eq!(too_many.body["code"], "write_concern_too_large");
    d.define("late", "register");
    d.put("late", "of_d", 1);
    let summary = converge(&all);
    assert_eq!(summary.replicas("d").len(), 1);
    let compared = until(WAIT_TIMEOUT, "the comparison after its catch-up has ended", || {
        let reply = d.call_admin("POST", "/v1/verify");
        if reply.body["code"] == "verify_running" {
            Err(reply.text())
        } else {
            Ok(reply.expect(200))
        }
    });
    let compared = compared["regions"].as_array().unwrap();
    assert_eq!(compared.len(), 3);
    assert!(compared.iter().all(|region| region["identical"] == true), "{compared:?}");
    for peer in ["a", "b", "c"] {
        d.wait_link(peer, "up");
    }
}

/// Counts the changes of region `name` that `region` has applied.
fn applied_of(region: &LocalRegion, name: &str) -> u64 {
    let summary = DataSummary::of(region);
    summary.replicas(name).iter().map(|replica| summary.vector[*replica]).sum()
}

#[test]
fn members_converge_on_a_removed_regions_writes_around_a_cut() {
    let near = LinkShape::with_delay(Duration::from_millis(1));
    let cluster = LocalCluster::start_with(Distance::Relay(near), &|_| {});
    let [a, b, c] = cluster.all();
    WriteLoad::prepare(&cluster);
    cluster.converge();
    // From now on, c's writes reach a only through b.
    cluster.wan().cut("a", "c").unwrap();
    let load = WriteLoad::begin_in(&[a, b], 2);
    for nth in 0..50 {
        c.put("marks", &format!("of_c{nth}"), nth);
    }
    eventually("b has what c wrote", || applied_of(b, "c") == 50);
    remove(b, "c").expect(204);
    remove(a, "c").expect(204);
    wait_for_writes(a);
    let mut tally = WriteTally::default();
    load.end(&mut tally);
    converge(&[a, b]);
    tally.check_in(&[a, b]);
    for region in [a, b] {
        assert_eq!(applied_of(region, "c"), 50);
        assert_eq!(region.value("marks", "of_c49"), 49);
        eventually("nobody is behind", || members(region)["removed"][0]["behind"] == json!([]));
        let shown = members(region);
        assert_eq!((&shown["epoch"], names(region)), (&json!(1), vec!["a".into(), "b".into()]));
        let left = &shown["removed"][0];
        assert_eq!((&left["region"], &left["behind"]), (&json!("c"), &json!([])));
        let last: Vec<_> = left["last"].as_object().unwrap().values().collect();
        assert_eq!(last, [50]);
        eventually("one link is left", || {
            let links = region.call_admin("GET", "/v1/links").expect(200);
            links["links"].as_array().unwrap().len() == 1
        });
    }
    // No request waits for c any more.
    a.define("late", "register");
    assert_eq!(a.call("PUT", &item("late", "k"), Some(&json!(1))).status, 201);
    let held = a.call("PUT", "/v1/tables/late/items/k?w=2", Some(&json!(2)));
    assert_eq!(held.status, 200, "{held:?}");
    let too_many = a.call("PUT", "/v1/tables/late/items/k?w=3", Some(&json!(1)));
    assert_eq!(too_many.body["code"], "write_concern_too_large");

    // c learns of its removal, still serves reads, and refuses writes.
    eventually("c knows", || c.describe()["is_member"] == false);
    let refused = c.call("PUT", &item("marks", "k"), Some(&json!(1)));
    assert_eq!((refused.status, &refused.body["code"]), (409, &json!("not_a_member")));
    assert_eq!(c.value("marks", "of_c49"), 49);
    assert_eq!(c.call("GET", "/readyz", None).status, 503);
}

#[test]
fn stranded_writes_of_a_removed_region_are_refused_but_stay_readable() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    cluster.at("c").put("notes", "shipped", 1);
    cluster.converge();
    cluster.control_links_of("c", "pause");
    cluster.at("c").put("notes", "stranded", 1);
    let stranded = applied_of(cluster.at("c"), "c");
    cluster.at_mut("c").kill();
    remove(cluster.at("a"), "c").expect(204);

    for woken in 0..2 {
        cluster.at_mut("c").start();
        if woken == 0 {
            // c paused its links, so it learns of its removal only after resuming them.
            cluster.control_links_of("c", "resume");
        }
        let c = cluster.at("c");
        eventually("c is told", || c.describe()["is_member"] == false);
        let refused = c.call("PUT", &item("notes", "k"), Some(&json!(1)));
        assert_eq!((refused.status, &refused.body["code"]), (409, &json!("not_a_member")));
        assert_eq!(refused.body["outcome"], "not_applied");
        assert_eq!(c.value("notes", "stranded"), 1);
        // c keeps its incarnation.
        assert_eq!(applied_of(c, "c"), stranded);
        assert_eq!(DataSummary::of(c).replicas("c").len(), 1);
        cluster.at_mut("c").kill();
    }

    // If c is added again with its old directory, its peers refuse it and its data.
    let address = cluster.at("c").replication.to_string();
    let body = json!({"region": "c", "replication": address});
    cluster.at("b").send_admin("POST", "/v1/members", Some(&body)).expect(201);
    cluster.at_mut("c").start();
    let [a, b, c] = cluster.all();
    for region in [a, b] {
        eventually("it is refused", || {
            let reason = region.link("c")["reason"].as_str().unwrap_or_default().to_owned();
            reason.contains("from before its removal")
        });
        assert_eq!(region.value("notes", "stranded"), Value::Null);
        assert_eq!(applied_of(region, "c"), 1);
    }
    assert_eq!(c.describe()["is_member"], false);

    // With an empty directory it joins normally.
    cluster.at_mut("c").kill_and_wipe();
    cluster.at_mut("c").start();
    cluster.at("c").wait_caught_up();
    cluster.at("c").put("notes", "anew", 2);
    let summary = cluster.converge();
    assert_eq!(summary.replicas("c").len(), 2);
    assert_eq!(cluster.at("a").value("notes", "anew"), 2);
}

#[test]
fn removing_and_adding_a_region_under_load_preserves_totals() {
    let mut cluster = LocalCluster::start();
    WriteLoad::prepare(&cluster);
    let mut tally = WriteTally::default();
    let everywhere = WriteLoad::begin(&cluster, 3);
    wait_for_writes(cluster.at("c"));
    everywhere.end(&mut tally);
    cluster.converge();
    let load = WriteLoad::begin_in(&[cluster.at("a"), cluster.at("b")], 4);
    for round in 1..=2 {
        remove(cluster.at("b"), "c").expect(204);
        wait_for_writes(cluster.at("a"));
        cluster.at_mut("c").kill_and_wipe();
        cluster.at_mut("c").start();
        add(cluster.at("b"), cluster.at("c")).expect(201);
        cluster.at("c").wait_caught_up();
        wait_for_writes(cluster.at("b"));
        assert_eq!(members(cluster.at("c"))["epoch"], 2 * round);
    }
    load.end(&mut tally);
    cluster.converge();
    tally.check(&cluster);
}

#[test]
fn restarted_members_learn_the_current_membership() {
    let mut cluster = LocalCluster::start();
    WriteLoad::prepare(&cluster);
    let mut d = joining_region(&cluster, "d");
    d.start();
    cluster.at_mut("b").kill();
    // The error names b, which has not confirmed. The request is repeated once b is back.
    let pending = add(cluster.at("a"), &d);
    assert_eq!((pending.status, &pending.body["code"]), (503, &json!("membership_pending")));
    assert_eq!(pending.body["outcome"], "applied_locally");
    assert!(pending.body["detail"].as_str().unwrap().ends_with(" b"), "{pending:?}");
    assert_eq!(members(cluster.at("a"))["members"][3]["unconfirmed_by"], json!(["b"]));
    cluster.at_mut("a").crash_and_start();
    assert_eq!(names(cluster.at("a")), ["a", "b", "c", "d"]);
    d.wait_caught_up();
    // a orders nothing new until all members have reported its earlier decisions.
    cluster.at("a").wait_link("d", "up");
    d.kill();
    cluster.at_mut("b").start();
    add(cluster.at("c"), &d).expect(200);
    d.start();
    d.wait_caught_up();
    // d names only a in its file; it knows the others by the list.
    cluster.at_mut("a").kill();
    d.crash_and_start();
    d.increment("hits", "everyone", 5);
    for name in ["b", "c"] {
        let region = cluster.at(name);
        eventually("it has arrived without a", || region.value("hits", "everyone") == 5);
    }
    cluster.at_mut("a").start();
    let [a, b, c] = cluster.all();
    let all = [a, b, c, &d];
    assert_eq!(converge(&all).items, 1);
    for region in all {
        assert_eq!(names(region), ["a", "b", "c", "d"], "{}", region.name);
    }
}

/// The region may have lost changes that it shipped only to the new member, which its directory does not
/// list.
#[test]
fn a_region_that_missed_a_join_begins_a_new_incarnation() {
    let mut cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    WriteLoad::prepare(&cluster);
    cluster.at("b").increment("hits", "b", 1);
    cluster.converge();
    let before = cluster.at("b").incarnation();
    cluster.at_mut("b").stop();
    let mut d = joining_region(&cluster, "d");
    d.start();
    add(cluster.at("a"), &d).expect(503);
    d.wait_caught_up();
    cluster.at_mut("b").start();
    let [a, b, c] = cluster.all();
    assert_ne!(b.incarnation(), before);
    assert_eq!(converge(&[a, b, c, &d]).items, 1);
}

#[test]
fn the_next_member_succeeds_a_removed_sequencer() {
    let mut cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    WriteLoad::prepare(&cluster);
    let load = WriteLoad::begin_in(&[b, c], 5);
    let refused = remove(a, "a");
    assert_eq!((refused.status, &refused.body["code"]), (409, &json!("asked_to_leave")));
    remove(c, "a").expect(204);
    eventually("a knows", || a.describe()["is_member"] == false);
    assert_eq!(a.call("PUT", "/v1/tables/x", Some(&json!({"type": "flag"}))).status, 409);
    for region in [b, c] {
        eventually("b orders", || members(region)["orderer"] == "b");
    }
    c.define("late", "register");
    let mut d = joining_region_via(&cluster, "b", "d");
    add(c, &d).expect(201);
    d.start();
    d.wait_caught_up();
    wait_for_writes(b);
    let mut tally = WriteTally::default();
    load.end(&mut tally);
    let all = [b, c, &d];
    converge(&all);
    tally.check_in(&all);
    remove(b, "d").expect(204);
    remove(b, "c").expect(204);
    assert_eq!(remove(b, "b").body["code"], "asked_to_leave");
    assert_eq!(names(b), ["b"]);
    b.define("alone", "register");
    // The membership survives a restart.
    cluster.at_mut("b").crash_and_start();
    assert_eq!(names(cluster.at("b")), ["b"]);
    cluster.at("b").define("still_alone", "register");
}

#[test]
fn invalid_membership_changes_are_refused() {
    let mut cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    let a = cluster.at("a");
    assert_eq!(members(a)["epoch"], 0);
    let post = |body: Value| {
        let reply = cluster.at("b").send_admin("POST", "/v1/members", Some(&body));
        (reply.status, reply.body["code"].as_str().unwrap_or_default().to_owned())
    };
    let refused = |status: u16, code: &str| (status, code.to_owned());
    let elsewhere = json!({"region": "c", "replication": "127.0.0.1:1"});
    assert_eq!(post(elsewhere), refused(409, "member_exists"));
    assert_eq!(post(json!({"region": "d"})), refused(400, "bad_member"));
    let unknown = json!({"region": "d", "replication": "d:1", "weight": 1});
    assert_eq!(post(unknown), refused(422, "unknown_member"));
    assert_eq!(remove(a, "d").body["code"], "no_such_member");
    assert_eq!(remove(a, "D%20").body["code"], "no_such_member");
    // Adding a founding member changes nothing.
    add(a, cluster.at("c")).expect(200);
    assert_eq!(members(a)["epoch"], 0);
    // Without a majority nothing can be decided.
    cluster.at_mut("c").kill();
    cluster.at_mut("a").kill();
    let pending = remove(cluster.at("b"), "c");
    assert_eq!((pending.status, &pending.body["code"]), (503, &json!("membership_pending")));
    assert_eq!(pending.body["outcome"], "unknown");
}
