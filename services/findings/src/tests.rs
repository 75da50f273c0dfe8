//! Each fault in a cluster's reports gives exactly one finding.

mod anomalies;
mod capacity;
mod homes;
mod losses;
mod spaces;
mod stalled_tables;
mod summaries;
mod voided;

use serde_json::{Value, json};
use tombolo_bodies::tables::TableBody;

use crate::{ClusterStatus, Finding, alarms, risks};

const NAMES: [&str; 3] = ["a", "b", "c"];

/// Returns the answer of a healthy cluster to `GET /v1/cluster`.
fn healthy(names: &[&str]) -> Value {
    let link = |peer| {
        json!({
            "peer": peer, "state": "up", "since": "", "breaker": "closed", "breakers": [],
            "last_heard_ms": 9, "inbound_lag_ms": 9, "wrong_clock": [], "outbound_pending_changes": 0,
            "outbound_pending_bytes": 0, "bytes_sent": 0, "bytes_received": 0, "batches_sent": 0,
        })
    };
    let backups = json!({
        "key": "backup.interval_s", "value": "0", "source": "default", "per_region": false, "meaning": "",
    });
    let members: Vec<_> = names
        .iter()
        .map(|it| json!({"region": it, "replication": format!("{it}:3"), "unconfirmed_by": []}))
        .collect();
    let report = |name| {
        json!({
            "region": {
                "region": name, "is_member": true, "members": names, "version": "0.3.0", "exceptions": [],
                "clock": "2030-01-09T12:00:00.000Z", "started_at": "2030-01-09T00:00:00.000Z",
                "storage_full": false, "catching_up": false, "membership_epoch": 0, "incarnation": "",
                "pid": 1, "version_vector": {},
            },
            "links": {"links": names.iter().filter(|it| *it != name).map(link).collect::<Vec<_>>()},
            "members": {"epoch": 0, "orderer": "a", "members": members, "removed": [], "agreement": {
                "begun": true, "leader": "a", "term": 1, "voters": names, "witnesses": [], "silent": [],
                "upgrade_needed": [], "learners": [],
            }},
            "settings": {"settings": [backups]},
        })
    };
    json!({"regions": names.iter().map(report).collect::<Vec<_>>(), "unreachable": []})
}

fn table_with(name: &str, strategy: &Value) -> TableBody {
    let table = json!({
        "name": name, "id": "", "type": "register", "resolver": "last_write_wins",
        "strategy": strategy, "regions": NAMES, "fields": {}, "consistency": "eventual",
    });
    serde_json::from_value(table).unwrap()
}

/// Changes the reports as the death of `name` would.
fn lose(cluster: &mut Value, name: &str) {
    let unreachable = json!({"region": name, "reason": "away"});
    cluster["unreachable"].as_array_mut().unwrap().push(unreachable);
    let reports = cluster["regions"].as_array_mut().unwrap();
    reports.retain(|report| report["region"]["region"] != name);
    for report in reports {
        report["members"]["agreement"]["silent"].as_array_mut().unwrap().push(json!(name));
        let links = report["links"]["links"].as_array_mut().unwrap();
        let link = links.iter_mut().find(|link| link["peer"] == name).unwrap();
        link["state"] = json!("down");
        link["breaker"] = json!("open");
    }
}

fn findings(cluster: Value, tables: &[TableBody]) -> Vec<Finding> {
    let status =
        ClusterStatus::gathered(serde_json::from_value(cluster).unwrap(), "http://a:2".into());
    alarms(&status, tables).into_iter().chain(risks(&status, tables)).collect()
}

fn problems(cluster: Value, tables: &[TableBody]) -> Vec<String> {
    findings(cluster, tables).into_iter().map(|finding| finding.problem).collect()
}

