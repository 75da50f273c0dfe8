//! `tombolo doctor` names the faults of real regions, and is quiet without any.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use serde_json::json;
use tombolo_tls::{Authority, Validity};

use crate::support::{
    CliRun, Initialized, LocalRegion, SmallDisk, WAIT_TIMEOUT, eventually, files, led_by, until,
};

/// Returns the findings as `check: problem`. Leaves out the space of the machine that runs the test.
fn findings(run: &CliRun) -> Vec<String> {
    let report = run.json();
    let all = report["findings"].as_array().unwrap();
    assert_eq!(run.code, if all.is_empty() { 0 } else { 4 }, "{run:?}");
    let lines = all
        .iter()
        .map(|it| [&it["check"], &it["problem"]].map(|it| it.as_str().unwrap()).join(": "));
    lines
        .filter(|line| {
            !(line.contains("for the disk") && (line.contains(" GB") || line.contains(" TB")))
        })
        .collect()
}

/// Waits until the findings at `region` are exactly those that begin with `expected`.
#[track_caller]
fn await_findings(region: &LocalRegion, expected: &[&str]) {
    until(WAIT_TIMEOUT, &format!("it finds {expected:#?}"), || {
        let found = findings(&CliRun::at(region, &["doctor", "-o", "json"]));
        let has_all = expected.iter().all(|start| found.iter().any(|it| it.starts_with(start)));
        (has_all && found.len() == expected.len()).then_some(()).ok_or(format!("{found:#?}"))
    });
}

#[test]
fn it_is_quiet_on_a_new_cluster_and_names_a_table_a_pause_and_a_dead_region() {
    let mut cluster = Initialized::new();
    cluster.start();
    let [a, b, c] = &mut cluster.regions;
    await_findings(a, &[]);

    let strategy = json!({"mode": "quorum", "preset": "read_heavy"});
    a.define_as("t", &json!({"type": "register", "strategy": strategy}));
    await_findings(a, &["tables: table t fails requests if any region is lost"]);
    let printed = CliRun::at(a, &["doctor"]).expect(4).out;
    let remedy: Vec<_> = printed.split('`').nth(1).unwrap().split(' ').skip(1).collect();
    CliRun::at(a, &remedy).expect(0);
    await_findings(a, &[]);

    b.control_link("c", "pause");
    for asked in [&*a, b, c] {
        await_findings(asked, &["replication: b has paused its link to c"]);
    }
    b.control_link("c", "resume");
    await_findings(a, &[]);
    c.kill();
    await_findings(a, &[&format!("reachability: a and b cannot reach c at {}", c.replication)]);
    assert!(CliRun::at(c, &["doctor"]).expect(5).errors.contains("doctor --config FILE"));
}

#[test]
fn it_agrees_with_the_console_about_a_dead_home_and_its_remedies_bring_writes_back() {
    let mut cluster = Initialized::new();
    cluster.start();
    let [a, _, c] = &mut cluster.regions;
    await_findings(a, &[]);
    for (table, home, acks) in [("homed", "c", "async"), ("waiting", "a", "sync")] {
        a.define_with(table, "register", &led_by(home, acks));
    }
    c.kill();
    let commands = until(WAIT_TIMEOUT, "both tables have a remedy", || {
        let report = CliRun::at(a, &["doctor", "-o", "json"]).json();
        let all = report["findings"].as_array().unwrap().iter();
        let errors = all.filter(|it| it["check"] == "tables" && it["severity"] == "error");
        let commands = errors.filter_map(|it| it["remedy"].as_str()?.split('`').nth(1));
        let commands: Vec<_> = commands.map(String::from).collect();
        if commands.len() == 2 { Ok(commands) } else { Err(report.to_string()) }
    });
    eventually("the console offers the same commands", || {
        let page = a.call_admin("GET", "/console").text();
        let mut unaddressed = commands.iter().filter_map(|it| it.split(" --admin-url").next());
        page.contains("Critical") && unaddressed.all(|command| page.contains(command))
    });
    for command in &commands {
        CliRun::at(a, &command.split(' ').skip(1).collect::<Vec<_>>()).expect(0);
    }
    for table in ["homed", "waiting"] {
        a.put(table, "k", 1);
    }
}

