//! An outsider's vote lets a space of two regions fail over.

use std::fs;

use serde_json::{Value, json};
use tombolo_harness::postgres::Server;
use tombolo_harness::settings::listeners;
use tombolo_settings::Settings;

use super::{await_ready, await_space, create, create_with, put_space};
use crate::agreement::wait_for_voters;
use crate::support::{
    Distance, LocalCluster, LocalRegion, RegionClient, eventually, free_address, item, led_by,
};

fn await_write(region: &RegionClient, value: u64) {
    eventually("a home takes the write", || {
        region.call("PUT", &item("t", "k"), Some(&json!(value))).status < 300
    });
}

#[test]
fn a_witness_is_added_decides_a_failover_and_is_erased_when_it_is_removed() {
    let mut cluster = LocalCluster::start();
    let [a, b] = create("eu", [cluster.at("a"), cluster.at("b")]);
    put_space(cluster.at("a"), "eu", &json!({"witness": "c"}));
    wait_for_voters(&b, &["a", "b", "c"]);
    a.define_with("t", "register", &led_by("a", "semi_sync"));
    await_write(&b, 1);
    cluster.at_mut("a").kill();
    await_write(&b, 2);

    // The founder has lost its copy, so it must join.
    fs::remove_dir_all(cluster.at("a").data_dir.join("spaces")).unwrap();
    cluster.at_mut("a").start();
    assert_eq!(await_ready(&a, "eu").value("t", "k"), 2);

    let witnesses = cluster.at("c").data_dir.join("witnesses");
    let count = || fs::read_dir(&witnesses).unwrap().count();
    assert_eq!(count(), 1);
    put_space(cluster.at("b"), "eu", &json!({"witness": Value::Null}));
    wait_for_voters(&b, &["a"]);
    eventually("the witness's files are gone", || count() == 0);
}

#[test]
fn the_nodes_of_a_region_pass_its_one_vote_on() {
    let database = Server::new().unwrap();
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        if settings.region.name.as_str() == "c" {
            settings.storage.url = Some(database.url().parse().unwrap());
            settings.storage.single_copy = true;
        }
    });
    let [_, b] = create_with("eu", [cluster.at("a"), cluster.at("b")], json!({"witness": "c"}));
    wait_for_voters(&b, &["a", "b", "c"]);
    let mut settings = Settings::load(&cluster.at("c").settings_file, []).unwrap();
    settings.listen = listeners(free_address);
    settings.region.data_dir = cluster.folder().join("second");
    let mut second = LocalRegion::new(&settings);
    second.start();

    // Alone, b could not give a new voter a seat.
    cluster.at_mut("a").kill();
    cluster.at_mut("c").stop();
    await_space(&second, "eu", "/here/holder", &second.api.to_string());
    // The members dial the first node, which now relays.
    cluster.at_mut("c").start();
    b.wait_leader(&["a"]);
}
