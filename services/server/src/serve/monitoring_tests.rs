//! These tests check the alert rules, their pages and the dashboards against the metrics and each other.
//! One generates the manual's list of alerts from the rules.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use tombolo_generated::{assert_current, prose};
use tombolo_region::metrics::MetricType;

use super::metrics_tests::scrape;

const RULES: &str = "ops/monitoring/alerts.yml";
/// The end of a summary whose alert can concern one space.
const SPACE_SUFFIX: &str = "{{ with $labels.space }} (space {{ . }}){{ end }}";

fn path(relative: &str) -> PathBuf {
    Path::new("../..").join(relative)
}

fn read(file: &str) -> String {
    fs::read_to_string(path(file)).expect(file)
}

fn files(folder: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(path(folder)).unwrap();
    entries.map(|entry| format!("{folder}/{}", entry.unwrap().file_name().display())).collect()
}

/// Returns the value of a rule's line `name: value`.
fn field<'a>(rule: &'a str, name: &str) -> Option<&'a str> {
    rule.lines().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix(": "))
}

#[test]
fn every_metric_in_rules_dashboards_and_pages_exists() {
    let mut series = BTreeSet::new();
    for metric in scrape().into_families() {
        let suffixes: &[_] = if metric.kind == MetricType::HISTOGRAM {
            &["_bucket", "_sum", "_count"]
        } else {
            &[""]
        };
        series.extend(suffixes.iter().map(|suffix| format!("{}{suffix}", metric.name)));
    }
    let dashboards = files("ops/monitoring/dashboards");
    for file in &dashboards {
        serde_json::from_str::<serde_json::Value>(&read(file)).expect(file);
    }
    let others = [RULES, "docs/operating/monitoring.md"].map(str::to_owned);
    for file in dashboards.into_iter().chain(files("docs/alerts")).chain(others) {
        for word in read(&file).split(|c: char| !c.is_ascii_alphanumeric() && c != '_') {
            assert!(!word.starts_with("tombolo_") || series.contains(word), "{file} names {word}");
        }
    }
}

#[test]
fn every_alert_has_a_page_and_a_test() {
    let tests = read("ops/monitoring/alerts.test.yml");
    let mut pages = BTreeSet::new();
    for rule in read(RULES).split("- alert: ").skip(1) {
        let name = rule.lines().next().unwrap();
        let file = field(rule, "runbook").expect(name);
        let page = read(file);
        let headings: Vec<_> = page.lines().filter(|line| line.starts_with('#')).collect();
        let title = format!("# {name}");
        assert_eq!(headings, [&*title, "## What it means", "## How to see it", "## What to do"]);
        let test = tests.split("- name: ").find(|test| test.lines().next() == Some(name));
        let test = test.expect(name);
        assert!(test.contains("exp_labels"), "{name} never fires in its test");
        assert!(test.contains("exp_alerts: []"), "{name} is never quiet in its test");
        pages.insert(file.to_owned());
    }
    // The rules of earlier releases name pages that only point to another.
    let mut runbooks = files("docs/alerts");
    runbooks.retain(|file| !read(file).starts_with("# This page has moved"));
    assert_eq!(pages, runbooks);
}

/// Replaces each template, such as `{{ $labels.peer }}`, with its variable's name in italics.
fn with_placeholders(summary: &str) -> String {
    let Some((before, rest)) = summary.split_once("{{ $") else { return summary.to_owned() };
    let (template, after) = rest.split_once("}}").expect(summary);
    let variable = template.split(' ').next().unwrap().trim_start_matches("labels.");
    format!("{before}*{variable}*{}", with_placeholders(after))
}

fn list_item(rule: &str) -> String {
    let name = rule.lines().next().unwrap();
    let runbook = field(rule, "runbook").expect(name).replace("docs/", "../");
    let labels = field(rule, "labels").expect(name);
    let severity = labels.trim_start_matches("{ severity: ").trim_end_matches(" }");
    let delay = match field(rule, "for") {
        Some(time) => format!("after {}", time.replace('m', " min")),
        None => "at once".to_owned(),
    };
    let summary = field(rule, "summary").expect(name).trim_matches('"');
    let summary = with_placeholders(summary.trim_end_matches(SPACE_SUFFIX));
    format!("- [{name}]({runbook}) ({severity}, {delay}): {}.", prose(&summary))
}

#[test]
fn the_alerts_page_is_generated() {
    let mut lines = Vec::new();
    for group in read(RULES).split("- name: tombolo-").skip(1) {
        let (initial, rest) = group.lines().next().unwrap().split_at(1);
        lines.push(format!("\n## {}{rest}\n", initial.to_uppercase()));
        lines.extend(group.split("- alert: ").skip(1).map(list_item));
    }
    assert_current("docs/reference/alerts.md", RULES, &lines.join("\n"));
}
