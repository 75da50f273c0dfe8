//! A follower is put back to a snapshot and takes over. The former home cannot undo its writes, so it stops serving.

use rustix::process::Signal;
use serde_json::{Value, json};

use super::failover::move_home;
use super::{assert_refused, home, isolate, wait_serving};
use crate::backups::{back_up, cluster_with_backups};
use crate::support::{
    CliRun, LocalCluster, LocalRegion, column, copy_directory, eventually, home_at, item,
    replace_contents,
};

const TABLES: [&str; 2] = ["checking", "savings"];
const TRANSFERS: usize = 5;

/// Adds `amounts` to the first tables, in one transaction.
fn add(region: &LocalRegion, amounts: &[i64]) {
    let write = |(table, by): (&str, &i64)| json!({"table": table, "key": "ann", "patch": {"increment": by}});
    let writes: Vec<_> = TABLES.into_iter().zip(amounts).map(write).collect();
    region.call("POST", "/v1/transactions", Some(&json!({"writes": writes}))).expect(200);
}

fn balances(region: &LocalRegion) -> Value {
    json!(TABLES.map(|table| region.value(table, "ann")))
}

fn is_recorded(region: &LocalRegion) -> bool {
    let members = region.call_admin("GET", "/v1/members").expect(200);
    let mut losses = members["losses"].as_array().unwrap().iter();
    losses.any(|loss| loss["region"] == "a" && loss["cause"] == "voided")
}

/// Lets `a` acknowledge transfers that only `b` confirms. Then `b` loses them, and takes over before `a` returns.
pub(crate) fn void_the_home(cluster: &mut LocalCluster) {
    let [a, b, _] = cluster.all();
    let mut strategy = home_at("a", "semi_sync");
    strategy["group"] = json!("bank");
    for table in TABLES {
        a.define_with(table, "counter", &strategy);
        wait_serving(a, table);
    }
    add(a, &[100, 0]);
    cluster.converge();
    isolate(cluster, "c");
    a.wait_leader(&["c"]);
    // A restart would tell the peers that a copy from before it is outdated.
    let snapshot = b.data_dir.with_extension("snapshot");
    b.process().suspend();
    copy_directory(&b.data_dir, &snapshot);
    b.process().signal(Signal::CONT);
    for _ in 0..TRANSFERS {
        add(a, &[-10, 10]);
    }
    // This commits one half of the last transfer.
    add(a, &[0]);
    for name in ["a", "b"] {
        cluster.at_mut(name).kill();
    }
    replace_contents(&cluster.at("b").data_dir, &snapshot);
    cluster.at_mut("b").start();
    cluster.control_links_of("c", "resume");
    let c = cluster.at("c");
    let unplanned = json!({"region": "b", "kind": "unplanned"});
    eventually("b takes over", || move_home(c, TABLES[0], &unplanned).status == 200);
    cluster.at_mut("a").start();
    eventually("the loss is on record", || cluster.all().into_iter().all(is_recorded));
}

#[track_caller]
pub(crate) fn assert_serves_no_data(region: &LocalRegion) {
    let account = item(TABLES[0], "ann");
    for reply in [
        region.call("GET", "/readyz", None),
        region.call("GET", &format!("{account}?consistency=eventual"), None),
        region.call("PATCH", &account, Some(&json!({"increment": 1}))),
        region.call_admin("GET", "/v1/digests"),
        region.call_admin("POST", "/v1/verify"),
    ] {
        assert_refused(&reply, 503, "not_ready", "not_applied");
        assert!(reply.text().contains("needs an empty data directory"), "{}", reply.text());
    }
    assert_eq!(region.describe()["impairment"], "voided");
}

#[test]
fn a_voided_home_serves_nothing_until_it_is_replaced_and_its_writes_can_be_restored() {
    let (mut cluster, backups) = cluster_with_backups();
    void_the_home(&mut cluster);
    assert_serves_no_data(cluster.at("a"));
    cluster.at_mut("a").crash_and_start();
    assert_serves_no_data(cluster.at("a"));
    cluster.wait_links("up");

    let [a, b, c] = cluster.all();
    let problem = "a cannot undo writes that a failover discarded";
    for region in [a, c] {
        let doctor = CliRun::at(region, &["doctor"]);
        let lines = [problem, "set its data directory aside", "warning (losses): a found at"];
        assert!(doctor.code != 0 && lines.iter().all(|it| doctor.out.contains(it)), "{doctor:?}");
        let title = "a needs an empty data directory";
        let status = CliRun::at(region, &["status"]);
        assert!(status.out.contains(title), "{status:?}");
        eventually("the console has the reports of all regions", || {
            region.call_admin("GET", "/console").text().contains(title)
        });
    }
    c.call_admin("POST", "/v1/verify").expect(200);
    assert_eq!([b, c].map(balances), [json!([100, 0]), json!([100, 0])]);
    assert_eq!(back_up(a, &backups.path().join("voided"))["items"], TABLES.len());

    cluster.at_mut("a").kill_and_wipe();
    cluster.at_mut("a").start_and_catch_up();
    cluster.converge();
    assert_eq!(balances(cluster.at("a")), json!([100, 0]));

    let c = cluster.at("c");
    let listed = home(c, TABLES[1])["stranded"].clone();
    assert_eq!(column(&listed, "void"), json!(vec![true; TRANSFERS]));
    assert_eq!(column(&listed, "change_writes"), json!(vec![2; TRANSFERS]));
    for change in column(&listed, "change").as_array().unwrap() {
        CliRun::at(c, &["failover", TABLES[1], "--restore", change.as_str().unwrap()]).expect(0);
    }
    cluster.converge();
    assert_eq!(json!(cluster.all().map(balances)), json!([[50, 50], [50, 50], [50, 50]]));
    let doctor = CliRun::at(c, &["doctor"]);
    assert!(!doctor.out.contains(problem) && doctor.out.contains("a found at"), "{doctor:?}");
}