/// Gives faults to a cluster that has not started. Returns the start of each finding.
fn neglect(cluster: &Initialized) -> Vec<&'static str> {
    let [a, b, c] = &cluster.regions;
    let nobody = SocketAddr::new(c.api.ip(), 1);
    b.change_settings(&|settings| settings.cluster.regions[2].replication = nobody.into());
    b.change_settings(&|settings| settings.items.siblings_max += 1);
    a.change_settings(&|settings| settings.clock.offset_ms = -600_000);
    let authority = Authority::open(&cluster.admin).unwrap();
    let short = authority.issue("c".parse().unwrap(), &[], Validity::days(5)).unwrap();
    c.change_settings(&|settings| {
        settings.tls.cert_file = Some(short.certificate.clone());
        settings.tls.key_file = Some(short.key.clone());
    });
    b.change_settings(&|settings| {
        settings.backup.directory =
            b.data_dir.with_file_name("missing").to_str().unwrap().parse().unwrap();
        settings.backup.interval = Duration::from_secs(1);
    });
    vec![
        "reachability: c reaches b, but b cannot reach c at",
        "settings: items.siblings_max differs",
        "settings: clock.offset_ms differs: -600000 in a; 0 in b and c",
        "clocks: the clock of a is 10 minutes behind",
        "certificates: a certificate of c expires in 5 days",
        "backups: b has no backup",
    ]
}

#[test]
fn it_names_each_fault_of_a_neglected_cluster() {
    let mut cluster = Initialized::new();
    let expected = neglect(&cluster);
    cluster.start();
    await_findings(&cluster.regions[0], &expected);
}

#[test]
fn on_tmpfs_it_names_a_full_disk_beside_other_faults() {
    let mut cluster = Initialized::new();
    let mut expected = neglect(&cluster);
    let disk = SmallDisk::mount(&cluster.regions[2].data_dir);
    cluster.start();
    await_findings(&cluster.regions[0], &expected);
    disk.fill();
    expected.push("space: ");
    await_findings(&cluster.regions[0], &expected);
}

#[test]
fn it_finds_damage_in_a_stopped_directory_and_changes_nothing() {
    const VALUE: &str = "a value to damage";
    let mut cluster = Initialized::new();
    cluster.start();
    let [a, b, _] = &mut cluster.regions;
    await_findings(a, &[]);
    a.define("t", "register");
    a.put("t", "k", VALUE);
    a.put("t", "later", 1);
    let examine = |option: &str, path: &Path| {
        findings(&CliRun::standalone(&["doctor", "-o", "json", option, path.to_str().unwrap()]))
            .join("\n")
    };
    assert!(examine("--data-dir", &a.data_dir).contains("in use by another process"));

    a.kill();
    let before = files(&a.data_dir);
    assert_eq!(examine("--config", &a.settings_file), "");
    assert!(before == files(&a.data_dir));

    a.start();
    a.stop();
    let mut damaged = 0;
    for (path, mut bytes) in files(&a.data_dir) {
        let Some(at) = bytes.windows(VALUE.len()).position(|it| it == VALUE.as_bytes()) else {
            continue;
        };
        let part = path.strip_prefix(&a.data_dir).unwrap().iter().next().unwrap();
        let named = format!("directory: {}: ", a.data_dir.join(part).display());
        for is_damaged in [true, false] {
            bytes[at] ^= 1;
            fs::write(&path, &bytes).unwrap();
            let found = examine("--data-dir", &a.data_dir);
            assert!(
                if is_damaged { found.starts_with(&named) } else { found.is_empty() },
                "{named}{found}"
            );
        }
        damaged += 1;
    }
    assert_eq!(damaged, 2, "the state and the journal");

    b.kill();
    fs::remove_file(a.settings_file.with_file_name("a.key")).unwrap();
    fs::remove_file(a.data_dir.join("identity")).unwrap();
    let found = examine("--config", &a.settings_file);
    for part in ["a.key", "identity", "this machine cannot reach b at"] {
        assert!(found.contains(part), "{found}");
    }
}
