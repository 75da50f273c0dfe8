//! Tests the commands on bounded counters: their columns, their exit codes, and files with floors.

use super::run;
use crate::support::{CliRun, LocalCluster, eventually};

#[test]
fn the_exit_code_tells_too_little_from_unreachable_shares() {
    let cluster = LocalCluster::start();
    let c = cluster.at("c");
    run(c, "tables define stock --type bounded_counter").expect(0);
    let create = r#"put stock tea {"floor":10,"value":100}"#;
    assert!(run(c, create).expect(0).out.starts_with("tea created"));
    run(c, create).expect(4);
    let shown = || run(c, "get stock tea").expect(0).out;
    eventually("the shares are even", || shown().ends_with("  10     a=30,b=30,c=30  100\n"));
    assert!(shown().contains("FLOOR  SHARES          VALUE\n"));
    assert_eq!(run(c, "scan stock").expect(0).out, shown());

    cluster.control_links_of("c", "pause");
    let refused = run(c, r#"patch stock tea {"decrement":31} --timeout-ms 200"#).expect(5);
    let ending = "(allowance_exhausted)\nhelp: Retry later, or in a region that has enough.\n";
    assert!(refused.errors.ends_with(ending), "{refused:?}");
    assert_eq!(
        run(c, r#"patch stock tea {"decrement":30}"#).expect(0).out,
        "KEY  VALUE\ntea  70\n"
    );
    cluster.control_links_of("c", "resume");
    cluster.wait_connected();
    let refused = run(c, r#"patch stock tea {"decrement":61} --timeout-ms 20000"#).expect(4);
    let ending = "(below_floor)\nhelp: Take less, or increment the counter first.\n";
    assert!(refused.errors.ends_with(ending), "{refused:?}");
    run(c, r#"patch stock none {"decrement":1}"#).expect(3);
}

#[test]
fn an_export_loads_again_with_its_floors_in_every_format() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let load = |table, file: &str| CliRun::with_input(a, &["put", table, "--from", "-"], file);
    for table in ["stock", "json", "csv", "tsv", "scan"] {
        a.define(table, "bounded_counter");
    }
    let file = r#"{"key":"a","value":-2,"floor":-5} {"key":"b","value":7}
        {"key":"c","value":{"floor":3,"value":3}}
        {"key":"d","value":1,"floor":2}"#;
    let loaded = load("stock", file).expect(4);
    assert_eq!(loaded.out, "3 written (3 created, 0 replaced), 1 not written\n");
    assert!(loaded.errors.starts_with("tombolo: line 3"), "{loaded:?}");
    let export = |table, format| run(a, &format!("export {table} --format {format}")).expect(0).out;
    let rows = "key,value,floor\na,-2,-5\nb,7,0\nc,3,3\n";
    assert_eq!(export("stock", "csv"), rows);
    let files = ["json", "csv", "tsv"].map(|format| (format, export("stock", format)));
    let scanned = ("scan", run(a, "scan stock -o json").expect(0).out);
    for (table, file) in files.iter().chain([&scanned]) {
        assert!(load(table, file).expect(0).out.starts_with("3 written"), "{table}");
        assert!(load(table, file).expect(0).out.ends_with("already exist: a, b, c\n"), "{table}");
        assert_eq!(export(table, "csv"), rows);
    }
    a.define("hits", "counter");
    assert!(load("hits", &files[0].1).expect(1).errors.contains("unknown field \"floor\""));
}
