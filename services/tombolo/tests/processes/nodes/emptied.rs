//! The database of running nodes is dropped, and an operator restores it or begins anew.

use super::NodePair;
use crate::spaces::{await_ready, create};
use crate::support::{CliRun, LocalRegion, eventually, item};

fn await_waiting(node: &LocalRegion) {
    for path in ["/readyz", &item("t", "k")] {
        eventually("the node names the cause", || {
            let reply = node.call("GET", path, None);
            assert_ne!(reply.status, 404);
            reply.status == 503
                && reply.body.to_string().contains("its region had data, but schema")
        });
    }
    assert!(node.log().contains("tombolo storage-init"));
}

#[test]
fn nodes_answer_503_until_the_data_is_back_or_an_operator_says_so() {
    let NodePair { mut cluster, database } = NodePair::start();
    let [holder, follower, _] = &*cluster.processes();
    let url = database.url();
    let file = holder.settings_file.to_str().unwrap();
    let port = database.port().to_string();
    let login = ["-h", "127.0.0.1", "-p", &port, "-U", "postgres", "postgres"];
    let empty = || {
        database.run_program("dropdb", &[&["--force"][..], &login].concat()).unwrap();
        database.run_program("createdb", &login).unwrap();
        await_waiting(holder);
        await_waiting(follower);
    };
    let await_status = |status| {
        for node in [holder, follower] {
            eventually("the node is back", || {
                node.call("GET", &item("t", "k"), None).status == status
            });
        }
    };
    holder.put("t", "k", 1);
    database.run_program("pg_dump", &["-Fc", "-f", "dump", &url]).unwrap();
    create("later", [holder]);
    await_ready(follower, "later");

    empty();
    let examined = CliRun::standalone(&["doctor", "--config", file]);
    assert!(examined.out.contains("tombolo storage-init"), "{examined:?}");
    database.run_program("pg_restore", &["--jobs=2", "-d", &url, "dump"]).unwrap();
    await_status(200);
    for node in [holder, follower] {
        eventually("the node has the restored list of spaces", || {
            node.in_space("later").call("GET", "/v1/tables", None).body["code"] == "no_such_space"
        });
    }

    empty();
    CliRun::standalone(&["storage-init", "--config", file]).expect(0);
    await_status(404);
}
