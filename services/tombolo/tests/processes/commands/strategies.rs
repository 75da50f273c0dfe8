//! Strategies, read levels, claims and failovers from the command line.

use std::io::{Read, Write};
use std::net::TcpStream;

use crate::support::{CliRun, LocalCluster, LocalRegion, eventually};

/// Runs a command that must end with `code`. Returns its output and errors with single spaces between words.
#[track_caller]
fn run(region: &LocalRegion, line: &str, code: i32) -> String {
    let output = CliRun::at(region, &line.split(' ').collect::<Vec<_>>()).expect(code);
    (output.out + &output.errors).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_prints(region: &LocalRegion, line: &str, code: i32, expected: &str) {
    let printed = run(region, line, code);
    assert!(printed.contains(expected), "{line}: {printed}");
}

#[test]
fn a_table_goes_through_every_strategy_and_is_read_at_every_level() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    assert_prints(
        a,
        "tables define t --type register --preset write_heavy",
        0,
        "quorum(n=3,w=1,r=3)",
    );
    run(a, "put t k 42 -w 3", 0);
    assert_prints(b, "get t k -r 2", 0, "a 42");
    run(b, "get t k -r 4", 4);
    assert_prints(b, "get t k --consistency strong", 4, "strong_needs_home");
    assert_prints(a, "tables alter t -w 2 --ordered false", 0, "quorum(n=3,w=2,r=3,ordered=false)");
    assert_prints(
        a,
        "tables alter t --home b --followers 1 --failover-after-ms off",
        0,
        "followers=1)",
    );
    run(a, "tables alter t --acks sync", 0);
    assert_prints(b, "tables", 0, "leader_follower(home=b,acks=sync)");
    for level in ["eventual", "read_your_writes", "monotonic_reads", "session", "quorum", "strong"]
    {
        assert_prints(a, &format!("get t k --consistency {level}"), 0, "a 42");
    }
    assert_prints(a, "scan t --max-staleness-ms 5000", 0, "a 42");
    assert_prints(a, "tables alter t", 2, "nothing to alter");
    assert_prints(a, "tables alter t --strategy multi_leader", 0, " multi_leader ");
    assert_prints(a, "failover t", 4, "strategy_mismatch");
    run(a, "put t alice 1 --if-absent --global", 0);
    assert_prints(b, "put t alice 2 --if-absent --global", 4, "version_mismatch");
    assert_prints(b, "put t alice 2 --global", 2, "--if-absent");
}

#[test]
fn a_switchover_without_its_home_says_what_to_type_and_stranded_writes_are_listed() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    run(a, "tables define t --type register --home a --acks async", 0);
    assert_prints(a, "failover t --to b --dry-run", 0, "nothing was changed");
    assert_prints(a, "failover t", 0, "t a 1 serving - 0");
    assert_prints(a, "failover t --to b", 0, "t b 2 serving - 0");
    run(a, "failover absent", 3);
    run(a, "failover t --to mars", 4);

    cluster.cut_off("b");
    b.put("t", "unshipped", 7);
    let refusal = || run(a, "failover t --to c", 1);
    eventually("the home is lost to all", || refusal().contains("--unplanned"));
    let refused = refusal();
    let (_, advised) = refused.rsplit_once(" tombolo ").unwrap();
    assert_eq!(advised, format!("failover t --to c --unplanned --admin-url http://{}", a.admin));
    assert_prints(a, advised, 0, "t c 3 serving b 0 known");
    let refused = run(a, "failover t --to b", 1).to_lowercase();
    assert!(
        refused.contains("target region b is") && !refused.contains("--unplanned"),
        "{refused}"
    );
    cluster.control_links_of("b", "resume");
    eventually("the write is listed", || run(a, "failover t", 0).contains("CHANGE unshipped 20"));
}

#[test]
fn an_alteration_in_a_region_that_missed_a_failover_keeps_the_new_home() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    run(a, "tables define t --type register --home b --acks async", 0);
    run(a, "put t k 1 -w 3", 0);
    cluster.cut_off("b");
    run(a, "failover t --to c --unplanned", 0);

    // The request is written by hand, so that it is under way before the links resume.
    let body = r#"{"strategy":{"mode":"leader_follower","failover_after_ms":900000}}"#;
    let head = "PATCH /v1/tables/t HTTP/1.1\r\nHost: localhost\r\nConnection: close";
    let mut request = TcpStream::connect(b.api).unwrap();
    write!(request, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
    assert_prints(b, "tables show t", 0, "home=b");
    cluster.control_links_of("b", "resume");
    let mut answer = String::new();
    request.read_to_string(&mut answer).unwrap();
    // On a slow machine the links return after the request has given up.
    let is_done = answer.contains(r#""home":"c","acks":"async","failover_after_ms":900000"#);
    assert!(is_done || answer.contains("definition_pending"), "{answer}");
    assert_prints(a, "tables show t", 0, "home=c");
}