/// Sets members of objects in a healthy cluster's reports.
fn changed(changes: &[(&str, &Value)]) -> Value {
    let mut cluster = healthy(&NAMES);
    for (path, members) in changes {
        let object = cluster["regions"].pointer_mut(path).unwrap().as_object_mut().unwrap();
        object.extend(members.as_object().unwrap().clone());
    }
    cluster
}

fn after(changes: &[(&str, &Value)]) -> String {
    problems(changed(changes), &[]).join("\n")
}

#[test]
fn a_link_without_large_packets_gets_advice_on_the_mtu() {
    let down = |breaker| json!({"state": "down", "breaker": breaker, "reason": "the path's MTU"});
    let undialled = down("open");
    let unreached = down("closed");
    for changes in [
        &[("/0/links/links/0", &undialled), ("/0/links/links/1", &undialled)][..],
        &[("/0/links/links/0", &undialled), ("/2/links/links/1", &undialled)],
        &[("/0/links/links/0", &unreached)],
    ] {
        let findings = findings(changed(changes), &[]);
        assert!(findings[0].advice.contains("Check the MTU of a"), "{findings:?}");
    }
}

#[test]
fn a_fault_of_one_region_is_named() {
    for (members, problem) in [
        (json!({}), ""),
        (json!({"version": "0.2.0"}), "the releases differ: 0.2.0 in b; 0.3.0 in a and c"),
        (
            json!({"storage_full": true, "impairment": "disk_full"}),
            "the disk of b is full, so it refuses writes",
        ),
        (json!({"impairment": "disk_stalled"}), "b has a disk that does not respond"),
        (
            json!({"recovery_pending": true}),
            "b has not applied all writes that `tombolo recover-fork` has saved",
        ),
        (
            json!({"impairment": "writes_refused"}),
            "b runs on a forked or outdated copy of its data, and takes no writes",
        ),
        (
            json!({"impairment": "too_many_incarnations"}),
            "b has restarted too often while a member is unreachable, and takes no writes",
        ),
        (
            json!({"exceptions": [{"dot": "a:1", "reason": "malformed"}]}),
            "b has set aside 1 change that it could not apply",
        ),
        (json!({"resources": {"disk_free_bytes": 100, "disk_total_bytes": 1000}}), ""),
        (
            json!({"resources": {"disk_free_bytes": 99, "disk_total_bytes": 1000}}),
            "b uses 90% of its limit for the disk: 901 B of 1.0 kB",
        ),
        (
            json!({"resources": {"memory_bytes": 9, "memory_bytes_max": 8}}),
            "b uses 112% of its limit for the memory: 9 B of 8 B",
        ),
        (json!({"security": {"unprotected": [], "certificate_days_left": 60}}), ""),
        (
            json!({"security": {"unprotected": [], "certificate_days_left": 59}}),
            "a certificate of b expires in 59 days",
        ),
        (
            json!({"security": {"unprotected": [], "certificate_days_left": -3}}),
            "a certificate of b expired 3 days ago",
        ),
        (
            json!({"security": {"unprotected": ["api"]}}),
            "b listens beyond loopback without protection: api",
        ),
        (json!({"started_at": "2030-01-08T09:00:00.000Z"}), "the cluster has no backup"),
        (json!({"last_backup_at": "2030-01-08T10:00:00.000Z"}), ""),
        (
            json!({"last_backup_at": "2030-01-06T12:00:00.000Z"}),
            "the last backup of the cluster is 3 days old",
        ),
    ] {
        assert_eq!(after(&[("/1/region", &members)]), problem, "{members}");
    }
}

#[test]
fn a_key_set_that_cannot_be_read_is_reported_with_its_cause() {
    for (keys, failure, problem) in [
        (2, None, ""),
        (2, Some("timeout"), "b uses stale keys, read from jwt.jwks 3 hours ago: timeout"),
        (0, Some("timeout"), "b has no keys of the identity provider (jwt.jwks): timeout"),
    ] {
        let jwks = json!({"keys": keys, "age_s": 10_800, "failure": failure});
        let region = json!({"security": {"unprotected": [], "jwks": jwks}});
        assert_eq!(after(&[("/1/region", &region)]), problem);
    }
}

