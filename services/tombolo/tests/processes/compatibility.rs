//! Holds the program to the recorded interface of each release in `tests/releases`.
//!
//! Additions pass and losses fail. `tests/releases/record REVISION BINARY` adds a release.

mod facts;
mod openapi;

use std::path::{Path, PathBuf};
use std::{env, fs};

use self::facts::Facts;
use crate::support::{
    Distance, LocalCluster, NAMES, WAIT_TIMEOUT, listed_commands, tombolo, until,
};

/// This variable names a release to record from `TOMBOLO_BIN`.
const RECORD: &str = "TOMBOLO_RECORD";

#[test]
fn settings_routes_and_metrics_of_every_release_remain() {
    for release in releases() {
        let cluster = start(&release.join("settings.toml"));
        let region = cluster.at("a");

        let mut routes = Facts::default();
        openapi::read("api", &region.get("/openapi.json"), &mut routes);
        openapi::read("admin", &region.call_admin("GET", "/openapi.json").expect(200), &mut routes);
        check(&release.join("openapi.txt"), &routes);

        let page = until(WAIT_TIMEOUT, "the link and clock metrics have samples", || {
            let page = region.call_admin("GET", "/metrics").text();
            let late = [
                "wrong_clock_seconds",
                "link_clock_skew_seconds",
                "link_rtt_seconds",
                "link_last_heard_seconds",
            ];
            let is_empty = |name: &str| page.contains(name) && !page.contains(&format!("{name}{{"));
            if late.into_iter().any(is_empty) { Err(page) } else { Ok(page) }
        });
        check(&release.join("metrics.txt"), &read_metrics(&page));
    }
}

#[test]
fn commands_and_flags_of_every_release_remain() {
    let mut facts = Facts::default();
    read_command(&["tombolo"], &mut facts);
    for release in releases() {
        check(&release.join("commands.txt"), &facts);
    }
}

fn releases() -> Vec<PathBuf> {
    let folder = Path::new("tests/releases");
    if let Some(release) = env::var_os(RECORD) {
        return vec![folder.join(release)];
    }
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let releases: Vec<_> = paths.filter(|path| path.is_dir()).collect();
    assert!(!releases.is_empty(), "no release is recorded");
    releases
}

fn check(file: &Path, facts: &Facts) {
    if env::var_os(RECORD).is_some() {
        fs::write(file, facts.to_string()).unwrap();
    }
    let recorded = fs::read_to_string(file).unwrap();
    assert!(!recorded.is_empty(), "{} is empty", file.display());
    let lost = facts.lost_from(&recorded).to_string();
    assert!(lost.is_empty(), "the program has lost these facts of {}:\n{lost}", file.display());
}

/// Starts three regions on a release's example settings. One clock is wrong, so that the metric
/// for wrong clocks shows its labels.
fn start(settings: &Path) -> LocalCluster {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|_| {});
    let members = cluster.all().map(|it| format!("{}={}", it.name, it.replication)).join(",");
    for name in NAMES {
        let region = cluster.at_mut(name);
        fs::copy(settings, &region.settings_file).unwrap();
        region.spawn_with(&[
            ("TOMBOLO__REGION__NAME", name),
            ("TOMBOLO__REGION__DATA_DIR", &region.data_dir.display().to_string()),
            ("TOMBOLO__CLUSTER__REGIONS", &members),
            ("TOMBOLO__LISTEN__API", &region.api.to_string()),
            ("TOMBOLO__LISTEN__ADMIN", &region.admin.to_string()),
            ("TOMBOLO__LISTEN__REPLICATION", &region.replication.to_string()),
            ("TOMBOLO__CLOCK__OFFSET_MS", if name == "c" { "-60000" } else { "0" }),
        ]);
    }
    for name in NAMES {
        cluster.at_mut(name).wait_ready();
    }
    cluster
}

/// Reads each metric's type and labels, with the label values that every run shares.
fn read_metrics(page: &str) -> Facts {
    let mut facts = Facts::default();
    let mut metric = "";
    for line in page.lines().filter(|line| !line.starts_with("# HELP")) {
        if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|it| it.split_once(' ')) {
            metric = name;
            facts.add(metric, kind);
        } else if let Some((_, labels)) = line.split_once('{') {
            for label in labels.rsplit_once("\"}").unwrap().0.split("\",") {
                match label.split_once("=\"").unwrap() {
                    (name @ ("peer" | "region" | "version" | "route"), _) => {
                        facts.add(metric, name);
                    }
                    (name, value) => facts.add(metric, format!("{name}={value}")),
                }
            }
        }
    }
    facts
}

/// Some commands accept these options without listing them. Each stands with the facts that it shows.
const CLIENT_OPTIONS: [(&str, &str); 5] = [
    ("--url=a:1", "--url= TOMBOLO_URL"),
    ("--admin-url=a:1", "--admin-url= TOMBOLO_ADMIN_URL"),
    ("--session=s", "--session="),
    ("--output=json", "--output= -o= --output=json"),
    ("--output=table", "--output=table"),
];

/// Reads the flags, their choices and variables, and the subcommands from a command's short help.
fn read_command(path: &[&str], facts: &mut Facts) {
    let output = tombolo().args(&path[1..]).arg("-h").output().unwrap();
    assert!(output.status.success(), "{path:?}: {output:?}");
    let help = String::from_utf8(output.stdout).unwrap();
    let command = path.join(".");
    let mut section = "";
    let mut argument = String::new();
    let mut position = 0;
    for (option, its_facts) in CLIENT_OPTIONS {
        let accepts = || tombolo().args(&path[1..]).args([option, "-h"]).output().unwrap().status;
        if !help.contains(&format!("{} <", option.split_once('=').unwrap().0))
            && accepts().success()
        {
            its_facts.split(' ').for_each(|fact| facts.add(&command, fact));
        }
    }
    for name in listed_commands(&help) {
        read_command(&[path, &[name]].concat(), facts);
    }
    for line in help.lines() {
        let Some(entry) = line.strip_prefix("  ") else {
            section = line;
            continue;
        };
        let head = entry.trim_start().split("  ").next().unwrap();
        let is_description = entry.starts_with("     ");
        if !is_description {
            if section == "Arguments:" {
                position += 1;
                argument = format!("${position}");
                facts.add(&command, &argument);
            } else if head.starts_with('-') {
                for flag in head.split([',', ' ']).filter(|word| word.starts_with('-')) {
                    argument = format!("{flag}{}", if head.contains('<') { "=" } else { "" });
                    facts.add(&command, &argument);
                }
            }
        }
        let note = |start: &str, end: char| Some(line.split_once(start)?.1.split_once(end)?.0);
        for choice in note("[possible values: ", ']').into_iter().flat_map(|it| it.split(", ")) {
            facts.add(&command, format!("{}={choice}", argument.trim_end_matches('=')));
        }
        if let Some(variable) = note("[env: ", '=') {
            facts.add(&command, variable);
        }
        // A client option has a short form of both notes.
        if let Some(variable) = note("[TOMBOLO_", ']') {
            facts.add(&command, format!("TOMBOLO_{}", variable.split(',').next().unwrap()));
        }
        for choice in note("--output <", '>').into_iter().flat_map(|it| it.split('|')) {
            if choice != "FORMAT" {
                facts.add(&command, format!("--output={choice}"));
            }
        }
    }
}
