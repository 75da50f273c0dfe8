//! Only the server knows all parts that have metrics. So these tests check their names, and generate the manual's list.

use std::collections::BTreeSet;

use tombolo_generated::{assert_current, help};
use tombolo_region::metrics::{Family, MetricType, Page};

use super::tests::with_region;

pub(super) fn scrape() -> Page {
    with_region(async |_region, servers, _client| servers.metrics())
}

#[test]
fn the_metrics_page_is_generated() {
    let mut lines = Vec::new();
    for section in scrape().sections {
        lines.push(format!("\n## {}\n", section.title));
        for family in section.families {
            let kind = family.type_name();
            lines.push(format!("- **`{}`** ({kind}): {}", family.name, help(family.help)));
        }
    }
    assert_current("docs/reference/metrics.md", "a scrape of a region", &lines.join("\n"));
}

#[test]
fn no_metric_is_declared_twice() {
    let mut names = BTreeSet::new();
    for Family { name, .. } in scrape().into_families() {
        assert!(names.insert(name), "{name}");
    }
}

#[test]
fn names_end_in_their_unit() {
    const UNITS: [&str; 5] = ["_seconds", "_bytes", "_changes", "_ratio", "_level"];
    const COUNTS: [&str; 23] = [
        "_anomalies",
        "_copies",
        "_entries",
        "_nodes",
        "_rooms",
        "_sockets",
        "_streams",
        "_subscriptions",
        "_members",
        "_epoch",
        "_term",
        "_voters",
        "_regions",
        "_connections",
        "_connections_max",
        "_layers",
        "_runs",
        "_tables",
        "_indexes",
        "_items",
        "_messages",
        "_keys",
        "_writes",
    ];
    for Family { name, kind, help, .. } in scrape().into_families() {
        let measured = name.trim_end_matches("_total");
        let endings = match help.split(' ').next().unwrap() {
            "Time" | "Unix" | "Lead" => vec!["_seconds"],
            "Days" => vec!["_days"],
            "Bytes" | "Size" => vec!["_bytes"],
            // Flags and counters of events have no unit.
            "1" | "Always" => continue,
            _ if kind == MetricType::COUNTER => continue,
            _ => [&UNITS[..], &COUNTS].concat(),
        };
        assert!(endings.iter().any(|ending| measured.ends_with(ending)), "{name}: {help}");
    }
}

#[test]
fn only_counters_end_in_total_and_help_needs_no_escapes() {
    for Family { name, kind, help, .. } in scrape().into_families() {
        assert_eq!(name.ends_with("_total"), kind == MetricType::COUNTER, "{name}");
        assert!(help.ends_with('.') && !help.contains(['\n', '\\', '|']), "{name}");
    }
}