#[test]
fn a_scheduled_backup_is_overdue_after_two_intervals() {
    let hourly = ("/1/settings/settings/0", &json!({"value": "3600"}));
    let at = |time| after(&[hourly, ("/1/region", &json!({"last_backup_at": time}))]);
    assert_eq!(at("2030-01-09T10:00:00.000Z"), "");
    assert_eq!(at("2030-01-09T09:00:00.000Z"), "the last backup of b is 3 hours old");
    assert_eq!(after(&[hourly]), "b has no backup");
}

#[test]
fn the_backups_of_another_history_are_named() {
    assert_eq!(
        after(&[("/1/region", &json!({"unrelated_backups": ["/one", "s3://two"]}))]),
        "b has backups of another history, which are never pruned: /one, s3://two"
    );
}

#[test]
fn a_stalled_archive_is_reported_and_a_gap_for_an_hour() {
    let with = |is_stalled: bool, gap_at: &str| {
        let archive = json!({"bytes": 0, "is_stalled": is_stalled, "gap_at": gap_at});
        after(&[("/1/region", &json!({"backup_archive": archive}))])
    };
    let old = "2030-01-09T10:30:00.000Z";
    let recent = "2030-01-09T11:30:00.000Z";
    assert_eq!(with(false, old), "");
    assert_eq!(with(false, recent), format!("the archive of b has a gap, found at {recent}"));
    assert!(with(true, old).starts_with("the archive of b is stalled"));
}

#[test]
fn a_backup_with_an_old_list_is_reported_if_it_is_scheduled_or_the_newest() {
    let region = |time: &str, is_backed_up: bool, is_scheduled: bool| {
        json!({
            "last_backup_at": format!("2030-01-09T{time}:00.000Z"),
            "backup_placement": {"version": 1, "is_backed_up": is_backed_up, "is_scheduled": is_scheduled},
        })
    };
    let beside_newer = |older: &Value| {
        after(&[("/0/region", &region("11:00", true, false)), ("/1/region", older)])
    };
    let problem =
        "b has no backup with the present list of spaces, so a restore would undo a change";
    assert_eq!(after(&[("/1/region", &region("10:00", false, false))]), problem);
    assert_eq!(beside_newer(&region("10:00", false, true)), problem);
    assert_eq!(beside_newer(&region("10:00", false, false)), "");
}

#[test]
fn a_failing_direction_a_cut_link_and_a_dead_region_are_told_apart() {
    let refused =
        |ms| json!({"state": "down", "breaker": "open", "reason": "refused", "last_heard_ms": ms});
    let a_to_c = "/0/links/links/1";
    let b_to_c = "/1/links/links/1";
    let c_to_b = "/2/links/links/1";
    let (heard, silent) = (&refused(9), &refused(5_000));
    assert_eq!(
        after(&[(b_to_c, heard), (c_to_b, &json!({"state": "down"}))]),
        "c reaches b, but b cannot reach c at c:3: refused"
    );
    assert_eq!(
        after(&[(b_to_c, silent), (c_to_b, silent)]),
        "b cannot reach c at c:3: refused; nor can c reach b at b:3: refused"
    );
    assert_eq!(
        after(&[(a_to_c, heard), ("/2/links/links/0", &json!({"state": "down"}))]),
        "c reaches a, but a cannot reach c at c:3: refused; b can still reach c"
    );
    let without_c = |mut cluster: Value| {
        cluster["regions"].as_array_mut().unwrap().pop();
        cluster["unreachable"] = json!([{"region": "c", "reason": "busy"}]);
        problems(cluster, &[])
    };
    assert_eq!(
        without_c(changed(&[(a_to_c, silent), (b_to_c, silent)])),
        ["a and b cannot reach c at c:3: refused"]
    );
    assert_eq!(without_c(changed(&[])), ["c is connected, but sent no report: busy"]);
}

