//! `tombolo status` gives a verdict, and its commands bring the tables of an outage back.

use serde_json::json;

use crate::support::{CliRun, LocalCluster, LocalRegion, WAIT_TIMEOUT, column, led_by, until};

/// Waits until the status at `region` has all of `parts`, and returns it.
#[track_caller]
fn await_status(region: &LocalRegion, options: &[&str], parts: &[&str]) -> String {
    until(WAIT_TIMEOUT, &format!("the status has {parts:#?}"), || {
        let out = CliRun::at(region, &[&["status"], options].concat()).expect(0).out;
        if parts.iter().all(|part| out.contains(part)) { Ok(out) } else { Err(out) }
    })
}

fn suggested(status: &str) -> Vec<&str> {
    status.lines().filter_map(|line| line.trim_start().strip_prefix("tombolo ")).collect()
}

#[test]
fn it_gives_the_verdict_first_and_then_a_row_for_each_region() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("users", "register");
    a.define_with("orders", "register", &led_by("b", "async"));
    let verdict = "3 of 3 regions are up, and all 2 tables work.\n";
    let status = await_status(a, &[], &[verdict, "would hurt in an outage; `tombolo doctor`"]);
    let lines: Vec<_> = status.lines().collect();
    assert!(lines[0].ends_with(verdict.trim_end()), "{status}");
    let columns: Vec<_> = lines[2].split("  ").map(str::trim).filter(|it| !it.is_empty()).collect();
    assert_eq!(columns, ["REGION", "STATE", "ROUND TRIP", "WAITING", "DISK", "BACKUP", "VERSION"]);
    assert!(lines[3].starts_with("a (here)  up "), "{status}");
    assert!(status.ends_with(&format!(". Console: http://{}/console\n", a.admin)), "{status}");

    let report = CliRun::at(a, &["status", "-o", "json"]).expect(0).json();
    assert_eq!(column(&report["regions"], "region"), json!(["a", "b", "c"]));
    let doctor = CliRun::at(a, &["doctor", "-o", "json"]).json();
    let of_orders = |findings: &serde_json::Value| {
        findings.as_array().unwrap().iter().find(|it| it["check"] == "tables").cloned().unwrap()
    };
    assert_eq!(of_orders(&report["findings"]), of_orders(&doctor["findings"]));
}

#[test]
fn in_an_outage_each_table_has_a_command_that_brings_its_writes_back() {
    let mut cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("users", "register");
    a.define_with("orders", "register", &led_by("c", "async"));
    a.define_with("ledger", "register", &led_by("a", "sync"));
    cluster.at_mut("c").kill();
    let a = cluster.at("a");
    let expected = [
        "Failing: 2 of 3 regions are up, and 2 of 3 tables fail.\n",
        "\nc is unreachable.\nStart c, or mend its network. It then catches up by itself.\n",
        "failing   orders: No writes or strong reads, as the home is c.\n",
        "          If that lasts, move orders to a:\n",
        "          Cost: Writes that only c has are missing until it returns. \
         They may then lose to newer ones, and show as conflicts.\n",
        "failing   ledger: Writes wait for c, and time out.\n",
        "          Cost: Writes then have only 2 copies until it returns.\n",
        "degraded  users: Reads and writes work, but may lack the last ",
    ];
    await_status(a, &[], &expected);
    let report = CliRun::at(a, &["status", "-o", "json"]).expect(0).json();
    assert_eq!(report["verdict"], "failing");
    assert_eq!(report["regions"][2]["state"], json!("down"));

    let admin = a.admin.to_string();
    let commands = until(WAIT_TIMEOUT, "both tables have a command", || {
        let out = CliRun::standalone(&["status", "--admin-url", &admin]).expect(0).out;
        let commands: Vec<_> = suggested(&out).into_iter().map(String::from).collect();
        if commands.len() == 2 { Ok(commands) } else { Err(out) }
    });
    for command in &commands {
        CliRun::standalone(&command.split(' ').collect::<Vec<_>>()).expect(0);
    }
    for table in ["orders", "ledger"] {
        a.put(table, "k", 1);
    }
    await_status(a, &[], &["Degraded: 2 of 3 regions are up, and all 3 tables work."]);

    let unreachable = CliRun::at(cluster.at("c"), &["status"]).expect(5);
    assert!(unreachable.errors.contains("Ask another region with --url"), "{unreachable:?}");
}
