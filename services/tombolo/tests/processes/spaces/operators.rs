//! The command line and the doctor, against the space of a demo and from outside it.

use std::fs;

use serde_json::json;

use super::{await_space, put_space};
use crate::support::{CliRun, RunningDemo, WAIT_TIMEOUT, base_port, tombolo, until};

#[test]
fn commands_reach_a_space_from_outside_and_the_doctor_names_it() {
    let folder = tempfile::tempdir().unwrap();
    let regions = ["us-east", "eu-west", "eu-central"];
    let options = ["--wan", "none", "--secure", "--space", "eu"];
    let mut demo = RunningDemo::start(tombolo(), folder.path(), base_port(3), &regions, &options);
    let [us, west, _] = &demo.regions[..] else { panic!("the demo has three regions") };
    let space = await_space(us, "eu", "/witness", "us-east");
    let session = format!("--session=@{}", folder.path().join("session").display());
    let run = |region, line: &str| {
        let words: Vec<_> = line.split(' ').chain([session.as_str(), "-o", "json"]).collect();
        CliRun::at(region, &words)
    };
    await_space(west, "eu", "/state", "active");
    west.in_space("eu").wait_leader(&[]);
    run(us, "tables define t --type register --space eu").expect(0);
    run(us, "put t k 1 --space eu").expect(0);
    run(us, "get t k").expect(3);
    put_space(us, "eu", &json!({"outside": "refuse"}));
    assert_eq!(run(us, "get t k --space eu").expect(0).json()["value"], 1);
    run(us, "tables --space other").expect(3);

    run(west, "links pause eu-central --space eu").expect(0);
    let remedy = "links resume eu-central --space eu";
    until(WAIT_TIMEOUT, "the doctor finds the pause", || {
        let found = run(us, "doctor").out;
        assert!(
            !found.contains(&us.admin_url()),
            "an outsider could pass it to any member: {found}"
        );
        let is_named = found.contains("space eu: eu-west has paused") && found.contains(remedy);
        if is_named { Ok(()) } else { Err(found) }
    });

    demo.process.stop();
    let directory = folder.path().join("data/eu-west");
    let examine =
        || CliRun::standalone(&["doctor", "--data-dir", directory.to_str().unwrap()]).expect(4).out;
    assert!(examine().contains("`tombolo links resume eu-central --space eu`"));
    let copy = directory.join("spaces").join(space["id"].as_str().unwrap());
    fs::rename(&copy, copy.with_file_name("stray")).unwrap();
    let found = examine();
    assert!(found.contains(&format!("space eu: {} is missing", copy.display())), "{found}");
    assert!(found.contains("stray belongs to no space"), "{found}");
}
