//! A command acts in the region that its user has typed, whatever the shell has exported.

use super::run;
use crate::support::{CliRun, Initialized, LocalCluster, RegionClient, eventually, free_address};

const ADVICE: &str = "Pass --admin-url, or unset TOMBOLO_ADMIN_URL";

#[test]
fn an_exported_admin_address_of_another_region_stops_each_command_that_would_call_it() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    a.define("notes", "register");
    let error = format!(
        "tombolo: --url {} is b, but TOMBOLO_ADMIN_URL {} is a, so nothing was done\n",
        b.api_url(),
        a.admin_url()
    );
    for command in [
        "links pause c",
        "links pause c --space default",
        "members promote",
        "members remove c",
        "backup /nowhere",
        "failover notes --to b",
        "failover --back",
        "status",
        "doctor",
        "verify",
        "settings",
        "tokens",
        "spaces",
        "watch",
    ] {
        let refused = run(a, &format!("{command} --url {}", b.api)).expect(2);
        assert!(refused.errors.starts_with(&error), "{command}: {refused:?}");
        assert!(
            refused.errors.contains(ADVICE) && refused.out.is_empty(),
            "{command}: {refused:?}"
        );
    }
    assert!(a.link("c")["state"] != "paused" && b.link("c")["state"] != "paused");

    // This command calls only the API.
    run(a, &format!("put notes k 1 --url {}", b.api)).expect(0);
    run(a, &format!("links pause c --url {}", a.api)).expect_note("a has paused its link to c");
}

#[test]
fn an_exported_admin_address_stands_in_for_no_unreachable_region_and_no_namesake() {
    let own = LocalCluster::start_alone(&|_| {});
    let other = LocalCluster::start_alone(&|_| {});
    let a = own.at("a");
    let unreachable = run(a, &format!("links --url {}", free_address())).expect(5);
    assert!(unreachable.errors.contains(ADVICE) && unreachable.out.is_empty(), "{unreachable:?}");
    let namesake = run(a, &format!("links --url {}", other.at("a").api)).expect(2);
    assert!(namesake.errors.contains(" is another a, "), "{namesake:?}");
}

#[test]
fn a_typed_admin_address_works_while_the_exported_region_is_down() {
    let mut cluster = LocalCluster::start();
    cluster.at_mut("a").kill();
    let line = format!("links pause c --admin-url {}", cluster.at("b").admin);
    run(cluster.at("a"), &line).expect_note("b has paused its link to c");
}

#[test]
fn the_addresses_are_compared_for_a_token_with_few_scopes() {
    let mut cluster = Initialized::new();
    cluster.start();
    let [a, b, _] = &cluster.regions;
    let token = run(a, "tokens create app --scopes read").expect_notes().out;
    let mut reader = RegionClient::clone(a);
    reader.credentials.token = Some(token.trim().to_owned());
    eventually("the token holds", || reader.call("GET", "/v1/tables", None).status == 200);
    let pause = |url: &str| CliRun::at(&reader, &["links", "pause", "c", "--url", url]);
    pause(&b.api.to_string()).expect(2);
    // The other name of the host makes the command compare the listeners. Only the region refuses it then.
    let refused = pause(&format!("localhost:{}", a.api.port())).expect(4);
    assert!(refused.errors.contains("(forbidden)"), "{refused:?}");
}
