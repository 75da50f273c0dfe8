//! Checks that each step of `ops/check` belongs to one tier, and that CI runs two of the three.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

use std::collections::BTreeSet;
use std::process::{Command, Output};

use tombolo_tidy::Tree;

/// A heading of `ops/check --help`, with the steps below it.
struct Tier {
    heading: String,
    steps: Vec<String>,
}

fn check(arguments: &[&str]) -> Output {
    // Cargo runs a test in the folder of its crate.
    Command::new("../check").args(arguments).output().unwrap()
}

fn printed(arguments: &[&str]) -> String {
    let output = check(arguments);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Lists the steps that `ops/check` would run with these arguments.
fn steps(arguments: &[&str]) -> Vec<String> {
    printed(&[&["--list"], arguments].concat()).lines().map(str::to_owned).collect()
}

fn tiers_of_the_help() -> Vec<Tier> {
    let help = printed(&["--help"]);
    let sections = help.split("\n\n").filter_map(|section| section.split_once(":\n"));
    let name = |line: &str| line.split_whitespace().next().unwrap().to_owned();
    sections
        .map(|(heading, lines)| Tier {
            heading: heading.to_owned(),
            steps: lines.lines().map(name).collect(),
        })
        .collect()
}

#[test]
fn the_full_check_runs_each_step_once() {
    let tree = Tree::of_this_repository().unwrap();
    let lines = tree.text("ops/checks/steps").unwrap().lines();
    let functions = lines.filter_map(|line| line.strip_prefix("step_")?.strip_suffix("() {"));
    let mut defined: Vec<_> = functions.map(|name| name.replace('_', "-")).collect();
    defined.sort();
    let mut full = steps(&["full"]);
    full.sort();
    assert_eq!(full, defined, "give each step one place in ops/checks/tiers");
}

#[test]
fn each_step_belongs_to_the_tier_that_the_help_names() {
    let tiers = tiers_of_the_help();
    for tier in &tiers {
        if let Some(arguments) = tier.heading.strip_prefix("Steps of ops/check") {
            let arguments: Vec<_> = arguments.split_whitespace().collect();
            assert_eq!(steps(&arguments), tier.steps, "{}", tier.heading);
        }
    }
    let described: Vec<_> = tiers.into_iter().flat_map(|tier| tier.steps).collect();
    assert_eq!(steps(&["full"]), described);
}

#[test]
fn ci_runs_both_tiers_with_their_programs() {
    let tree = Tree::of_this_repository().unwrap();
    let lines = tree.text(".ci/run").unwrap().lines().map(str::trim);
    let calls: Vec<_> = lines.filter(|line| line.starts_with("ops/check ")).collect();
    assert_eq!(calls, ["ops/check --install", "ops/check --install extended"]);
}

/// Returns the simulation's top-level modules that have a test which needs the feature `planted-bugs`.
fn modules_that_need_planted_bugs(tree: &Tree) -> BTreeSet<&str> {
    let mut modules = BTreeSet::new();
    for (path, text) in tree.texts_ending(".rs") {
        let roots = ["regions/simulation/src/", "regions/simulation/tests/simulation/"];
        let Some(path) = roots.iter().find_map(|root| path.strip_prefix(root)) else { continue };
        let module = path.split(['/', '.']).next().unwrap();
        let mut attributes = String::new();
        for line in text.lines().map(str::trim) {
            if line.starts_with("#[") {
                attributes.push_str(line);
                continue;
            }
            if attributes.contains(r#"feature = "planted-bugs""#) {
                match line.split_once("mod ") {
                    Some((_, name)) if ["lib", "main"].contains(&module) => {
                        modules.insert(name.trim_end_matches([';', '{', ' ']));
                    }
                    _ if line.contains("mod ") || attributes.contains("#[test]") => {
                        modules.insert(module);
                    }
                    _ => {}
                }
            }
            attributes.clear();
        }
    }
    modules
}

/// Each row of the list in `bug.rs` generates a test in that module. The step `tests` lacks the feature.
#[test]
fn ci_hunts_every_listed_bug_and_runs_every_test_that_plants_one() {
    let tree = Tree::of_this_repository().unwrap();
    let modules: Vec<_> = modules_that_need_planted_bugs(&tree).into_iter().collect();
    assert!(modules.contains(&"bug"), "{modules:?}");
    let filter = format!(
        "\nreadonly PLANTED_BUGS='package(tombolo-simulation) & test(/^({})::/)'\n",
        modules.join("|")
    );
    let text = tree.text("ops/checks/steps").unwrap();
    assert!(text.contains(&filter), "ops/checks/steps needs this line:{filter}");
    let step = text.split_once("step_planted_bugs() {").unwrap().1.split_once("\n}").unwrap().0;
    assert!(step.contains(r#"run_tests "$PLANTED_BUGS""#), "{step}");
    assert!([steps(&[]), steps(&["extended"])].concat().contains(&"planted-bugs".to_owned()));
}
