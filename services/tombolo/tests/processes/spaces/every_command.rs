//! Every command of the program's own help covers the space `europe`, names it, or has no reason to.

use std::collections::BTreeSet;

use tombolo_harness::postgres::Server;

use super::create;
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, free_address, home_at, listed_commands,
};

#[derive(Clone, Copy, Debug)]
enum Expected {
    /// Its result has the space.
    Covers,
    /// It exits with this code, and names the space on standard error.
    Names(i32),
    /// It works on one thing in `default`, and does not mention the space.
    One,
    /// It refuses `--space`.
    NoSpace,
}
use Expected::{Covers, Names, NoSpace, One};

/// A command, its arguments, and its treatment of the space. `DIR`, `CONFIG` and `FREE` are replaced.
type Step = (&'static str, &'static str, Expected);

const WHILE_RUNNING: &[Step] = &[
    ("serve", "", NoSpace),
    ("test-cluster", "", NoSpace),
    ("init", "x=localhost --dir DIR/init", NoSpace),
    ("simulate", "", NoSpace),
    ("completions", "bash", NoSpace),
    ("man", "DIR/man", NoSpace),
    ("certs init", "--dir DIR/certs", NoSpace),
    ("certs issue", "x --dir DIR/certs", NoSpace),
    ("spaces list", "", NoSpace),
    ("spaces create", "x --regions a", NoSpace),
    ("spaces alter", "x", NoSpace),
    ("spaces drop", "x", NoSpace),
    ("tokens list", "", NoSpace),
    ("tokens create", "x --scopes read", NoSpace),
    ("tokens revoke", "x", NoSpace),
    ("tokens recover", "", NoSpace),
    ("tokens explain", "", One),
    ("demo", "--list", One),
    ("import", "redis://FREE --to FREE", One),
    ("tables define", "t --type counter", One),
    ("tables show", "t", One),
    ("tables indexes", "t", One),
    ("tables alter", "t --consistency eventual", One),
    ("tables apply", "-", One),
    ("patch", r#"t k {"increment":1}"#, One),
    ("tables drop", "t --yes", One),
    ("put", "homed k 1", One),
    ("get", "homed k", One),
    ("scan", "homed", One),
    ("export", "homed", One),
    ("transact", r#"{"writes":[{"table":"homed","key":"k","put":2}]}"#, One),
    ("delete", "homed k", One),
    ("changes", "--table homed", One),
    ("conflicts", "--table homed", One),
    ("conflicts restore", "x", One),
    ("conflicts undo", "x", One),
    ("conflicts dismiss", "x", One),
    ("resolvers show", "x", One),
    ("resolvers rehearse", "homed -", One),
    ("resolvers install", "x -", One),
    ("resolvers delete", "x", One),
    ("failover", "homed", One),
    ("health", "--config CONFIG", Names(0)),
    ("tables list", "", Names(0)),
    ("changes", "", Names(0)),
    ("conflicts", "", Names(0)),
    ("resolvers list", "", Names(0)),
    ("members list", "", Names(0)),
    ("members promote", "", Names(0)),
    ("members remove", "b", Names(4)),
    ("regions", "", Names(0)),
    ("verifications", "", Names(0)),
    ("counts", "", Names(0)),
    ("settings", "", Names(0)),
    ("audit", "", Names(0)),
    ("watch", "--count 1", Names(0)),
    ("backup", "DIR/first", Names(0)),
    ("backup", "DIR/spaces/europe/first --space europe", Covers),
    ("backups", "DIR", Covers),
    ("status", "--space europe", Covers),
    ("doctor", "", Covers),
    ("verify", "", Covers),
    ("failover", "--from a --to b", Covers),
    ("failover", "--back", Covers),
    ("links list", "", Covers),
    ("links breakers", "", Covers),
    ("links history", "", Covers),
    ("links resync", "b", Covers),
    ("links pause", "b", Covers),
    ("links resume", "b", Covers),
];

/// These run while `b` is stopped.
const WHILE_STOPPED: &[Step] = &[
    ("export-unshipped", "--config CONFIG", Names(0)),
    ("recover-fork", "--config CONFIG", Names(4)),
    ("restore", "--from DIR/first --to DIR/restored", Names(0)),
];

/// These run with settings that name a database.
const WITH_DATABASE: &[Step] = &[
    ("storage-check", "--config CONFIG", Names(0)),
    ("storage-init", "--config CONFIG", Names(0)),
];

#[test]
fn every_command_covers_a_space_or_names_it() {
    let folder = tempfile::tempdir().unwrap();
    let backups = folder.path().to_str().unwrap();
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.backup.directory = backups.parse().unwrap();
    });
    let [europe, _] = create("europe", [cluster.at("a"), cluster.at("b")]);
    europe.wait_link("b", "up");
    for space in [&**cluster.at("a"), &europe] {
        space.define_with("homed", "register", &home_at("a", "async"));
    }
    let mut untried = commands(&[]);
    let mut walk = |cluster: &LocalCluster, steps: &[Step]| {
        for &step in steps {
            untried.remove(step.0);
            check(cluster.at("a"), cluster.at("b"), backups, step);
        }
    };
    walk(&cluster, WHILE_RUNNING);

    cluster.at_mut("b").stop();
    walk(&cluster, WHILE_STOPPED);
    cluster.at_mut("b").start();
    cluster.wait_settled();
    walk(&cluster, &[("members add", "d FREE", Names(0))]);

    let server = Server::new().unwrap();
    cluster.at("b").change_settings(&|settings| {
        settings.storage.url = Some(server.url().parse().unwrap());
        settings.storage.single_copy = true;
        settings.space_mut("europe".parse().unwrap()).storage.url = settings.storage.url.clone();
    });
    walk(&cluster, WITH_DATABASE);
    assert!(untried.is_empty(), "these commands need a step: {untried:?}");
}

/// Returns the commands below `path` that have no subcommands, as the help lists them.
fn commands(path: &[&str]) -> BTreeSet<String> {
    let help = CliRun::standalone(&[path, &["-h"]].concat()).expect(0).out;
    let names = listed_commands(&help).into_iter();
    let below: BTreeSet<_> = names.flat_map(|name| commands(&[path, &[name]].concat())).collect();
    if below.is_empty() { BTreeSet::from([path.join(" ")]) } else { below }
}

/// Runs a step against `asked`. `CONFIG` stands for the settings of `local`.
fn check(asked: &LocalRegion, local: &LocalRegion, folder: &str, step: Step) {
    let (command, arguments, expected) = step;
    let option = if matches!(expected, NoSpace) { "--space europe" } else { "" };
    let line = format!("{command} {arguments} {option}");
    let expand = |word: &str| match word {
        "CONFIG" => local.settings_file.display().to_string(),
        _ if word.contains("FREE") => word.replace("FREE", &free_address().to_string()),
        _ => word.replace("DIR", folder),
    };
    let words: Vec<_> = line.split_whitespace().map(expand).collect();
    let run = CliRun::at(asked, &words.iter().map(String::as_str).collect::<Vec<_>>());
    let is_named = run.errors.contains("europe");
    let is_right = match expected {
        // The doctor has warnings about this cluster.
        Covers => run.out.contains("europe") && (run.code == 0 || command == "doctor"),
        Names(code) => run.code == code && is_named,
        One => !is_named && !run.errors.contains("Usage:"),
        NoSpace => run.code == 2 && run.errors.contains("takes no --space"),
    };
    assert!(is_right, "`tombolo {line}` must be {expected:?}: {run:?}");
}