#[test]
fn a_wrong_clock_is_named_once_with_its_direction() {
    let skew = |ms, wrong: &[&str]| json!({"clock_skew_ms": ms, "wrong_clock": wrong});
    let at_a = "/0/links/links/0";
    let at_b = "/1/links/links/0";
    let undecided = (at_b, &skew(900, &["b", "a"]));
    assert_eq!(after(&[undecided]), "the clocks of a and b differ by 900 ms");
    assert_eq!(after(&[undecided, (at_a, &skew(-900, &["b"]))]), "the clock of b is 900 ms behind");
    assert_eq!(after(&[(at_b, &skew(-900, &["b"]))]), "the clock of b is 900 ms ahead");
}

#[test]
fn a_lasting_lag_and_a_silent_witness_are_named() {
    let lag =
        |ms| after(&[("/0/links/links/0", &json!({"state": "lagging", "inbound_lag_ms": ms}))]);
    assert_eq!([lag(9_999), lag(10_000)], ["", "a is 10 seconds behind b"]);
    let silent = json!({"witnesses": ["w"], "silent": ["w"]});
    assert_eq!(after(&[("/0/members/agreement", &silent)]), "the witness w does not answer");
}

#[test]
fn only_tables_that_need_one_particular_region_or_all_are_named() {
    let home = |acks, ms: Option<u64>| json!({"mode": "leader_follower", "home": "a", "acks": acks, "failover_after_ms": ms});
    let quorum = |w, r| json!({"mode": "quorum", "n": 3, "w": w, "r": r, "ordered": true});
    for (regions, strategy, problem) in [
        (3, json!({"mode": "multi_leader"}), ""),
        (3, home("semi_sync", Some(1_500)), ""),
        (3, quorum(2, 2), ""),
        (1, json!({"mode": "multi_leader"}), "a holds the only copy of all tables"),
        (
            2,
            home("semi_sync", Some(1_500)),
            "table t takes no writes if a is lost: one voter of two cannot fail it over",
        ),
        (3, home("async", None), "table t takes no writes if a is lost, until you fail it over"),
        (
            3,
            home("sync", Some(1_500)),
            "table t takes no writes if a follower is lost: sync waits for all",
        ),
        (3, quorum(1, 3), "table t fails requests if any region is lost: w=1 and r=3 need all 3"),
    ] {
        let table = table_with("t", &strategy);
        assert_eq!(problems(healthy(&NAMES[..regions]), &[table]).join("\n"), problem);
    }
}

#[test]
fn a_table_under_an_alias_is_named_with_its_remedy() {
    let table = table_with("t-1", &json!({"mode": "multi_leader"}));
    let found =
        findings(healthy(&NAMES), &[TableBody { original_name: Some("t".into()), ..table }]);
    let titles: Vec<_> = found.iter().map(|finding| finding.title.as_str()).collect();
    assert_eq!(titles, ["Two tables were defined as t"]);
    assert!(found[0].remedy().contains("tables drop t-1"), "{found:?}");
}

#[test]
fn a_fault_of_a_node_is_named() {
    let node = |version, address, serves_reads| json!({"name": "n", "pid": 1, "holds_lease": false, "version": version, "address": address, "serves_reads": serves_reads});
    for (second, problem) in [
        (node("1", "y:1", true), ""),
        (node("2", "y:1", true), "node n of b runs 2, but the holder of the lease runs 1"),
        (node("1", "x:1", true), "node n of b has the same address as the holder of the lease"),
        (node("1", "y:1", false), "node n of b passes all reads to the holder of the lease"),
    ] {
        let nodes = json!({"nodes": [node("1", "x:1", true), second]});
        assert_eq!(after(&[("/1/region", &nodes)]), problem);
    }
}
